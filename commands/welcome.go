package commands

import (
	"github.com/spf13/cobra"
)

// welcome is the output of etcdkit without arguments.
const welcome = `etcdkit backs up, checks and repairs etcd clusters.

  etcdkit health                           check the cluster and show what to do
  etcdkit snapshot save s3://bucket/etcd/  save and verify a backup
  etcdkit snapshot restore SOURCE          restore a member from a backup
  etcdkit secrets scan                     find unencrypted Kubernetes Secrets
  etcdkit disk check DIR                   check whether a disk is fast enough

It includes all commands of etcdctl and etcdutl, and replaces each of them when
called by its name.

  etcdkit help          list all commands
  etcdkit options       show the global flags
  etcdkit playground    start a throwaway cluster for experiments
`

// The groups of the native commands on the help page, before etcdctl's.
const (
	groupCluster = "cluster"
	groupBackup  = "backup"
	groupProof   = "proof"
	groupKube    = "kube"
	groupSelf    = "self"
)

func nativeGroups() []*cobra.Group {
	return []*cobra.Group{
		{ID: groupCluster, Title: "Cluster health and repair"},
		{ID: groupBackup, Title: "Backup, restore and database files"},
		{ID: groupProof, Title: "Disk and encryption checks"},
		{ID: groupKube, Title: "Kubernetes objects"},
		{ID: groupSelf, Title: "Test cluster and configuration"},
	}
}
