package archiver

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Defaults of Options.
const (
	DefaultBaseEvery  = 24 * time.Hour
	defaultMaxSpool   = 1 << 30
	DefaultMaxBacklog = watch.SafeBacklog
)

// ErrLost means that this run no longer holds the lock, so another one may be active.
var ErrLost = errors.New("lost the lock of the archive")

// ErrNoBase means that a run was stopped between a gap and the next base.
var ErrNoBase = errors.New("stopped before a new base was saved: the changes after the gap cannot be restored")

// Client is the part of *clientv3.Client that an archiver uses. It is connected to one endpoint.
type Client interface {
	snapshot.Client
	TimeToLive(ctx context.Context, id clientv3.LeaseID, opts ...clientv3.LeaseOption) (*clientv3.LeaseTimeToLiveResponse, error)
}

// Event is something that the user should know.
type Event struct {
	Text    string
	Warning bool
	Cause   error // of a warning about a failed write; else nil
}

// Options says how to archive a cluster.
type Options struct {
	Source     snapshot.Source // the cluster
	Dial       func(ctx context.Context, endpoint string) (Client, error)
	Repository store.Store
	Save       snapshot.SaveOptions // for bases; the log is compressed and encrypted in the same way

	// Protect, if set, returns the present protection of new bases and segments from deletion.
	Protect func() store.Lock

	Interval  time.Duration // after which a segment is stored; 0 selects watch.DefaultInterval
	MaxBytes  int64         // size at which a segment is stored earlier; 0 selects watch.DefaultMaxBytes
	BaseEvery time.Duration // 0 selects DefaultBaseEvery
	// MaxBacklog is the number of revisions that are read with a watch when the log continues. If there
	// are more, they are read from a new base. 0 selects DefaultMaxBacklog.
	MaxBacklog int64
	// Once ends the run as soon as the log contains the present revision.
	Once bool

	// Connect returns a client of these endpoints of Source, for the lock. It must work after ctx is done.
	Connect func(ctx context.Context, endpoints ...string) (*clientv3.Client, error)
	// FollowMembers also uses the URLs of members that are added during the run.
	FollowMembers bool

	Spool    string // folder for segments that the repository does not accept at the moment; "" means none
	MaxSpool int64  // maximum size of the spool in bytes; 0 selects defaultMaxSpool
	Temp     string // folder for a temporary copy of a base, and for changes that wait for an upload; "" means that of the system

	// IsOutdated, if set, reports whether Source, Repository or Save must no longer be used. It is called every second, and before each
	// segment and base. The run then uploads its spool, and returns ErrOutdated.
	IsOutdated func() bool
	// IsMoved, if set, reports whether Source is outdated, so that the next run may find another cluster.
	IsMoved func() bool

	Report func(Event)
	Saved  func(*snapshot.Saved) // called with each base
	// Observe, if set, is called once an interval, after each segment, and at the end.
	Observe func(Status)
}

func (o Options) withDefaults() Options {
	if o.Interval <= 0 {
		o.Interval = watch.DefaultInterval
	}
	if o.BaseEvery <= 0 {
		o.BaseEvery = DefaultBaseEvery
	}
	if o.MaxBacklog <= 0 {
		o.MaxBacklog = DefaultMaxBacklog
	}
	if o.MaxSpool <= 0 {
		o.MaxSpool = defaultMaxSpool
	}
	if o.Save.Now == nil {
		o.Save.Now = time.Now
	}
	return o
}

// archiver is one run.
type archiver struct {
	Options
	*owner
	cursor
	out      *outbox
	outage   outage
	saving   sync.Mutex     // held while a base is saved
	unlocked []unlockedBase // guarded by saving

	idleBase     *repository.Manifest // the latest base when earlierIdles was read
	earlierIdles []changelog.Idle

	indexDue       chan struct{}                       // has a value after a base, a merge, or a segment that may overlap another one
	checkDue       atomic.Bool                         // the end of the log may have two histories, or no base
	missingBase    atomic.Pointer[repository.Manifest] // the last base that has set checkDue
	missingSegment atomic.Pointer[changelog.Manifest]  // the last segment that has set checkDue
	indexFailed    bool                                // the last time; only used by updateIndex
	idleRefused    atomic.Bool                         // the store has refused to replace the Idle

	isStopped func() bool // reports whether the context of Run is done
	endRun    func(error) // ends that context
	lockOwner string      // random; the value of each lock of this run begins with it

	endpoints *endpoints
	prober    prober

	clock   clock       // Save.Now returns its time
	differs atomic.Bool // from the clock of this machine; only used by compareClocks

	standbyEnd *changelog.Manifest // see followEnd; nil after this run has become active
}

// cursor is where a run reads and writes. Only the goroutine that follows the cluster uses it.
type cursor struct {
	writer      changelog.Writer
	secret      *mvccpb.KeyValue // the key of this run's lock, nil if the cluster lacks it
	end         *watch.Position  // where the next watch begins; nil for the reasons in plan.NoEnd
	overdue     int64            // see fallBehind
	nextBase    time.Time        // earliest start of a base for a backlog; zero until this goroutine has saved a base
	basePause   time.Duration    // before nextBase, if the log was refused after the last base
	member      int              // index of the endpoint to watch
	begun       bool             // something was archived, so every failure counts as transient
	clockBehind bool             // the clock is behind the last time in the log, which was reported
	problems    watch.Problems   // that were reported
}

// behind returns the number of revisions up to one that the log lacks, or 0 if there is no log.
func (c *cursor) behind(revision int64) int64 {
	if c.end == nil {
		return 0
	}
	return revision - c.end.First + 1
}

func (a *archiver) note(format string, args ...any) {
	a.Report(Event{Text: fmt.Sprintf(format, args...)})
}

func (a *archiver) warn(format string, args ...any) {
	a.Report(Event{Text: fmt.Sprintf(format, args...), Warning: true})
}

// warnOf is warn for a failure whose next step the user may need.
func (a *archiver) warnOf(cause error, format string, args ...any) {
	a.Report(Event{Text: fmt.Sprintf(format, args...), Warning: true, Cause: cause})
}

// Run archives a cluster until ctx is done. It then stores what it has received, and returns nil if that
// succeeded. It also returns an error if it cannot begin.
func Run(ctx context.Context, o Options) (err error) {
	o = o.withDefaults()
	owner, stopOwner := startOwner(o)
	defer stopOwner()
	ctx, endRun := context.WithCancelCause(ctx)
	defer endRun(nil)
	a := &archiver{Options: o, owner: owner, endRun: endRun, lockOwner: rand.Text(), indexDue: make(chan struct{}, 1)}
	a.endpoints, a.prober.restart = newEndpoints(o.Source.Endpoints), func(error) {}
	a.isStopped = func() bool { return ctx.Err() != nil }
	defer a.prober.closeClients()
	a.clock.local, a.Save.Now = a.Save.Now, a.clock.now
	a.out, err = openOutbox(ctx, a)
	if err != nil {
		return err
	}
	defer func() {
		if errors.Is(context.Cause(ctx), ErrOutdated) {
			err = errors.Join(err, ErrOutdated)
		}
		err = errors.Join(err, a.out.close(ctx))
		a.reportStatus()
	}()
	background, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	wg.Go(func() { a.keepClock(background) })
	wg.Go(func() { a.keepProbing(background) })
	wg.Go(func() { a.keepReporting(background) })
	wg.Go(func() { a.out.upload(background) })
	if !a.Once {
		wg.Go(func() { a.keepIndex(background) })
		wg.Go(func() { a.keepCheckingSettings(background) })
	}

	retry := pause{}
	for {
		started := time.Now()
		err := a.archiveWithLock(ctx)
		if ctx.Err() != nil && (err == nil || errors.Is(err, ErrLost)) { // it would end anyway
			if a.Once { // success would mean that the archive is complete
				return a.unstored(context.Cause(ctx))
			}
			return a.unstored(nil)
		}
		if a.Once && err == nil { // without the lock, which the next run may need
			a.updateIndex(ctx)
		}
		a.begun = a.begun || errors.Is(err, ErrLost) // the cluster has granted the lock, so the settings are right
		if early := !a.begun && time.Since(started) < steady; ctx.Err() != nil || a.Once || (err != nil && early) || isFinal(err) {
			return err
		}
		if err != nil {
			a.reportFailure(err, "retrying")
		}
		retry.wait(ctx)
	}
}

// isFinal reports whether an error ends a run, because another attempt would not help.
func isFinal(err error) bool {
	return errors.Is(err, snapshot.ErrNotLocked) || errors.Is(err, snapshot.ErrClearText)
}

// archiveWithLock archives the cluster while this run holds the lock.
func (a *archiver) archiveWithLock(ctx context.Context) error {
	active, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	a.prober.setRestart(cancel)
	lock, err := a.lock(active)
	if cause := context.Cause(active); err != nil && errors.Is(cause, ErrLost) {
		return cause
	} else if err != nil {
		return ignoreEnd(ctx, err)
	}
	go func() {
		select {
		case <-lock.lost:
			cancel(ErrLost)
		case <-active.Done():
		}
	}()
	a.observe(plan.LockHeld{})
	ended := a.reportIfStuck(active)
	err = a.archive(active)
	ended()
	a.observe(plan.LockEnded{})
	if cause := context.Cause(active); errors.Is(cause, ErrLost) || isFinal(cause) {
		err = errors.Join(err, cause)
	}
	if ctx.Err() != nil && a.state().Need.Has(plan.Gap) {
		err = errors.Join(err, hint.With(ErrNoBase, "run the command again; it saves the base"))
	}
	if releaseErr := lock.release(ctx); releaseErr != nil && !errors.Is(err, ErrLost) {
		a.warn("%v; it expires by itself", releaseErr)
	}
	return err
}

// ignoreEnd returns nil for an error that only says that ctx is done. A stream that gRPC has ended
// returns a status in place of the error of ctx.
func ignoreEnd(ctx context.Context, err error) error {
	if ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx)) || status.Code(err) == codes.Canceled) {
		return nil
	}
	return err
}

// pause is the time between two attempts. It doubles with each one.
type pause struct{ last time.Duration }

const (
	firstPause = 200 * time.Millisecond
	lastPause  = 10 * time.Second
)

func (p *pause) wait(ctx context.Context) {
	p.last = min(max(2*p.last, firstPause), lastPause)
	_ = sleep.For(ctx, p.last)
}
