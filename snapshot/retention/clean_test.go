package retention

import (
	"context"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// If an object arrived after a dead run had begun to delete it, somebody has copied the
// backup back.
func TestObjectsCopiedBackAreNotLeftovers(t *testing.T) {
	t.Parallel()
	began := time.Date(2026, 3, 15, 12, 0, 0, 0, time.UTC)
	c := &cleaner{ended: map[string]*repository.DeadRun{"00112233": {Began: began, File: repository.RunFile{Deleting: []string{"c/b.db"}}}}}
	for _, tc := range []struct {
		key   string
		since time.Time
		want  bool
	}{
		{"c/b.db", began.Add(-time.Hour), true},
		{"c/b.db", began.Add(time.Second), false},
		{"c/other.db", began.Add(-time.Hour), false},
	} {
		if got := c.deleting(Leftover{Key: tc.key, Since: tc.since}); got != tc.want {
			t.Errorf("%s since %s: %t, want %t", tc.key, tc.since, got, tc.want)
		}
	}
}

// mayNotAbort is a store whose credentials lack that one permission.
type mayNotAbort struct{ store.Store }

func (mayNotAbort) Abort(context.Context, store.Upload) error { return store.ErrDenied }

func TestAnUploadThatMayNotBeAbortedFailsNoPruning(t *testing.T) {
	t.Parallel()
	c := &cleaner{Listing: &repository.Listing{Repo: mayNotAbort{}}, found: []Leftover{{Key: "c/b.db", Upload: "1"}}}
	if err := c.remove(t.Context()); err != nil || !c.found[0].Kept || c.found[0].Removed {
		t.Errorf("got %+v, %v; want an upload that is kept", c.found[0], err)
	}
}
