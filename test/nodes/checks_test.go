//go:build nodes

package nodes_test

import (
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
)

// mark writes a new value into a Secret, by which a test recognizes this state of the cluster.
func (s *site) mark() string {
	s.t.Helper()
	mark := strings.ToLower(rand.Text()[:10])
	s.cp1.await(s.cp1.kubectl("annotate --overwrite secret db mark=" + mark))
	return mark
}

func (m *machine) wantMark(mark string) {
	m.t.Helper()
	if got := m.await(m.kubectl("get secret db -o jsonpath='{.metadata.annotations.mark}'")); got != mark {
		m.t.Fatalf("%s has the state %q, want %q", m.name, got, mark)
	}
}

// revision returns the revision that clients of Kubernetes see.
func (m *machine) revision() int64 {
	m.t.Helper()
	revision, err := strconv.ParseInt(m.await(m.kubectl("annotate --overwrite configmap settings seen="+rand.Text()+" -o jsonpath='{.metadata.resourceVersion}'")), 10, 64)
	must(m.t, err)
	return revision
}

// wantOneCluster checks that all nodes have the marked state, are voters, and see the writes of the first.
func (s *site) wantOneCluster(mark string) {
	s.t.Helper()
	for _, n := range s.nodes {
		n.wantMark(mark)
	}
	mark = s.mark()
	for _, n := range s.nodes {
		n.wantMark(mark)
		n.awaitRecovered()
	}
}

// awaitRecovered waits for three voters, and logs the verdict with its warnings. The scenarios share their cluster and two
// processors, so a warning of elections or stalls can be true.
func (m *machine) awaitRecovered() {
	m.t.Helper()
	out := m.await(`out=$(etcdkit health --sample 0 --max-latency 1m); grep '3 of 3 voters alive' <<<$out; grep -A1 ^warning <<<$out || :`)
	m.t.Logf("health on %s: %s", m.name, out)
}

// containers returns the processes of the shop, when it has so many.
func (s *site) containers(count int) string {
	s.t.Helper()
	return s.vault.await(fmt.Sprintf(`all=$(for n in cp1 cp2 cp3; do ssh $n pgrep -x app | sed "s/^/$n:/"; done); echo $all; [ $(wc -w <<<$all) = %d ]`, count))
}

// wantContainers checks that no container of the shop was started again.
func (s *site) wantContainers(want string) {
	s.t.Helper()
	if got := s.containers(len(strings.Fields(want))); got != want {
		s.t.Errorf("the shop runs as %s, want %s", got, want)
	}
}

// startPod makes the controllers, the scheduler and a kubelet start a pod.
func (m *machine) startPod(name string) {
	m.t.Helper()
	m.run(m.kubectl("create deployment " + name + " --image example.test/app:1"))
	m.run(m.kubectl("patch deployment " + name + ` -p '{"spec":{"template":{"spec":{"tolerations":[{"key":"node-role.kubernetes.io/control-plane"}]}}}}'`))
	m.await(m.kubectl("wait --for=condition=Available --timeout=15s deployment/" + name))
}

// wantJobsToGoOn checks that the jobs pass as they are, and that the name of the repository stands for the cluster that runs.
func (s *site) wantJobsToGoOn(node *machine) {
	s.t.Helper()
	revision := node.revision()
	node.job("backup")
	s.vault.job("age")
	s.vault.job("verify")
	s.vault.run(hasRevision("@main", revision))
}

// awaitArchive waits until the change log has a new write.
func (s *site) awaitArchive() {
	s.t.Helper()
	s.vault.await(hasRevision("@main/@end", s.cp1.revision()))
}

// hasRevision returns a command that succeeds if a source has the write of machine.revision.
func hasRevision(source string, revision int64) string {
	return fmt.Sprintf("etcdkit kube get configmap settings -n shop --from %s -o jsonpath='{.metadata.resourceVersion}' | grep -x %d", source, revision)
}
