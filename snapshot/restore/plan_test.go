package restore_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/iotest"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// The checks of a node depend on whether a restore has found the keys of Kubernetes.
func TestLongTheKindOfDataDoesNotDependOnTheNumberOfCores(t *testing.T) {
	need.SecondTier(t)
	for name, tc := range map[string]struct {
		file         []byte
		isKubernetes bool
	}{
		"Kubernetes":                         {snapshottest.Kubernetes(), true},
		"another program with similar keys":  {testdata(t, "words.db"), false},
		"another program with deleted keys":  {testdata(t, "words-deleted.db"), false},
		"Kubernetes after many similar keys": {manyPrefixes(t), true},
	} {
		t.Run(name, func(t *testing.T) {
			defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
			for try := range 16 {
				runtime.GOMAXPROCS(1 + try%8)
				opts := restore.Throwaway(t.TempDir())
				opts.SkipHashCheck, opts.NoWAL, opts.Bump = true, true, restore.Bump{Auto: true}
				r, err := restore.Run(t.Context(), snapshottest.Source(tc.file), opts)
				fail(t, err)
				if (r.Kubernetes != "") != tc.isKubernetes || r.BumpedBy != restore.UsualBump {
					t.Fatalf("try %d: prefix %q, bumped by %d", try, r.Kubernetes, r.BumpedBy)
				}
			}
		})
	}
}

func testdata(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// manyPrefixes returns a database with more possible prefixes of Kubernetes
// than a restore remembers. The correct one comes last.
func manyPrefixes(t *testing.T) []byte {
	t.Helper()
	var puts []*mvccpb.KeyValue
	put := func(key, value string) {
		puts = append(puts, &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value)})
	}
	for i := range 5000 {
		put(fmt.Sprintf("/app/%d/secrets/a", i), `{"kind":"Mail","apiVersion":"1"}`)
	}
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(puts), func(i, j int) { puts[i], puts[j] = puts[j], puts[i] })
	put("/zzz/secrets/n/a", `{"kind":"Secret","apiVersion":"v1"}`)
	put("/zzz/pods/n/a", `{"kind":"Pod","apiVersion":"v1"}`)
	return database(t, puts)
}

// database returns a database file that contains puts in this order.
func database(t testing.TB, puts []*mvccpb.KeyValue) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	db, err := bolt.Open(path, 0o600, &bolt.Options{NoFreelistSync: true, NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		if _, err := tx.CreateBucket([]byte("meta")); err != nil {
			return err
		}
		keys, err := tx.CreateBucket([]byte("key"))
		if err != nil {
			return err
		}
		for i, kv := range puts {
			rev := int64(i + 2)
			kv.CreateRevision, kv.ModRevision, kv.Version = rev, rev, 1
			value, err := proto.Marshal(kv)
			if err != nil {
				return err
			}
			key := append(binary.BigEndian.AppendUint64(nil, uint64(rev)), append([]byte{'_'}, make([]byte, 8)...)...)
			if err := keys.Put(key, value); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// changesOf is a log that contains the changes of a database. Only lease 2 has a known time to live.
type changesOf struct {
	t  *testing.T
	db []byte
}

// Backward divides the log at every third revision.
func (c changesOf) Backward(_ context.Context, after, upTo int64, change func(*mvccdb.Record) error, lease func(id, ttl int64) error, partEnd func() error) (err error) {
	all := snapshottest.Changes(c.t, c.db, after)
	for ttl := int64(90); upTo > after; upTo, ttl = upTo-3, ttl+1 {
		err = errors.Join(err, lease(2, 0), lease(2, ttl)) // the first read has failed
		for _, r := range all {
			if upTo-3 < r.Rev.Main && r.Rev.Main <= upTo {
				err = errors.Join(err, change(r))
			}
		}
		err = errors.Join(err, partEnd())
	}
	return err
}

// A plan fixes the bump for all members.
func TestWhichBumpAPlanChooses(t *testing.T) {
	t.Parallel()
	b := snapshottest.Kubernetes()
	auto, fixed := restore.Bump{Auto: true}, restore.Bump{By: restore.UsualBump, Compacted: true}
	for name, tc := range map[string]struct {
		src  restore.Source
		opts restore.Options
		want restore.Bump
	}{
		"a file":                     {restore.Source{At: bytes.NewReader(b)}, restore.Options{Bump: auto}, fixed},
		"a stream":                   {restore.Source{}, restore.Options{Bump: auto}, fixed},
		"a stream too large to keep": {restore.Source{Size: 1 << 60}, restore.Options{Bump: auto}, fixed},
		"a log without new entries":  {restore.Source{Log: &dbfile.LogState{}}, restore.Options{Bump: auto}, fixed},
		"an earlier revision":        {restore.Source{}, restore.Options{Bump: auto, ToRevision: 294}, fixed},
		"after an earlier bump":      {restore.Source{}, restore.Options{Bump: auto, Served: restore.UsualBump + 300}, restore.Bump{By: 2 * restore.UsualBump, Compacted: true}},
		"the choice of the user":     {restore.Source{At: bytes.NewReader(b)}, restore.Options{Bump: restore.Bump{By: 5}}, restore.Bump{By: 5}},
	} {
		tc.src.Reader, tc.opts.Token = bytes.NewReader(b), "mine"
		if got, err := restore.Plan(t.Context(), tc.src, tc.opts); err != nil || got != (restore.Facts{Token: "mine", Bump: tc.want}) {
			t.Errorf("%s: got %+v, %v; want %+v and the given token", name, got, err, tc.want)
		}
	}
}

// The user stops the cluster after the plan, so the plan must already refuse a wrong or incomplete snapshot.
func TestWhichSourcesAPlanRefuses(t *testing.T) {
	t.Parallel()
	b := snapshottest.Kubernetes()
	accept := func(err error) restore.Options {
		return restore.Options{Bump: restore.Bump{Auto: true}, Accept: func(restore.Copied) error { return err }}
	}
	for name, tc := range map[string]struct {
		reader io.Reader
		opts   restore.Options
		want   error
	}{
		"the expected snapshot": {bytes.NewReader(b), accept(nil), nil},
		"another snapshot":      {bytes.NewReader(b), accept(errBroken), errBroken},
		"a failing source":      {io.MultiReader(bytes.NewReader(b), iotest.ErrReader(errBroken)), accept(nil), errBroken},
		"a missing SHA-256":     {bytes.NewReader(b[:len(b)-32]), accept(nil), restore.ErrNoTrailer},
		"only zeros":            {bytes.NewReader(make([]byte, 1<<14)), restore.Options{SkipHashCheck: true, PlanState: true}, mvccdb.ErrDamaged},
	} {
		if f, err := restore.Plan(t.Context(), restore.Source{Reader: tc.reader}, tc.opts); !errors.Is(err, tc.want) || (err == nil && !restore.IsToken(f.Token)) {
			t.Errorf("%s: got %+v, %v; want %v", name, f, err, tc.want)
		}
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errBroken)
	if _, err := restore.Plan(ctx, snapshottest.Source(b), restore.Options{}); !errors.Is(err, errBroken) {
		t.Errorf("after a signal: got %v, want its cause", err)
	}
}

func TestWhichMembersAPlanNames(t *testing.T) {
	t.Parallel()
	for cluster, want := range map[string]string{
		"c=http://c:1,b=http://b:1,a=http://127.0.0.1:1,b=http://b:2": "[{a [http://127.0.0.1:1]} {b [http://b:1 http://b:2]} {c [http://c:1]}]",
		"a=127.0.0.1": "[]",
	} {
		opts := restore.Options{Name: "a", PeerURLs: []string{"http://127.0.0.1:1"}, InitialCluster: cluster}
		if got, err := fmt.Sprint(restore.Members(opts)), restore.CheckCluster(opts); got != want || (err != nil) != (want == "[]") {
			t.Errorf("%s: got %s, %v; want %s", cluster, got, err, want)
		}
	}
}

// A plan reads the log of changes like the restore. Members with different changes get different tokens.
func TestAPlanAgreesWithARestoreFromALog(t *testing.T) {
	t.Parallel()
	put := func(key string, lease int64) *mvccpb.KeyValue {
		return &mvccpb.KeyValue{Key: []byte(key), Lease: lease}
	}
	backup, tokens := database(t, []*mvccpb.KeyValue{put("a", 1)}), map[string]bool{}
	for name, tc := range map[string]struct {
		change  *mvccpb.KeyValue
		unknown int // number of leases
	}{
		"a key with an unknown lease": {put("b", 3), 2},
		"a key with a known lease":    {put("b", 2), 1},
		"a key loses its lease":       {put("a", 0), 0},
	} {
		src, opts := snapshottest.Source(backup), snapshottest.Single(t.TempDir())
		later := database(t, []*mvccpb.KeyValue{put("a", 1), tc.change})
		src.Changes = changesOf{t, later}
		opts.ToRevision, opts.SkipHashCheck = 3, true
		f, err := restore.Plan(t.Context(), src, opts)
		fail(t, err)
		src.Reader = bytes.NewReader(backup)
		r, err := restore.Run(t.Context(), src, opts)
		fail(t, err)
		if f.UnknownLeases != tc.unknown || r.Rewound.UnknownLeases != tc.unknown || r.Rewound.Applied != 1 || r.Token != f.Token || tokens[f.Token] {
			t.Errorf("%s: planned %+v, restored %+v with the token %s; want %d unknown leases and a new token", name, f, r.Rewound, r.Token, tc.unknown)
		}
		if want := checked(t, later).LiveKeys; r.Report.LiveKeys != want {
			t.Errorf("%s: restored %d keys, want %d", name, r.Report.LiveKeys, want)
		}
		tokens[f.Token] = true
	}
}

func TestARestoreFollowsItsPlanAndReportsProgress(t *testing.T) {
	t.Parallel()
	b, opts := snapshottest.Kubernetes(), snapshottest.Single(t.TempDir())
	var read atomic.Int64
	core, logged := observer.New(zap.InfoLevel)
	opts.Bump.Auto, opts.Token, opts.Log, opts.Progress = true, "mine", zap.New(core), func(done, _ int64) { read.Store(done) }
	f, err := restore.Plan(t.Context(), snapshottest.Source(b), opts)
	fail(t, err)
	if r := snapshottest.Restore(t, b, opts); r.BumpedBy != f.Bump.By || r.Token != f.Token || read.Load() != int64(len(b)) {
		t.Errorf("bumped by %d, token %s, %d bytes; want %+v and %d bytes", r.BumpedBy, r.Token, read.Load(), f, len(b))
	}
	for _, message := range []string{"restoring snapshot", "restored snapshot"} { // as etcdutl logs them
		if logged.FilterMessage(message).Len() != 1 {
			t.Errorf("%q is not logged once", message)
		}
	}
}

func TestLeasesInTheSnapshotAreKnown(t *testing.T) {
	t.Parallel()
	if f, err := restore.Plan(t.Context(), snapshottest.Source(snapshottest.Kubernetes()), restore.Options{ToRevision: 294}); err != nil || f.UnknownLeases != 0 {
		t.Errorf("got %+v, %v; want no unknown lease", f, err)
	}
}

func TestAWriteAheadLogThatHasVanishedIsNotIgnored(t *testing.T) {
	t.Parallel()
	source := func() restore.Source {
		src := snapshottest.Source(snapshottest.Kubernetes())
		src.Log = &dbfile.LogState{Dir: filepath.Join(t.TempDir(), "wal"), First: 1, Last: 5, Commit: 5}
		return src
	}
	_, planned := restore.Plan(t.Context(), source(), restore.Options{})
	if _, err := restore.Run(t.Context(), source(), snapshottest.Single(t.TempDir())); planned == nil || err == nil {
		t.Errorf("plan: %v, restore: %v; want both to fail", planned, err)
	}
}

// brokenLog is a log of changes that cannot be read.
type brokenLog struct{}

func (brokenLog) Backward(context.Context, int64, int64, func(*mvccdb.Record) error, func(id, ttl int64) error, func() error) error {
	return errBroken
}

func TestABrokenLogMattersOnlyAfterTheSnapshot(t *testing.T) {
	t.Parallel()
	for revision, want := range map[int64]error{294: nil, 295: errBroken} {
		src := snapshottest.Source(snapshottest.Kubernetes()) // revisions up to 294
		src.Changes = brokenLog{}
		if _, err := restore.Plan(t.Context(), src, restore.Options{ToRevision: revision}); !errors.Is(err, want) {
			t.Errorf("revision %d: got %v, want %v", revision, err, want)
		}
	}
}

func TestAPlanWithoutAnIdentityUsesTheManifest(t *testing.T) {
	t.Parallel()
	known := restore.Outline{Revision: 20, CompactRevision: 10, AuthRevision: 3}
	for name, tc := range map[string]struct {
		known        restore.Outline
		to, oldUsers int64
		auth         uint64
		refused      bool
	}{
		"the newest revision":  {known: known, auth: 4},
		"an empty manifest":    {to: 15},
		"unchanged users":      {known: known, to: 15, auth: 3},
		"changed users":        {known: known, to: 15, auth: 4, oldUsers: 20},
		"unknown users":        {known: restore.Outline{Revision: 20}, to: 15, auth: 4},
		"a compacted revision": {known: known, to: 9, refused: true},
		"a future revision":    {known: known, to: 21, refused: true},
	} {
		got, err := restore.PlanUnread(restore.Source{AuthRevision: tc.auth}, tc.known, restore.Options{ToRevision: tc.to})
		if (err != nil) != tc.refused || got.OldUsers != tc.oldUsers {
			t.Errorf("%s: got %+v, %v; want %+v", name, got, err, tc)
		}
	}
}

func TestAPlanReadsTheStateIfItCan(t *testing.T) {
	t.Parallel()
	b := snapshottest.Kubernetes()
	for name, tc := range map[string]struct {
		src  restore.Source
		want bool
	}{
		"a stream":                   {restore.Source{Reader: bytes.NewReader(b)}, true},
		"a stream too large to keep": {restore.Source{Reader: bytes.NewReader(b), Size: 1 << 60}, false},
	} {
		got, err := restore.Plan(t.Context(), tc.src, restore.Options{PlanState: true, SkipHashCheck: true, Bump: restore.Bump{By: 5}})
		if err != nil || (got.State != nil) != tc.want {
			t.Errorf("%s: got %+v, %v; want a state: %v", name, got, err, tc.want)
		}
	}
}

// The download of a large base takes minutes, which the user needs to restore an earlier revision.
func TestABrokenLogEndsTheCopyOfTheSnapshot(t *testing.T) {
	t.Parallel()
	src, opts := snapshottest.Source(snapshottest.Kubernetes()), snapshottest.Single(filepath.Join(t.TempDir(), "d"))
	rest := &io.LimitedReader{R: rand.NewChaCha8([32]byte{}), N: 256 << 20}
	src.Reader, src.Revision, src.Changes, opts.ToRevision = io.MultiReader(src.Reader, rest), 294, brokenLog{}, 295
	if _, err := restore.Run(t.Context(), src, opts); !errors.Is(err, errBroken) || rest.N == 0 {
		t.Errorf("%v, with %d bytes unread; want the error of the log before the end of the copy", err, rest.N)
	}
}

// failingDisk returns an error for everything after the meta pages.
type failingDisk struct{ io.ReaderAt }

func (d failingDisk) ReadAt(b []byte, offset int64) (int, error) {
	if offset >= 2*4096 {
		return 0, errBroken
	}
	return d.ReaderAt.ReadAt(b, offset)
}

// The user stops the cluster after the plan, so a database that cannot be opened has none.
func TestAPlanOfAnUnreadableDatabase(t *testing.T) {
	t.Parallel()
	b := snapshottest.Kubernetes()
	for name, tc := range map[string]struct {
		at   io.ReaderAt
		opts restore.Options
		want error
	}{
		"the bump":    {failingDisk{bytes.NewReader(b)}, restore.Options{Bump: restore.Bump{Auto: true}}, errBroken},
		"a revision":  {failingDisk{bytes.NewReader(b)}, restore.Options{ToRevision: 290}, errBroken},
		"the members": {failingDisk{bytes.NewReader(b)}, restore.Options{PlanState: true, Bump: restore.Bump{By: 5}}, errBroken},
		"only zeros":  {bytes.NewReader(make([]byte, len(b))), restore.Options{ToRevision: 290}, mvccdb.ErrDamaged},
	} {
		src := snapshottest.Source(b)
		src.At = tc.at
		if got, err := restore.Plan(t.Context(), src, tc.opts); !errors.Is(err, tc.want) || got.State != nil {
			t.Errorf("%s: got %+v, %v; want no state, and %v", name, got, err, tc.want)
		}
	}
}
