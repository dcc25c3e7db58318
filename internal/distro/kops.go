package distro

import "github.com/etcdkit/etcdkit/internal/hint"

// kops runs each etcd below etcd-manager, which owns the members and their data directories. Events
// have a cluster of their own. Source: nodeup/pkg/model/kube_apiserver.go (the folder has moved in
// 1.22.0), nodeup/pkg/model/manifests.go (19f9d2f4), cmd/kops/delete_instance.go (01b17be9),
// cmd/kops/create_secret_encryptionconfig.go (06b3fe91), docs/operations/etcd_backup_restore_encryption.md
// (046912c2) and the guide "Upgrading kubernetes". Not checked in the source: that a new instance gets
// new certificates, and the setting encryptionConfig.
func kops(h *host) description {
	dir := "/srv/kubernetes/kube-apiserver"
	for _, other := range []string{"/etc" + dir, "/etc/kubernetes/pki/kube-apiserver"} { // ContainerOS, and up to 1.21
		if !h.exists(dir+"/etcd-ca.crt") && h.exists(other+"/etcd-ca.crt") {
			dir = other
		}
	}
	const roll = "kops rolling-update cluster --instance-group-roles=control-plane,apiserver --force --yes" // API servers can have nodes of their own
	return description{
		cas:       []string{dir + "/etcd-ca.crt"},
		clients:   pairs(dir + "/etcd-client"),
		apiServer: []string{manifests + "/kube-apiserver.manifest", manifests + "/kube-apiserver.yaml"},
		defaults: Node{
			LocalURL: "https://127.0.0.1:4001", Others: []string{"https://127.0.0.1:4002"},
			EncryptionConfig: dir + "/encryptionconfig.yaml",
			Files:            []string{dir},
			Advice: Advice{
				Stop:        "mkdir -p " + StoppedManifests + " && mv " + manifests + "/etcd*.manifest " + StoppedManifests + "/",
				Start:       "mv " + StoppedManifests + "/etcd*.manifest " + manifests + "/",
				Renew:       hint.Steps{{Why: "replace the control-plane nodes, which get new certificates when they start", Command: roll}},
				OwnsMembers: true,
				Replace: hint.Steps{
					{Why: "replace the instance; add --cloudonly if its node is down or missing in Kubernetes", Command: "kops delete instance INSTANCE --yes"},
					{Why: "etcd-manager starts the member again from its old volume, so this does not repair damaged data"},
				},
				Restore: hint.Steps{
					{Why: "compress the snapshot into a new directory NAME of the backup store, and copy _etcd_backup.meta from another backup beside it", Command: "gzip < SNAPSHOT > etcd.backup.gz"},
					{Why: "order the restore; the cluster for events has its own store, backups/etcd/events", Command: "etcd-manager-ctl --backup-store=STATE/CLUSTER/backups/etcd/main restore-backup NAME"},
					{Why: "restart the containers of etcd-manager on every control-plane node"},
				},
				Encrypt: hint.Steps{
					{Why: "do not edit the file on the nodes, because kOps replaces it. Store a configuration with all existing keys, and with the new provider after identity", Command: "kops create secret encryptionconfig -f FILE --force"},
					{Why: "set `encryptionConfig: true` in the cluster, and apply it to every API server", Command: "kops update cluster --yes && " + roll},
					{Why: "only then move the encrypting provider to the first place, and repeat both commands"},
				},
			},
		},
	}
}
