package archiver_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/archiver"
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

func TestADamagedSegmentInTheSpoolIsReportedOnce(t *testing.T) {
	t.Parallel()
	r := newRigWithSpool(t)
	r.spoolChanges(3)
	damaged := r.spoolChanges(3)[0]
	fail(t, os.Truncate(damaged, 1))
	for _, want := range []bool{true, false} {
		r.events = nil
		end := r.write(3)
		if r.once(); r.reported("gap") != want || r.reported("saving a base") != want {
			t.Errorf("%q; want a gap and a base: %t", r.events, want)
		}
		r.checkEnd(end)
	}
	_, err := os.Stat(damaged + ".damaged")
	fail(t, err)
}

func TestADamagedEndOfTheSpoolIsReadFromTheClusterAgain(t *testing.T) {
	t.Parallel()
	r := newRigWithSpool(t)
	files, end := r.spoolChanges(5), r.revision()
	fail(t, os.Truncate(files[len(files)-1], 1))
	if r.once(); r.reported("gap") || !r.reported("does not match") {
		t.Errorf("%q; want the damage, but no gap", r.events)
	}
	r.checkComplete(r.bases()[0].Revision, end)
}

// Another machine begins the new lineage, while the spool still has higher revisions of the old one.
func TestTheSpoolOfAnEarlierHistoryDoesNotEndTheLog(t *testing.T) {
	t.Parallel()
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
	if r.once(); r.reported("gap") || r.reported("saving a base") {
		t.Errorf("the new log was not continued: %q", r.events)
	}
	r.checkEnd(end)
}
