package restore_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// observedLog counts the reads of a log.
type observedLog struct {
	restore.ChangeLog
	reads int
}

func (l *observedLog) Backward(ctx context.Context, after, upTo int64, change func(*mvccdb.Record) error, lease func(id, ttl int64) error, partEnd func() error) error {
	l.reads++
	return l.ChangeLog.Backward(ctx, after, upTo, change, lease, partEnd)
}

// pathBelow returns the path of a file with this name somewhere below dir, or "".
func pathBelow(t *testing.T, dir, name string) (found string) {
	t.Helper()
	fail(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if filepath.Base(path) == name {
			found = path
		}
		return err
	}))
	return found
}

func TestABaseWithItsLogEqualsALaterSnapshot(t *testing.T) {
	t.Parallel()
	c := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	first, base := slices.Max(changeAtRandom(t, c, 4, 30)), snapshottest.Take(t, c)
	last, later := slices.Max(changeAtRandom(t, c, 5, 40)), snapshottest.Take(t, c)
	_, err := c.Compact(t.Context(), last, clientv3.WithCompactPhysical())
	fail(t, err)
	withHistory := map[bool]*mvccdb.Report{true: checked(t, later), false: checked(t, snapshottest.Take(t, c))}
	for name, tc := range map[string]struct {
		expected int64
		history  bool
		reads    int
	}{
		"the right revision":          {expected: first, reads: 1},
		"with the history":            {expected: first, history: true, reads: 1},
		"an unknown revision":         {reads: 1},
		"a revision that is too low":  {expected: first - 3, reads: 2},
		"a revision that is too high": {expected: first + 3, reads: 2},
	} {
		log := &observedLog{ChangeLog: changesOf{t, later}}
		src, opts := snapshottest.Source(base), snapshottest.Single(t.TempDir())
		src.Revision, src.Changes, opts.ToRevision, opts.KeepHistory = tc.expected, log, last, tc.history
		r, err := restore.Run(t.Context(), src, opts)
		fail(t, err)
		got, want := r.Report, withHistory[tc.history]
		if got.HashKV != want.HashKV || got.Revisions != want.Revisions || got.LiveKeys != want.LiveKeys || got.State.FinishedCompact != want.State.FinishedCompact {
			t.Errorf("%s: restored %+v, but etcd has %+v", name, got, want)
		}
		if left, _ := filepath.Glob(dbfile.PathIn(opts.DataDir) + ".*"); len(left) > 0 || log.reads != tc.reads {
			t.Errorf("%s: %d reads of the log, and %q is left; want %d and no temporary file", name, log.reads, left, tc.reads)
		}
	}
}

// A lease keeps its time to live from the base or from the log. Only other leases get the default.
func TestWhichTimeToLiveALeaseGets(t *testing.T) {
	t.Parallel()
	puts := []*mvccpb.KeyValue{{Key: []byte("a"), Lease: 1}, {Key: []byte("b"), Lease: 2}, {Key: []byte("c"), Lease: 3}, {Key: []byte("d"), Lease: 3}}
	src, opts := snapshottest.Source(database(t, puts[:1])), snapshottest.Single(t.TempDir())
	opts.ToRevision, opts.SkipHashCheck, opts.UnknownLeaseTTL = 2, true, 10*restore.DefaultLeaseTTL
	_, err := restore.Run(t.Context(), src, opts)
	fail(t, err)
	base, err := os.ReadFile(dbfile.PathIn(opts.DataDir)) // it contains lease 1
	fail(t, err)

	src, opts = snapshottest.Source(base), snapshottest.Single(t.TempDir())
	src.Changes, opts.ToRevision, opts.SkipHashCheck = changesOf{t, database(t, puts)}, 5, true
	r, err := restore.Run(t.Context(), src, opts)
	fail(t, err)
	if got, want := leasesIn(t, opts.DataDir), (map[int64]int64{1: 600, 2: 90, 3: 60}); !maps.Equal(got, want) {
		t.Errorf("got the leases %v, want %v", got, want)
	}
	if want := (restore.UnknownTTLs{UnknownLeases: 1, UnknownLeaseKeys: 2}); r.Rewound.UnknownTTLs != want {
		t.Errorf("got %+v, want %+v", r.Rewound.UnknownTTLs, want)
	}
}

// A snapshot has only the last grant of an ID, but also the keys of the earlier ones.
func TestASnapshotDoesNotGiveItsTimeToLiveToAnEarlierGrant(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	want := map[int64][2]int64{} // by revision: the lease, and its time to live
	for _, step := range []struct{ id, ttl, restored int64 }{{0, 500, 500}, {7, 1000, 60}, {7, 2000, 2000}} {
		_, _ = c.Revoke(ctx, 7) // it does not exist at first
		lease, err := pb.NewLeaseClient(c.ActiveConnection()).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: step.id, TTL: step.ttl})
		fail(t, err)
		for range 2 {
			put, err := c.Put(ctx, "key", "", clientv3.WithLease(clientv3.LeaseID(lease.GetID())))
			fail(t, err)
			want[put.Header.GetRevision()] = [2]int64{lease.GetID(), step.restored}
		}
	}
	snapshot := snapshottest.Take(t, c)
	for revision, lease := range want {
		opts := snapshottest.Single(t.TempDir())
		opts.ToRevision = revision
		r, err := restore.Run(ctx, snapshottest.Source(snapshot), opts)
		fail(t, err)
		if ttl := leasesIn(t, opts.DataDir)[lease[0]]; ttl != lease[1] || (r.Rewound.UnknownLeases == 1) != (ttl == 60) {
			t.Errorf("revision %d: the time to live is %d, and %d are reported as unknown; want %d", revision, ttl, r.Rewound.UnknownLeases, lease[1])
		}
	}
}

// A restored lock with a long time to live would keep the cluster from being archived.
func TestALockOfEtcdkitGetsNoLongTimeToLive(t *testing.T) {
	t.Parallel()
	snapshot, tokens := database(t, []*mvccpb.KeyValue{{Key: []byte("etcdkit/lock/archive/1"), Lease: 1}}), map[string]bool{}
	for _, guess := range []time.Duration{time.Minute, time.Hour} {
		opts := snapshottest.Single(t.TempDir())
		opts.ToRevision, opts.SkipHashCheck, opts.UnknownLeaseTTL, opts.Token = 2, true, guess, ""
		r, err := restore.Run(t.Context(), snapshottest.Source(snapshot), opts)
		fail(t, err)
		if ttl := leasesIn(t, opts.DataDir)[1]; ttl != 10 || r.Rewound.UnknownLeases > 0 || tokens[r.Token] {
			t.Errorf("%s: the time to live is %d, %+v; the token %s must depend on the guess", guess, ttl, r.Rewound, r.Token)
		}
		tokens[r.Token] = true
	}
}

// leasesIn returns the time to live of each lease in a data directory.
func leasesIn(t *testing.T, dir string) map[int64]int64 {
	t.Helper()
	db, err := bolt.Open(dbfile.PathIn(dir), 0o600, &bolt.Options{ReadOnly: true})
	fail(t, err)
	defer db.Close()
	ttls := make(map[int64]int64)
	fail(t, db.View(func(tx *bolt.Tx) error {
		return tx.Bucket([]byte(mvccdb.LeaseBucket)).ForEach(func(_, value []byte) error {
			var l leasepb.Lease
			err := proto.Unmarshal(value, &l)
			ttls[l.ID] = l.TTL
			return err
		})
	}))
	return ttls
}

// baseWithLog returns a snapshot of revision 2 and a log up to revision 3. Each contains a value of this size.
func baseWithLog(t *testing.T, dir string, baseBytes, logBytes int) (restore.Source, restore.Options) {
	t.Helper()
	puts := []*mvccpb.KeyValue{{Key: []byte("a"), Value: make([]byte, baseBytes)}, {Key: []byte("b"), Value: make([]byte, logBytes)}}
	src, opts := snapshottest.Source(database(t, puts[:1])), snapshottest.Single(filepath.Join(dir, "d"))
	src.Changes, opts.ToRevision, opts.SkipHashCheck = changesOf{t, database(t, puts)}, 3, true
	return src, opts
}

// The survivors of the log are written before the snapshot is accepted.
func TestARefusedSnapshotLeavesNothingOfTheLogBehind(t *testing.T) {
	t.Parallel()
	src, opts := baseWithLog(t, t.TempDir(), 1, 1)
	opts.Accept = func(restore.Copied) error { return errBroken }
	_, err := restore.Run(t.Context(), src, opts)
	if _, gone := os.Stat(opts.DataDir); !errors.Is(err, errBroken) || !os.IsNotExist(gone) {
		t.Errorf("got %v and %v, want the refusal and no data directory", err, gone)
	}
}

// Only the SHA-256 protects a value, and the file is read again after that check.
func TestALocalSnapshotIsNotCopiedAndCannotBeSwapped(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]error{"genuine": nil, "forgery": restore.ErrChanged} {
		b := database(t, []*mvccpb.KeyValue{{Key: []byte("a"), Value: []byte("genuine")}})
		src, opts := snapshottest.Source(b), snapshottest.Single(t.TempDir())
		src.Local, opts.ToRevision, opts.SkipHashCheck = bytes.NewReader(b), 2, true
		opts.Accept = func(restore.Copied) error {
			if path := pathBelow(t, opts.DataDir, "db.old.0"); path != "" {
				t.Errorf("the snapshot was copied to %s", path)
			}
			copy(b, bytes.ReplaceAll(b, []byte("genuine"), []byte(value)))
			return nil
		}
		if _, err := restore.Run(t.Context(), src, opts); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", value, err, want)
		}
	}
}

// onePart is a log that is not divided.
type onePart struct{ changesOf }

func (l onePart) Backward(_ context.Context, after, _ int64, change func(*mvccdb.Record) error, _ func(id, ttl int64) error, partEnd func() error) (err error) {
	for _, r := range snapshottest.Changes(l.t, l.db, after) {
		err = errors.Join(err, change(r))
	}
	return errors.Join(err, partEnd())
}

// Members are restored at different times, and the segments of a log can differ in between.
func TestTheTokenDependsOnTheChangesAndNotOnTheirParts(t *testing.T) {
	t.Parallel()
	tokenOf := func(last string, divided bool) string {
		var puts []*mvccpb.KeyValue
		for _, value := range []string{"1", "2", "3", "4", "5", last} {
			puts = append(puts, &mvccpb.KeyValue{Key: []byte("a"), Value: []byte(value)})
		}
		src, opts := snapshottest.Source(snapshottest.Kubernetes()), restore.Options{ToRevision: 300, Bump: restore.Bump{By: 5}} // revisions up to 294
		log := changesOf{t, database(t, slices.Concat(slices.Repeat(puts[:1], 293), puts))}
		src.Changes = log
		if !divided {
			src.Changes = onePart{log}
		}
		plan, err := restore.Plan(t.Context(), src, opts)
		fail(t, err)
		return plan.Token
	}
	if divided, whole, other := tokenOf("6", true), tokenOf("6", false), tokenOf("7", false); divided != whole || whole == other {
		t.Errorf("%s in parts, %s in one, %s with another change", divided, whole, other)
	}
}

func TestARestoreSaysIfUsersChangedAfterItsBase(t *testing.T) {
	t.Parallel()
	for auth, want := range map[uint64]int64{0: 0, 1: 2} {
		src, opts := baseWithLog(t, t.TempDir(), 1, 1)
		src.AuthRevision = auth
		r, err := restore.Run(t.Context(), src, opts)
		fail(t, err)
		if r.Rewound.OldUsers != want {
			t.Errorf("revision %d of the users: got %d, want %d", auth, r.Rewound.OldUsers, want)
		}
	}
}

// Without a copy of a stream, a plan cannot know where the log begins, so its token would be wrong.
func TestAPlanWithoutRoomForACopyRefusesOnlyALog(t *testing.T) {
	t.Parallel()
	for _, log := range []restore.ChangeLog{nil, brokenLog{}} {
		src := restore.Source{Reader: bytes.NewReader(snapshottest.Kubernetes()), Size: 1 << 60, Changes: log}
		_, err := restore.Plan(t.Context(), src, restore.Options{ToRevision: 290})
		if (err != nil) != (log != nil) || (err != nil && !strings.Contains(err.Error(), "temporary copy")) {
			t.Errorf("with the log %T: %v", log, err)
		}
	}
}

// The last page contains the revision of a snapshot. bbolt never leaves this page empty.
func TestAnEmptyLastPageDoesNotMoveTheStartOfTheLog(t *testing.T) {
	t.Parallel()
	var puts []*mvccpb.KeyValue
	for i := range 12 {
		puts = append(puts, &mvccpb.KeyValue{Key: []byte{'k', byte(i)}, Value: bytes.Repeat([]byte{'a' + byte(i)}, 900)})
	}
	whole := database(t, puts)
	base, page := slices.Clone(whole), os.Getpagesize()
	const countOffset = 10 // in the header of a page
	clear(base[bytes.Index(base, puts[11].Value)/page*page:][countOffset:page])
	src, opts := snapshottest.Source(base), snapshottest.Single(t.TempDir())
	src.Changes, opts.ToRevision, opts.SkipHashCheck = changesOf{t, whole}, 13, true
	if _, err := restore.Run(t.Context(), src, opts); !errors.Is(err, mvccdb.ErrDamaged) {
		t.Errorf("got %v, want damage", err)
	}
}
