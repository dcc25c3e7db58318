package thisnode

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/health/advice"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestAMissingDiskHasTheOnlySteps(t *testing.T) {
	t.Parallel()
	root := machinetest.New(t, fstest.MapFS{
		"etc/fstab":                   {Data: []byte("# disks\nLABEL=etcd /var/lib/etcd ext4 nofail\n")},
		"proc/self/mountinfo":         {Data: []byte("30 1 8:1 / / rw - ext4 /dev/sda rw\n")},
		"var/lib/etcd/member/snap/db": {Data: make([]byte, 2048)},
	})
	n := distro.Node{DataDir: "/var/lib/etcd", Advice: distro.Advice{Stop: "etcdkit node stop", Start: "etcdkit node start"}}.On(root)
	const want = `on this node, stop etcd:
  etcdkit node stop
mount the disk, which deletes nothing:
  mount /var/lib/etcd
start etcd:
  etcdkit node start
only if the disk is permanently gone:
- remove its entry:
    sed -i '2s/^/#/' /etc/fstab && systemctl daemon-reload
- on this node, check again:
    etcdkit health`
	for name, tc := range map[string]struct {
		known       Known
		severity    problem.Severity
		explainsAll bool
	}{
		"stopped beside a quorum":  {Known{State: Silent, HasPeers: true, HasQuorum: true}, problem.Warning, true},
		"stopped without a quorum": {Known{State: Silent, HasPeers: true}, problem.Critical, true},
		"started empty and alone":  {Known{State: Answers, HasQuorum: true}, problem.Critical, true},
		"serves after a rejoin":    {Known{State: Answers, HasPeers: true, HasQuorum: true}, problem.Warning, false},
	} {
		f := Facts{Known: tc.known, isStopped: tc.known.State == Silent, failure: failure{text: "Was the raft log corrupted, truncated, or lost?"}}
		f.Node, f.Drift.missingDisk = n, FindMissingDisk(root, n)
		r := Judge(f)
		first := r.Findings[0]
		if first.Code != problem.DiskNotMounted || first.Severity != tc.severity || first.Advice.String() != want {
			t.Errorf("%s: got %v", name, first)
		}
		if !strings.Contains(first.Evidence, "a mount would hide the database that is there now (2.0 KiB") {
			t.Errorf("%s: got %q", name, first.Evidence)
		}
		if lost := f.CompareWith(1, Backup{Revision: 9}); (lost == nil) != tc.explainsAll {
			t.Errorf("%s: the comparison with the backup finds %v", name, lost)
		}
		effects := []string{r.Advice.String(), f.ForOverview(advice.ThisNode{}, r).Preparation.String()}
		for _, next := range effects {
			if (next == want) != tc.explainsAll {
				t.Errorf("%s: another problem has the steps %q", name, next)
			}
		}
	}
}
