package snapshot_test

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// counted counts the requests that read a store.
type counted struct {
	store.Store
	requests atomic.Int64
}

func (c *counted) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	c.requests.Add(1)
	return c.Store.Get(ctx, key)
}

func (c *counted) Stat(ctx context.Context, key string) (store.Object, error) {
	c.requests.Add(1)
	return c.Store.Stat(ctx, key)
}

func (c *counted) List(ctx context.Context, prefix string) ([]store.Object, error) {
	c.requests.Add(1)
	return c.Store.List(ctx, prefix)
}

func TestTenTimesTheSegmentsAreListedWithNoMoreRequests(t *testing.T) {
	t.Parallel()
	requests := func(changesPerDay int) int64 {
		repo := &counted{Store: store.NewFolder(t.TempDir())}
		l := newLogged(t, repo)
		for range 7 {
			l.write(changesPerDay)
			l.save()
		}
		last := l.write(3)
		l.archive()
		repo.requests.Store(0)
		found, err := repository.ReadContents(t.Context(), repo, "")
		if err != nil || len(found.Windows) != 1 || len(found.Windows[0].Bases) != 8 || found.Windows[0].Last != last {
			t.Fatalf("%+v, %v; want one window with 8 bases up to revision %d", found, err, last)
		}
		if err := found.FindUntimed(t.Context()); err != nil {
			t.Error(err)
		}
		return repo.requests.Load()
	}
	if few, many := requests(3), requests(30); many > few {
		t.Errorf("%d requests instead of %d", many, few)
	}
}

// The first backup is kept longer than its log. The Idle still knows how long the cluster was quiet after it.
func TestAQuietTimeBeforeAPrunedLogMakesNoGap(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(10)
	second := l.save()
	l.at.First = second.Revision + 1
	l.write(3)
	l.archive()
	// An Idle from an earlier second than the last segment would not be read.
	quiet := changelog.Mark{Revision: l.first.Revision, To: l.first.CompletedAt().Add(time.Second)}
	if err := (changelog.Idle{ClusterID: l.at.ClusterID, Lineage: l.at.Lineage, Since: quiet, Until: quiet}).Store(t.Context(), l.repo); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		pruned  int64
		windows int
	}{{l.first.Revision, 2}, {second.Revision, 1}} {
		changelog.RecordPruned(t.Context(), l.repo, l.at.ClusterID, tc.pruned, l.at.Lineage)
		found, err := repository.ReadContents(t.Context(), l.repo, "")
		if err != nil {
			t.Fatal(err)
		}
		if len(found.Windows) != tc.windows || (found.Windows[tc.windows-1].MissingBefore > 0) != (tc.windows == 2) {
			t.Errorf("pruned up to %d: %+v; want %d windows", tc.pruned, found.Windows, tc.windows)
		}
	}
}

// A database that is rebuilt to be read also contains the revisions before the moment.
func TestARebuiltDatabaseHasItsHistory(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	last := l.write(10)
	l.archive()
	o, err := repository.OpenBackup(t.Context(), l.repo, "", "latest", repository.OpenOptions{Revision: changelog.End})
	if err != nil {
		t.Fatal(err)
	}
	opts := snapshottest.Single(filepath.Join(t.TempDir(), "m1"))
	opts.Bump, opts.ToRevision, opts.KeepHistory = restore.Bump{}, o.Revision, true
	r, err := restore.Run(t.Context(), o.Source(), opts)
	if err := errors.Join(err, o.Close()); err != nil {
		t.Fatal(err)
	}
	keys := snapshottest.Open(t, dbfile.PathIn(r.DataDir)).Keyspace(nil)
	for _, rev := range []int64{l.first.Revision, last - 3, last} {
		if _, err := keys.Each(t.Context(), keyspace.Range{Prefix: "key", Exact: true, Revision: rev}, func(rec *keyspace.Record) error {
			if string(rec.Value) != l.values[rev] {
				t.Errorf("revision %d: %s, want %s", rev, rec.Value, l.values[rev])
			}
			return nil
		}); err != nil {
			t.Error(err)
		}
	}
	changes := 0
	if _, err := keys.History(t.Context(), keyspace.Range{Prefix: "key", Exact: true}, func(*keyspace.Record) error { changes++; return nil }); err != nil || changes != len(l.values) {
		t.Errorf("%d changes in the history, %v; want %d", changes, err, len(l.values))
	}
}
