package archiver_test

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// saveBackup saves a backup as snapshot save does.
func (r *rig) saveBackup() *repository.Manifest {
	r.t.Helper()
	saved, err := snapshot.Save(r.t.Context(), r.Source, r.Repository, r.Save)
	fail(r.t, err)
	return saved.Manifest
}

// newForkedRig returns a cluster that continues its log, but not the backup after the log.
func newForkedRig(t *testing.T) (r *rig, lost *repository.Manifest) {
	t.Helper()
	r = newRig(t, 1)
	r.once()
	r.once()
	rollBack := r.copyDisk()
	r.create("old", 2)
	lost = r.saveBackup()
	rollBack()
	r.create("new", 5)
	return r, lost
}

// A rollback keeps the oldest keys, so a common lineage does not prove that a backup and a change log are one history.
func TestLongABackupAfterTheLogRequiresANewBase(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r, _ := newForkedRig(t)
	r.once()
	r.checkEnd(r.revision() - 1)
	if all := r.bases(); all[len(all)-1].Writer.Required { // else a cron job that saves and archives would keep every base
		t.Error("the new base is required, although the first one and the log can replace it")
	}
}

// A run was killed after its base, and before the segment that leads to this base.
func TestABaseAfterTheLogCannotReplaceTheNextOne(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.once()
	r.once()
	r.create("old", 2)
	r.Save.Base = changelog.LaterBase
	r.saveBackup()
	r.once()
	if all := r.bases(); !all[len(all)-1].Writer.Required {
		t.Error("the new base is not required, although the one before it may have another history")
	}
}

func TestLongARestoreComparesItsBaseWithTheLog(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r, lost := newForkedRig(t)
	key := lost.ClusterID + "/" + lost.Name + repository.ManifestSuffix
	fail(t, r.Repository.Delete(t.Context(), key)) // the archiver does not see this backup
	r.once()
	fail(t, repository.WriteRecord(t.Context(), r.Repository, key, lost))
	o, err := repository.OpenBackup(t.Context(), r.Repository, "", "latest", repository.OpenOptions{Revision: changelog.End})
	fail(t, err)
	defer o.Close()
	opts := snapshottest.Single(filepath.Join(t.TempDir(), "restored"))
	opts.ToRevision = o.Revision
	_, err = restore.Run(t.Context(), o.Source(), opts)
	if !errors.Is(err, repository.ErrBase) || !strings.Contains(hint.Of(err), r.bases()[0].Name) {
		t.Errorf("%v, %q; want ErrBase and the name of the first base", err, hint.Of(err))
	}
	first := r.bases()[0]
	for _, key := range []string{first.Name + repository.ManifestSuffix, first.Data} { // as pruning does
		fail(t, r.Repository.Delete(t.Context(), first.ClusterID+"/"+key))
	}
	links, err := verify.Log(t.Context(), r.Repository, "", verify.Options{Now: time.Now, Scratch: t.TempDir()})
	if err != nil || links[0].Result != repository.ResultBad || !strings.Contains(links[0].Detail, "another history") {
		t.Errorf("%+v, %v; want that verifying finds what a restore finds", links, err)
	}
}

// The log has no time for the revisions that were written after the rollback, so the time selects the backup before it.
func TestLongARestoreToATimeComparesItsBackupWithTheLog(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r, lost := newForkedRig(t)
	at := time.Now()
	key := lost.ClusterID + "/" + lost.Name + repository.ManifestSuffix
	fail(t, r.Repository.Delete(t.Context(), key)) // the archiver does not see this backup
	r.once()
	fail(t, repository.WriteRecord(t.Context(), r.Repository, key, lost))
	o, err := repository.OpenBackup(t.Context(), r.Repository, "", "latest", repository.OpenOptions{Time: at})
	fail(t, err)
	defer o.Close()
	opts := snapshottest.Single(filepath.Join(t.TempDir(), "restored"))
	opts.ToRevision = o.Revision
	if _, err = restore.Run(t.Context(), o.Source(), opts); !errors.Is(err, repository.ErrBase) {
		t.Errorf("revision %d from %s: %v; want ErrBase", o.Revision, o.Name, err)
	}
}

func TestLongABackupAtTheEndOfAnotherHistoryBeginsALineage(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	r.Connect = nil
	r.create("first", 2)
	r.once()
	rollBack := r.copyDisk()
	r.create("old", 2)
	r.once()
	rollBack()
	r.create("new", 2)
	r.checkEnd(r.saveBackup().Revision)
}

func TestBackupsBetweenRunsKeepOneWindow(t *testing.T) {
	t.Parallel()
	r := newEncryptedRig(t)
	for range 2 { // the first run stores no segment
		r.once()
		r.write(3)
		r.saveBackup()
	}
	r.once()
	found, err := repository.ReadContents(t.Context(), r.Repository, "")
	fail(t, err)
	if w := found.Windows; len(w) != 1 || len(w[0].Bases) != len(found.Backups) {
		t.Errorf("%+v; want one window with all backups: %q", w, r.events)
	}
}

// The changes after the gap cannot be restored yet. The next run finds the same gap.
func TestLongAStopBetweenAGapAndItsBaseFails(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	r.once()
	r.once()
	_, err := r.client.Compact(t.Context(), r.write(5))
	fail(t, err)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	opts := r.Options
	opts.Report = func(e archiver.Event) {
		if strings.HasPrefix(e.Text, "saving a base") {
			stop()
		}
	}
	if err := archiver.Run(ctx, opts); !errors.Is(err, archiver.ErrNoBase) {
		t.Errorf("%v, want ErrNoBase", err)
	}
	for range 2 {
		r.once()
		r.checkEnd(r.revision() - 1)
	}
	if len(r.bases()) != 2 {
		t.Errorf("want one base after the gap: %q", r.events)
	}
}

func TestLongTheQuietTimeBeforeAGapStaysRestorable(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	stop := start(t, r.Options)
	r.awaitLog()
	r.awaitArchived(r.write(1))
	firstWindow := func() changelog.Window {
		listing, err := repository.ReadListing(t.Context(), r.Repository, "")
		fail(t, err)
		windows, err := listing.Windows(t.Context(), r.bases())
		fail(t, err)
		return windows[0]
	}
	quiet := time.Now().Add(time.Second)
	etcdtest.Until(t, "a quiet second", func(context.Context) bool { return firstWindow().To.After(quiet) })
	fail(t, stop())
	for range 2 {
		_, err := r.client.Compact(t.Context(), r.write(3))
		fail(t, err)
		r.once()
		if w := firstWindow(); !r.reported("gap") || w.To.Before(quiet) {
			t.Errorf("the first window ends at %s, want %s or later: %q", w.To, quiet, r.events)
		}
		printed, err := time.Parse(time.RFC3339, changelog.FormatTime(firstWindow().To))
		fail(t, err)
		o, err := repository.OpenBackup(t.Context(), r.Repository, "", "latest", repository.OpenOptions{Time: printed})
		fail(t, err)
		fail(t, o.Close())
	}
}

func TestLongALostBaseOfTheNewestHistoryIsReported(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRigWithSpool(t)
	rollBack := r.copyDisk()
	r.write(20)
	r.once()
	rollBack()
	r.once()
	r.write(3)
	r.once()
	base := r.bases()[1]
	fail(t, r.Repository.Delete(t.Context(), base.Key(base.Name+repository.ManifestSuffix)))
	if _, err := verify.Log(t.Context(), r.Repository, "", verify.Options{Now: time.Now, Scratch: t.TempDir()}); !errors.Is(err, repository.ErrBase) {
		t.Errorf("the verification returns %v, want ErrBase", err)
	}
	found, err := repository.ReadContents(t.Context(), r.Repository, "")
	fail(t, err)
	if len(found.LostBases()) != 1 {
		t.Errorf("the listing reports %q, want the lost base", found.LostBases())
	}
}

func TestLongABaseKeepsTheLineageOfItsLog(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRigWithSpool(t)
	r.write(3)
	r.saveWriteOnly()
	end := r.write(3)
	r.once()
	all := r.bases()
	if len(all) != 3 || all[1].Lineage == all[0].Lineage || all[2].Lineage != all[0].Lineage || r.reported("gap") {
		t.Fatalf("want that only the second of three backups has its own lineage: %q", r.events)
	}
	r.checkComplete(all[0].Revision, end)
}

func TestLongManyOtherLineagesDoNotEndARunningLog(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	var ahead atomic.Int64
	opts := r.Options
	opts.Repository, opts.Save.Now = clockless{r.Repository}, func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	start(t, opts)
	r.awaitLog()
	const others = 10 // more than a save compares
	for range others {
		r.write(1)
		r.saveWriteOnly()
	}
	ahead.Store(int64(archiver.DefaultBaseEvery))
	var all []*repository.Backup // the first check of the archiver can add a base between the others
	etcdtest.Until(t, "the next base", func(context.Context) bool {
		all = r.bases()
		return all[len(all)-1].IsFromArchiver()
	})
	if all[len(all)-1].Lineage != all[0].Lineage {
		t.Error("the next base has another lineage than the log")
	}
}

func TestLongManyOtherLineagesDoNotEndAStoppedLog(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRigWithSpool(t)
	for range 10 {
		r.write(1)
		r.saveWriteOnly()
	}
	end := r.write(3)
	r.once()
	r.checkComplete(r.bases()[0].Revision, end)
}

func TestLongOneFailedListingDoesNotHideTheBaseOfALog(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRigWithSpool(t)
	lineage := r.bases()[0].Lineage
	for range 10 {
		r.write(1)
		r.saveWriteOnly()
	}
	repo := &failingList{Store: r.Repository}
	r.Repository, r.Save.Continues = repo, func(string) string {
		repo.next.Store(true)
		return lineage
	}
	if r.saveBackup().Lineage != lineage {
		t.Error("the base has another lineage than the log")
	}
}

// failingList fails one listing after next is set.
type failingList struct {
	store.Store
	next atomic.Bool
}

func (s *failingList) List(ctx context.Context, prefix string) ([]store.Object, error) {
	if s.next.Swap(false) {
		return nil, store.ErrUnreachable
	}
	return s.Store.List(ctx, prefix)
}

type writeOnly struct{ store.Store }

func (writeOnly) Get(context.Context, string) (io.ReadCloser, int64, error) {
	return nil, 0, store.ErrDenied
}
