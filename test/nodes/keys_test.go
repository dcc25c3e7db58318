//go:build nodes

package nodes_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
)

// freeze denies each update of a Secret in the namespace "a". Its message quotes the Secret.
const freeze = `apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: frozen}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [secrets]}]}
  validations: [{expression: "request.namespace != 'a'", message: hunter2}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: frozen}
spec: {policyName: frozen, validationActions: [Deny]}
`

// addSecrets creates 3,000 Secrets. A policy protects twelve, and two have lost their namespace.
func (s *site) addSecrets() {
	s.t.Helper()
	s.cp1.write("/root/freeze.yaml", freeze)
	s.cp1.run(`create() {
			printf '{"apiVersion":"v1","kind":"Secret","metadata":{"name":"s%s"},"stringData":{"a":"hunter2"}}\n' $(seq $2 $3) |
				kubectl --server https://cp1:6443 -n $1 create --validate=false -f - >/dev/null
		}
		for name in a bulk gone; do kubectl create namespace $name; done
		create a 1 12; create gone 1 2
		for first in 1 598 1195 1792 2389; do create bulk $first $((first + 596)) & jobs+=($!); done
		for job in ${jobs[@]}; do wait $job; done
		create bulk 0 0; kubectl create -f freeze.yaml; etcdkit del /registry/namespaces/gone --yes --force`)
	for _, n := range s.nodes {
		n.await("kubectl --server https://" + n.name + ":6443 -n a patch secret s1 -p '{}' 2>&1 | grep frozen")
	}
}

// changeKey runs the command on all nodes, and returns what they have printed. Each one must end with the refused Secrets.
func (s *site) changeKey(r *recovery, flags string) (printed string) {
	s.t.Helper()
	s.cp1.begin(encrypt + flags)
	out := s.cp1.screen("Ctrl-C")
	r.run(s.cp1, advised(s.t, out, "ssh 10.99.0.12 "))
	r.run(s.cp1, advised(s.t, out, "ssh 10.99.0.13 "))
	s.cp2.begin(encrypt)
	s.cp3.begin(encrypt + " --key-stored " + keyIn(s.t, out))
	for _, n := range s.nodes {
		out := n.wantExit(badVerdict, "until [ -s code ]; do sleep 1; done; cat screen; exit $(cat code)",
			"but not 14 others", "ValidatingAdmissionPolicy frozen", "a/s12", "the namespace does not exist", "gone/s2")
		s.t.Logf("%s:\n%s", n.name, out)
		printed += out
	}
	if strings.Contains(printed, "hunter2") || strings.Count(printed, "patching 14 Secrets") != len(s.nodes)-1 {
		s.t.Error("a run has quoted a Secret, or has repeated the work of another one")
	}
	s.cp1.run("[ $(etcdkit secrets scan -o json | grep -o '\"etcdKey\"' | wc -l) = 14 ]")
	return printed
}

// The two scenarios share their encryption and their rotation, each of which waits minutes for the API servers.
func TestRefusedSecretsAndARebuildFromBeforeARotation(t *testing.T) {
	beforeARelease(t)
	s := plainSite(t)
	s.addSecrets()
	r := beginRecovery(t)
	s.changeKey(r, "")
	r.wantExit(badVerdict, s.cp2, encrypt, "patching 14 Secrets", "rewrote 0 Secrets")
	mark := s.mark()
	s.cp1.job("backup")
	out := s.changeKey(r, " --rotate")
	s.wantKeys("2")
	r.run(s.cp1, advised(t, out, "kubectl --kubeconfig /etc/kubernetes/admin.conf create namespace"))
	r.wantExit(badVerdict, s.cp1, encrypt, "rewrote 2 Secrets, but not 12 others")
	s.endClient()

	// The new cp1 has only the first key, and the other nodes write with the second one.
	oldID := regexp.MustCompile(`\b[0-9a-f]{16}\b`).FindString(s.cp1.run("etcdkit health | grep 'voters alive'"))
	s.cp2.begin("etcdkit node stop --yes")
	r.run(s.cp3, "etcdkit node stop")
	s.cp2.end()
	rig(t, "wipe", "cp1")
	rig(t, "boot", "cp1")
	r.run(s.cp1, block(t, restoreGuide, "scp "))
	rejoin := advised(t, r.run(s.cp1, "etcdkit node rebuild @main/latest --continues "+oldID), distro.RejoinCommand)
	s.beginClient()
	out = r.wantExit(refused, s.cp2, rejoin, "cp1 lacks the key")
	s.cp2.wantExit(1, "pidof etcd kube-apiserver")
	_, report := s.cp2.try("etcdkit health -o json")
	if !strings.Contains(report, "api-server-keys-differ") {
		t.Errorf("health lacks the finding:\n%s", report)
	}
	r.run(s.cp2, advised(t, out, "ssh "))
	r.run(s.cp1, advised(t, out, "grep "))
	r.run(s.cp1, advised(t, out, distro.RestartCommand))
	r.run(s.cp2, rejoin)
	r.run(s.cp3, rejoin)
	s.wantOneCluster(mark)
	s.endClient()
	s.wantKeys("2")
}
