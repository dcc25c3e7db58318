package archiver_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// Each run continues where the last one ended. If the cluster has compacted changes meanwhile, the run
// says which, and takes a new base.
func TestOnceContinuesTheLog(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.Once = true
	first := r.write(3)
	for range 2 {
		fail(t, archiver.Run(t.Context(), r.Options))
		r.write(10)
	}
	end := r.write(1)
	fail(t, archiver.Run(t.Context(), r.Options))
	r.awaitArchived(end)
	r.checkSome(first, 4)
	if r.reported("gap") {
		t.Errorf("a gap was reported: %q", r.events)
	}

	lost := r.write(10)
	_, err := r.client.Compact(t.Context(), lost)
	fail(t, err)
	fail(t, archiver.Run(t.Context(), r.Options))
	if !r.reported("gap in the change log") {
		t.Errorf("no gap was reported: %q", r.events)
	}
	end = r.write(5)
	fail(t, archiver.Run(t.Context(), r.Options))
	r.checkSome(lost, 2)
	r.awaitArchived(end)
}

// Without changes, the archive still ends now.
func TestAnIdleClusterIsArchivedUntilNow(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	end := func() time.Time {
		found, err := repository.ReadContents(t.Context(), r.Repository, "")
		fail(t, err)
		if len(found.Windows) == 0 {
			return time.Time{}
		}
		return found.Windows[len(found.Windows)-1].To
	}
	stop := start(t, r.Options) // nothing is written after the first base
	for range 2 {
		began := time.Now()
		etcdtest.Until(t, "an archive that is complete until now", func(context.Context) bool { return end().After(began) })
		r.awaitArchived(r.write(3))
	}
	fail(t, stop())
	r.Once = true
	for range 2 {
		began := time.Now()
		fail(t, archiver.Run(t.Context(), r.Options))
		if !end().After(began) {
			t.Errorf("a run without changes leaves an archive that ends at %s, want after %s", end(), began)
		}
	}
}

// A watch of many old changes would slow the cluster down.
func TestABacklogIsReadFromABase(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.MaxBacklog = 20
	stop := start(t, r.Options)
	first := r.awaitLog()
	fail(t, stop())
	end := r.write(60)
	stop = start(t, r.Options)
	r.awaitArchived(end)
	r.awaitArchived(r.write(5))
	fail(t, stop())
	if !r.reported("behind") || r.reported("gap") {
		t.Errorf("want a base because of the backlog, and no gap: %q", r.events)
	}
	r.checkSome(first, 8)
	for _, m := range r.segments() {
		if m.First <= end && end <= m.Last && m.LastMark == nil {
			t.Errorf("the changes of segment %s, which come from the base, have no time", m.Name)
		}
	}
}

// The cluster is replaced by an older snapshot of itself, with the same URL and ID, while the archiver runs. Both
// histories can be restored, although they have different changes with the same revisions.
func TestARestoredClusterBeginsANewLog(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.write(5)
	old := snapshottest.Take(t, r.client)
	start(t, r.Options)
	first := r.awaitLog()
	ended := r.write(40)
	r.awaitArchived(ended)
	r.lineage = r.segments()[0].Lineage
	before := maps.Clone(r.ledger)

	m := r.servers.Members[0]
	m.Kill()
	fail(t, os.RemoveAll(m.DataDir))
	opts := snapshottest.MemberOf(r.servers, 0)
	opts.Token = filepath.Dir(m.DataDir) // that of the old cluster
	snapshottest.Restore(t, old, opts)
	m.Start()
	clear(r.ledger)
	r.client = etcdtest.Client(t, r.servers.Endpoints()...)
	lease, err := r.client.Grant(t.Context(), 3600)
	fail(t, err)
	r.lease = lease.ID
	// others returns the segments of the new history.
	others := func() []*changelog.Manifest {
		return slices.DeleteFunc(r.segments(), func(m *changelog.Manifest) bool { return m.Lineage == r.lineage })
	}
	etcdtest.Until(t, "a new log", func(context.Context) bool {
		r.write(1)
		all := others()
		return len(all) > 1 && all[len(all)-1].Last > ended
	})
	end := r.revision()
	etcdtest.Until(t, "the last change in the new log", func(context.Context) bool {
		return slices.ContainsFunc(others(), func(m *changelog.Manifest) bool { return m.Last >= end })
	})
	if !r.reported("another history") && !r.reported("does not continue the history") {
		t.Errorf("nothing about the other history was reported: %q", r.events)
	}
	after := maps.Clone(r.ledger)
	r.ledger = before
	r.checkSome(first, 4)
	r.ledger = after
	all := others()
	r.lineage = all[0].Lineage
	r.checkSome(all[0].First-1, 4)

	// A segment of the old history cannot take the place of a missing one.
	fail(t, r.Repository.Delete(t.Context(), all[0].Key()))
	log := &changelog.Log{Repository: r.Repository, ClusterID: all[0].ClusterID, Lineage: r.lineage}
	err = log.Each(t.Context(), all[0].First-1, all[0].Last, func(*mvccdb.Record) error { return nil }, func(int64, int64) error { return nil })
	if !errors.Is(err, changelog.ErrGap) {
		t.Errorf("without a segment: %v, want ErrGap", err)
	}
}

// unreliable is a repository that can fail.
type unreliable struct {
	store.Store
	down atomic.Bool
}

func (u *unreliable) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if u.down.Load() {
		return 0, store.ErrUnreachable
	}
	return u.Store.Put(ctx, key, src, opts)
}

// neverListed is a repository whose listings stay empty.
type neverListed struct{ store.Store }

func (neverListed) List(context.Context, string) ([]store.Object, error) { return nil, nil }

func (neverListed) ListAfter(context.Context, string, string) ([]store.Object, error) {
	return nil, nil
}

func TestOnceEndsIfItsBasesAreNotListed(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.write(3)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	opts, bases := r.Options, 0
	opts.Once, opts.Repository, opts.Report = true, neverListed{r.Repository}, func(e archiver.Event) {
		if strings.HasPrefix(e.Text, "saving a base") {
			bases++
			if bases > 3 {
				stop()
			}
		}
	}
	if err := archiver.Run(ctx, opts); bases > 3 {
		t.Errorf("%v after %d bases, want at most 3", err, bases)
	}
}

// The run is stopped between two attempts, so no segment is open.
func TestAStoppedRunFailsIfChangesWereNotStored(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	repo := &unreliable{Store: r.Repository}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	opts := r.Options
	opts.Repository, opts.Report = repo, func(e archiver.Event) {
		if strings.Contains(e.Text, "could not be stored") {
			stop()
		}
	}
	done := make(chan error, 1)
	go func() { done <- archiver.Run(ctx, opts) }()
	r.awaitLog()
	repo.down.Store(true)
	r.write(3)
	if err := <-done; err == nil || !strings.Contains(err.Error(), "lacks the revisions from") {
		t.Errorf("%v, want the first missing revision", err)
	}
}

// While the repository fails, segments wait in the spool, and a later run uploads them too.
func TestSegmentsWaitInTheSpool(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	repo := &unreliable{Store: r.Repository}
	r.Repository, r.Spool = repo, t.TempDir()
	stop := start(t, r.Options)
	first := r.awaitLog()
	repo.down.Store(true)
	r.write(10)
	etcdtest.Until(t, "a report about the spool", func(context.Context) bool { return r.reported("new segments wait in") })
	repo.down.Store(false)
	r.awaitArchived(r.write(5))

	repo.down.Store(true)
	end := r.write(10)
	waiting := func(name string) (found bool) {
		fail(t, filepath.WalkDir(r.Spool, func(path string, _ os.DirEntry, err error) error {
			found = found || (strings.Contains(path, name) && strings.HasSuffix(path, ".json"))
			if errors.Is(err, os.ErrNotExist) { // uploaded meanwhile
				return nil
			}
			return err
		}))
		return found
	}
	etcdtest.Until(t, "the last change in the spool", func(context.Context) bool { return waiting(fmt.Sprintf("-%019d-", end)) })
	fail(t, stop())
	if !r.reported("for the next run") {
		t.Errorf("nothing about the rest of the spool: %q", r.events)
	}
	_, err := r.client.Compact(t.Context(), end) // only the spool has these changes now
	fail(t, err)
	repo.down.Store(false)
	start(t, r.Options)
	r.awaitArchived(end)
	r.checkSome(first, 8)
	etcdtest.Until(t, "an empty spool", func(context.Context) bool { return !waiting("") })
}

// Of two runs, one is active. When it loses the lock, the other one continues the log.
func TestAStandbyTakesOver(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	start(t, r.Options)
	r.awaitLog()
	start(t, r.Options)
	etcdtest.Until(t, "a standby", func(context.Context) bool { return r.reported("on standby") })
	once := r.Options
	once.Once = true
	if err := archiver.Run(t.Context(), once); !errors.Is(err, archiver.ErrActive) {
		t.Errorf("a third run: %v, want ErrActive", err)
	}
	locks, err := r.client.Get(t.Context(), watch.LockKey, append(clientv3.WithFirstCreate(), clientv3.WithPrefix())...)
	fail(t, err)
	_, err = r.client.Revoke(t.Context(), clientv3.LeaseID(locks.Kvs[0].Lease))
	fail(t, err)
	etcdtest.Until(t, "another writer", func(context.Context) bool {
		r.write(1)
		all := r.segments()
		last := all[len(all)-1].Writer
		return last.Run != all[0].Writer.Run && last.Epoch > all[0].Writer.Epoch
	})
}

// A standby still waits after a compaction and a restart of its member.
func TestLongAStandbySurvivesACompaction(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	stop := start(t, r.Options)
	r.awaitLog()
	standby := r.Options
	ended := make(chan error, 1)
	go func() {
		defer close(ended)
		ended <- archiver.Run(t.Context(), standby)
	}()
	t.Cleanup(func() { fail(t, <-ended) }) // it stores its last segment before the repository is removed
	etcdtest.Until(t, "a standby", func(context.Context) bool { return r.reported("on standby") })
	end := r.write(10)
	r.awaitArchived(end)
	_, err := r.client.Compact(t.Context(), end)
	fail(t, err)
	r.servers.Members[0].Kill()
	r.servers.Members[0].Start()
	etcdtest.Until(t, "the first run's watch", func(context.Context) bool { return r.watchers() > 0 })
	r.awaitArchived(r.write(1))
	fail(t, stop())
	etcdtest.Until(t, "another writer", func(context.Context) bool {
		r.write(1)
		all := r.segments()
		return all[len(all)-1].Writer.Epoch > all[0].Writer.Epoch
	})
	select {
	case err := <-ended:
		t.Errorf("the standby has ended: %v", err)
	default:
	}
}

// A spool can contain damaged segments, or manifests without data, for example after a power failure. The others are still
// uploaded, and the gap is reported.
func TestADamagedSegmentInTheSpoolIsAGap(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(path string) error{
		"changed": func(path string) error { return os.WriteFile(path, []byte("damaged"), 0o600) },
		"missing": os.Remove,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, 1)
			repo := &unreliable{Store: r.Repository}
			r.Repository, r.Spool = repo, t.TempDir()
			stop := start(t, r.Options)
			r.awaitLog()
			repo.down.Store(true)
			r.write(10)
			spooled := func(ending string) (found []string) {
				found, err := filepath.Glob(filepath.Join(r.Spool, "*", "*", "log", "*"+ending))
				fail(t, err)
				return found
			}
			etcdtest.Until(t, "two segments in the spool", func(context.Context) bool { r.write(1); return len(spooled(".json")) > 1 })
			fail(t, stop())
			damaged := spooled(".json")[0]
			fail(t, damage(strings.TrimSuffix(damaged, ".json")+".log.zst"))
			repo.down.Store(false)
			r.Saved = func(*snapshot.Saved) { r.report(archiver.Event{Text: "saved a base"}) }
			start(t, r.Options)
			r.awaitArchived(r.write(5))
			if _, err := os.Stat(damaged + ".damaged"); err != nil || !r.reported("gap in the change log") {
				t.Errorf("%v; want the damaged segment in the spool, and a report: %q", err, r.events)
			}
			etcdtest.Until(t, "a base after the gap", func(context.Context) bool {
				return r.reported("the last part of the change log has no base") && r.reported("saved a base")
			})
		})
	}
}

// The disk of the spool can be full while the repository works. The log then continues without a gap.
func TestAFailingSpoolIsBypassed(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.Spool = t.TempDir()
	start(t, r.Options)
	first := r.awaitLog()
	folders, err := filepath.Glob(filepath.Join(r.Spool, "*", "*", "log"))
	if err != nil || len(folders) != 1 {
		t.Fatalf("%q, %v; want the directory of the log in the spool", folders, err)
	}
	// Remove waits until the last segment is uploaded.
	etcdtest.Until(t, "a directory that cannot be written to", func(context.Context) bool {
		return os.Remove(folders[0]) == nil && os.WriteFile(folders[0], nil, 0o600) == nil
	})
	r.awaitArchived(r.write(10))
	etcdtest.Until(t, "a report about the spool", func(context.Context) bool { return r.reported("write to the spool") })
	r.checkSome(first, 4)
}

// The segments in a spool are signed when they are uploaded, so nobody else may write to it.
func TestASharedSpoolIsRefused(t *testing.T) {
	t.Parallel()
	for name, share := range map[string]func(spool, inside string) error{
		"the directory": func(_, inside string) error { return os.Chmod(inside, 0o777) },
		"the one above": func(spool, _ string) error { return os.Chmod(spool, 0o777) },
	} {
		opts := options([]string{"127.0.0.1:1"}, store.NewFolder(t.TempDir()))
		opts.Spool, opts.Once, opts.Report = t.TempDir(), true, func(archiver.Event) {}
		opts.Connect = func(context.Context, ...string) (*clientv3.Client, error) { return nil, errors.New("no cluster") }
		if err := archiver.Run(t.Context(), opts); errors.Is(err, scratch.ErrUnsafe) {
			t.Fatal(err)
		}
		inside, err := filepath.Glob(filepath.Join(opts.Spool, "*"))
		fail(t, err)
		fail(t, share(opts.Spool, inside[0]))
		if err := archiver.Run(t.Context(), opts); !errors.Is(err, scratch.ErrUnsafe) {
			t.Errorf("%s: %v, want ErrUnsafe", name, err)
		}
	}
}

// lying is a repository that accepts segments without storing them.
type lying struct {
	store.Store
	forgets atomic.Bool
}

func (l *lying) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if l.forgets.Load() {
		return io.Copy(io.Discard, src)
	}
	return l.Store.Put(ctx, key, src, opts)
}

// A repository that only claims to have stored a segment does not make a gap.
func TestAForgottenSegmentIsStoredAgain(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	repo := &lying{Store: r.Repository}
	r.Repository = repo
	start(t, r.Options)
	first := r.awaitLog()
	repo.forgets.Store(true)
	r.write(10)
	etcdtest.Until(t, "a report", func(context.Context) bool { return r.reported("check the stored change log segment") })
	repo.forgets.Store(false)
	r.awaitArchived(r.write(5))
	r.checkSome(first, 6)
}
