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
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

const (
	cluster = "00000000000000aa"
	run     = "0123abcd"
)

var start = time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)

// change returns a change as etcd stores it. A change without a value is a deletion.
func change(t testing.TB, main, sub int64, key, value string) *mvccdb.Record {
	t.Helper()
	kv := &mvccpb.KeyValue{Key: []byte(key)}
	raw := mvcc.RevToBytes(mvcc.Revision{Main: main, Sub: sub}, mvcc.NewRevBytes())
	if value == "" {
		raw = append(raw, 't')
	} else {
		kv = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value), CreateRevision: main, ModRevision: main, Version: 1, Lease: 7}
	}
	b, err := proto.Marshal(kv)
	fail(t, err)
	r, err := mvccdb.DecodeRecord(mvccdb.Element{RawKey: raw, RawValue: b})
	fail(t, err)
	return &r
}

func fail(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// segment writes a segment with two changes for each revision from first to last, and a mark
// for every second after start.
func segment(t testing.TB, at changelog.Origin, last int64, c codec.Codec) (*changelog.Manifest, []byte) {
	t.Helper()
	var data bytes.Buffer
	writer := changelog.Writer{Run: run}
	if at.Lineage != "l" {
		writer.Run = "99999999"
	}
	w, err := changelog.NewSegment(&data, at, writer, c)
	fail(t, err)
	fail(t, w.Lease(changelog.Lease{ID: 7, TTL: 60}))
	for rev := at.First; rev <= last; rev++ {
		fail(t, w.Event(change(t, rev, 0, fmt.Sprint("key ", rev), "a secret value")))
		fail(t, w.Event(change(t, rev, 1, "gone", "")))
		to := start.Add(time.Duration(rev) * time.Second)
		fail(t, w.Mark(changelog.Mark{Revision: rev, From: to.Add(-time.Millisecond), To: to}))
	}
	m, err := w.Seal()
	fail(t, err)
	return m, data.Bytes()
}

// stored stores a log with the revisions 11 to 40 in three segments.
func stored(t testing.TB, repo store.Store, lineage string) []*changelog.Manifest {
	t.Helper()
	var all []*changelog.Manifest
	at := changelog.Origin{ClusterID: cluster, Lineage: lineage, First: 11}
	for range 3 {
		m, data := segment(t, at, at.First+9, codec.Codec{})
		fail(t, m.Store(t.Context(), repo, bytes.NewReader(data)))
		all = append(all, m)
		at.First, at.Previous = m.Last+1, m.StoredSHA256
	}
	return all
}

// text returns the entries of a segment as text.
func text(m *changelog.Manifest, data []byte, ids ...age.Identity) (all []string, err error) {
	err = m.Read(bytes.NewReader(data), ids, func(e changelog.Entry) error {
		switch {
		case e.Event != nil:
			all = append(all, fmt.Sprintf("%d/%d %s=%s %t", e.Event.Rev.Main, e.Event.Rev.Sub, e.Event.Key, e.Event.Value, e.Event.Tombstone))
		case e.Mark != nil:
			all = append(all, fmt.Sprintf("%d at %s", e.Mark.Revision, e.Mark.To))
		default:
			all = append(all, fmt.Sprintf("lease %d %d", e.Lease.ID, e.Lease.TTL))
		}
		return nil
	})
	return all, err
}

func TestASegmentIsReadAsItWasWritten(t *testing.T) {
	t.Parallel()
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	want := []string{
		"lease 7 60", "11/0 key 11=a secret value false", "11/1 gone= true", "11 at 2026-01-02 03:04:16.000000006 +0000 UTC",
		"12/0 key 12=a secret value false", "12/1 gone= true", "12 at 2026-01-02 03:04:17.000000006 +0000 UTC",
	}
	at := changelog.Origin{ClusterID: cluster, Lineage: "l", First: 11}
	for name, c := range map[string]codec.Codec{
		"plain": {}, "compressed": {Compression: "zstd"}, "encrypted": {Compression: "zstd", Recipients: []age.Recipient{id.Recipient()}},
	} {
		m, data := segment(t, at, 12, c)
		got, err := text(m, data, id)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v; want %q", name, got, err, want)
		}
		if encrypted := len(c.Recipients) > 0; encrypted {
			if _, err := text(m, data); !errors.Is(err, codec.ErrNoIdentity) {
				t.Errorf("without an identity: %v, want ErrNoIdentity", err)
			}
			if bytes.Contains(data, []byte("lineage")) {
				t.Error("the data is not encrypted")
			}
		}
	}
}

// A segment without all of its transactions, or with times that decrease, is never written.
func TestWhatIsOutOfOrderIsNotWritten(t *testing.T) {
	t.Parallel()
	w, err := changelog.NewSegment(io.Discard, changelog.Origin{ClusterID: cluster, Lineage: "l", First: 5}, changelog.Writer{Run: run}, codec.Codec{})
	fail(t, err)
	if _, err := w.Seal(); err == nil {
		t.Error("an empty segment was sealed")
	}
	for _, step := range []struct {
		add  error
		good bool
	}{
		{w.Event(change(t, 6, 0, "a", "1")), false},
		{w.Event(change(t, 5, 1, "a", "1")), false},
		{w.Event(change(t, 5, 0, "a", "1")), true},
		{w.Event(change(t, 5, 0, "a", "1")), false},
		{w.Event(change(t, 7, 0, "a", "1")), false},
		{w.Event(change(t, 6, 0, "a", "")), true},
		{w.Mark(changelog.Mark{Revision: 7, From: start, To: start}), false},
		{w.Mark(changelog.Mark{Revision: 6, From: start, To: start}), true},
		{w.Mark(changelog.Mark{Revision: 5, From: start, To: start}), false},
		{w.Mark(changelog.Mark{Revision: 6, From: start, To: start.Add(-1)}), false},
	} {
		if (step.add == nil) != step.good {
			t.Errorf("%v, want success %t", step.add, step.good)
		}
	}
}

// Each segment names its predecessor in its manifest and in its data, so a truncated, changed, swapped or foreign one is never
// applied.
func TestChangedAndForeignDataIsRefusedByName(t *testing.T) {
	t.Parallel()
	at := changelog.Origin{ClusterID: cluster, Lineage: "l", First: 11}
	for _, c := range []codec.Codec{{}, {Compression: "zstd"}} {
		m, data := segment(t, at, 20, c)
		other := at
		other.Lineage = "x"
		_, foreign := segment(t, other, 20, c)
		flipped := bytes.Clone(data)
		flipped[len(flipped)/2] ^= 1
		for name, changed := range map[string][]byte{
			"truncated": data[:len(data)-1], "empty": nil, "longer": append(bytes.Clone(data), 0), "a changed bit": flipped, "of another lineage": foreign,
		} {
			if _, err := text(m, changed); !errors.Is(err, changelog.ErrDamaged) || !strings.Contains(err.Error(), m.Name) {
				t.Errorf("%s: %v, want ErrDamaged with the name", name, err)
			}
		}
		// Somebody has adapted the manifest to the data.
		forged, _ := segment(t, other, 20, c)
		forged.Origin = at
		if _, err := text(forged, foreign); !errors.Is(err, changelog.ErrForeign) {
			t.Errorf("a forged manifest: %v, want ErrForeign", err)
		}
		shorter := *m
		shorter.Last--
		if _, err := text(&shorter, data); !errors.Is(err, changelog.ErrDamaged) {
			t.Errorf("a manifest with another revision: %v, want ErrDamaged", err)
		}
	}
}

// Missing, swapped and reordered segments are named, and the last good revision too.
func TestABrokenChainIsRefusedByName(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(ctx context.Context, repo store.Store, all []*changelog.Manifest) error
		want   error
	}{
		"complete": {func(context.Context, store.Store, []*changelog.Manifest) error { return nil }, nil},
		"missing": {func(ctx context.Context, repo store.Store, all []*changelog.Manifest) error {
			return repo.Delete(ctx, all[1].Key())
		}, changelog.ErrGap},
		"reordered": {func(ctx context.Context, repo store.Store, all []*changelog.Manifest) error {
			return copyTo(ctx, repo, all[0].Key(), all[1].Key())
		}, changelog.ErrForeign},
		"replaced": {func(ctx context.Context, repo store.Store, all []*changelog.Manifest) error {
			at := all[1].Origin
			at.Previous = strings.Repeat("0", 64)
			m, data := segment(t, at, all[1].Last, codec.Codec{})
			return m.Store(ctx, repo, bytes.NewReader(data))
		}, changelog.ErrForeign},
		"swapped data": {func(ctx context.Context, repo store.Store, all []*changelog.Manifest) error {
			return copyTo(ctx, repo, all[0].DataKey(), all[1].DataKey())
		}, changelog.ErrDamaged},
	} {
		t.Run(name, func(t *testing.T) {
			repo := store.NewFolder(t.TempDir())
			all := stored(t, repo, "l")
			stored(t, repo, "x") // is ignored
			fail(t, tc.change(t.Context(), repo, all))
			log := changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
			var revisions []int64
			err := log.Each(t.Context(), 15, 35, func(r *mvccdb.Record) error {
				revisions = append(revisions, r.Rev.Main)
				return nil
			}, func(int64, int64) error { return nil })
			if !errors.Is(err, tc.want) {
				t.Fatalf("%v, want %v", err, tc.want)
			}
			if err == nil && (len(revisions) != 40 || revisions[0] != 16 || revisions[39] != 35) {
				t.Errorf("revisions %v, want 16 to 35, twice each", revisions)
			}
			if err != nil && !strings.Contains(err.Error(), "0000021-") && !strings.Contains(err.Error(), "0000031-") {
				t.Errorf("%v: want the name of the segment", err)
			}
		})
	}
}

func copyTo(ctx context.Context, repo store.Store, from, to string) error {
	body, _, err := repo.Get(ctx, from)
	if err != nil {
		return err
	}
	_, err = repo.Put(ctx, to, body, store.PutOptions{})
	return errors.Join(err, body.Close())
}

func TestATimeSelectsTheLastRevisionThatIsCertain(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	stored(t, repo, "l")
	log := changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
	segments, err := log.Segments(t.Context(), 10, changelog.End)
	fail(t, err)
	for after, want := range map[time.Duration][2]int64{
		11 * time.Second: {11, 12}, 20*time.Second + time.Millisecond: {20, 21}, 25 * time.Second: {25, 26}, 40 * time.Second: {40, 0},
	} {
		found, next, err := log.RevisionAt(t.Context(), segments, start.Add(after))
		if err != nil || found.Revision != want[0] || (next == nil) != (want[1] == 0) || (next != nil && next.Revision != want[1]) {
			t.Errorf("after %s: %+v, %+v, %v; want revision %d, then %d", after, found, next, err, want[0], want[1])
		}
	}
	for _, after := range []time.Duration{10 * time.Second, 41 * time.Second} {
		if _, _, err := log.RevisionAt(t.Context(), segments, start.Add(after)); !errors.Is(err, changelog.ErrTime) {
			t.Errorf("after %s: %v, want ErrTime", after, err)
		}
	}
}

// The end of a history can be inside a segment, which contains later times.
func TestATimeAfterTheRequestedRevisionsIsFound(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	stored(t, repo, "l")
	log := changelog.Log{Repository: repo, ClusterID: cluster, Lineage: "l"}
	h, err := log.History(t.Context(), 10, 25)
	fail(t, err)
	found, next, err := log.At(t.Context(), h, changelog.Mark{Revision: 10, From: start, To: start}, start.Add(28*time.Second))
	if err != nil || found == nil || found.Revision != 28 || next == nil || next.Revision != 29 {
		t.Errorf("%+v, %+v, %v; want revision 28, then 29", found, next, err)
	}
}

// A manifest cannot name the data of another segment, or the folder above.
func TestAManifestNamesItsOwnData(t *testing.T) {
	t.Parallel()
	m, _ := segment(t, changelog.Origin{ClusterID: cluster, Lineage: "l", First: 11}, 12, codec.Codec{})
	for data, want := range map[string]error{m.Data: nil, "..": changelog.ErrManifest, "another.log": changelog.ErrManifest} {
		changed := *m
		changed.Data = data
		raw, err := json.Marshal(changed)
		fail(t, err)
		if _, err := changelog.Parse(m.Key(), raw); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", data, err, want)
		}
	}
}

// A manifest is stored in clear text.
func TestAManifestRevealsNoData(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	all := stored(t, repo, "l")
	body, _, err := repo.Get(t.Context(), all[0].Key())
	fail(t, err)
	defer body.Close()
	raw, err := io.ReadAll(body)
	fail(t, err)
	for _, data := range []string{"secret", "gone", "key 1"} {
		if bytes.Contains(raw, []byte(data)) {
			t.Errorf("the manifest contains %q:\n%s", data, raw)
		}
	}
	other := change(t, 11, 0, "another key", "another value")
	var data bytes.Buffer
	w, err := changelog.NewSegment(&data, changelog.Origin{ClusterID: cluster, Lineage: "l", First: 11}, changelog.Writer{Run: run}, codec.Codec{})
	fail(t, errors.Join(err, w.Event(other)))
	guessed, err := w.Seal()
	fail(t, err)
	if one, _ := segment(t, all[0].Origin, 11, codec.Codec{}); one.LastTransaction == guessed.LastTransaction {
		t.Error("transactions with different numbers of changes have one fingerprint")
	}
}

func TestAWindowEndsBeforeASegmentWithoutData(t *testing.T) {
	t.Parallel()
	for lost, want := range []int64{10, 20, 30} {
		repo := store.NewFolder(t.TempDir())
		fail(t, repo.Delete(t.Context(), stored(t, repo, "l")[lost].DataKey()))
		objects, err := repo.List(t.Context(), changelog.Folder(cluster))
		fail(t, err)
		all, err := repositorytest.Windows(t.Context(), repo, cluster, objects, []timeline.Backup{{Name: "b", Lineage: "l", Latest: 10, Completed: start}}, nil)
		if err != nil || len(all) != 1 || all[0].Last != want || all[0].BrokenUpTo != 40 {
			t.Errorf("without segment %d: %+v, %v; want a window up to %d", lost, all, err, want)
		}
	}
}
