package examine

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
)

func TestAFailedBackupJobIsANote(t *testing.T) {
	t.Parallel()
	e := &evidence{Examiner: &Examiner{}, FailedBackups: []FailedBackup{{Job: "nightly", Time: time.Unix(0, 0), Reason: "no such bucket", IsOfNode: true}}}
	e.own = "m1"
	if found := failedBackups(e); found != nil {
		t.Errorf("without quorum, got %v", found)
	}
	e.known.HasQuorum = true
	found := failedBackups(e)
	if len(found) != 1 || found[0].Severity != problem.Info || !strings.Contains(found[0].Evidence, "nightly") || !strings.HasSuffix(found[0].Evidence, ": no such bucket") {
		t.Errorf("got %v", found)
	}
	e.own = ""
	if found := failedBackups(e); found != nil {
		t.Errorf("for another cluster, got %v", found)
	}
}
