package examine

import (
	"context"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestAComparisonDuringAnElectionIsListedAsNotChecked(t *testing.T) {
	t.Parallel()
	pending := &pendingComparison{done: make(chan struct{}), result: comparison{latest: thisnode.Backup{Revision: 900}, isMemberBehind: true}}
	pending.backups = &backupReader{comparesRevision: true}
	close(pending.done)
	e := &evidence{own: "a"}
	e.known.HasQuorum, e.known.Member.Status = true, &cluster.Status{LeaderID: 1, Revision: 5, Index: 9}
	e.finishEarly(t.Context(), &earlyEvidence{backup: pending}, cluster.Options{})
	if len(e.gaps) != 1 || e.gaps[0].Group != problem.GroupHistory {
		t.Errorf("the gaps are %v", e.gaps)
	}
}

func TestAWaitingMemberIsComparedWithItsBackupOrListedAsNotChecked(t *testing.T) {
	t.Parallel()
	own := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Members[0]
	own.Stop() // at revision 1
	for name, tc := range map[string]struct {
		dataDir      string
		ofBackup     int64
		peers        peerports.Scan
		isInoperable bool
		isBehind     bool
		gaps         int
	}{
		"older than the backup": {dataDir: own.DataDir, ofBackup: 900, isBehind: true},
		"as new as the backup":  {dataDir: own.DataDir, ofBackup: 1},
		"unreadable files":      {dataDir: t.TempDir(), ofBackup: 900, gaps: 1},
		"a peer that answers":   {dataDir: own.DataDir, ofBackup: 900, peers: peerports.Scan{{State: peerports.Runs}}, gaps: 1},
		"no peer was asked":     {dataDir: own.DataDir, ofBackup: 900, isInoperable: true, gaps: 1},
	} {
		e := &evidence{Examiner: &Examiner{}, own: "a"}
		if !tc.isInoperable {
			e.Node = distro.Node{Etcd: distro.Service{Manager: distro.Systemd}, MemberName: "a", DataDir: tc.dataDir, PeerURLs: []string{"http://a:2380"}}
		}
		e.known.Member.Waiting, e.overview.Scan = true, tc.peers
		latest := func(context.Context, thisnode.Position, snapshot.Getter) (thisnode.Backup, error) {
			return thisnode.Backup{Revision: tc.ofBackup}, nil
		}
		e.compareWithBackups(t.Context(), &pendingComparison{backups: &backupReader{comparesRevision: true, latest: latest}}, cluster.Options{Timeout: time.Hour})
		if e.backup.isMemberBehind != tc.isBehind || len(e.gaps) != tc.gaps || lostData(e) != nil {
			t.Errorf("%s: behind is %v, the gaps are %v, and the problems %v", name, e.backup.isMemberBehind, e.gaps, lostData(e))
		}
	}
}
