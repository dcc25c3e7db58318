package distro

// k0s runs etcd as a child process. Every member listens on loopback only, and advertises it. A
// controller without a database and without a join token starts a new cluster; one with a database
// uses it as it is. Source: pkg/component/controller/etcd.go (00077a42), pkg/certificate/manager.go,
// docs/backup.md (0433fd1b), and at dff90cee: cmd/etcd/leave.go, docs/remove_controller.md,
// docs/reset.md and docs/k0s-multi-node.md.
func k0s(h *host) description {
	home := h.home("/var/lib/k0s", "/etc/systemd/system/k0scontroller.service")
	return description{
		cas:     []string{home + "/pki/etcd/ca.crt"},
		clients: pairs(home+"/pki/apiserver-etcd-client", home+"/pki/etcd/server"),
		defaults: Node{
			LocalURL: localEndpoint, DataDir: home + "/etcd",
			Files: []string{home + "/pki", "/etc/k0s/k0s.yaml"},
			Advice: Advice{
				Stop: "k0s stop", Start: "k0s start",
				Renew:       Steps{{"restart one controller at a time; k0s issues its certificates when it starts", "k0s stop && k0s start"}},
				OwnsMembers: true,
				Replace: Steps{
					{"if the controller is also a worker, drain and delete its node, and save the data of its pods: the reset deletes " + home, ""},
					{"on another controller, remove the member", "k0s etcd leave --peer-address ADDRESS"},
					{"on the controller to replace, delete the state of k0s, and reboot", "k0s stop && k0s reset"},
					{"on another controller, create a join token", "k0s token create --role=controller --expiry=1h > TOKEN"},
					{"install the controller with its old flags, a k0s.yaml with its own addresses, and this token: without one, it starts a second, empty cluster", "k0s install controller --token-file TOKEN -c /etc/k0s/k0s.yaml && k0s start"},
				},
			},
		},
	}
}
