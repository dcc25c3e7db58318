package snapshot_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// flawed is a store that mishandles the objects whose keys have these endings.
type flawed struct {
	store.Store
	lost, unlisted, unreadable string
	reads                      *atomic.Int32 // if set, the first read of an unreadable object succeeds
}

func endsWith(key, ending string) bool { return ending != "" && strings.HasSuffix(key, ending) }

func (f flawed) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if endsWith(key, f.lost) {
		return io.Copy(io.Discard, src)
	}
	return f.Store.Put(ctx, key, src, opts)
}

func (f flawed) List(ctx context.Context, prefix string) ([]store.Object, error) {
	all, err := f.Store.List(ctx, prefix)
	return slices.DeleteFunc(all, func(o store.Object) bool { return endsWith(o.Key, f.unlisted) }), err
}

func (f flawed) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	if endsWith(key, f.unreadable) && (f.reads == nil || f.reads.Add(1) > 1) {
		return io.NopCloser(iotest.ErrReader(store.ErrDenied)), 1, nil
	}
	return f.Store.Get(ctx, key)
}

func copyEverything(ctx context.Context, from, to store.Store) error {
	_, err := snapshot.CopyBackups(ctx, from, to, snapshot.CopyOptions{})
	_, logErr := snapshot.CopyLogs(ctx, from, to, "", time.Now())
	return errors.Join(err, logErr)
}

// duplicate returns a copy of the repository.
func (l *logged) duplicate() store.Store {
	l.t.Helper()
	to := store.NewFolder(l.t.TempDir())
	if err := copyEverything(l.t.Context(), l.repo, to); err != nil {
		l.t.Fatal(err)
	}
	return to
}

// readLog reads all changes after a revision from a repository.
func (l *logged) readLog(repo store.Store, after int64) error {
	log := &changelog.Log{Repository: repo, ClusterID: l.first.ClusterID}
	return log.Each(l.t.Context(), after, l.at.First-1, func(*mvccdb.Record) error { return nil }, func(int64, int64) error { return nil })
}

func (l *logged) merge(repo store.Store) (removed int, err error) {
	return repository.TrustedLog(repo, l.first.ClusterID, "").Merge(l.t.Context(), time.Now().Add(24*time.Hour), "0123abcd")
}

// An apparent gap can be a base that is unreadable for a moment, or an incomplete listing.
func TestLongOneWrongAnswerNeverPrunesAKeptLog(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(20)
	l.save()
	l.write(5)
	l.archive()
	all := objectKeys(t, l.repo)
	for _, key := range all {
		for _, repo := range []flawed{{unlisted: key}, {unreadable: key}, {unreadable: key, reads: new(atomic.Int32)}} {
			repo.Store = l.duplicate()
			_, err := retention.Prune(t.Context(), repo, retention.PruneOptions{Last: 1, Log: time.Hour, Now: time.Now})
			if left := objectKeys(t, repo.Store); !slices.Equal(left, all) {
				t.Errorf("%+v: %d of %d objects are left, %v", repo, len(left), len(all), err)
			}
		}
	}
}

// clockless is a store that cannot tell its time.
type clockless struct{ store.Store }

func (clockless) Now(context.Context) (time.Time, error) {
	return time.Time{}, hint.With(fmt.Errorf("get the time: %w", store.ErrDenied), "check the permissions")
}

func TestPruningWithoutATimeFails(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.save()
	_, err := retention.Prune(t.Context(), clockless{l.repo}, retention.PruneOptions{Last: 1, Now: time.Now})
	if !errors.Is(err, repository.ErrUnsureTime) || !strings.Contains(hint.Of(err), "--force") {
		t.Errorf("%v, want ErrUnsureTime and the next step", err)
	}
}

// A manifest does not prove that a copy is complete, so each run adds missing data and signatures.
func TestTheNextCopyAddsWhatWasLost(t *testing.T) {
	t.Parallel()
	from := store.NewFolder(t.TempDir())
	l := newLogged(t, signer(t).Repository(from))
	l.write(5)
	l.archive()
	all := objectKeys(t, from)
	for _, key := range all {
		to := store.NewFolder(t.TempDir())
		if strings.Contains(key, "/log/") && copyEverything(t.Context(), from, flawed{Store: to, lost: key}) == nil {
			t.Errorf("the loss of %s was not reported", key)
		}
		err := errors.Join(copyEverything(t.Context(), from, to), to.Delete(t.Context(), key), copyEverything(t.Context(), from, to))
		if err != nil || !slices.Equal(objectKeys(t, to), all) {
			t.Errorf("%s was not copied again: %v", key, err)
		}
	}
}

// Merging neither signs an untrusted segment nor drops a signature.
func TestMergingDoesNotChangeWhatIsTrusted(t *testing.T) {
	t.Parallel()
	ours := signer(t)
	writer := repository.Signing{Key: ours.Key}
	l := newLogged(t, writer.Repository(store.NewFolder(t.TempDir())))
	l.write(35)
	l.archive()
	for name, repo := range map[string]store.Store{
		"with the key":          writer.Repository(l.duplicate()),
		"without the key":       l.duplicate(),
		"with a lost signature": writer.Repository(flawed{Store: l.duplicate(), lost: ".minisig"}),
	} {
		removed, _ := l.merge(repo)
		if err := l.readLog(ours.Repository(repo), l.first.Revision); err != nil || (removed > 0) != (name == "with the key") {
			t.Errorf("%s: merged %d segments, then %v", name, removed, err)
		}
	}
	forged := store.NewFolder(t.TempDir())
	if err := copyEverything(t.Context(), flawed{Store: l.duplicate(), unlisted: ".minisig"}, forged); err != nil {
		t.Fatal(err)
	}
	if removed, err := l.merge(writer.Repository(forged)); removed > 0 {
		t.Errorf("%d unsigned segments are now in a signed pack, %v", removed, err)
	}
	losing := writer.Repository(flawed{Store: forged, lost: ".minisig"})
	if _, err := losing.Put(t.Context(), changelog.Folder(l.first.ClusterID)+"segment.json", strings.NewReader("{}"), store.PutOptions{}); err == nil {
		t.Error("a lost signature was not reported")
	}
}

// slowMerge postpones the deletion of a segment until an object of it with an ending is requested.
type slowMerge struct {
	store.Store
	ending   string
	toDelete sync.Map
}

func (s *slowMerge) Delete(_ context.Context, key string) error {
	s.toDelete.Store(key, true)
	return nil
}

func (s *slowMerge) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	if _, toDelete := s.toDelete.Load(key); toDelete && endsWith(key, s.ending) {
		name, _, _ := strings.Cut(key, ".")
		if err := errors.Join(s.Store.Delete(ctx, name+".json"), s.Store.Delete(ctx, name+".log.zst")); err != nil {
			return nil, 0, err
		}
	}
	return s.Store.Get(ctx, key)
}

func TestLongALogIsReadWhileItIsMerged(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(250)
	l.archive()
	for _, ending := range []string{".json", ".log.zst"} {
		for name, read := range map[string]func(store.Store) error{
			"read": func(repo store.Store) error { return l.readLog(repo, l.first.Revision) },
			"copy": func(repo store.Store) error {
				to := store.NewFolder(t.TempDir())
				return errors.Join(copyEverything(t.Context(), repo, to), l.readLog(to, l.first.Revision))
			},
		} {
			repo := &slowMerge{Store: l.duplicate(), ending: ending}
			_, err := l.merge(repo)
			if err := errors.Join(err, read(repo)); err != nil {
				t.Errorf("%s while each %s disappears: %v", name, ending, err)
			}
		}
	}
}

// mergingLater merges the log just before its second listing.
type mergingLater struct {
	store.Store
	listings int
	merge    func()
}

func (s *mergingLater) List(ctx context.Context, prefix string) ([]store.Object, error) {
	s.listings++
	if s.listings == 2 {
		s.merge()
	}
	return s.Store.List(ctx, prefix)
}

func TestALogIsCheckedWhileItIsMerged(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(35)
	l.archive()
	removed := 0
	log := changelog.Log{Repository: &mergingLater{Store: l.repo, merge: func() { removed, _ = l.merge(l.repo) }}, ClusterID: l.first.ClusterID}
	if _, err := log.Check(t.Context(), l.first.Revision, l.at.First-1); err != nil || removed == 0 {
		t.Errorf("merged %d segments, then %v", removed, err)
	}
}

// A forged record of pruning would hide every later loss.
func TestAForgedRecordOfPruningIsNotSigned(t *testing.T) {
	t.Parallel()
	ours, folder, key := signer(t), store.NewFolder(t.TempDir()), changelog.Folder("c")+"pruned.json"
	if _, err := folder.Put(t.Context(), key, strings.NewReader(`{"a":999}`), store.PutOptions{Size: 9}); err != nil {
		t.Fatal(err)
	}
	for _, lineage := range []string{"a", "b"} {
		changelog.RecordPruned(t.Context(), repository.Signing{Key: ours.Key}.Repository(folder), "c", 5, lineage)
	}
	body, _, err := ours.Repository(folder).Get(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if raw, _ := io.ReadAll(body); string(raw) != `{"a":5,"b":5}` {
		t.Errorf("the signed record is %s", raw)
	}
}

func TestAnUnreadablePackIsNotDamaged(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(35)
	l.archive()
	if _, err := l.merge(l.repo); err != nil {
		t.Fatal(err)
	}
	for after := l.first.Revision; after < l.at.First-1; after += 7 {
		if err := l.readLog(flawed{Store: l.repo, unreadable: ".pack"}, after); changelog.IsDamage(err) {
			t.Error(err)
		}
	}
}

func TestARestoreNeedsNoAccessToTheLogBeforeItsBase(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(3)
	l.archive()
	beforeBase := l.firstKey(".log.zst")
	l.save()
	end := l.write(3)
	l.archive()
	l.repo = flawed{Store: l.repo, unreadable: beforeBase}
	if _, value, err := l.restore(repository.Moment{Revision: end}); err != nil || value != l.values[end] {
		t.Errorf("%q, %v; want %q", value, err, l.values[end])
	}
}

// mergeIntoDamagedPack merges the log without deleting its segments, and damages the first pack.
func (l *logged) mergeIntoDamagedPack() {
	l.t.Helper()
	_, merged := l.merge(&slowMerge{Store: l.repo})
	_, err := l.repo.Put(l.t.Context(), l.firstKey(".pack"), strings.NewReader("damaged"), store.PutOptions{})
	if err := errors.Join(merged, err); err != nil {
		l.t.Fatal(err)
	}
}

func (l *logged) firstKey(ending string) string {
	keys := objectKeys(l.t, l.repo)
	return keys[slices.IndexFunc(keys, func(key string) bool { return endsWith(key, ending) })]
}

func TestADamagedPackIsWrittenAgainFromItsSegments(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(150)
	l.archive()
	l.mergeIntoDamagedPack()
	_, err := l.merge(l.repo)
	if err := errors.Join(err, l.readLog(l.repo, l.first.Revision)); err != nil {
		t.Error(err)
	}
}

func TestAPackThatCannotBeRepairedKeepsItsSegmentsAndBlocksNoOtherHour(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(150)
	l.archive()
	l.mergeIntoDamagedPack()
	first, rest, _ := strings.Cut(l.firstKey(".pack"), "-")
	for _, key := range objectKeys(t, l.repo) {
		if strings.HasPrefix(key, first) && !strings.Contains(key, ".pack") {
			if err := l.repo.Delete(t.Context(), key); err != nil {
				t.Fatal(err)
			}
		}
	}
	last := l.firstKey(strings.TrimSuffix(rest, ".pack") + ".log.zst")
	removed, err := l.merge(l.repo)
	if damaged, ok := errors.AsType[*changelog.MergeError](err); !ok || damaged.Last[l.first.Lineage] == 0 || removed == 0 {
		t.Errorf("merged %d segments, %v; want the other hours, and a MergeError", removed, err)
	}
	if _, err := l.repo.Stat(t.Context(), last); err != nil {
		t.Error(err)
	}
}

// pruningLater prunes the repository just before the first signature of a backup is read.
type pruningLater struct {
	store.Store
	backup string
	prune  func()
}

func (s pruningLater) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	if strings.Contains(key, s.backup) && endsWith(key, repository.SignatureSuffix) {
		s.prune()
	}
	return s.Store.Get(ctx, key)
}

func TestALogIsVerifiedWhileItIsPruned(t *testing.T) {
	t.Parallel()
	ours, folder := signer(t), store.NewFolder(t.TempDir())
	l := newLogged(t, ours.Repository(folder))
	l.write(25)
	l.save()
	l.write(5)
	l.archive()
	repo := pruningLater{folder, l.first.Name, sync.OnceFunc(func() {
		if _, err := retention.Prune(t.Context(), l.repo, retention.PruneOptions{Last: 1, Now: time.Now, Force: true}); err != nil {
			t.Error(err)
		}
	})}
	links, err := verify.Log(t.Context(), ours.Repository(repo), "", verify.Options{Now: time.Now, Scratch: t.TempDir()})
	if err != nil || len(links) != 1 || links[0].Result != repository.ResultOK {
		t.Errorf("%d links, %v; want one that is OK", len(links), err)
	}
}
