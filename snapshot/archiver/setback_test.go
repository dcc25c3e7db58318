package archiver_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/follower"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// saveWriteOnly saves a backup that cannot be compared with the repository.
func (r *rig) saveWriteOnly() {
	r.t.Helper()
	_, err := snapshot.Save(r.t.Context(), r.Source, writeOnly{r.Repository}, r.Save)
	fail(r.t, err)
}

// checkSetback checks that age and a restore of the end both report lost data, or that both do not.
func (r *rig) checkSetback(when string, want bool) (advice string) {
	r.t.Helper()
	_, err := repository.Age(r.t.Context(), r.Repository, "", time.Hour, 0, time.Now())
	lost, found := errors.AsType[*repository.SetbackError](err)
	if found != want || !want && err != nil {
		r.t.Fatalf("%s: age returns %v; want a setback: %t", when, err, want)
	}
	o, err := repository.OpenBackup(r.t.Context(), r.Repository, "", "latest", repository.OpenOptions{Moment: repository.Moment{Revision: archive.End}})
	fail(r.t, err)
	defer o.Close()
	if (o.Warning != "") != want {
		r.t.Errorf("%s: a restore warns %q; want a setback: %t", when, o.Warning, want)
	}
	if !found {
		return ""
	}
	return lost.Advice("")
}

// newSetBackRig returns a cluster that lacks the last two segments of its log.
func newSetBackRig(t *testing.T) *rig {
	t.Helper()
	r := newRig(t, 1)
	r.create("first", 12)
	r.once()
	rollBack := r.copyDisk()
	for range 2 {
		r.create("lost", 30)
		r.once()
	}
	rollBack()
	return r
}

func TestAWriteOnlySaveNeitherHidesNorRevivesASetback(t *testing.T) {
	t.Parallel()
	r := newSetBackRig(t)
	lost := r.bases()[0].Lineage
	r.saveWriteOnly()
	if advice := r.checkSetback("after a write-only save", true); !strings.HasSuffix(advice, "--supersede "+lost) {
		t.Errorf("the advice does not name the lost lineage: %s", advice)
	}
	r.once()
	r.checkSetback("after a base", true)
	stop := start(t, r.Options)
	awaitLater := func(t time.Time) {
		etcdtest.Until(r.t, "a later end of the log", func(context.Context) bool {
			return slices.ContainsFunc(r.segments(), func(m *archive.Manifest) bool { return m.LastMark != nil && m.LastMark.To.After(t) })
		})
	}
	awaitLater(r.bases()[2].CompletedAt())
	r.saveWriteOnly()
	saved := time.Now()
	r.attach("later", 0)
	awaitLater(saved)
	fail(t, stop())
	r.checkSetback("after a save beside the archiver", true)

	r.Save.Supersede = []string{lost}
	r.saveBackup()
	r.Save.Supersede = nil
	r.checkSetback("after --supersede", false)
	r.saveWriteOnly()
	r.checkSetback("after --supersede and a write-only save", false)
}

func TestAMissingSegmentDoesNotHideASetback(t *testing.T) {
	t.Parallel()
	r := newSetBackRig(t)
	all := r.segments()
	r.once()
	fail(t, r.Repository.Delete(t.Context(), all[0].Key()))
	if advice := r.checkSetback("without a segment", true); strings.Contains(advice, "--to-revision") {
		t.Errorf("the advice offers a revision after the missing segment: %s", advice)
	}
}

func TestAFallIntoAnEarlierLineageIsASetback(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	toEmpty := r.copyDisk()
	r.create("first", 12)
	first := r.saveBackup()
	toFirst := r.copyDisk()
	toEmpty()
	r.create("second", 40)
	r.saveBackup()
	toFirst()
	if r.once(); r.bases()[2].Lineage != first.Lineage {
		t.Fatal("the base does not continue the first lineage")
	}
	r.checkSetback("on the first disk", true)
}

// After the compaction, only the raft offset shows the rollback. The last base is a part of both histories.
func TestALargeBacklogDoesNotHideARollback(t *testing.T) {
	t.Parallel()
	for name, next := range map[string]func(*rig){"a base": (*rig).once, "a backup": func(r *rig) { r.saveBackup() }} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newSetBackRig(t)
			for range follower.SafeBacklog + 100 {
				_, err := r.client.Put(t.Context(), "new", "")
				fail(t, err)
			}
			_, err := r.client.Compact(t.Context(), r.revision()-1)
			fail(t, err)
			next(r)
			if all := r.bases(); !slices.Contains(all[len(all)-1].Apart, all[0].Lineage) {
				t.Error("the rollback is not recorded")
			}
			if name == "a base" && !r.reported("raft log is too short") {
				t.Error("the archiver does not report the cause")
			}
		})
	}
}

func TestAClockThatIsAheadIsNoSetback(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	start(t, r.Options)
	r.awaitLog()
	r.Save.Now = func() time.Time { return time.Now().Add(50 * time.Second) }
	r.saveWriteOnly()
	for range 2 { // the time of a file is coarse
		r.awaitArchived(r.attach("later", 0))
	}
	r.checkSetback("beside the archiver", false)
}
