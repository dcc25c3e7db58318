package changelog_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

// The base has the history of the second archiver, but only the other one continues after it.
func TestALogWithTwoHistoriesContradictsTheBaseBetweenThem(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	stored(t, repo, "l")
	second(t, repo, 21, 28, 25)
	log := &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
	if differs, err := log.Contradicts(t.Context(), change(t, 28, 1, "gone", ""), 28); err != nil || !differs {
		t.Errorf("got %t, %v; want a contradiction", differs, err)
	}
}

// The source was rolled back to revision 20, and its copy was not.
func TestACopyNeverGetsASecondHistory(t *testing.T) {
	t.Parallel()
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	encrypted := func(from store.Store) {
		m, data := segment(t, changelog.Origin{ClusterID: cluster, Lineage: "l", First: 21}, 28, codec.Codec{Recipients: []age.Recipient{id.Recipient()}})
		fail(t, m.Store(t.Context(), from, bytes.NewReader(data)))
	}
	for name, tc := range map[string]struct {
		store  func(from store.Store)
		copied bool
	}{
		"other changes":     {func(from store.Store) { second(t, from, 21, 28, 25); second(t, from, 41, 45, 0) }, false},
		"the same changes":  {func(from store.Store) { second(t, from, 21, 28, 99) }, true},
		"encrypted changes": {encrypted, false},
		"another lineage":   {func(from store.Store) { stored(t, from, "other") }, true},
	} {
		from, to := store.NewFolder(t.TempDir()), store.NewFolder(t.TempDir())
		stored(t, to, "l")
		tc.store(from)
		copied, err := (&changelog.Log{Repository: from, ClusterID: cluster}).Copy(t.Context(), changelog.CopyOptions{From: from, To: to, Now: start})
		if copied.Segments > 0 != tc.copied || (tc.copied && err != nil) || (!tc.copied && !errors.Is(err, changelog.ErrForked)) {
			t.Errorf("%s: %+v, %v", name, copied, err)
		}
	}
}

// The copy has encrypted segments that the source has merged since. A paused run has stored some of their revisions again.
func TestMergedSegmentsAreNoSecondHistory(t *testing.T) {
	t.Parallel()
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	from, to := store.NewFolder(t.TempDir()), store.NewFolder(t.TempDir())
	log, later := &changelog.Log{Repository: from, ClusterID: cluster}, start.Add(2*time.Hour)
	at := changelog.Origin{ClusterID: cluster, Lineage: "l", First: 11}
	for _, last := range []int64{20, 30, 40} {
		m, data := segment(t, at, last, codec.Codec{Recipients: []age.Recipient{id.Recipient()}})
		fail(t, m.Store(t.Context(), from, bytes.NewReader(data)))
		at.First, at.Previous = last+1, m.StoredSHA256
	}
	_, err = log.Copy(t.Context(), changelog.CopyOptions{From: from, To: to, Now: later})
	fail(t, err)
	_, err = log.Merge(t.Context(), later, run)
	fail(t, err)
	second(t, from, 15, 25, 99)
	if copied, err := log.Copy(t.Context(), changelog.CopyOptions{From: from, To: to, Now: later}); err != nil || copied.Segments != 3 {
		t.Errorf("%+v, %v; want 3 segments", copied, err)
	}
}

// The first log has the revisions 11 to 40. A restore is the oracle for the end of each window.
func TestAWindowEndsAtAFork(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		first, last, differs int64 // of the second log
		bases                []int64
		want                 string
	}{
		"the same changes":       {15, 28, 99, []int64{10}, "10-40"},
		"at the end":             {35, 45, 38, []int64{10}, "10-37 until 45"},
		"in the first segment":   {11, 15, 13, []int64{10}, "10-12 until 40"},
		"right after the base":   {11, 15, 11, []int64{10}, "10-10 until 40"},
		"across two segments":    {15, 28, 18, []int64{10}, "10-17 until 40"},
		"before a later base":    {21, 28, 25, []int64{10, 35}, "10-24, fork, 35-40"},
		"up to the latest base":  {21, 28, 25, []int64{10, 28}, "10-24, fork, 28-28 until 40"},
		"before the oldest base": {11, 15, 13, []int64{20}, "20-40"},
	} {
		repo := store.NewFolder(t.TempDir())
		stored(t, repo, "l")
		second(t, repo, tc.first, tc.last, tc.differs)
		objects, err := repo.List(t.Context(), "")
		fail(t, err)
		var bases []timeline.Backup
		for _, revision := range tc.bases {
			bases = append(bases, timeline.Backup{Name: fmt.Sprint(revision), Lineage: "l", Latest: revision, Completed: start})
		}
		windows, err := repositorytest.Windows(t.Context(), repo, cluster, objects, bases, changelog.Overlaps{})
		fail(t, err)
		var got []string
		for _, w := range windows {
			if strings.Contains(w.GapBefore().String(), "different changes") {
				got = append(got, "fork")
			}
			text := fmt.Sprintf("%d-%d", w.First, w.Last)
			if strings.Contains(w.Break(), "different changes") {
				text += fmt.Sprint(" until ", w.BrokenUpTo)
			}
			got = append(got, text)
		}
		if strings.Join(got, ", ") != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
		if w := windows[0]; w.To.After(start.Add(time.Duration(w.Last) * time.Second)) {
			t.Errorf("%s: the window ends at %s, after its last revision", name, w.To)
		}
		h, err := (&changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}).History(t.Context(), tc.bases[0], changelog.End)
		fail(t, err)
		if h.Last != windows[0].Last {
			t.Errorf("%s: the window ends at %d, but a restore at %d", name, windows[0].Last, h.Last)
		}
	}
}

// Another machine, whose clock is a day behind, has saved a backup of the same cluster.
func TestABackupWithAWrongClockDoesNotMoveTheStartOfAWindow(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	stored(t, repo, "l")
	objects, err := repo.List(t.Context(), "")
	fail(t, err)
	windows, err := repositorytest.Windows(t.Context(), repo, cluster, objects, []timeline.Backup{
		{Name: "base", Lineage: "l", Latest: 10, Completed: start, FromArchiver: true, FirstBase: true},
		{Name: "backup", Lineage: "l", Latest: 20, Completed: start.Add(-24 * time.Hour)},
	}, nil)
	if err != nil || len(windows) != 1 || !windows[0].From.Equal(start) {
		t.Errorf("%+v, %v; want one window from %s", windows, err, start)
	}
}

// windowsWith returns the windows as snapshot list shows them, for one base.
func windowsWith(t *testing.T, repo store.Store, base timeline.Backup) []changelog.Window {
	t.Helper()
	objects, err := repo.List(t.Context(), "")
	fail(t, err)
	base.Name, base.Lineage = "base", "l"
	windows, err := repositorytest.Windows(t.Context(), repo, cluster, objects, []timeline.Backup{base}, changelog.Overlaps{})
	fail(t, err)
	return windows
}

// Both runs have stored the revisions 21 to 30, and only the first of them differs.
func TestAnEqualLastTransactionDoesNotJoinTwoHistories(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	stored(t, repo, "l")
	secondWith(t, repo, 21, 30, func(revision int64) bool { return revision == 21 })
	h, err := (&changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}).History(t.Context(), 10, changelog.End)
	if err != nil || h.Last != 20 || !errors.Is(h.Broken, changelog.ErrForked) {
		t.Errorf("%+v, %v; want a fork after revision 20", h, err)
	}
}

// The base has the history of the second run. The segment after it belongs to the first run.
func TestTheLogAfterABaseMustContinueTheSegmentBeforeIt(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(store.Store, []*changelog.Manifest){
		"the segment of the first run is lost": func(repo store.Store, all []*changelog.Manifest) { fail(t, repo.Delete(t.Context(), all[1].Key())) },
		"the log before the base is pruned": func(repo store.Store, _ []*changelog.Manifest) {
			objects, err := repo.List(t.Context(), "")
			fail(t, err)
			_, err = changelog.Trim(t.Context(), repo, cluster, objects, changelog.TrimOptions{UpTo: 30, Lineages: []string{"l"}, Now: time.Now()})
			fail(t, err)
		},
	} {
		repo := store.NewFolder(t.TempDir())
		all := stored(t, repo, "l")
		second(t, repo, 21, 30, 25)
		lose(repo, all)
		log := &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
		if differs, err := log.Contradicts(t.Context(), change(t, 30, 1, "gone", ""), 30); err != nil || !differs {
			t.Errorf("%s: got %t, %v; want a contradiction", name, differs, err)
		}
		if err := log.CheckJoint(t.Context(), 30); !changelog.IsDamage(err) {
			t.Errorf("%s: got %v, want damage", name, err)
		}
		fail(t, log.CheckJoint(t.Context(), 35))
	}
}

// The cluster was rolled back to revision 12. Its backup at revision 25 is an hour later than the end of the first history.
func TestTheRestOfAnotherHistoryDoesNotContinueALaterBackup(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	stored(t, repo, "l")
	later := timeline.Backup{Latest: 25, Created: start.Add(time.Hour), Completed: start.Add(time.Hour)}
	if w := windowsWith(t, repo, later); len(w) != 1 || w[0].Last != 40 {
		t.Errorf("%+v; without a fork, want that a wrong clock has no effect", w)
	}
	second(t, repo, 11, 15, 13)
	if w := windowsWith(t, repo, later); len(w) != 1 || w[0].Last != 25 || w[0].BrokenUpTo != 40 || w[0].ForkAfter == "" {
		t.Errorf("%+v; want a window that ends at its base", w)
	}
}

func TestAWindowNamesTheOverlapsThatWereNotCompared(t *testing.T) {
	t.Parallel()
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	repo := store.NewFolder(t.TempDir())
	stored(t, repo, "l")
	m, data := segment(t, changelog.Origin{ClusterID: cluster, Lineage: "l", First: 22}, 24, codec.Codec{Recipients: []age.Recipient{id.Recipient()}})
	fail(t, m.Store(t.Context(), repo, bytes.NewReader(data)))
	log := &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
	for base, want := range map[int64]bool{10: true, 24: true, 25: false} { // a restore also compares the segments at its base
		w := windowsWith(t, repo, timeline.Backup{Latest: base})
		if len(w) != 1 || w[0].Last != 40 || w[0].EndInDoubt != want || strings.Contains(w[0].Doubt, "revisions 22 to 24") != want {
			t.Errorf("base %d: %+v; want a doubt: %t", base, w, want)
		}
		if h, err := log.CheckAfter(t.Context(), base, 40); err != nil || h.Uncompared != want {
			t.Errorf("base %d: %+v, %v; want an overlap that was not compared: %t", base, h, err, want)
		}
	}
	objects, err := repo.List(t.Context(), "")
	fail(t, err)
	bases := []timeline.Backup{{Name: "before", Lineage: "l", Latest: 10}, {Name: "after", Lineage: "l", Latest: 25}}
	if w, err := repositorytest.Windows(t.Context(), repo, cluster, objects, bases, changelog.Overlaps{}); err != nil || w[0].Doubt == "" || w[0].EndInDoubt {
		t.Errorf("%+v, %v; want a doubt, but not about the log after the second base", w, err)
	}
	if w := windowsWith(t, repo, timeline.Backup{Latest: 25, Created: start.Add(time.Hour)}); !w[0].EndInDoubt || w[0].Doubt == "" {
		t.Errorf("%+v; want a doubt about a log that is older than its base", w)
	}
}

// Only the short segment shows that the long one has another history than a later base.
// The segment with the last change of a base shows whether the change log continues this base. Only data shows that two segments are
// equal, because two histories can end with the same transaction.
func TestPruningKeepsASegmentThatOverlapsAKeptOne(t *testing.T) {
	t.Parallel()
	for base, want := range map[int64]int{28: 3, 31: 1} {
		repo := store.NewFolder(t.TempDir())
		stored(t, repo, "l")
		second(t, repo, 21, 24, 22)
		objects, err := repo.List(t.Context(), "")
		fail(t, err)
		_, err = changelog.Trim(t.Context(), repo, cluster, objects, changelog.TrimOptions{UpTo: base, Lineages: []string{"l"}, Now: time.Now()})
		fail(t, err)
		objects, err = repo.List(t.Context(), changelog.Folder(cluster)+"0")
		if err != nil || len(objects) != 2*want {
			t.Errorf("base %d: %+v, %v; want %d segments", base, objects, err, want)
		}
	}
}

// The copy has the encrypted segments of two runs. The source has merged those of one run, and pruned the other one.
func TestAPackIsCopiedIfOnlyASegmentThatTheCopyHasOverlapsAnotherOne(t *testing.T) {
	t.Parallel()
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	from, to := store.NewFolder(t.TempDir()), store.NewFolder(t.TempDir())
	log, later := &changelog.Log{Repository: from, ClusterID: cluster}, start.Add(2*time.Hour)
	at := changelog.Origin{ClusterID: cluster, Lineage: "l", First: 11}
	add := func(last int64) {
		m, data := segment(t, at, last, codec.Codec{Recipients: []age.Recipient{id.Recipient()}})
		fail(t, m.Store(t.Context(), from, bytes.NewReader(data)))
		at.First, at.Previous = last+1, m.StoredSHA256
	}
	add(20)
	_, err = log.Copy(t.Context(), changelog.CopyOptions{From: from, To: to, Now: later})
	fail(t, err)
	second(t, to, 11, 16, changelog.End)
	add(30)
	add(40)
	_, err = log.Merge(t.Context(), later, run)
	fail(t, err)
	if copied, err := log.Copy(t.Context(), changelog.CopyOptions{From: from, To: to, Now: later}); err != nil || copied.Segments != 3 {
		t.Errorf("%+v, %v; want 3 segments", copied, err)
	}
}

// The first run has stored the revisions 11 to 40 in three segments. The second one has a single segment, in which only revision 12 differs.
func TestALongSegmentIsComparedWithAllThatItOverlaps(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	stored(t, repo, "l")
	secondWith(t, repo, 11, 45, func(revision int64) bool { return revision == 12 })
	h, err := (&changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}).History(t.Context(), 10, changelog.End)
	if err != nil || h.Last != 11 || !errors.Is(h.Broken, changelog.ErrForked) {
		t.Errorf("%+v, %v; want a fork after revision 11", h, err)
	}
}

// Both runs have the same changes at the revision of the base, and before it different ones.
func TestSegmentsAtABaseAreComparedFromTheirBeginning(t *testing.T) {
	t.Parallel()
	for last, want := range map[int64]bool{25: true, 23: false} { // a second run that ends before the base does not matter
		repo := store.NewFolder(t.TempDir())
		stored(t, repo, "l")
		secondWith(t, repo, 21, last, func(revision int64) bool { return revision == 22 })
		log := &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
		differs, err := log.Contradicts(t.Context(), change(t, 25, 1, "gone", ""), 25)
		if joint := log.CheckJoint(t.Context(), 25); err != nil || differs != want || errors.Is(joint, changelog.ErrForked) != want {
			t.Errorf("second run up to %d: got %t, %v, and %v; want %t", last, differs, err, joint, want)
		}
	}
}

func TestAnEqualSegmentReplacesOneWhoseDataIsLost(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	all := stored(t, repo, "l")
	second(t, repo, 11, 16, changelog.End)
	fail(t, repo.Delete(t.Context(), all[0].DataKey()))
	if got, err := changes(t.Context(), &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}, 10, 13); err != nil || len(got) == 0 {
		t.Errorf("%q, %v; want the changes up to revision 13", got, err)
	}
}
