package archiver_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// spoolChanges makes changes, which a single run leaves in the spool. It returns the data files of all spooled segments.
func (r *rig) spoolChanges(n int) []string {
	r.t.Helper()
	r.write(n)
	opts, repo := r.Options, &unreliable{Store: r.Repository}
	opts.Once, opts.Repository = true, repo
	repo.down.Store(true)
	if archiver.Run(r.t.Context(), opts) == nil {
		r.t.Fatal("the run has succeeded without a repository")
	}
	files, _ := filepath.Glob(r.Spool + "/*/*/log/*.zst")
	return files
}

func newRigWithSpool(t *testing.T) *rig {
	t.Helper()
	r := newRig(t, 1)
	r.Spool = t.TempDir()
	for range 2 {
		r.write(3)
		r.once()
	}
	return r
}

func TestLongADamagedSegmentInTheSpoolIsReportedOnce(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for name, damage := range map[string]func(data, manifest string) error{
		"truncated": func(data, _ string) error { return os.Truncate(data, 1) },
		// On Linux, reading this file fails like a bad sector.
		"unreadable": func(data, _ string) error { return errors.Join(os.Remove(data), os.Symlink("/proc/self/mem", data)) },
		"a wrong number in the manifest": func(_, manifest string) error {
			raw, err := os.ReadFile(manifest)
			return errors.Join(err, os.WriteFile(manifest, regexp.MustCompile(`"events": *`).ReplaceAll(raw, []byte(`"events":1`)), 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRigWithSpool(t)
			r.spoolChanges(3)
			data := r.spoolChanges(3)[0]
			manifest := strings.TrimSuffix(data, ".log.zst") + ".json"
			fail(t, damage(data, manifest))
			for _, want := range []bool{true, false} {
				r.events = nil
				end := r.write(3)
				r.once()
				if r.reported("gap in") != want || r.reported("saving a base") != want {
					t.Errorf("%q; want a gap and a base: %t", r.events, want)
				}
				r.checkEnd(end)
				_, err := os.Stat(manifest + ".damaged")
				fail(t, err)
			}
		})
	}
}

// The change log continues after the spool only if that is intact. Damage never blocks later segments.
func TestADamagedEndOfTheSpoolIsReadFromTheClusterAgain(t *testing.T) {
	t.Parallel()
	r := newRigWithSpool(t)
	files, end := r.spoolChanges(5), r.revision()
	fail(t, os.Truncate(files[len(files)-1], 1))
	r.once()
	if r.reported("gap") || !r.reported("does not match") {
		t.Errorf("%q; want the damage, but no gap", r.events)
	}
	r.checkComplete(r.bases()[0].Revision, end)
}

// Another machine begins the new lineage, while the spool still has higher revisions of the old one.
func TestLongTheSpoolOfAnEarlierHistoryDoesNotEndTheLog(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRigWithSpool(t)
	rollBack, spool := r.copyDisk(), r.Spool
	r.write(10)
	r.once()
	r.spoolChanges(60)
	rollBack()
	r.Spool = ""
	r.once()
	r.write(3)
	r.once()
	r.Spool, r.events = spool, nil
	r.spoolChanges(3)
	r.spoolChanges(3)
	_, err := r.client.Compact(t.Context(), r.revision()-2) // only the spool has the changes before that
	fail(t, err)
	r.spoolChanges(3)
	end := r.revision()
	r.once()
	if r.reported("gap") || r.reported("saving a base") {
		t.Errorf("the new log was not continued: %q", r.events)
	}
	r.checkEnd(end)
}

func TestLongALossInTheSpoolIsFoundAfterALateUpload(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRigWithSpool(t)
	r.spoolChanges(3)
	fail(t, os.Remove(strings.TrimSuffix(r.spoolChanges(3)[0], ".log.zst")+".json"))
	repo := &unreliable{Store: r.Repository}
	repo.down.Store(true)
	opts, reports := r.Options, 0
	opts.Repository, opts.Observe = repo, func(archiver.Status) {
		reports++
		if reports == 80 { // one for each interval, so the first check of the archive is over
			repo.down.Store(false)
		}
	}
	opts.Saved = func(*snapshot.Saved) { r.report(archiver.Event{Text: "saved a base"}) }
	start(t, opts)
	r.awaitReport("cannot be restored")
	r.awaitReport("saved a base")
	r.awaitArchived(r.write(1))
}

func TestASpoolBelongsToAFolderInEverySpelling(t *testing.T) {
	t.Parallel()
	r := newRigWithSpool(t)
	folder := r.Repository.URL()
	r.spoolChanges(3)
	r.Repository = store.NewFolder(t.TempDir())
	archiver.UploadSpool(t.Context(), r.Options)
	if !r.reported("for another repository") || r.reported("uploading") {
		t.Errorf("%q; want only a warning", r.events)
	}
	here, err := os.Getwd()
	fail(t, err)
	relative, err := filepath.Rel(here, folder)
	fail(t, err)
	r.Repository = store.NewFolder(relative)
	archiver.UploadSpool(t.Context(), r.Options)
	if !r.reported("uploading") {
		t.Errorf("%q; want an upload", r.events)
	}
}

// Damage after the last base requires a new base, whichever step finds it.
func TestLongDamageThatAMergeFindsCausesOneBase(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r, now := newRig(t, 1), time.Now().Truncate(time.Hour).Add(-2*time.Hour)
	behind := time.Since(now)
	r.Repository, r.Save.Now = clockless{r.Repository}, func() time.Time { return time.Now().Add(-behind) }
	for range 5 {
		r.write(2)
		r.once()
	}
	m := r.segments()[1]
	fail(t, os.WriteFile(r.Repository.URL()+m.DataKey(), make([]byte, m.StoredBytes), 0o600))
	r.Save.Now = time.Now
	for range 2 {
		end := r.write(2)
		r.once()
		if len(r.bases()) != 2 {
			t.Errorf("want 2 bases: %q", r.events)
		}
		r.checkEnd(end)
	}
}

// refusingLog is a repository that accepts only bases while down is set.
type refusingLog struct{ unreliable }

func (s *refusingLog) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if strings.Contains(key, "/log/") {
		return s.unreliable.Put(ctx, key, src, opts)
	}
	return s.Store.Put(ctx, key, src, opts)
}

// The revisions of a gap decide whether a base is due, not the time at which the gap is found.
func TestALossBeforeTheLatestBaseNeedsNoOtherBase(t *testing.T) {
	t.Parallel()
	r := newRigWithSpool(t)
	r.spoolChanges(3)
	files, repo := r.spoolChanges(3), &refusingLog{unreliable{Store: r.Repository}}
	repo.down.Store(true)
	r.Repository, r.Saved = repo, func(*snapshot.Saved) { r.report(archiver.Event{Text: "saved a base"}) }
	stop := start(t, r.Options)
	r.awaitReport("until stopped")
	fail(t, os.Remove(files[0]))
	r.awaitReport("saved a base")
	fail(t, os.Remove(files[len(files)-1]))
	repo.down.Store(false)
	end := r.write(3)
	r.awaitArchived(end)
	if err := stop(); err != nil || len(r.bases()) != 2 {
		t.Errorf("%d bases, %v; want 2", len(r.bases()), err)
	}
	r.checkEnd(end)
}

func TestASegmentThatIsReadableAgainClosesItsGap(t *testing.T) {
	t.Parallel()
	r := newRigWithSpool(t)
	r.spoolChanges(3)
	data, intact := r.spoolChanges(3)[0], filepath.Join(t.TempDir(), "intact")
	fail(t, errors.Join(os.Rename(data, intact), os.Symlink("/proc/self/mem", data)))
	end := r.write(3)
	r.once()
	fail(t, os.Rename(intact, data+".damaged"))
	aside, _ := filepath.Glob(filepath.Dir(data) + "/*.damaged")
	for _, file := range aside {
		fail(t, os.Rename(file, strings.TrimSuffix(file, ".damaged")))
	}
	r.once()
	r.checkComplete(r.bases()[0].Revision, end)
}
