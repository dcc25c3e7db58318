//go:build nodes

package nodes_test

import (
	"strings"
	"testing"
)

func TestMinikube(t *testing.T) {
	beforeARelease(t)
	bootNew(t, "minikube")
	m := &machine{t: t, name: "minikube"}
	t.Cleanup(func() {
		if t.Failed() {
			m.logState()
		}
	})
	const (
		earlierFlag = " --extra-config=kubelet.oom-score-adj=0"
		repository  = "/var/backups/etcd/"
		color       = "kubectl get secret db -o jsonpath='{.data.color}' | base64 -d"
	)
	m.run("first-start" + earlierFlag)
	m.await("kubectl create secret generic db --from-literal color=red")

	m.wantNoDrift()

	r := beginRecovery(t)
	out := r.wantExit(badVerdict, m, "etcdkit secrets scan", "found minikube")
	step := func(beginning string) string { return advised(t, out, beginning) }
	r.run(m, step("(umask 077; set -C; { printf"))
	r.run(m, step("(umask 077; set -C; mkdir"))
	r.run(m, strings.Replace(step("etcdkit snapshot save"), "REPO", repository, 1))
	r.run(m, step("minikube start")+earlierFlag)
	r.run(m, step("sed "))
	r.run(m, step("etcdkit node "))
	r.run(m, step("kubectl get secrets"))
	r.run(m, "etcdkit secrets scan --decrypt-check", "secretbox")
	m.run(color, "red")
	m.wantNoDrift()

	r.run(m, "etcdkit snapshot save "+repository)
	m.run("kubectl delete secret db")
	const controller = "pidof kube-controller-manager" // it has no lease, so it does not end by itself
	before := m.await(controller)
	r.run(m, "etcdkit node restore "+repository+"latest", "the API server is ready, and reads Secrets")
	if m.run(controller) == before {
		t.Error("the controller manager still knows the state from before the restore")
	}
	m.run(color, "red")
	m.await("etcdkit health")
}
