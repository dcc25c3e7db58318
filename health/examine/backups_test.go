package examine

import (
	"context"
	"io/fs"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/diagnosis"
	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestAComparisonDuringAnElectionIsListedAsNotChecked(t *testing.T) {
	t.Parallel()
	pending := &pendingComparison{done: make(chan struct{}), result: comparison{latest: diagnosis.Backup{Revision: 900}, isMemberBehind: true}}
	close(pending.done)
	e := &evidence{}
	e.known.HasQuorum, e.known.Member.Status = true, &health.Status{LeaderID: 1, Revision: 5}
	e.finishEarly(t.Context(), &earlyEvidence{backup: pending}, health.Options{})
	if len(e.gaps) != 1 || e.gaps[0].Check != health.KindHistory {
		t.Errorf("the gaps are %v", e.gaps)
	}
}

// storedFiles are the sources of a node whose latest backup has revision 900.
type storedFiles struct {
	Sources
	revision int64
	err      error
}

func (s storedFiles) Position(context.Context, distro.Node) (diagnosis.Position, error) {
	return diagnosis.Position{ClusterID: 7, Revision: s.revision, RaftIndex: 1000}, s.err
}

func (storedFiles) LocateBackups(string) LatestBackup {
	return func(context.Context, string) (diagnosis.Backup, error) { return diagnosis.Backup{Revision: 900}, nil }
}

func TestAWaitingMemberIsComparedWithItsBackupOrListedAsNotChecked(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		files        storedFiles
		peers        recovery.Survey
		isInoperable bool
		isBehind     bool
		gaps         int
	}{
		"older than the backup": {files: storedFiles{revision: 5}, isBehind: true},
		"as new as the backup":  {files: storedFiles{revision: 900}},
		"unreadable files":      {files: storedFiles{err: fs.ErrPermission}, gaps: 1},
		"a peer that answers":   {files: storedFiles{revision: 5}, peers: recovery.Survey{{State: recovery.Runs}}, gaps: 1},
		"no peer was asked":     {files: storedFiles{revision: 5}, isInoperable: true, gaps: 1},
	} {
		e := &evidence{Examiner: &Examiner{Sources: tc.files}}
		if !tc.isInoperable {
			e.Node = distro.Node{Etcd: distro.Service{Manager: distro.Systemd}, MemberName: "a", DataDir: "/var/lib/etcd", PeerURLs: []string{"http://a:2380"}}
		}
		e.known.Member.Waiting, e.picture.Survey = true, tc.peers
		e.compareWithBackups(t.Context(), &pendingComparison{}, health.Options{Timeout: time.Hour})
		if e.backup.isMemberBehind != tc.isBehind || len(e.gaps) != tc.gaps || lostData(e) != nil {
			t.Errorf("%s: behind is %v, the gaps are %v, and the problems %v", name, e.backup.isMemberBehind, e.gaps, lostData(e))
		}
	}
}
