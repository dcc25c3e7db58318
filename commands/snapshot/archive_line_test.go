package snapshot

import (
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/archiver"
)

// A run loses its lock while etcd is down. Its line matters most then.
func TestTheLineOfAnArchiveKeepsCountingWithoutALock(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s := archiver.Status{Revision: 7, CompleteUntil: now.Add(-40 * time.Second)}
	if got, want := archiveLine(s, now), "archived up to revision 7, 40 s ago"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	s.Standby = true
	if archiveLine(s, now) != "" {
		t.Error("a run on standby shows the outdated end of its own log")
	}
}
