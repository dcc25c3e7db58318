//go:build nodes

package nodes_test

import (
	"strings"
	"testing"
)

// editOnlyDataDir does what a tutorial says after its restore, but forgets the volume.
func (m *machine) editOnlyDataDir() {
	m.t.Helper()
	m.run("rm -rf snap.db before-restart.db /var/lib/etcd-restored; etcdkit snapshot save snap.db; etcdkit snapshot restore snap.db --data-dir /var/lib/etcd-restored")
	m.run("sed -i 's|--data-dir=/var/lib/etcd$|&-restored|' " + manifest)
	m.await("grep -q etcd-restored /var/log/pods/*_etcd-*/etcd/*.log")
}

func TestTheDataDirectoryIsOnNoVolume(t *testing.T) {
	beforeARelease(t)
	t.Run("on one of three nodes", func(t *testing.T) {
		s := useSite(t)
		o, m := s.operator(s.mark()), s.cp1
		m.editOnlyDataDir()
		m.await("grep -qE 'panic|fatal' /var/log/pods/*_etcd-*/etcd/*.log || etcdkit endpoint health")
		if out := m.awaitProblem("data-on-no-volume"); strings.Contains(out, "member replace") {
			t.Errorf("health advises to replace the member:\n%s", out)
		}
		o.follow()
		m.run("rm -rf /var/lib/etcd-restored before-restart.db")
	})
	t.Run("on a single node", func(t *testing.T) {
		m, o := singleNode(t)
		m.editOnlyDataDir()
		m.await("etcdkit put /in-the-container written")
		m.wantExit(badVerdict, "etcdkit health", "--data-dir=/var/lib/etcd-restored", "mountPath: /var/lib/etcd-restored")
		o.follow()
		m.run("grep -q /in-the-container before-restart.db")
	})
}
