package changelog_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"aead.dev/minisign"
	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// week is a signed archive in a bucket, with one revision in each segment.
type week struct {
	t           *testing.T
	plain, repo store.Store
	proxy       *faultproxy.HTTP

	next   changelog.Origin
	timing changelog.Timing
	now    time.Time
}

func newWeek(t *testing.T) *week {
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	w := &week{t: t, proxy: faultproxy.NewHTTP(t, server.URL), now: start.Truncate(time.Hour)}
	public, private, err := minisign.GenerateKey(nil)
	fail(t, err)
	w.plain, err = store.Open(t.Context(), "s3://"+server.Bucket(t)+"/", store.Options{Endpoint: w.proxy.URL})
	fail(t, err)
	w.repo = repository.Signing{Key: &private, Trust: []minisign.PublicKey{public}}.Repository(w.plain)
	w.next, w.timing.After = changelog.Origin{ClusterID: cluster, Lineage: "l", First: 11}, 10
	return w
}

// addSegments continues the log in a repository, with a pause after each segment.
func (w *week) addSegments(repo store.Store, n int, pause time.Duration) {
	for range n {
		var data bytes.Buffer
		s, err := changelog.NewSegment(&data, w.next, changelog.Writer{Run: run}, codec.Codec{})
		fail(w.t, err)
		fail(w.t, s.Event(change(w.t, w.next.First, 0, fmt.Sprint("key ", w.next.First), "a secret value")))
		fail(w.t, s.Event(change(w.t, w.next.First, 1, "gone", "")))
		mark := changelog.Mark{Revision: w.next.First, From: w.now, To: w.now}
		fail(w.t, s.Mark(mark))
		m, err := s.Seal()
		fail(w.t, err)
		w.timing = w.timing.With(mark)
		m.Timing = new(w.timing)
		fail(w.t, m.Store(w.t.Context(), repo, &data))
		w.next.First, w.next.Previous, w.now = m.Last+1, m.StoredSHA256, w.now.Add(pause)
	}
}

// addBase adds a verified backup at the end of the log.
func (w *week) addBase(role changelog.Role) {
	sum := strings.Repeat("0", 64)
	m := repository.Manifest{
		Schema: repository.Schema, Name: repository.BaseName(w.now, 1, run), ClusterID: cluster, CreatedAt: w.now, Lineage: "l", Writer: repository.Writer{Base: role},
		Quorum: true, Revision: w.next.First - 1, StoredBytes: 1, SnapshotBytes: 1, StoredSHA256: sum, SnapshotSHA256: sum,
	}
	m.Data = m.Name + ".db"
	v := repository.Verification{Name: m.Name, At: w.now, Result: repository.ResultOK, OK: true, Level: repository.LevelDecoded}
	_, err := w.repo.Put(w.t.Context(), cluster+"/"+m.Data, strings.NewReader("x"), store.PutOptions{})
	fail(w.t, err)
	fail(w.t, repository.WriteRecord(w.t.Context(), w.repo, cluster+"/"+m.Name+".json", m))
	fail(w.t, repository.WriteRecord(w.t.Context(), w.repo, cluster+"/"+v.RecordName(), v))
}

// addDays adds a base for each day, and a pack for each hour.
func (w *week) addDays(n int) {
	folder, role := store.NewFolder(w.t.TempDir()), changelog.FirstBase
	for range n {
		w.addBase(role)
		w.addSegments(folder, 48, 30*time.Minute)
		role = changelog.LaterBase
	}
	w.addBase(role)
	w.addSegments(folder, 1, 30*time.Second) // the last segment is never merged
	_, err := (&changelog.Log{Repository: folder, ClusterID: cluster}).Merge(w.t.Context(), w.now, run)
	fail(w.t, err)
	objects, err := folder.List(w.t.Context(), "")
	fail(w.t, err)
	for _, o := range objects {
		_, err := store.Copy(w.t.Context(), folder, w.repo, o.Key, nil)
		fail(w.t, err)
	}
}

// reads runs the commands that read an archive, and counts their requests apart from listings.
func (w *week) reads(repo store.Store) map[string]int {
	w.t.Helper()
	reads := map[string]int{}
	count := func(command string, run func(ctx context.Context) (end int64)) {
		before := len(w.proxy.Requests())
		if end := run(w.t.Context()); end != w.next.First-1 {
			w.t.Errorf("%s found revision %d, want %d", command, end, w.next.First-1)
		}
		for _, r := range w.proxy.Requests()[before:] {
			if !r.URL.Query().Has("list-type") {
				reads[command]++
			}
		}
	}
	count("list", func(ctx context.Context) int64 {
		found, err := repository.ReadContents(ctx, repo, "")
		fail(w.t, err)
		fail(w.t, found.FindUntimed(ctx))
		return found.Windows[len(found.Windows)-1].Last
	})
	count("age", func(ctx context.Context) int64 {
		f, err := repository.Age(ctx, repo, "", 0, 0, w.now)
		fail(w.t, err)
		return f.LogRevision
	})
	return reads
}

func TestLongTenTimesTheArchiveNeedsNoMoreRequests(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	short, long := indexedDays(t, 1), indexedDays(t, 10)
	if few, many := short.reads(short.repo), long.reads(long.repo); !maps.Equal(few, many) {
		t.Errorf("with signatures: %v requests for a day, but %v for ten", few, many)
	}
	if few, many := short.reads(short.plain), long.reads(long.plain); !maps.Equal(few, many) {
		t.Errorf("without signatures: %v requests for a day, but %v for ten", few, many)
	}
}

// indexedDays returns an archive just before an hour is merged.
func indexedDays(t *testing.T, days int) *week {
	w := newWeek(t)
	w.addDays(days)
	w.addSegments(w.repo, 118, 30*time.Second)
	for back := range int64(3) { // a paused run has stored some revisions again
		second(t, w.repo, w.next.First-10*back-9, w.next.First-10*back-6, changelog.End)
	}
	if forked, err := repository.UpdateIndex(t.Context(), w.repo, cluster); err != nil || forked {
		t.Fatalf("found a fork: %t, %v", forked, err)
	}
	w.addSegments(w.repo, 4, 30*time.Second)
	return w
}

// One lineage can have two histories, and nothing may join them. A window ends where a restore would.
func TestListAndAgeShowAFork(t *testing.T) {
	t.Parallel()
	w := newWeek(t)
	w.addBase(changelog.FirstBase)
	w.addSegments(w.repo, 10, time.Second)
	second(t, w.repo, 13, 17, 15)
	for _, index := range []string{"without", "with"} {
		found, err := repository.ReadContents(t.Context(), w.repo, "")
		if err != nil || len(found.Windows) != 1 || found.Windows[0].Last != 14 || found.Windows[0].ForkAfter == "" {
			t.Fatalf("%s an index: %+v, %v; want a window that ends at a fork after revision 14", index, found, err)
		}
		f, err := repository.Age(t.Context(), w.repo, "", 3*time.Second, 0, w.now)
		if err == nil || f.LogRevision != 14 || !strings.Contains(fmt.Sprint(f.Notes), "different changes from revision 15") {
			t.Errorf("%s an index: %+v, %v; want an archive that is too old", index, f, err)
		}
		if forked, err := repository.UpdateIndex(t.Context(), w.repo, cluster); err != nil || !forked {
			t.Errorf("%s an index: the update has found a fork: %t, %v", index, forked, err)
		}
	}
	_, err := repository.OpenBackup(t.Context(), w.repo, "", "latest", repository.OpenOptions{Time: start.Add(-24 * time.Hour)})
	if !strings.Contains(hint.Of(err), "revisions 10 to 14") {
		t.Errorf("%v, %q; want a hint with the window before the fork", err, hint.Of(err))
	}
}

func TestAnUpdateOfTheIndexReportsAnEncryptedOverlapUntilABaseFollows(t *testing.T) {
	t.Parallel()
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	w := newWeek(t)
	w.addBase(changelog.FirstBase)
	w.addSegments(w.repo, 5, time.Second)
	m, data := segment(t, changelog.Origin{ClusterID: cluster, Lineage: "l", First: 12}, 14, codec.Codec{Recipients: []age.Recipient{id.Recipient()}})
	fail(t, m.Store(t.Context(), w.repo, bytes.NewReader(data)))
	for _, want := range []bool{true, false} {
		if forked, err := repository.UpdateIndex(t.Context(), w.repo, cluster); err != nil || forked != want {
			t.Errorf("got %t, %v; want %t", forked, err, want)
		}
		if f, err := repository.Age(t.Context(), w.repo, "", 0, 0, w.now); err != nil || strings.Contains(fmt.Sprint(f.Notes), "two runs") != want {
			t.Errorf("%+v, %v; want a note: %t", f, err, want)
		}
		w.addBase(changelog.LaterBase)
		w.addSegments(w.repo, 1, time.Second)
	}
}

func TestAWindowEndsBeforeASegmentThatIsNotSigned(t *testing.T) {
	t.Parallel()
	w := newWeek(t)
	w.addBase(changelog.FirstBase)
	w.addSegments(w.repo, 2, time.Second)
	w.addSegments(w.plain, 1, time.Second)
	w.addSegments(w.repo, 2, time.Second)
	for repo, want := range map[store.Store][2]int64{w.repo: {12, 15}, w.plain: {15, 0}} {
		found, err := repository.ReadContents(t.Context(), repo, "")
		if err != nil || len(found.Windows) != 1 || [2]int64{found.Windows[0].Last, found.Windows[0].BrokenUpTo} != want {
			t.Errorf("%T: %+v, %v; want the end of the window and of the broken log at %d", repo, found, err, want)
		}
	}
}

// storeIdle ends the log with a quiet minute.
func (w *week) storeIdle() {
	since := changelog.Mark{Revision: w.next.First - 1, To: w.now}
	w.now = w.now.Add(time.Minute)
	until := changelog.Mark{Revision: since.Revision, To: w.now}
	fail(w.t, changelog.Idle{ClusterID: cluster, Lineage: "l", Since: since, Until: until}.Store(w.t.Context(), w.repo))
}

// A run was killed after it had stored the signature of the next Idle.
func TestAnIdleKeepsItsSignatureIfItsSuccessorIsLost(t *testing.T) {
	t.Parallel()
	w := newWeek(t)
	w.addBase(changelog.FirstBase)
	w.addSegments(w.repo, 2, time.Second)
	w.storeIdle()
	want := w.now
	w.proxy.Add(faultproxy.Rule{Method: http.MethodPut, Path: "idle.json", Skip: 1, Status: http.StatusForbidden})
	if err := (changelog.Idle{ClusterID: cluster}).Store(t.Context(), w.repo); err == nil {
		t.Fatal("the next Idle was stored")
	}
	if end := (&changelog.Log{Repository: w.repo, ClusterID: cluster, Lineage: "l"}).LastIdle(t.Context()); end == nil || !end.To.Equal(want) {
		t.Errorf("a restore ends at %v, want %s", end, want)
	}
	if f, err := repository.Age(t.Context(), w.repo, "", 0, 0, w.now); err != nil || !f.LogEnd.Equal(want) {
		t.Errorf("%+v, %v; want the end at %s", f, err, want)
	}
}

func TestACopyAttachesTheSignatureOfTheIdle(t *testing.T) {
	t.Parallel()
	w := newWeek(t)
	w.addSegments(w.repo, 1, time.Second)
	w.storeIdle()
	attachedIn := func(repo store.Store) string {
		body, _, err := repo.Get(t.Context(), changelog.Folder(cluster)+"idle.json")
		fail(t, err)
		defer body.Close()
		return string(changelog.AttachedSignature(body))
	}
	copyLog := func(from, to store.Store) store.Store {
		_, err := (&changelog.Log{Repository: from, ClusterID: cluster}).Copy(t.Context(), changelog.CopyOptions{From: from, To: to, Now: w.now})
		fail(t, err)
		return to
	}
	want := attachedIn(w.plain)
	_, err := w.plain.Put(t.Context(), changelog.Folder(cluster)+"idle.json.minisig", strings.NewReader("of the next Idle"), store.PutOptions{})
	fail(t, err)
	for name, from := range map[string]store.Store{"directory": copyLog(w.plain, store.NewFolder(t.TempDir())), "bucket": w.plain} {
		to, err := store.Open(t.Context(), w.plain.URL()+name+"/", store.Options{Endpoint: w.proxy.URL})
		fail(t, err)
		if got := attachedIn(copyLog(from, to)); got == "" || got != want {
			t.Errorf("%s: the metadata of the copy has the signature %q, want %q", name, got, want)
		}
	}
}

func TestACopyPrefersATrustedSignatureToADamagedAttachedOne(t *testing.T) {
	t.Parallel()
	w := newWeek(t)
	w.addSegments(w.repo, 1, time.Second)
	w.storeIdle()
	read := func(repo store.Store, key string) string {
		body, _, err := repo.Get(t.Context(), key)
		fail(t, err)
		defer body.Close()
		b, err := io.ReadAll(body)
		fail(t, err)
		return string(b)
	}
	key, to := changelog.Folder(cluster)+"idle.json", store.NewFolder(t.TempDir())
	_, err := w.plain.Put(t.Context(), key, strings.NewReader(read(w.plain, key)), changelog.AttachSignature(store.PutOptions{}, []byte("damaged")))
	fail(t, err)
	_, err = (&changelog.Log{Repository: w.repo, ClusterID: cluster}).Copy(t.Context(), changelog.CopyOptions{From: w.plain, To: to, Now: w.now})
	fail(t, err)
	if got := read(to, key+".minisig"); got != read(w.plain, key+".minisig") {
		t.Errorf("the copy has the signature %q", got)
	}
}
