package archiver

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
)

const (
	askTimeout = 5 * time.Second
	// steady is the time after which a connection counts as good, so that the next attempt is made soon.
	steady = 30 * time.Second
)

// probeKey is the key that is read to get the revision. It does not need to exist.
const probeKey = "etcdkit-archive"

// archive follows the cluster until ctx is done, and continues after every failure that can pass.
func (a *archiver) archive(ctx context.Context) error {
	if err := a.resume(ctx); err != nil {
		if ctx.Err() != nil {
			a.warn("interrupted while looking for the end of the change log; new changes were not archived")
		}
		return ignoreEnd(ctx, err)
	}
	a.standbyEnd = nil
	a.compareClocks(ctx) // a bucket has sent its time with the listing
	if !a.Once {
		a.note("storing new changes every %s in %s, until stopped", output.Duration(a.Interval), a.Repository.URL())
		background, stop := context.WithCancel(ctx)
		var wg sync.WaitGroup
		defer a.markEndAtBase(ctx)
		defer wg.Wait()
		defer stop()
		wg.Go(func() { a.keepBases(background) })
		wg.Go(func() { a.keepIdle(background) })
	}
	retry, failures, finished := pause{}, 0, false
	for {
		started, member := time.Now(), a.member
		done, err := a.step(ctx)
		switch {
		case ctx.Err() != nil:
			return a.unstored(ignoreEnd(ctx, err))
		case done:
			if saved, err := a.finish(ctx, !finished); err != nil || !saved {
				return err
			}
			finished = true // the log must reach the new base, or the next run would need another one
			continue
		case err == nil:
			continue
		case time.Since(started) > steady:
			retry, failures = pause{}, 0
		}
		if !a.endLogAt(err) {
			endpoints := len(a.endpoints.list())
			failures++
			if ((a.Once || !a.begun) && failures > endpoints) || isFinal(err) {
				return err
			}
			next := "retrying"
			if endpoints > 1 && a.member == member+1 {
				next = "trying the next member"
			}
			a.reportFailure(err, next)
		}
		retry.wait(ctx)
	}
}

// finish ends a single run. It fails if the changes are only in the spool, which is lost with this machine.
func (a *archiver) finish(ctx context.Context, maintain bool) (savedBase bool, err error) {
	if err := a.out.flush(ctx); err != nil {
		return false, err
	}
	if err := a.storeIdle(ctx); err != nil {
		a.warn("%v", err)
	}
	if !maintain {
		return false, nil
	}
	a.merge(ctx)
	a.checkRestorable(ctx)
	return a.saveIfDue(ctx)
}

// newRun returns a random ID for the names of segments.
func newRun() string {
	run := make([]byte, 4)
	_, _ = rand.Read(run) // documented never to fail
	return hex.EncodeToString(run)
}

// connect connects to a member that serves linearizable reads. It begins with the present one, and also
// returns the answer to such a read, which contains the cluster ID and the revision.
func (a *archiver) connect(ctx context.Context) (client Client, now *clientv3.GetResponse, err error) {
	a.probe(ctx)
	all := a.endpoints.serving()
	if len(all) == 0 {
		return nil, nil, a.noEndpoint()
	}
	for range all {
		endpoint := all[a.member%len(all)]
		client, now, err = a.connectTo(ctx, endpoint)
		if err == nil && !a.endpoints.accepts(now.Header.GetClusterId()) { // the next probe decides
			err = errors.Join(errors.New("another cluster answers there"), client.Close())
		}
		if err == nil {
			a.record(memberChosen{endpoint, now.Header.GetMemberId()}, revisionRead(now.Header.GetRevision()))
			return client, now, nil
		}
		if err = fmt.Errorf("%s: %w", endpoint, err); ctx.Err() != nil {
			break
		}
		a.member++
	}
	return nil, nil, err
}

func (a *archiver) connectTo(ctx context.Context, endpoint string) (Client, *clientv3.GetResponse, error) {
	client, err := a.Dial(ctx, endpoint)
	if err != nil {
		return nil, nil, err
	}
	now, err := readRevision(ctx, client)
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("read the revision: %w", err), client.Close())
	}
	return client, now, nil
}

// readRevision sends a linearizable read, whose answer contains the cluster ID and the revision.
func readRevision(ctx context.Context, client Client) (*clientv3.GetResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return client.Get(ctx, probeKey, clientv3.WithCountOnly())
}

// step connects to a member, and does what plan.Next says. done is true if the log is complete and the run is to end.
func (a *archiver) step(ctx context.Context) (done bool, err error) {
	from := a.Save.Now()
	client, now, err := a.connect(ctx)
	if err != nil {
		return false, err
	}
	defer client.Close()
	defer a.checkFinalLag(ctx, client)
	defer a.trackRevision(ctx, client)()
	if key := a.state().lock; key != "" { // read for each connection, because a rollback can remove it
		a.secret, err = watch.ReadSecret(ctx, client, key, 0)
		if err != nil {
			return false, err
		}
	}
	revision, size := now.Header.GetRevision(), a.out.segmentBytes()
	isFull := a.out.checkRoom(size) != nil
	if a.state().Phase == plan.Reconnecting && !isFull {
		a.readLatest(ctx)
	}
	next := a.observe(plan.Connected{
		Behind: a.behind(revision), SpoolFull: isFull, HasSaved: !a.nextBase.IsZero(), TooSoon: time.Now().Before(a.nextBase),
	})
	if !a.state().Need.Has(plan.EndsLog) {
		a.dropLostBacklog(revision)
		a.noteBacklog(revision)
	}
	switch next.Do {
	case plan.AwaitRoom:
		a.fallBehind(revision)
		a.out.awaitRoom(ctx, size, false)
		return false, a.out.checkRoom(size)
	case plan.Pause:
		return false, sleep.For(ctx, time.Until(a.nextBase))
	case plan.BeginLog, plan.CatchUp:
		return a.saveAndWatch(ctx, client, now, next)
	case plan.Watch:
		if next.FromOwnBase && a.end.LastTransaction == "" {
			a.learnLastTransaction(ctx, client)
		}
		return a.watch(ctx, a.newFollower(client), nil, changelog.Mark{Revision: revision, From: from, To: a.Save.Now()})
	}
	return next.Do == plan.Finish, nil
}

// saveAndWatch saves a base and continues the log after it. The watch starts before the base, so the changes during the upload
// never become a backlog. A failure of the watch does not affect the base.
func (a *archiver) saveAndWatch(ctx context.Context, client Client, now *clientv3.GetResponse, next plan.Action) (done bool, err error) {
	f, started := a.newFollower(client), time.Now()
	w, watchErr := f.WatchFrom(ctx, output.ID(now.Header.GetClusterId()), now.Header.GetRevision())
	if watchErr == nil {
		defer w.Close()
	} else if errors.Is(watchErr, watch.ErrProxy) { // no log would ever follow the base
		a.member++
		return false, fmt.Errorf("%s: %w", a.state().watched.endpoint, watchErr)
	}
	saving, stop := a.outlastLock(ctx, client, now)
	if next.Do == plan.BeginLog {
		err = a.begin(saving, next)
	} else {
		err = a.catchUp(saving, f, next)
	}
	a.noteBacklog(a.state().reached)
	stop()
	if err != nil {
		return false, err
	}
	a.nextBase = time.Now().Add(min(time.Since(started), retryBase)) // reduces the load on the member if the watch keeps failing
	from := a.Save.Now()
	now, err = readRevision(ctx, client)
	if err != nil || now.Header.GetRevision() < a.end.First {
		a.leaveWatch(ctx, f, w, err != nil)
		return false, nil // the next step connects again
	}
	present := changelog.Mark{Revision: now.Header.GetRevision(), From: from, To: a.Save.Now()}
	if watchErr == nil {
		watchErr = f.Join(ctx, w, *a.end)
	}
	if watchErr != nil {
		a.warn("the changes after the base must be read again: %v", watchErr)
		a.leaveWatch(ctx, f, w, !errors.Is(watchErr, watch.ErrBacklog))
		return false, nil
	}
	return a.watch(ctx, a.newFollower(client), w, present)
}

// leaveWatch ends a watch that is older than a new base, and keeps the last transaction of the base from it. After a failure, the
// cluster may have been rolled back during the upload, so the log cannot continue without that transaction. w can be nil.
func (a *archiver) leaveWatch(ctx context.Context, f *watch.Follower, w *watch.Watch, failed bool) {
	if w == nil || a.end.LastTransaction != "" {
		return
	}
	a.setEnd(f, w.Complete(ctx, *a.end))
	if failed && a.end.LastTransaction == "" {
		a.needBase(plan.Unproven)
	}
}

// setEnd sets the position after a new base, with its last transaction.
func (a *archiver) setEnd(f *watch.Follower, end watch.Position) {
	end.Proof = f.ProofOf(end.LastContent)
	a.end = &end
	a.record(endMoved(end))
}

// watch archives the changes of one member from a.end on, until the watch ends, and moves a.end to where it got. It continues
// w, which was opened before a base, or else opens a watch. With Once, it ends at the present revision, and is then done.
func (a *archiver) watch(ctx context.Context, f *watch.Follower, w *watch.Watch, present changelog.Mark) (done bool, err error) {
	if a.Once {
		f.UpTo = present.Revision
		if a.end.LastMark == nil || present.To.After(a.end.LastMark.To) { // else the clock is behind
			a.record(markRead{mark: present})
		}
	}
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	a.observe(plan.Watching{}, watchOpened(cancel))
	var end watch.Position
	if w == nil {
		end, err = f.Follow(running, *a.end)
	} else {
		end, err = f.FollowWatch(running, w, *a.end)
	}
	a.record(endProven(err == nil))
	a.begun = a.begun || err == nil || end.First > a.end.First
	a.end = &end
	if err != nil {
		return false, a.handleWatchError(err)
	}
	return a.Once, nil
}

// handleWatchError prepares the next step after a watch has failed, and returns the error to report, if any.
func (a *archiver) handleWatchError(err error) error {
	switch {
	case errors.Is(err, watch.ErrBacklog): // the next step reads a large backlog from a base
		a.fallBehind(a.end.First)
		a.note("ended the watch: %s", oneLine(err))
		return nil
	case errors.Is(err, errStore): // the member is not at fault
		return err
	}
	a.observe(plan.WatchFailed{})
	a.member++ // the next step tries another one
	return fmt.Errorf("%s: %w", a.state().watched.endpoint, err)
}

// learnLastTransaction reads the last transaction of a new base. Until the log has a segment, only this transaction
// proves to the next connection, or the next run, that the cluster has the same history.
func (a *archiver) learnLastTransaction(ctx context.Context, client Client) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // the first revision, and a bumped one, have no transaction
	defer cancel()
	a.setEnd(a.newFollower(client), a.end.WithLastTransaction(ctx, client))
}

// newFollower returns a follower of a member. Its segments have names of their own: the repository may have stored a
// segment although it returned an error, and the next attempt must not replace a part of it.
func (a *archiver) newFollower(client Client) *watch.Follower {
	a.writer.Run = newRun()
	return &watch.Follower{
		Client: client, Codec: a.Save.Codec, Writer: a.writer, Secret: a.secret, Interval: a.Interval, MaxBytes: a.out.segmentBytes(), Now: a.Save.Now,
		Seen: a.seen, MaxBacklog: a.MaxBacklog, Temp: a.Temp, MaxTemp: a.MaxSpool,
		Store: func(ctx context.Context, m *changelog.Manifest, data []byte) error {
			a.out.awaitRoom(ctx, m.StoredBytes, false)
			if err := a.admitSegment(ctx, client, m); err != nil {
				return err
			}
			m.ToolVersion, m.Lock = a.Save.ToolVersion, a.state().lock
			if err := a.out.put(ctx, m, bytes.Clone(data)); err != nil {
				a.fallBehind(m.Last)
				return fmt.Errorf("%w: %w", errStore, err)
			}
			a.record(segmentStored{m})
			a.reportRecovery(true)
			return nil
		},
	}
}

// seen is called with everything that was read from the cluster. It reports if the clock is behind the times in the log.
func (a *archiver) seen(s watch.Seen) {
	a.record(endProven(true), markRead{s.Mark, s.Auth})
	a.reportRecovery(false)
	a.handleProblems(s.Problems)
	switch behind := output.Duration(s.Behind.Round(time.Second)); {
	case s.Corrected:
		a.warn("times in the change log before revision %d are up to %s ahead, because a clock was wrong", s.Revision, behind)
		a.needBase(plan.WrongTimes)
	case s.Behind > 0 && !a.clockBehind:
		a.warn("the clock is %s behind the last time in the change log; for up to %s, earlier times are continued, so --to-time may select an older revision",
			behind, output.Duration(watch.TrustAfter))
	}
	a.clockBehind = s.Behind > 0 && !s.Corrected
}
