package commands

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
)

// welcome is the output of etcdkit without arguments.
const welcome = `etcdkit backs up, checks and repairs etcd clusters.

  etcdkit snapshot init URL  set up encrypted backups, and test the first one
  etcdkit health             learn why etcd is down, and what to do next
  etcdkit node rejoin        recover this node after it has lost its data

It includes all commands of etcdctl and etcdutl, and replaces each of them when
called by its name.

  etcdkit help           list all commands
  etcdkit help recovery  choose what to do in an outage
  etcdkit options        show the global flags
  etcdkit playground     start a throwaway cluster for experiments
`

// A task is a group of commands on the root's help page.
type task struct {
	title    string
	commands []string // those that people come for first
}

// ownTask is the title of the group with the help command.
const ownTask = "Setup and help"

func tasks() []task {
	return []task{
		{"Cluster health and repair", []string{"health", "top", "alarm", "member", "check", "slowlog", "node", "endpoint"}},
		{"Maintenance", []string{"defrag-all", "job", "defrag", "compaction", "disk", "move-leader", "downgrade", "migrate"}},
		{"Backup, restore and database files", []string{"snapshot", "db", "hashkv", "make-mirror"}},
		{"Kubernetes objects", []string{"kube", "secrets"}},
		{"Keys, leases and locks", []string{"get", "put", "del", "watch", "txn", "lease", "lock", "elect"}},
		{"Users and permissions", []string{"auth", "user", "role"}},
		{ownTask, []string{"playground", "config", "completion", "options", "version", "help"}},
	}
}

// groupByTask adds a group for each task to root, and moves the branches into them.
func groupByTask(root *cobra.Command, all []app.Branch) []app.Branch {
	for _, t := range tasks() {
		root.AddGroup(&cobra.Group{ID: t.title, Title: t.title})
		for i, b := range all {
			if slices.Contains(t.commands, b.Name) {
				all[i].Group = t.title
			}
		}
	}
	return all
}
