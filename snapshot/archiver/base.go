package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// retryBase is the longest time between two attempts to save a base beside a running log.
const retryBase = time.Minute

// maxBasePause is the longest time between two bases for a backlog, if the repository accepts bases but refuses the log.
const maxBasePause = 10 * time.Minute

// positionAfter returns the position after a base.
func positionAfter(base *repository.Manifest) watch.Position {
	at := watch.Position{ClusterID: base.ClusterID, Lineage: base.Lineage, First: base.EarliestRevision() + 1}
	if base.Revision > 0 && base.AppliedIndex > 0 {
		offset := int64(base.AppliedIndex) - base.Revision
		at.RaftOffset = &offset
	}
	return at
}

// save saves a base, if possible from a member other than the watched one. copied is only set for plan.CatchUp.
func (a *archiver) save(ctx context.Context, task plan.Action, copied *databaseCopy) (*repository.Manifest, error) {
	a.saving.Lock()
	defer a.saving.Unlock()
	if err := a.checkSettings(); err != nil {
		return nil, err
	}
	a.note("saving a base: %s", a.state().describe(task.Why))
	a.observe(plan.BaseStarted{})
	opts, need := a.Save, a.state().Need
	opts.Base, opts.Required = changelog.LaterBase, need.Requires(task.Do)
	opts.RequireQuorum, opts.Confirm = true, nil
	opts.Apart = func() string { return a.state().apart }
	opts.Continues = func(logged string) string { return a.state().continued(logged) }
	switch task.Do {
	case plan.BeginLog:
		opts.Confirm = a.checkSameCluster
		if !need.Has(plan.Gap) {
			opts.Base = changelog.FirstBase
		}
	case plan.CatchUp:
		opts.Copy = func(size int64) io.Writer { return copied.create(ctx, size) }
		opts.Continues = func(string) string {
			a.compareEnd(ctx, copied, task.FromOwnBase)
			return a.state().continued("")
		}
	}
	if a.Protect != nil {
		opts.Lock = a.Protect()
		if !opts.Lock.Until.IsZero() { // the segments that need this base are locked later
			opts.Lock.Until = opts.Lock.Until.Add(a.BaseEvery)
		}
	}
	src, err := a.ownSource(ctx)
	if err != nil {
		return nil, err
	}
	src.Avoid = a.state().watched.id
	saved, err := snapshot.Save(ctx, src, a.Repository, opts)
	if errors.Is(err, snapshot.ErrNotLocked) && !a.Once && (opts.Base == changelog.LaterBase || store.IsTransient(err)) { // another base would not be locked either
		a.warn("%v", err)
		if store.IsTransient(err) {
			a.unlocked = append(a.unlocked, unlockedBase{saved.Manifest, opts.Lock})
		}
	} else if err != nil {
		return nil, err
	}
	if a.Saved != nil {
		defer a.Saved(saved)
	}
	a.observe(plan.BaseSaved{For: task.Do, Name: saved.Manifest.Name, Revision: saved.Manifest.EarliestRevision()}, baseStored{saved.Manifest})
	a.requestIndex()
	return saved.Manifest, nil
}

// compareEnd records whether the copy of a base continues the log.
func (a *archiver) compareEnd(ctx context.Context, copied *databaseCopy, fromOwnBase bool) {
	db, err := copied.openDatabase()
	switch {
	case err != nil:
		a.record(endProven(a.watchProvesEnd(ctx)))
	case fromOwnBase && a.end.LastTransaction == "": // only a watch of the backlog would show this transaction
		a.record(endProven(true))
	case a.end.IsIn(ctx, db):
		a.record(endProven(true))
	case a.end.DiffersIn(ctx, db):
		a.record(endProven(false), lineageLeft(a.end.Lineage)) // the base may still continue an earlier backup
	default:
		a.record(endProven(false))
	}
}

// watchProvesEnd reports whether a watch shows that the cluster continues the log. It never watches a large backlog.
func (a *archiver) watchProvesEnd(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	client, now, err := a.connectTo(ctx, a.state().watched.endpoint)
	if err != nil {
		return false
	}
	defer client.Close()
	return a.end.LastTransaction != "" && now.Header.GetRevision()-a.end.First < a.MaxBacklog && a.end.Check(ctx, client) == nil
}

// begin saves a base after which the log begins.
func (a *archiver) begin(ctx context.Context, task plan.Action) error {
	afterGap := a.state().Need.Has(plan.Gap)
	base, err := a.save(ctx, task, nil)
	if err != nil {
		if !afterGap && a.isStopped() {
			a.warn("stopped before the first base was saved; nothing was archived")
		}
		return err
	}
	if (a.end == nil && afterGap) || (a.end != nil && base.Lineage != a.end.Lineage) {
		a.reportRejoinedLog(ctx, base)
	}
	if task.Why.Has(plan.SkipsChanges) {
		a.reportSkipped(base)
	}
	a.continueAfter(base)
	return nil
}

// continueAfter begins a new part of the log after a base that this run has just saved.
func (a *archiver) continueAfter(base *repository.Manifest) {
	next := positionAfter(base)
	if a.end != nil {
		next.LastMark = a.end.LastMark // times never decrease
	}
	a.end, a.overdue, a.begun = &next, 0, true
	a.observe(plan.LogBegun{Revision: base.EarliestRevision()}, endMoved(next), baseStored{base})
}

// checkSameCluster returns an error unless a member and the watched one agree on the lock of this run. Behind a load balancer,
// the base could otherwise come from a first member that was started with an empty disk, and has the same IDs.
func (a *archiver) checkSameCluster(ctx context.Context, member snapshot.Client) error {
	key := a.state().lock
	if key == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	found, err := member.Get(ctx, key)
	switch {
	case err != nil:
		return fmt.Errorf("read the lock: %w", err)
	case len(found.Kvs) > 0 != (a.secret != nil):
		return errors.New("only one of this member and the watched one has the lock of this run, so they may belong to different clusters")
	}
	return nil
}

// catchUp saves a base and continues the log with the changes in it.
func (a *archiver) catchUp(ctx context.Context, f *watch.Follower, task plan.Action) error {
	if err := a.end.CheckWithoutWatch(ctx, f.Client); err != nil { // the base may have compacted every other sign of a rollback
		a.member++
		return fmt.Errorf("%s: %w", a.state().watched.endpoint, err)
	}
	c := &databaseCopy{dir: a.Temp, now: a.Save.Now, taken: watch.Taken{From: a.Save.Now()}}
	defer c.close()
	base, err := a.save(ctx, task, c)
	if err != nil {
		a.observe(plan.CatchUpFailed{})
		return err
	}
	a.begun = true
	db, err := c.openDatabase()
	switch {
	case base.Lineage != a.end.Lineage:
		err = cmp.Or(err, fmt.Errorf("base %s is not proven to continue the change log, so it may have another history", base.Name))
	case err == nil:
		if err = a.fill(ctx, f, db, c.taken); !errors.Is(err, watch.ErrCompacted) {
			return err
		}
	case base.EarliestRevision()-a.end.First < a.MaxBacklog: // a watch can read these changes
		return nil
	}
	a.observe(plan.GapPassed{})
	if errors.Is(err, watch.ErrCompacted) {
		a.reportCompacted(err)
	} else {
		a.warn("gap in the change log: %v; the change log ends at %s, and continues after the new base", err, changelog.Dated(a.end.First-1, a.end.LastMark))
	}
	a.reportSkipped(base)
	a.continueAfter(base)
	return nil
}

// fill continues the log with the changes in a base. It waits for room in the spool even
// while the repository fails, because the cluster may have compacted these changes by now.
func (a *archiver) fill(ctx context.Context, f *watch.Follower, db *mvccdb.DB, taken watch.Taken) error {
	segments := a.state().segments
	waiting := *f
	waiting.Store = func(storing context.Context, m *changelog.Manifest, data []byte) error {
		a.out.awaitRoom(ctx, m.StoredBytes, !a.Once)
		return f.Store(storing, m, data)
	}
	end, err := waiting.Fill(ctx, *a.end, db, taken)
	a.end = &end
	if err == nil {
		a.observe(plan.CaughtUp{})
	}
	if a.Once || !errors.Is(err, errStore) || a.state().segments > segments {
		a.basePause = 0
		return err
	}
	a.basePause = min(max(2*a.basePause, time.Second), maxBasePause)
	a.nextBase = time.Now().Add(a.basePause)
	return fmt.Errorf("%w; the next base follows in %s", err, output.Duration(a.basePause))
}

// databaseCopy is a temporary copy of a base. A failure to write it does not affect the base.
type databaseCopy struct {
	dir   string
	now   func() time.Time
	taken watch.Taken
	file  *scratch.File
	size  int64
	err   error
}

// create begins a new copy of a database with this size.
func (c *databaseCopy) create(ctx context.Context, size int64) io.Writer {
	c.close()
	ctx = freespace.ForBackup(ctx)
	if c.err = freespace.Require(ctx, c.dir, size, "--spool"); c.err == nil {
		c.file, c.err = scratch.NewFile(ctx, c.dir, "etcdkit-base-")
	}
	return c
}

func (c *databaseCopy) Write(p []byte) (int, error) {
	if c.size == 0 { // the snapshot has no change from after its first byte
		c.taken.To, c.taken.Monotonic = c.now(), time.Now()
	}
	if c.err == nil {
		var n int
		n, c.err = c.file.Write(p)
		c.size += int64(n)
	}
	return len(p), nil
}

// openDatabase opens the complete copy.
func (c *databaseCopy) openDatabase() (*mvccdb.DB, error) {
	if c.err != nil {
		return nil, fmt.Errorf("copy the base: %w", c.err)
	}
	return mvccdb.Open(c.file, c.size)
}

func (c *databaseCopy) close() {
	if c.file != nil {
		_ = c.file.Close() // also deletes it
	}
	c.file, c.size = nil, 0
}

// untilMerge returns the time until the next hour can be merged. Few segments then wait for it, so listings stay short.
func untilMerge(now time.Time) time.Duration {
	const lastSegment = 2 * watch.DefaultInterval // of an hour is stored after its end
	return now.Add(-lastSegment).Truncate(time.Hour).Add(time.Hour + lastSegment).Sub(now)
}

// merge merges the segments of hours that are over, so that the log consists of few objects.
func (a *archiver) merge(ctx context.Context) {
	end := a.state().end
	if end.Lineage == "" {
		return
	}
	log := repository.TrustedLog(a.Repository, end.ClusterID, end.Lineage)
	log.CanLock = a.Protect != nil && !a.Protect().Until.IsZero()
	removed, err := log.Merge(ctx, a.Save.Now(), newRun())
	if err != nil && ctx.Err() == nil && !errors.Is(err, store.ErrProtected) { // a later merge continues when the store allows deleting
		a.warn("merge the change log: %v", err)
	}
	base := a.state().base
	if damaged, ok := errors.AsType[*changelog.MergeError](err); ok && base != nil && damaged.Last[end.Lineage] >= base.EarliestRevision() {
		a.needBase(plan.DamagedLog)
	}
	if removed > 0 { // a reader needs the manifest of a pack that overlaps a segment
		a.requestIndex()
	}
}

// keepBases saves a new base whenever one is due, and merges and checks the log every hour, until ctx is done.
func (a *archiver) keepBases(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	failed, wait := time.Time{}, time.Duration(0)
	nextCheck := time.Now().Add(min(a.Interval, watch.DefaultInterval) + time.Second) // the first segment is more urgent
	for checked := true; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if a.checkDue.Swap(false) || time.Now().After(nextCheck) {
			a.merge(ctx)
			checked, nextCheck = false, time.Now().Add(untilMerge(a.Save.Now()))
		}
		if !checked {
			checked = a.checkRestorable(ctx)
		}
		if time.Since(failed) < wait {
			continue
		}
		_, err := a.saveIfDue(ctx)
		if errors.Is(err, snapshot.ErrClearText) { // another writer has begun to encrypt
			a.prober.endAttempt(err)
			return
		}
		if err := cmp.Or(err, a.lockBases(ctx)); err != nil && ctx.Err() == nil {
			a.warnOf(err, "%v", err)
			failed, wait = time.Now(), min(max(2*wait, time.Second), retryBase)
		} else {
			wait = 0
		}
	}
}

// unlockedBase is a base whose object lock has failed for a transient cause.
type unlockedBase struct {
	*repository.Manifest
	lock store.Lock
}

// lockBases retries the object locks that have failed. The locked segments are useless without their base.
func (a *archiver) lockBases(ctx context.Context) error {
	a.saving.Lock()
	defer a.saving.Unlock()
	for len(a.unlocked) > 0 {
		base := a.unlocked[0]
		err := snapshot.LockBackup(ctx, a.Repository, base.Manifest, base.lock)
		if !store.IsTransient(err) {
			a.unlocked = a.unlocked[1:]
		}
		if err != nil {
			return err
		}
		a.note("locked base %s", repository.ShortID(base.Name))
	}
	return nil
}

// saveIfDue saves a new base if one is due.
func (a *archiver) saveIfDue(ctx context.Context) (saved bool, err error) {
	a.saving.Lock() // a base that is being saved can make this one unnecessary
	reason := a.state().due(a.Save.Now())
	a.saving.Unlock()
	if reason == 0 {
		return false, nil
	}
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	ctx, stop := a.dueBaseContext(ctx)
	defer stop()
	base, err := a.save(ctx, plan.Action{Do: plan.SaveBeside, Why: reason}, nil)
	if err != nil && errors.Is(context.Cause(ctx), watch.ErrHistory) {
		return false, errors.New("discarded a base, because the history of the cluster changed while it was saved")
	}
	if end := a.state().end; err == nil && base.Lineage != end.Lineage { // no watch has proven its history
		a.observeLatest(base, end)
	}
	return err == nil, err
}
