package thisnode

import (
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Conditions of a renewal without a distribution.
const (
	HasOtherMembers hint.Condition = "the cluster has other members"
	hasOwnClients   hint.Condition = "your applications have client certificates of the same age"
)

// renewal returns how to renew the certificates that are due, on all nodes.
func (f Facts) renewal() hint.Steps {
	if f.Node.Advice.Renew != nil {
		return slices.Concat(f.renewKubelet(hint.EachNode), f.Node.Advice.Renew)
	}
	steps := f.renewWithOpenSSL()
	if steps == nil {
		return f.Node.ToRenew()
	}
	return append(steps,
		hint.Step{If: hasOwnClients, Why: "renew those too, and restart the applications; etcd and the API server load the new files without a restart"},
		hint.Step{If: HasOtherMembers, Where: hint.On(hint.OtherNodes), Why: printRenewal, Command: "etcdkit health"})
}

const printRenewal = "print the commands that renew its certificates"

// RenewalFor returns the steps for a certificate that a member has shown. The member is "" for the caller's own certificate.
func (f Facts) RenewalFor(member string) hint.Steps {
	isElsewhere := member != "" && f.Member.Listed && member != f.Member.Label()
	if isElsewhere && f.Node.Advice.Renew == nil && f.renewWithOpenSSL() == nil { // their files and names are unknown here
		return hint.Steps{{Where: hint.OnNodes(member), Why: printRenewal, Command: "etcdkit health"}}
	}
	return f.renewal()
}

func (f Facts) renewWithOpenSSL() (steps hint.Steps) {
	for _, l := range f.selectLeaves(func(l leaf) bool { return l.isForEtcd() && l.NotAfter.Sub(f.Now) <= f.CertExpiry }) {
		steps = append(steps, l.reissue("renew "+string(l.role)+", and keep a copy of the old one", l.hosts()))
	}
	return steps
}

// expiredKubelet returns the certificate of the kubelet if it has expired. Until then, the kubelet renews it.
func (f Facts) expiredKubelet() []leaf {
	return f.selectLeaves(func(l leaf) bool { return l.role == roleKubelet && !l.NotAfter.After(f.Now) })
}

// renewKubelet returns the same command for all nodes, because that certificate has one path and names no hosts.
func (f Facts) renewKubelet(where hint.Scope) (steps hint.Steps) {
	for _, l := range f.expiredKubelet() {
		step := l.reissue("renew "+string(l.role)+", which kubeadm leaves out", nil)
		step.Where = hint.On(where)
		step.Command += " && " + restartKubelet
		steps = append(steps, step)
	}
	return steps
}

const restartKubelet = "systemctl restart kubelet"

// unfinishedRenewal reports what is easily left out when the certificates of a control plane are renewed.
func (f Facts) unfinishedRenewal() (all []problem.Problem) {
	for _, l := range f.expiredKubelet() {
		steps := f.renewKubelet(hint.ThisNode)
		if f.renewWithOpenSSL() != nil { // the others are due too
			steps = f.renewal()
		}
		evidence := describeCertificate(l.role, l.path, l.Subject.String()) + " expired on " + l.NotAfter.UTC().Format(time.DateOnly)
		all = append(all, certificateProblem(problem.Critical, steps, evidence))
	}
	restart := hint.Steps{{Where: hint.On(hint.ThisNode), Why: "restart the controllers; etcd and the API server keep running", Command: f.Node.Advice.Start}}
	for _, s := range f.outdatedControllers {
		all = append(all, advise(problem.Warning, problem.OutdatedController, restart, "%s has not been restarted since its kubeconfig file changed, so it may use an old certificate", s.Program)...)
	}
	return all
}

// renewalBeforeStart returns the renewal for a node command that has refused to run. It restarts no member, because
// the operator may have stopped the nodes for a restore.
func (f Facts) renewalBeforeStart() hint.Steps {
	if f.Node.Advice.Renew == nil {
		return f.renewWithOpenSSL()
	}
	if f.Node.Advice.RenewStopped == nil {
		return f.renewal()
	}
	return slices.Concat(f.renewKubelet(hint.EachNode), f.Node.Advice.RenewStopped)
}
