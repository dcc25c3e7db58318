package distro

import (
	"path"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// BootstrapPrefix is where k3s and RKE2 keep the cluster's certificates and encryption
// configuration, encrypted with the token. Source: pkg/cluster/storage.go in k3s.
const BootstrapPrefix = "/bootstrap"

// k3s embeds etcd. Source: pkg/etcd/etcd.go (a version of 2024), ToConfigFile in
// pkg/daemons/executor, pkg/etcd/member_controller.go (0663681a), pkg/cli/server/server.go, and in
// its manual docs/cli/secrets-encrypt.md (March 2026) and docs/cli/certificate.md (01f91e0b).
func k3s(h *host) description {
	d, enable := rancher(h, "k3s", "k3s", func(string) string { return "systemctl stop k3s" })
	d.defaults.Journal = "k3s.service"
	d.defaults.Advice.Encrypt = hint.Steps{
		{Why: "never edit the encryption configuration of k3s: the server would not start again. Upgrade to 1.33.10, 1.34.6, 1.35.3 or newer, then on one server", Command: enable},
		{Why: "set `secrets-encryption: true` in /etc/rancher/k3s/config.yaml on every server, and restart them one at a time", Command: "systemctl restart k3s"},
	}
	return d
}

// rke2 uses the code of k3s, but runs etcd as a static pod, which outlives the service. It always
// has an encryption configuration. Source: pkg/rke2/rke2.go (2026), bundle/bin/rke2-killall.sh (006048d8),
// pkg/cli/cmds/secrets_encrypt.go (6d4f0bf8), and in rke2-docs (9477b7b1) docs/datastore/backup_restore.md,
// docs/security/certificates.md and docs/security/secrets_encryption.md. The manual does not describe
// "secrets-encrypt enable", nor how to replace a server: these steps are those of k3s.
func rke2(h *host) description {
	d, enable := rancher(h, "rke2", "rke2-server", func(home string) string {
		if home == "/var/lib/rancher/rke2" {
			return "rke2-killall.sh"
		}
		return "RKE2_DATA_DIR=" + hint.ShellLine(home) + " rke2-killall.sh" // otherwise it finds no pod, and etcd runs on
	})
	d.defaults.KubeletLog = path.Join(d.defaults.DataDir, "../../../agent/logs/kubelet.log")
	d.defaults.Advice.Encrypt = hint.Steps{
		{Why: "never edit the encryption configuration of RKE2: the server would not start again. On one server", Command: enable},
		{Why: "restart the servers one at a time, this one first", Command: "systemctl restart rke2-server"},
	}
	return d
}

// rancher is what k3s and RKE2 share. Port 2379 serves only gRPC. A server without a log and
// without the setting "server" starts a new cluster, so the order of the steps matters. One that joins
// ends if its credentials are newer than those in the datastore, and fetches them if they are missing.
// Source: ReconcileBootstrapData in pkg/cluster/bootstrap.go.
func rancher(h *host, program, service string, stopIn func(home string) string) (d description, enableEncryption string) {
	u, usual := h.readUnit(service), "/var/lib/rancher/"+program
	settings := h.readRancherSettings(program, u)
	config, configs, home := settings.files[0], settings.files, usual
	if dir := settings.get("data-dir", "d"); path.IsAbs(dir) {
		home = path.Clean(dir)
	}
	reset := hint.ShellLine(append([]string{program, "server"}, u.shownFlags("server", "s", "cluster-init")...)...)
	if home != h.home(usual, u, configs...) { // a shell does not have the variables of the unit
		reset += homeFlag(home, usual)
	}
	if file := settings.variable("config-file"); file != "" {
		reset += " " + hint.ShellLine("--config", file)
	}
	secretsEncrypt := func(verb string) string { return program + " secrets-encrypt " + verb + homeFlag(home, usual) }
	places := strings.Join(slices.Concat(settings.filesWith("server"), u.files, u.variableFiles), " or ")
	server, start, stop := home+"/server", "systemctl start "+service, stopIn(home)
	join := hint.Step{Why: "make sure that " + places + " there has the token and `server:` with the URL of a running server, and no `cluster-init`: otherwise it starts a second, empty cluster"}
	moveAway := func(dir string) string {
		return hint.ShellLine("mv", "-T", server+"/"+dir, server+"/"+dir+".old-") + "$(date +%FT%H%M%S)"
	}
	rejoin := hint.Step{Why: "then move the old data away, and start it; it joins by itself", Command: moveAway("db") + " && " + start}
	return description{
		cas:       []string{server + "/tls/etcd/server-ca.crt"},
		clients:   pairs(server + "/tls/etcd/client"),
		kine:      h.rancherKine(settings, server),
		external:  settings.externalEtcd(),
		etcd:      []string{server + "/db/etcd/config"},
		apiServer: []string{home + "/agent/pod-manifests/kube-apiserver.yaml"},
		defaults: Node{
			LocalURL: localEndpoint, MetricsURLs: []string{usualMetrics}, DataDir: server + "/db/etcd",
			Host:             Service{Manager: Systemd, Program: service},
			EncryptionConfig: server + "/cred/encryption-config.json",
			Files:            append([]string{server + "/token", config, config + ".d", h.passedEncryption(u, configs...)}, u.allFiles()...),
			Advice: Advice{
				Stop: stop, Start: start,
				Renew:       hint.Steps{{Why: "on one server at a time", Command: "systemctl stop " + service + " && " + program + " certificate rotate" + homeFlag(home, usual) + " && " + start}},
				OwnsMembers: true,
				Replace: hint.Steps{
					{Why: "on the server to replace, stop " + program, Command: stop},
					{Why: "on another server, delete its node, which removes the member", Command: "kubectl delete node NODE"},
					{Why: "if the member list still has the member, remove it, or its name cannot join again", Command: "etcdkit member remove MEMBER"},
					{Why: "go back to the server to replace, or to a new one"},
					join, rejoin,
				},
				Restore: hint.Steps{
					{Why: "on every server, stop " + program, Command: stop},
					{Why: "on one server, remove `server:` from " + strings.Join(settings.filesWith("server"), " and ") + ", or the restore is refused"},
					{Why: "on every server, set the token that was valid when the backup was taken, if it differs"},
					{
						Why:     "restore the snapshot on that server",
						Command: reset + " --cluster-reset --etcd-s3=false --cluster-reset-restore-path=SNAPSHOT",
					},
					{Why: "start that server", Command: start},
					{Why: "go to each other server in turn"},
					{
						Why:     "if the token or the encryption keys have changed since the backup, move its credentials away, or it refuses to start",
						Command: moveAway("cred"),
					},
					join, rejoin,
					{Why: "unless --files-to has bumped the revision of the snapshot, restart " + program + " on the agents, and every controller that watches"},
				},
				Rewrite: hint.Steps{
					{Why: "save a backup, because a failed rotation can lose the Secrets. Then check that all hashes match", Command: secretsEncrypt("status")},
					{Why: "on one server, rewrite all Secrets with a new key, and wait until the status is reencrypt_finished", Command: secretsEncrypt("rotate-keys")},
					{Why: "restart the servers one at a time, this one first", Command: "systemctl restart " + service},
				},
			},
		},
	}, secretsEncrypt("enable")
}
