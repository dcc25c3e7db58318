package distro

import (
	"io/fs"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// Files of kubeadm.
const (
	kubeadmCerts = kubernetesFolder + "/pki"
	// AdminKubeconfig has the certificate of the administrator, and the endpoint of the control plane.
	AdminKubeconfig = kubernetesFolder + "/admin.conf"
)

// copiesAdminKubeconfig holds on a node that was set up as "kubeadm init" suggests.
const copiesAdminKubeconfig hint.Condition = "~/.kube/config is a copy of admin.conf"

// CopyAdminKubeconfig returns the step that follows a change of that file.
func CopyAdminKubeconfig() hint.Step {
	return hint.Step{If: copiesAdminKubeconfig, Why: "update the copy", Command: "cp " + AdminKubeconfig + " ~/.kube/config"}
}

// ToRenew returns how to renew the certificates of this node's cluster, as far as its distribution decides that.
func (n Node) ToRenew() hint.Steps {
	if n.Advice.Renew != nil {
		return n.Advice.Renew
	}
	return hint.Prose("renew it, then restart the processes that use it; as root on a member's node, health prints the commands")
}

// kubeadmRenewal renews on all nodes before it restarts any: open connections outlast their certificates, so the members
// may still have quorum.
//
// "kubeadm certs renew all" needs neither the cluster nor the internet. It covers all kubeconfig files except the
// kubelet's, and keeps the names in each certificate. Source: cmd/kubeadm/app/cmd/certs.go in Kubernetes 1.34.
//
// It returns no steps if the node lacks the key of a CA. kubeadm then verifies the old certificates first, and ends at one that
// has expired (UsingExternalCA and UsingExternalEtcdCA).
func (h *host) kubeadmRenewal(certs string) (running, stopped hint.Steps) {
	renew := hint.Step{Where: hint.On(hint.EachNode), Why: "renew the certificates of the control plane", Command: "kubeadm certs renew all"}
	if certs != kubeadmCerts {
		renew.Command += " " + hint.ShellLine("--cert-dir", certs)
	}
	lacksKey := func(ca string) bool { return h.exists(certs+ca+".crt") && !h.exists(certs+ca+".key") }
	if lacksKey("/etcd/ca") || lacksKey("/ca") {
		return nil, nil
	}
	restart := hint.Step{Where: hint.On(hint.EachNode), Why: "restart etcd, the API server, the controller manager and the scheduler", Command: RestartCommand}
	return hint.Steps{renew, restart, CopyAdminKubeconfig()}, hint.Steps{renew, CopyAdminKubeconfig()}
}

// ToRenewAutomatic returns how to get new certificates with --peer-auto-tls. etcd creates one at its start if the file
// is missing, and reads it for each connection. Source: SelfCert in client/pkg/transport.
func (n Node) ToRenewAutomatic() hint.Steps {
	const wanted, file = "you want new certificates", "/fixtures/peer/cert.pem"
	if !n.Operable() {
		return hint.Steps{{If: wanted, Where: hint.On(hint.EachNode), Why: "stop etcd, delete DATADIR" + file + ", and start etcd"}}
	}
	command := n.Advice.Stop + " && " + hint.ShellLine("rm", "-f", n.DataDir+file) + " && " + n.Advice.Start
	return hint.Steps{{If: wanted, Where: hint.On(hint.EachNode), Why: "restart etcd without the old one", Command: command}}
}

// OutdatedControllers returns the static pods among ControllersOf that have started before the last change of their
// kubeconfig file. They read it only once, so they still use its old certificate and address.
func OutdatedControllers(root fs.FS, now time.Time) (outdated []Service) {
	h := &host{root: root}
	for _, s := range ControllersOf(root) {
		flags, _, _ := h.readSettings(s.Manifest(), s.Program) // a unit has no manifest
		info, err := fs.Stat(root, inRoot(flags["kubeconfig"]))
		if flags["kubeconfig"] == "" || err != nil {
			continue
		}
		isOlder := func(pid int) bool {
			return hasStartedBefore(machine.ProcessOf(root, pid), info.ModTime()) && info.ModTime().Before(now) // no restart would cure a date in the future
		}
		if slices.ContainsFunc(ControllerPIDs(root, s), isOlder) {
			outdated = append(outdated, s)
		}
	}
	return outdated
}
