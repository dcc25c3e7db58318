package distro

import (
	"cmp"
	"regexp"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// k0s runs etcd as a child process. Every member listens on loopback only, and advertises it. A
// controller without a database and without a join token starts a new cluster; one with a database
// uses it as it is. Source: pkg/component/controller/etcd.go (00077a42), pkg/certificate/manager.go,
// docs/backup.md (0433fd1b), and at dff90cee: cmd/etcd/leave.go, docs/remove_controller.md,
// docs/reset.md and docs/k0s-multi-node.md.
func k0s(h *host) description {
	const usual = "/var/lib/k0s"
	u := h.readUnit("k0scontroller")
	home, flags := h.home(usual, u), parseFlags(u.command)
	config, at := cmp.Or(flags["config"], flags["c"], "/etc/k0s/k0s.yaml"), homeFlag(home, usual)
	install := hint.ShellLine(append([]string{"k0s", "install", "controller", "-c", config}, u.shownFlags("config", "c", "token-file")...)...)
	stop, start := "k0s stop", "k0s start" // k0s stop fails if k0s is stopped
	if u.files != nil {
		stop = "systemctl stop k0scontroller"
	} else if !h.exists("/etc/init.d/k0scontroller") {
		start = install + " && " + start
	}
	return description{
		cas:     []string{home + "/pki/etcd/ca.crt"},
		clients: pairs(home+"/pki/apiserver-etcd-client", home+"/pki/etcd/server"),
		kine:    h.k0sKine(u, config, at),
		defaults: Node{
			LocalURL: localEndpoint, DataDir: home + "/etcd",
			EncryptionConfig: h.passedEncryption(u, config),
			Files:            append([]string{home + "/pki", config}, u.allFiles()...),
			Advice: Advice{
				Stop: stop, Start: start,
				Renew:       hint.Steps{{Why: "restart one controller at a time; k0s issues its certificates when it starts", Command: stop + "; k0s start"}},
				OwnsMembers: true,
				Replace: hint.Steps{
					{Why: "if the controller is also a worker, drain and delete its node, and save the data of its pods: the reset deletes " + home},
					{Why: "on another controller, remove the member by its address, without scheme and port", Command: "k0s etcd leave --peer-address ADDRESS" + at},
					{Why: "on the controller to replace, delete the state of k0s, and reboot", Command: stop + "; k0s reset" + at},
					{Why: "on another controller, create a join token", Command: "k0s token create --role=controller --expiry=1h" + at + " > TOKEN"},
					{Why: "install the controller with its old flags, a k0s.yaml with its own addresses, and this token: without one, it starts a second, empty cluster", Command: install + " --token-file TOKEN && k0s start"},
				},
			},
		},
	}
}

// k0sKine returns the kine of a controller, or nil. --single selects kine, unless the configuration selects etcd.
// Source: KineSocket in pkg/constant, and pkg/component/controller/apiserver.go.
func (h *host) k0sKine(u unit, config, dataDirFlag string) *Kine {
	const socket = "/run/k0s/kine/kine.sock:2379"
	raw, _ := h.read(config) // a missing file selects nothing
	storage := regexp.MustCompile(`(?m)^[^#\n]*\btype: *["']?(kine|etcd)\b`).FindSubmatch(raw)
	isKine := parseFlags(u.command).IsOn("single")
	if storage != nil {
		isKine = string(storage[1]) == "kine"
	}
	if !isKine && !h.exists(socket) {
		return nil
	}
	return &Kine{
		Database: "an SQL database", Backup: "for SQLite, run `k0s backup" + dataDirFlag + "`; for another database, use its own tools",
		Node: Node{Endpoints: []string{"unix://" + socket}},
	}
}
