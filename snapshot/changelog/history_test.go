package changelog_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// changes returns the revisions and places of all changes after one revision up to another.
func changes(ctx context.Context, log *changelog.Log, after, upTo int64) (all []string, err error) {
	err = log.Each(ctx, after, upTo, func(r *mvccdb.Record) error {
		all = append(all, fmt.Sprintf("%d/%d %s", r.Rev.Main, r.Rev.Sub, r.Value))
		return nil
	}, func(int64, int64) error { return nil })
	return all, err
}

// second stores a segment of a second archiver. Its values differ from a revision on.
func second(t *testing.T, repo store.Store, first, last, differs int64) *changelog.Manifest {
	t.Helper()
	return secondWith(t, repo, first, last, func(revision int64) bool { return revision >= differs })
}

func secondWith(t *testing.T, repo store.Store, first, last int64, differs func(revision int64) bool) *changelog.Manifest {
	t.Helper()
	var data bytes.Buffer
	w, err := changelog.NewSegment(&data, changelog.Origin{ClusterID: cluster, Lineage: "l", First: first}, changelog.Writer{Run: "22222222"}, codec.Codec{})
	fail(t, err)
	for rev := first; rev <= last; rev++ {
		value := "a secret value"
		if differs(rev) {
			value = "another value"
		}
		fail(t, w.Event(change(t, rev, 0, fmt.Sprint("key ", rev), value)))
		fail(t, w.Event(change(t, rev, 1, "gone", "")))
	}
	m, err := w.Seal()
	fail(t, err)
	fail(t, m.Store(t.Context(), repo, &data))
	return m
}

// Two archivers may store the same changes, in segments with other limits.
func TestSegmentsOfTwoWritersAreOneHistory(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	all := stored(t, repo, "l")
	log := &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
	want, err := changes(t.Context(), log, 12, 38)
	fail(t, err)
	second(t, repo, 15, 33, 99)
	for _, missing := range []string{"", all[1].Key()} {
		if missing != "" {
			fail(t, repo.Delete(t.Context(), missing))
		}
		got, err := changes(t.Context(), log, 12, 38)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("without %q: %v, %v; want %v", missing, got, err, want)
		}
	}
}

// A paused run wakes up after a run with another recipient has taken over.
func TestTheSegmentsOfTheLaterRunArePreferred(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	setEpoch := func(m *changelog.Manifest, epoch int64) {
		m.Writer.Epoch = epoch
		raw, err := json.Marshal(m)
		fail(t, err)
		_, err = repo.Put(t.Context(), m.Key(), bytes.NewReader(raw), store.PutOptions{Size: int64(len(raw))})
		fail(t, err)
	}
	later := stored(t, repo, "l")
	for _, m := range later {
		setEpoch(m, 2)
	}
	second(t, repo, 15, 42, 99)
	setEpoch(second(t, repo, 21, 28, 99), 3) // does not continue the segment before it
	found, err := (&changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}).Segments(t.Context(), 16, 40)
	if err != nil || !slices.EqualFunc(found, later, func(a, b *changelog.Manifest) bool { return a.Name == b.Name }) {
		t.Errorf("%+v, %v; want %+v", found, err, later)
	}
}

// Where the changes of two segments differ, nobody knows which ones the cluster had.
func TestAHistoryEndsWhereTwoSegmentsDiffer(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	stored(t, repo, "l")
	second(t, repo, 21, 28, 25)
	log := &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
	if got, err := changes(t.Context(), log, 10, 24); err != nil || len(got) != 28 {
		t.Errorf("before the difference: %d changes, %v; want 28", len(got), err)
	}
	for _, upTo := range []int64{25, 40, changelog.End} {
		if _, err := changes(t.Context(), log, 10, upTo); !errors.Is(err, changelog.ErrForked) || !strings.Contains(err.Error(), "up to revision 24") {
			t.Errorf("up to %d: %v; want ErrForked with revision 24", upTo, err)
		}
	}
	if got, err := changes(t.Context(), log, 28, 40); err != nil || len(got) != 24 {
		t.Errorf("after the difference: %d changes, %v; want 24", len(got), err)
	}
}

// forgetful is a store whose first listing lacks some objects.
type forgetful struct {
	store.Store
	lacks  string
	listed int
}

func (f *forgetful) List(ctx context.Context, prefix string) ([]store.Object, error) {
	all, err := f.Store.List(ctx, prefix)
	f.listed++
	if f.listed == 1 {
		all = slices.DeleteFunc(all, func(o store.Object) bool { return strings.Contains(o.Key, f.lacks) })
	}
	return all, err
}

func TestOneWrongListingIsNoGap(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	all := stored(t, repo, "l")
	for _, lacks := range []string{all[1].Name, all[1].Name + ".json"} {
		log := &changelog.Log{Repository: &forgetful{Store: repo, lacks: lacks}, ClusterID: cluster, Lineage: "l"}
		if got, err := changes(t.Context(), log, 10, 40); err != nil || len(got) != 60 {
			t.Errorf("without %s: %d changes, %v; want 60", lacks, len(got), err)
		}
	}
}

// dying is a store that fails after some changes.
type dying struct {
	store.Store
	left int
}

var errKilled = errors.New("killed")

func (d *dying) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	d.left--
	if d.left < 0 {
		return 0, errKilled
	}
	return d.Store.Put(ctx, key, src, opts)
}

func (d *dying) Delete(ctx context.Context, key string) error {
	d.left--
	if d.left < 0 {
		return errKilled
	}
	return d.Store.Delete(ctx, key)
}

// Whenever Merge is killed, the log contains the same changes, and the next Merge finishes the work. No identity is
// needed for it.
func TestAMergedLogIsTheSame(t *testing.T) {
	t.Parallel()
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	later := start.Add(2 * time.Hour)
	ended := false
	for steps := 0; !ended; steps++ {
		repo := store.NewFolder(t.TempDir())
		at := changelog.Origin{ClusterID: cluster, Lineage: "l", First: 11}
		for range 5 {
			m, data := segment(t, at, at.First+2, codec.Codec{Recipients: []age.Recipient{id.Recipient()}})
			fail(t, m.Store(t.Context(), repo, bytes.NewReader(data)))
			at.First, at.Previous = m.Last+1, m.StoredSHA256
		}
		reader := &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l", Identities: []age.Identity{id}}
		want, err := changes(t.Context(), reader, 12, 24)
		fail(t, err)
		killed := &changelog.Log{Repository: &dying{repo, steps}, ClusterID: cluster, Lineage: "l"}
		_, err = killed.Merge(t.Context(), later, run)
		ended = err == nil
		for _, when := range []string{"killed", "finished"} {
			if got, err := changes(t.Context(), reader, 12, 24); err != nil || !slices.Equal(got, want) {
				t.Fatalf("%s after %d steps: %v, %v; want %v", when, steps, got, err, want)
			}
			writer := &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
			_, err := writer.Merge(t.Context(), later, run)
			fail(t, err)
		}
		objects, err := repo.List(t.Context(), changelog.Folder(cluster))
		fail(t, err)
		if len(objects) != 4 {
			t.Errorf("after %d steps: %v, want a pack and the newest segment", steps, objects)
		}
	}
}

// Deleted first segments look like backups from before the first run, so a late beginning is a gap unless the first base or a prune
// has left a record.
func TestWindowsShowWhatCanBeRestored(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	all := stored(t, repo, "l")
	at := func(rev int64) time.Time { return start.Add(time.Duration(rev) * time.Second) }
	base := func(name string, rev int64) timeline.Backup {
		return timeline.Backup{Name: name, Lineage: "l", Latest: rev, Completed: at(rev), Bytes: 1000}
	}
	windows := func(repo store.Store, bases ...timeline.Backup) string {
		objects, err := repo.List(t.Context(), changelog.Folder(cluster))
		fail(t, err)
		found, err := repositorytest.Windows(t.Context(), repo, cluster, objects, bases, nil)
		fail(t, err)
		var text []string
		for _, w := range found {
			if !w.From.Equal(at(w.First)) || !w.To.Equal(at(w.Last)) || w.Bytes < 1000*int64(len(w.Bases)) {
				t.Errorf("%+v has wrong times or a wrong size", w)
			}
			text = append(text, fmt.Sprint(w.First, "-", w.Last, " ", strings.Join(w.Bases, " "), " ", w.GapSeconds, " ", w.MissingBefore, " ", w.MissingAfter))
		}
		return strings.Join(text, "; ")
	}
	as := func(b timeline.Backup, role changelog.Role) timeline.Backup {
		b.FromArchiver, b.FirstBase = true, role == changelog.FirstBase
		return b
	}
	a, b, c := base("a", 5), base("b", 12), base("c", 33)
	for _, tc := range []struct{ got, want string }{
		{windows(repo, c, a, b), "12-40 b c 0 6 0"}, // nothing proves where the log began
		{windows(repo, a, as(b, changelog.FirstBase), c), "12-40 b c 0 0 0"},
		{windows(repo, a, as(b, changelog.LaterBase), c), "12-40 b c 0 6 0"},
		{windows(repo, as(a, changelog.LaterBase), as(b, changelog.FirstBase), c), "12-40 b c 0 6 0"}, // an earlier log was deleted
		{windows(repo, as(a, changelog.FirstBase), base("plain", 9), c), "33-40 c 0 27 0"},            // a backup in the gap does not shorten it
		{windows(repo, b, base("d", 50)), "12-40 b 0 0 9"},
		{windows(repo, b, base("d", 50), base("e", 60)), "12-40 b 0 0 19"},
		{windows(repo, a), "5-5 a 0 0 0"}, // shown because the log after it is broken
		{windows(&forgetful{Store: repo, lacks: all[1].Name}, b, c), "12-40 b c 0 0 0"},
	} {
		if tc.got != tc.want {
			t.Errorf("%q, want %q", tc.got, tc.want)
		}
	}
	fail(t, repo.Delete(t.Context(), all[1].Key()))
	stored(t, repo, "other")
	if got, want := windows(repo, b, c), "12-20 b 0 0 0; 33-40 c 13 12 0"; got != want {
		t.Errorf("after a gap, beside another lineage: %q, want %q", got, want)
	}
	if got, want := windows(repo, b, base("x", 24), base("y", 28), c), "12-20 b 0 0 0; 33-40 c 13 12 0"; got != want {
		t.Errorf("with backups in the gap: %q, want %q", got, want)
	}
	next := timeline.Backup{Name: "n", Lineage: "other", Latest: 33, Completed: at(33), Bytes: 1000, FromArchiver: true, Unproven: true}
	if got, want := windows(repo, b, base("x", 24), next), "12-20 b 0 0 0; 24-24 x 4 3 0; 33-40 n 9 8 0"; got != want {
		t.Errorf("with a broken log after x: %q, want %q", got, want)
	}
	next.Supersedes = []string{"l"} // its broken end no longer counts
	if got, want := windows(repo, b, base("x", 24), next), "12-20 b 0 0 0; 33-40 n 13 12 0"; got != want {
		t.Errorf("before an unproven lineage: %q, want %q", got, want)
	}
	next.Apart = []string{"l"}
	if got, want := windows(repo, b, next), "12-20 b 0 0 0; 33-40 n 13 0 0"; got != want {
		t.Errorf("before another history: %q, want %q", got, want)
	}
	// Pruning excuses only what it was told to delete, and only in its lineage.
	for _, tc := range []struct {
		lineage string
		upTo    int64
		want    string
	}{{"other", 33, "33-40 c 0 27 0"}, {"l", 21, "33-40 c 0 11 0"}, {"l", 33, "33-40 c 0 0 0"}} {
		objects, err := repo.List(t.Context(), changelog.Folder(cluster))
		fail(t, err)
		_, err = changelog.Trim(t.Context(), repo, cluster, objects, changelog.TrimOptions{UpTo: tc.upTo, Lineages: []string{tc.lineage}, Now: time.Now().Add(time.Hour)})
		fail(t, err)
		fail(t, repo.Delete(t.Context(), all[1].Key()))
		if got := windows(repo, a, c); got != tc.want {
			t.Errorf("after pruning %s up to %d: %q, want %q", tc.lineage, tc.upTo, got, tc.want)
		}
		stored(t, repo, "l")
	}
}

// The idle mark belongs to the end of the log, which can be days after the last change that was read.
func TestChangesBeforeAnErrorDoNotGetTheIdleTime(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	changes := snapshottest.Changes(t, snapshottest.Kubernetes(), 280)
	snapshottest.Archive(t, repo, changelog.Origin{ClusterID: cluster, Lineage: "l"}, changes, nil)
	end := changelog.Mark{Revision: 294, From: start, To: start}
	fail(t, changelog.Idle{ClusterID: cluster, Lineage: "l", Since: end, Until: end}.Store(t.Context(), repo))
	last := newest(t, repo, end.Revision)
	fail(t, repo.Delete(t.Context(), last.DataKey()))
	log := changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
	all, err := log.Changes(t.Context(), changelog.Part{Begin: changelog.Mark{Revision: 280}, Last: end.Revision}, func(*mvccdb.Record) bool { return true })
	if err == nil || len(all) == 0 || !all[0].Before.IsZero() {
		t.Errorf("%d changes, %v; want an error, and changes without a time", len(all), err)
	}
}

func TestADamagedFirstSegmentNamesTheRevisionOfTheBase(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	first := stored(t, repo, "l")[0]
	for _, key := range []string{first.DataKey(), first.Key()} {
		fail(t, repo.Delete(t.Context(), key))
		_, err := changes(t.Context(), &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l", Base: &changelog.Mark{Revision: 12, To: start}}, 12, 38)
		if !strings.Contains(fmt.Sprint(err), "the backup before it has revision 12 ("+changelog.FormatTime(start)) {
			t.Errorf("without %s: %v; want revision 12", key, err)
		}
	}
}

// Readers use the last mark of every segment that has a first one.
func TestAManifestWithOnlyOneOfItsMarksIsRefused(t *testing.T) {
	t.Parallel()
	m := stored(t, store.NewFolder(t.TempDir()), "l")[0]
	m.FirstMark, m.LastMark = &changelog.Mark{Revision: m.First}, nil
	raw, err := json.Marshal(m)
	fail(t, err)
	if _, err := changelog.Parse(m.Key(), raw); !errors.Is(err, changelog.ErrManifest) {
		t.Errorf("%v, want ErrManifest", err)
	}
}

// Both segments end with the same revisions and versions.
func TestSegmentsWithTheSameEndAreCompared(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	stored(t, repo, "l")
	second(t, repo, 21, 30, 25)
	log := &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
	if _, err := changes(t.Context(), log, 10, 40); !errors.Is(err, changelog.ErrForked) {
		t.Errorf("%v, want ErrForked", err)
	}
}

func TestAnHourWithALegalHoldIsNotMerged(t *testing.T) {
	t.Parallel()
	repo := repositorytest.New()
	at := changelog.Origin{ClusterID: cluster, Lineage: "l", First: 11}
	for i := range 5 {
		m, data := segment(t, at, at.First+2, codec.Codec{})
		fail(t, m.Store(t.Context(), repo, bytes.NewReader(data)))
		repo.Locks[m.DataKey()] = store.Lock{LegalHold: i == 1}
		at.First, at.Previous = m.Last+1, m.StoredSHA256
	}
	log := &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l", CanLock: true}
	if removed, err := log.Merge(t.Context(), start.Add(2*time.Hour), run); removed != 0 || err != nil {
		t.Errorf("removed %d segments: %v", removed, err)
	}
}

// Of three runs in one hour, only the second one locks its segments.
func TestAnHourWithALockedRunIsNotMerged(t *testing.T) {
	t.Parallel()
	repo, later := repositorytest.New(), start.Add(2*time.Hour)
	at := changelog.Origin{ClusterID: cluster, Lineage: "l", First: 11}
	for _, writer := range []string{"00000001", "00000002", "00000003", "00000003", "00000003"} {
		m, data := segment(t, at, at.First+2, codec.Codec{})
		m.Name, m.Data, m.Writer.Run = strings.Replace(m.Name, run, writer, 1), strings.Replace(m.Data, run, writer, 1), writer
		fail(t, m.Store(t.Context(), repo, bytes.NewReader(data)))
		if writer == "00000002" {
			repo.Locks[m.DataKey()] = store.Lock{Until: later.Add(time.Hour)}
		}
		at.First, at.Previous = m.Last+1, m.StoredSHA256
	}
	log := &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
	if removed, err := log.Merge(t.Context(), later, run); removed != 0 || err != nil {
		t.Errorf("removed %d segments during the lock: %v", removed, err)
	}
	if removed, err := log.Merge(t.Context(), later.Add(2*time.Hour), run); removed == 0 || err != nil {
		t.Errorf("removed %d segments after the lock: %v", removed, err)
	}
}

func TestARevisionInAMissingSegmentIsNotTheEndOfTheLog(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	all := stored(t, repo, "l")
	fail(t, errors.Join(repo.Delete(t.Context(), all[1].DataKey()), repo.Delete(t.Context(), changelog.Folder(cluster)+all[1].Name+".json")))
	_, err := changes(t.Context(), &changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}, all[0].First-1, all[1].First)
	if want := fmt.Sprintf("%d to %d are missing before %s", all[1].First, all[1].Last, all[2].Name); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
