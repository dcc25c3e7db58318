package distro

import "github.com/etcdkit/etcdkit/internal/hint"

// talos has no shell, so etcdkit runs in a pod that mounts these folders, and talosctl runs
// elsewhere. From 1.14, HTTP has a port of its own. Source: pkg/machinery/constants/constants.go and
// k8stemplates/apiserver.go (2026), the guide "Disaster Recovery", and at ad882317: etcd.go, reset.go and
// bootstrap.go in cmd/talosctl/cmd/talos, controllers/secrets/etcd.go and system/services/etcd.go in
// machined, config/types/k8s/etcd_encryption.go, and "Dedicated System Volumes" in CHANGELOG.md.
func talos(*host) description {
	const reset = "talosctl -n NODE reset --graceful=false --reboot --system-labels-to-wipe=EPHEMERAL"
	beforeReset := hint.Step{Why: "check the machine configuration: a node of the type init starts an empty cluster after a wipe, so change it to controlplane. " +
		"If ETCD has a partition of its own, add it to the labels to wipe"}
	return description{
		cas:     []string{"/system/secrets/etcd/ca.crt"},
		clients: pairs("/system/secrets/etcd/admin"),
		defaults: Node{
			LocalURL: localEndpoint, MetricsURLs: []string{"https://127.0.0.1:2383"}, DataDir: "/var/lib/etcd",
			EncryptionConfig: "/system/secrets/kubernetes/kube-apiserver/encryptionconfig.yaml",
			Files:            []string{"/system/state/config.yaml"},
			Advice: Advice{
				Renew:       hint.Steps{{Why: "reboot one control-plane node at a time; Talos issues the certificates when it starts", Command: "talosctl -n NODE reboot"}},
				OwnsMembers: true,
				Replace: hint.Steps{
					beforeReset,
					{Why: "through another node, remove the member", Command: "talosctl -n OTHER etcd remove-member ID"},
					{Why: "wipe the data of its node; it joins by itself", Command: reset},
				},
				Restore: hint.Steps{
					beforeReset,
					{Why: "wipe the data of every control-plane node, and wait until their etcd is in the state Preparing", Command: reset},
					{Why: "restore on one node; the others join by themselves", Command: "talosctl -n NODE bootstrap --recover-from=SNAPSHOT"},
				},
				Encrypt: hint.Steps{
					{Why: "Talos writes the encryption configuration: set the same key on every control-plane node, and keep the existing keys. It belongs in KubeEtcdEncryptionConfig, or in older releases in cluster.secretboxEncryptionSecret", Command: "talosctl -n NODE edit machineconfig"},
				},
			},
		},
	}
}
