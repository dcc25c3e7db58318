//go:build nodes

package nodes_test

import (
	"strings"
	"sync"
	"testing"
)

func TestTwoRestoresAtOnce(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	mark := s.mark()
	s.cp1.run("rm -f both.db; etcdkit snapshot save both.db; scp both.db cp2:")
	for _, out := range atOnce(t, "etcdkit node stop --yes", s.nodes...) {
		if out.code != 0 {
			t.Fatal("a node has not stopped")
		}
	}

	// Each command has passed its last check before either etcd runs.
	const restore = "etcdkit node restore both.db"
	rivals := []*machine{s.cp1, s.cp2}
	results := atOnce(t, `kill -STOP $(pidof containerd); trap 'kill -CONT $(pidof containerd)' EXIT
		`+confirmed(restore)+` &
		for n in cp1 cp2; do until ssh $n "test -e `+manifest+` -o -e /run/has-started"; do kill -0 $!; sleep .2; done; done
		touch /run/has-started; kill -CONT $(pidof containerd); wait $!`, rivals...)

	winner, loser, refusal := s.cp1, s.cp2, results[1]
	if results[1].code == 0 {
		winner, loser, refusal = s.cp2, s.cp1, results[0]
	}
	if refusal.code != refused || !strings.Contains(refusal.text, "this etcd was stopped again") {
		t.Fatalf("%s has not taken its start back", loser.name)
	}
	loser.wantExit(1, "pidof etcd kube-apiserver")

	r := beginRecovery(t)
	if results[0].code != 0 && results[1].code != 0 { // both may stop
		r.run(winner, restore)
	}
	r.run(loser, advised(t, refusal.text, "etcdkit node stop --abandon"))
	r.run(loser, advised(t, refusal.text, "etcdkit node rejoin"))
	r.run(s.cp3, "etcdkit node rejoin")
	s.wantOneCluster(mark)
	s.wantJobsToGoOn(s.cp1)
	for _, n := range rivals {
		n.run("rm /run/has-started both.db")
	}
}

type outcome struct {
	code int
	text string
}

// atOnce runs commands on several machines at the same time.
func atOnce(t *testing.T, commands string, machines ...*machine) []outcome {
	outcomes := make([]outcome, len(machines))
	var all sync.WaitGroup
	for i, m := range machines {
		all.Go(func() {
			code, text := m.try(commands)
			outcomes[i] = outcome{code, text}
			t.Logf("%s: exit code %d\n%s", m.name, code, text)
		})
	}
	all.Wait()
	return outcomes
}

// The node stands for one that was installed anew. Its API server would never get ready with these Secrets.
func TestEncryptedBackupOnANodeWithoutTheKey(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	const config, restore = "/etc/kubernetes/enc/enc.yaml", "etcdkit node restore /root/keyed/latest"
	s.cp1.run("rm -rf keyed keyed.key; etcdkit snapshot save keyed/ --node-files --encrypt-to $(etcdkit snapshot keygen keyed.key 2>&1 | grep -om1 'age1[a-z0-9]*')")
	s.cp1.run("rm -rf files; cp " + config + " own.yaml; sed -i 's/secret: \".\\{4\\}/secret: \"AAAA/' " + config)
	processes := s.cp1.run("pidof etcd kube-apiserver")

	r := beginRecovery(t)
	out := r.wantExit(refused, s.cp1, restore+" --identity keyed.key", "could not read Secrets", "the backup has the key")
	if after := s.cp1.run("pidof etcd kube-apiserver"); after != processes {
		t.Errorf("the refused restore has changed the processes from %s to %s", processes, after)
	}
	r.run(s.cp1, strings.Replace(advised(t, out, "etcdkit snapshot restore"), "DIRECTORY", "files", 1))
	r.run(s.cp1, "cp $(find files -name enc.yaml) "+config)
	s.cp1.run("cmp own.yaml " + config)
	out = r.wantExit(refused, s.cp1, restore+" --identity keyed.key --dry-run", "on cp2, cp3, stop the node")
	if strings.Contains(out, "could not read Secrets") {
		t.Error("the key of the backup does not help")
	}
}
