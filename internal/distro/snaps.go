package distro

import "github.com/etcdkit/etcdkit/internal/hint"

// k8sSnap is Canonical Kubernetes, which has the certificates of kubeadm. Source:
// src/k8s/pkg/k8sd/setup/etcd.go (06028ac3) and docs/canonicalk8s/snap/howto/restore-quorum.md (1ab844d4).
// The commands are from docs/canonicalk8s: _parts/commands/k8s_remove-node.md (2b417666), k8s_refresh-certs.md
// (024825ba) and snap/tutorial/add-remove-nodes.md (0f54253d). That refresh-certs includes the certificates
// of etcd was not checked in the source: its page does not list them.
func k8sSnap(*host) description {
	const common, pki = "/var/snap/k8s/common", "/etc/kubernetes/pki"
	return description{
		sign:      common + "/args/etcd",
		cas:       []string{pki + "/etcd/ca.crt"},
		clients:   pairs(pki+"/apiserver-etcd-client", pki+"/etcd/server"),
		etcd:      []string{common + "/args/etcd"},
		apiServer: []string{common + "/args/kube-apiserver"},
		defaults: Node{
			LocalURL: localEndpoint, DataDir: common + "/var/lib/etcd/data",
			Files: []string{pki, common + "/args"},
			Advice: Advice{
				Stop: "snap stop k8s", Start: "snap start k8s",
				Renew:       hint.Steps{{Why: "on each control-plane node, renew the certificates, and then check that those of etcd are among them", Command: "k8s refresh-certs --expires-in 1y"}},
				OwnsMembers: true,
				Replace: hint.Steps{
					{Why: "on another node, remove the node and its member; add --force if it is down", Command: "k8s remove-node NODE"},
					{Why: "create a join token there", Command: "k8s get-join-token NEW"},
					{Why: "on a node with a fresh installation, join", Command: "k8s join-cluster TOKEN"},
				},
			},
		},
	}
}

// microk8s uses dqlite, unless high availability is off. Source: the defaults of args/etcd in the
// page "Configuring MicroK8s services". The file of dqlite and the commands were not checked in the source.
func microk8s(*host) description {
	const data = "/var/snap/microk8s/current"
	return description{
		cas:        []string{data + "/certs/ca.crt"},
		clients:    pairs(data + "/certs/server"),
		otherStore: data + "/var/kubernetes/backend/cluster.yaml",
		etcd:       []string{data + "/args/etcd"},
		apiServer:  []string{data + "/args/kube-apiserver"},
		defaults: Node{
			LocalURL: "https://127.0.0.1:12379", DataDir: "/var/snap/microk8s/common/var/run/etcd",
			Files: []string{data + "/certs", data + "/args"},
			Advice: Advice{
				Stop: "microk8s stop", Start: "microk8s start",
				Renew: hint.Steps{{Why: "renew the certificate of the server", Command: "microk8s refresh-certs --cert server.crt"}},
			},
		},
	}
}
