package distro

import (
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// BootstrapPrefix is where k3s and RKE2 keep the cluster's certificates and encryption
// configuration, encrypted with the token. Source: pkg/cluster/storage.go in k3s.
const BootstrapPrefix = "/bootstrap"

// k3s embeds etcd. Source: pkg/etcd/etcd.go (a version of 2024), ToConfigFile in
// pkg/daemons/executor, and docs/cli/secrets-encrypt.md (March 2026).
func k3s(h *host) description {
	d := rancher(h, "k3s", "k3s", "systemctl stop k3s")
	d.defaults.Advice.Encrypt = Steps{
		{"never edit the encryption configuration of k3s: the server would not start again. Upgrade to 1.33.10, 1.34.6, 1.35.3 or newer, then on one server", "k3s secrets-encrypt enable"},
		{"set `secrets-encryption: true` in /etc/rancher/k3s/config.yaml on every server, and restart them one at a time", "systemctl restart k3s"},
	}
	return d
}

// rke2 uses the code of k3s, but runs etcd as a static pod, which outlives the service. It always
// has an encryption configuration. Source: pkg/rke2/rke2.go (2026), and
// docs/datastore/backup_restore.md (073b30da) in rke2-docs.
func rke2(h *host) description {
	d := rancher(h, "rke2", "rke2-server", "rke2-killall.sh")
	d.defaults.Advice.Encrypt = Steps{
		{"never edit the encryption configuration of RKE2: the server would not start again. On one server", "rke2 secrets-encrypt enable"},
		{"restart the servers one at a time, this one first", "systemctl restart rke2-server"},
	}
	return d
}

// rancher is what k3s and RKE2 share. Port 2379 serves only gRPC. A server without a log and
// without the setting "server" starts a new cluster, so the order of the steps matters.
func rancher(h *host, program, service, stop string) description {
	config := "/etc/rancher/" + program + "/config.yaml"
	home := h.home("/var/lib/rancher/"+program,
		slices.Concat([]string{config}, h.glob(config+".d/*.yaml"), []string{"/etc/systemd/system/" + service + ".service"})...)
	server, start := home+"/server", "systemctl start "+service
	join := Step{"make sure that " + config + " there has the token and `server:` with the URL of a running server, and no `cluster-init`: otherwise it starts a second, empty cluster", ""}
	rejoin := Step{"then move the old data away, and start it; it joins by itself", hint.ShellLine("mv", "-T", server+"/db", server+"/db.old") + " && " + start}
	return description{
		cas:        []string{server + "/tls/etcd/server-ca.crt"},
		clients:    pairs(server + "/tls/etcd/client"),
		otherStore: server + "/db/state.db",
		etcd:       []string{server + "/db/etcd/config"},
		apiServer:  []string{home + "/agent/pod-manifests/kube-apiserver.yaml"},
		defaults: Node{
			LocalURL: localEndpoint, MetricsURLs: []string{usualMetrics}, DataDir: server + "/db/etcd",
			EncryptionConfig: server + "/cred/encryption-config.json",
			Files:            []string{server + "/token", config, config + ".d"},
			Advice: Advice{
				Stop: stop, Start: start,
				Renew:       Steps{{"on one server at a time", "systemctl stop " + service + " && " + program + " certificate rotate && " + start}},
				OwnsMembers: true,
				Replace: Steps{
					{"on the server to replace, stop " + program, stop},
					{"on another server, delete its node, which removes the member", "kubectl delete node NODE"},
					{"go back to the server to replace, or to a new one", ""},
					join, rejoin,
				},
				Restore: Steps{
					{"on every server, stop " + program, stop},
					{
						"on one server, restore the snapshot; a new server also needs the old token in " + config,
						program + " server --cluster-reset --etcd-s3=false --cluster-reset-restore-path=SNAPSHOT",
					},
					{"start that server", start},
					{"go to each other server in turn", ""},
					join, rejoin,
					{"the revision is not bumped, so restart " + program + " on the agents, and every controller that watches", ""},
				},
				Rewrite: Steps{
					{"check that all hashes match", program + " secrets-encrypt status"},
					{"on one server, rewrite all Secrets with a new key, and wait until the status is reencrypt_finished", program + " secrets-encrypt rotate-keys"},
					{"restart the servers one at a time, this one first", "systemctl restart " + service},
				},
			},
		},
	}
}
