package archiver_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// saveWriteOnly saves a backup that cannot be compared with the repository.
func (r *rig) saveWriteOnly() {
	r.t.Helper()
	_, err := snapshot.Save(r.t.Context(), r.Source, writeOnly{r.Repository}, r.Save)
	fail(r.t, err)
}

// checkRollback checks that age and a restore of the end both report lost data, or that both do not.
func (r *rig) checkRollback(when string, want bool) (advice string) {
	r.t.Helper()
	_, err := repository.Age(r.t.Context(), r.Repository, "", time.Hour, 0, time.Now())
	lost, found := errors.AsType[repository.Loss](err)
	if found != want || (!want && err != nil) {
		r.t.Fatalf("%s: age returns %v; want a rollback: %t", when, err, want)
	}
	o, err := repository.OpenBackup(r.t.Context(), r.Repository, "", "latest", repository.OpenOptions{Revision: changelog.End})
	fail(r.t, err)
	defer o.Close()
	if (o.Warning != "") != want {
		r.t.Errorf("%s: a restore warns %q; want a rollback: %t", when, o.Warning, want)
	}
	if !found {
		return ""
	}
	return lost.Advice("")
}

// loseTwoSegments archives a cluster, and rolls it back by the last two segments.
func (r *rig) loseTwoSegments() {
	r.t.Helper()
	r.create("first", 12)
	r.once()
	rollBack := r.copyDisk()
	for range 2 {
		r.create("lost", 30)
		r.once()
	}
	rollBack()
}

// A loss of data stays visible, whichever run saves next. A change log that had a higher revision before the latest backup began is
// proof enough.
func TestLongAWriteOnlySaveNeitherHidesNorRevivesARollback(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	r.loseTwoSegments()
	lost := r.bases()[0].Lineage
	r.saveWriteOnly()
	if advice := r.checkRollback("after a write-only save", true); !strings.HasSuffix(advice, "--supersede "+lost) {
		t.Errorf("the advice does not name the lost lineage: %s", advice)
	}
	r.once()
	r.checkRollback("after a base", true)
	stop := start(t, r.Options)
	r.archiveUntil(r.bases()[2].CompletedAt())
	r.saveWriteOnly()
	r.archiveUntil(time.Now())
	fail(t, stop())
	r.checkRollback("after a save beside the archiver", true)

	r.Save.Supersede = []string{lost}
	r.saveBackup()
	r.Save.Supersede = nil
	r.checkRollback("after --supersede", false)
	r.saveWriteOnly()
	r.checkRollback("after --supersede and a write-only save", false)
}

func TestAMissingSegmentDoesNotHideARollback(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.loseTwoSegments()
	all := r.segments()
	r.once()
	fail(t, r.Repository.Delete(t.Context(), all[0].Key()))
	if advice := r.checkRollback("without a segment", true); strings.Contains(advice, "--to-revision") {
		t.Errorf("the advice offers a revision after the missing segment: %s", advice)
	}
}

func TestAFallIntoAnEarlierLineageIsARollback(t *testing.T) {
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
	r.once()
	if r.bases()[2].Lineage != first.Lineage {
		t.Fatal("the base does not continue the first lineage")
	}
	r.checkRollback("on the first disk", true)
}

// After the compaction, only the raft offset shows the rollback. The last base is a part of both histories.
func TestLongALargeBacklogDoesNotHideARollback(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for name, next := range map[string]func(*rig){"a base": (*rig).once, "a backup": func(r *rig) { r.saveBackup() }} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, 1)
			r.loseTwoSegments()
			for range watch.SafeBacklog + 100 {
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

// A backup and a change log can have different clocks. A backup is never newer than its arrival in the store.
func TestLongAClockThatIsAheadIsNoRollback(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	r := newRig(t, 1)
	r.attach("lasting", 0) // the random writes can delete all others, which causes a warning of its own
	start(t, r.Options)
	r.awaitLog()
	r.Save.Now = func() time.Time { return time.Now().Add(50 * time.Second) }
	r.saveWriteOnly()
	for range 2 { // the time of a file is coarse
		r.awaitArchived(r.attach("later", 0))
	}
	r.checkRollback("beside the archiver", false)

	end := r.archiveUntil(time.Now().Add(2 * time.Second))
	r.checkEnd(end)
	if age, err := repository.Age(t.Context(), r.Repository, "", time.Hour, 0, time.Now()); err != nil || age.LogRevision != end {
		t.Errorf("%+v, %v; want the log up to revision %d", age, err, end)
	}
}

// archiveUntil writes until the running archiver has stored a change from after a time. It returns the last revision.
func (r *rig) archiveUntil(at time.Time) (last int64) {
	r.t.Helper()
	etcdtest.Until(r.t, "a later end of the log", func(context.Context) bool {
		last = r.attach("later", 0)
		r.awaitArchived(last)
		return slices.ContainsFunc(r.segments(), func(m *changelog.Manifest) bool { return m.LastMark != nil && m.LastMark.To.After(at) })
	})
	return last
}

// The lost history has no log, so only the base of the archiver knows about the loss.
func TestAStrayHidesNeitherTheRollbackNorTheVerificationOfABase(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.create("first", 12)
	rollBack := r.copyDisk()
	r.create("lost", 200)
	r.saveBackup()
	rollBack()
	start(t, r.Options)
	r.awaitLog()
	base := r.bases()[1]
	_, err := verify.Backup(t.Context(), r.Repository, base, verify.Options{Now: time.Now, Scratch: t.TempDir()})
	fail(t, err)
	r.saveWriteOnly()
	r.archiveUntil(time.Now())
	r.checkRollback("behind a write-only save", true)
	if age, _ := repository.Age(t.Context(), r.Repository, "", 0, time.Hour, time.Now()); age.Verified != base.Name {
		t.Errorf("the newest verified backup is %q, want the base", age.Verified)
	}
}

func TestABaseFromAClockThatWasAheadDoesNotHideARollback(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.Save.Now = func() time.Time { return time.Now().Add(50 * time.Second) }
	r.saveBackup() // its name is between those of the next two bases
	r.Save.Now = func() time.Time { return time.Now().Add(55 * time.Second) }
	r.loseTwoSegments()
	r.Save.Now = time.Now
	r.once()
	r.checkRollback("after the clock was corrected", true)
}

func TestABacklogThatTheClusterHasLostIsReported(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.Connect, r.MaxBacklog = nil, 10
	r.once()
	r.create("first", 3)
	r.once()
	rollBack := sync.OnceFunc(r.copyDisk())
	r.create("lost", 30)
	r.Report = func(e archiver.Event) {
		r.report(e)
		if strings.HasPrefix(e.Text, "saving a base") {
			rollBack()
		}
	}
	stop := start(t, r.Options)
	r.awaitReport("the cluster went back from revision")
	fail(t, stop())
}

// A base is discarded if the history changes during its upload.
func TestARegularBaseDoesNotSpanARollback(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.Connect = nil // the loss of the lock would also end the base
	r.create("first", 3)
	rollBack := r.copyDisk()
	var ahead atomic.Int64
	opts := r.Options
	opts.Save.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	spanRollback := sync.OnceFunc(func() {
		rollBack()
		r.awaitReport("does not continue the history")
	})
	opts.Repository = afterBaseData{clockless{r.Repository}, func() {
		if ahead.Load() > 0 {
			spanRollback()
		}
	}}
	start(t, opts)
	r.awaitLog()
	r.create("lost", 30)
	lost := r.revision()
	r.awaitArchived(lost)
	ahead.Store(int64(archiver.DefaultBaseEvery))
	etcdtest.Until(t, "a second base", func(context.Context) bool { return len(r.bases()) > 1 })
	if all := r.bases(); all[1].Revision == lost {
		t.Errorf("a base of the lost history begins the lineage %s", all[1].Lineage)
	}
}

func TestACopyShowsARollback(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.Repository, r.Save.Now = clockless{r.Repository}, func() time.Time { return time.Now().Add(-2 * time.Minute) }
	r.loseTwoSegments()
	r.Save.Now = time.Now
	r.saveWriteOnly()
	r.storeLogLast()
	r.checkRollback("in the copy", true)
}

// storeLogLast gives the objects the order that they have in a copy.
func (r *rig) storeLogLast() {
	later := time.Now().Add(time.Second)
	for _, m := range r.segments() {
		fail(r.t, os.Chtimes(r.Repository.URL()+m.Key(), later, later))
	}
}

// The save follows the loss so soon that a wrong clock could also explain its lower revision.
func TestABackupThatMayBeNewerThanTheLogIsNeverIgnoredSilently(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.loseTwoSegments()
	r.saveWriteOnly()
	r.storeLogLast()
	o, err := repository.OpenBackup(t.Context(), r.Repository, "", "latest", repository.OpenOptions{Revision: changelog.End})
	fail(t, err)
	defer o.Close()
	if !strings.Contains(strings.Join(o.Notes, " "), "has a lower revision than the change log") {
		t.Errorf("no note names the backup: %q", o.Notes)
	}
}

// dialThrough returns a client whose requests pass through an interceptor.
func dialThrough(endpoint string, intercept grpc.UnaryClientInterceptor) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(intercept)}})
}

// A member that has installed a raft snapshot shows its old applied index and term until the next entry. The test imitates this,
// because the archiver itself causes such an entry.
func TestAnOutdatedAppliedIndexIsNoRollback(t *testing.T) {
	t.Parallel()
	r := newRigWithSpool(t)
	outdate := func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, send grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		err := send(ctx, method, request, reply, conn, opts...)
		if status, ok := reply.(*pb.StatusResponse); ok {
			status.RaftAppliedIndex, status.RaftTerm = 1, 1
		}
		return err
	}
	r.Source.Dial = func(_ context.Context, endpoint string) (snapshot.Client, error) {
		return dialThrough(endpoint, outdate)
	}
	if m := r.saveBackup(); m.Lineage != r.bases()[0].Lineage {
		t.Error("the backup begins a new lineage")
	}
}

func TestAQuietLogIsNewerThanASaveBesideIt(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.once()
	opts := r.Options
	opts.Source.Dial = func(context.Context, string) (snapshot.Client, error) {
		return nil, errors.New("another base would hide the save")
	}
	start(t, opts)
	r.awaitArchived(r.attach("earlier", 0))
	r.Save.Now = func() time.Time { return time.Now().Add(50 * time.Second) }
	r.saveWriteOnly()
	end := r.attach("later", 0)
	r.awaitArchived(end)
	save, now := r.bases()[1], time.Now() // only the quiet time is after the arrival of the backup
	fail(t, os.Chtimes(r.Repository.URL()+save.Key(save.Name+repository.ManifestSuffix), now, now))
	etcdtest.Until(t, "a quiet time after the save", func(ctx context.Context) bool {
		age, err := repository.Age(ctx, r.Repository, "", time.Hour, 0, time.Now())
		return err == nil && age.LogRevision == end
	})
	r.checkEnd(end)
}
