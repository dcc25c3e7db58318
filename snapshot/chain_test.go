package snapshot_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// Each backup proves the log before it: one other byte in a value is found, even if a later change has replaced it.
func TestEachBackupProvesTheLogBeforeIt(t *testing.T) {
	t.Parallel()
	for _, back := range []int64{-1, 0, 3} { // from the second backup to the changed revision
		changed := back >= 0
		l := newLogged(t, store.NewFolder(t.TempDir()))
		l.write(9)
		second := l.save()
		last := l.write(3)
		changes := snapshottest.Changes(t, snapshottest.Take(t, l.client), l.first.Revision)
		for i, r := range changes {
			if changed && r.Rev.Main == second.Revision-back {
				raw := bytes.Replace(r.RawValue, []byte("value"), []byte("VALUE"), 1)
				other, err := mvccdb.DecodeRecord(mvccdb.Element{RawKey: r.RawKey, RawValue: raw})
				if err != nil {
					t.Fatal(err)
				}
				changes[i] = &other
			}
		}
		snapshottest.Archive(t, l.repo, l.at, changes, l.timeOf)
		links, err := verify.Log(t.Context(), l.repo, "", verify.Options{Now: time.Now, Scratch: t.TempDir()})
		if err != nil || len(links) != 2 || links[1].Revision != last {
			t.Fatalf("%+v, %v; want two links, and the end of the log", links, err)
		}
		want, detail := repository.ResultOK, "compared"
		if changed {
			want, detail = repository.ResultBad, fmt.Sprintf("key at revision %d", second.Revision-back)
		}
		if links[0].Result != want || !strings.Contains(links[0].Detail, detail) || (links[1].Result == repository.ResultBad) != (back == 0) { // a restore compares the same change
			t.Errorf("%d back: %+v and %+v, want %s with %q", back, links[0], links[1], want, detail)
		}
	}
}

// denying is a repository that refuses to read the objects of one backup.
type denying struct {
	store.Store
	name string
}

func (d denying) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	if strings.Contains(key, d.name) {
		return nil, 0, store.ErrDenied
	}
	return d.Store.Get(ctx, key)
}

func TestAChainWithAnUnreadableBaseIsUnknown(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(3)
	second := l.save()
	l.write(3)
	l.archive()
	for _, name := range []string{l.first.Name, second.Name} {
		links, err := verify.Log(t.Context(), denying{l.repo, name}, "", verify.Options{Now: time.Now, Scratch: t.TempDir()})
		if err != nil || links[0].From != name || links[0].Result != repository.ResultUnknown {
			t.Errorf("%s: %+v, %v; want an unknown result for it", name, links, err)
		}
	}
}

func TestALogWithoutItsBaseIsNotReportedAsMissing(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(3)
	l.archive()
	l.write(3)
	l.save()
	for _, name := range []string{l.first.Data, l.first.Name + repository.ManifestSuffix} {
		if err := l.repo.Delete(t.Context(), l.first.ClusterID+"/"+name); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := verify.Log(t.Context(), l.repo, "", verify.Options{Now: time.Now, Scratch: t.TempDir()}); !errors.Is(err, repository.ErrBase) {
		t.Errorf("got %v, want ErrBase", err)
	}
}

func TestADamagedHeaderMakesAChainBad(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(3)
	l.archive()
	data := make([]byte, l.first.StoredBytes)
	copy(data, "\x28\xb5\x2f\xfd\x00\xe8") // zstd with a huge window
	if _, err := l.repo.Put(t.Context(), l.first.ClusterID+"/"+l.first.Data, bytes.NewReader(data), store.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	links, err := verify.Log(t.Context(), l.repo, "", verify.Options{Now: time.Now, Scratch: t.TempDir()})
	if err != nil || links[0].Result != repository.ResultBad {
		t.Errorf("%+v, %v; want damage", links, err)
	}
}

// The segment after the second backup continues one that the repository lacks.
func TestTheLinkAtABackupIsChecked(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(3)
	second := l.save()
	next := snapshottest.Archive(t, l.repo, l.at, snapshottest.Changes(t, snapshottest.Take(t, l.client), l.first.Revision), l.timeOf)
	l.write(3)
	next.Previous = strings.Repeat("0", 64)
	snapshottest.Archive(t, l.repo, next, snapshottest.Changes(t, snapshottest.Take(t, l.client), second.Revision), l.timeOf)
	links, err := verify.Log(t.Context(), l.repo, "", verify.Options{Now: time.Now, Scratch: t.TempDir()})
	if err != nil || len(links) != 2 || links[0].Result != repository.ResultOK || links[1].Result != repository.ResultBad {
		t.Errorf("%+v, %v; want that only the log after the second backup is bad", links, err)
	}
	moment := repository.Moment{Revision: second.Revision + 1}
	if _, _, err := l.restore(moment); !errors.Is(err, changelog.ErrForeign) {
		t.Errorf("a restore after the second backup: %v, want ErrForeign", err)
	}
	l.save()
	if _, value, err := l.restore(moment); err != nil || value != l.values[moment.Revision] {
		t.Errorf("with a later backup that contains the revision: %q, %v", value, err)
	}
}

// A restore can select each backup of a window, even if the revision has not changed.
func TestAChainIncludesBackupsWithTheSameRevision(t *testing.T) {
	t.Parallel()
	for damaged := range 5 { // the last round damages nothing
		l := newLogged(t, store.NewFolder(t.TempDir()))
		all := []*repository.Manifest{l.first, l.save()}
		l.write(3)
		all = append(all, l.save(), l.save())
		l.archive()
		if damaged < len(all) {
			l.damage(all[damaged])
		}
		links, err := verify.Log(t.Context(), l.repo, "", verify.Options{Now: time.Now, Scratch: t.TempDir()})
		found := slices.ContainsFunc(links, func(l *verify.Link) bool { return l.Result != repository.ResultOK })
		if err != nil || found != (damaged < len(all)) {
			t.Errorf("round %d: damage found: %t, %v", damaged, found, err)
		}
	}
}

// The source was rolled back with its cluster, so only the copy has the first history.
func TestNoBackupOfAnotherHistoryIsCopied(t *testing.T) {
	t.Parallel()
	l, other, to := newLogged(t, store.NewFolder(t.TempDir())), newLogged(t, store.NewFolder(t.TempDir())), store.NewFolder(t.TempDir())
	etcdtest.Fill(t, other.client, "lost/", 3, 10)
	snapshottest.Archive(t, to, l.at, snapshottest.Changes(t, snapshottest.Take(t, other.client), l.first.Revision), l.timeOf)
	l.write(5)
	l.save()
	l.archive()
	if copied, err := snapshot.CopyBackups(t.Context(), l.repo, to, snapshot.CopyOptions{}); len(copied) > 0 || !errors.Is(err, changelog.ErrForked) {
		t.Errorf("%+v, %v; want no backup, and ErrForked", copied, err)
	}
}

// forgetting is a repository whose listings lack a backup after its data was read.
type forgetting struct {
	store.Store
	backup *repository.Manifest
	read   atomic.Bool
}

func (f *forgetting) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	f.read.CompareAndSwap(false, strings.HasSuffix(key, f.backup.Data))
	return f.Store.Get(ctx, key)
}

func (f *forgetting) List(ctx context.Context, prefix string) ([]store.Object, error) {
	all, err := f.Store.List(ctx, prefix)
	return slices.DeleteFunc(all, func(o store.Object) bool { return f.read.Load() && strings.Contains(o.Key, f.backup.Name) }), err
}

func TestAWrongListingDoesNotHideABadBase(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(3)
	second := l.save()
	l.archive()
	l.damage(second)
	links, err := verify.Log(t.Context(), &forgetting{Store: l.repo, backup: second}, "", verify.Options{Now: time.Now, Scratch: t.TempDir()})
	if err != nil || links[0].Result != repository.ResultBad {
		t.Errorf("%+v, %v; want damage", links, err)
	}
}
