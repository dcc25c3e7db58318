package archiver

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/archive"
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
		return ignoreEnd(ctx, err)
	}
	a.state.setActive(true)
	if !a.Once {
		a.note("storing new changes every %s in %s, until stopped", output.Duration(a.Interval), a.Repository.URL())
		background, stop := context.WithCancel(ctx)
		var wg sync.WaitGroup
		defer wg.Wait()
		defer stop()
		wg.Go(func() { a.keepBases(background) })
		wg.Go(func() { a.keepIdle(background) })
	}
	retry, failures, reported := pause{}, 0, ""
	for {
		started := time.Now()
		done, err := a.step(ctx)
		switch {
		case ctx.Err() != nil:
			return ignoreEnd(ctx, err)
		case done:
			if err := a.finish(ctx); err != nil || !a.state.hasSwitch() {
				return err
			}
			a.BaseEvery = max(a.BaseEvery, DefaultBaseEvery) // the log of the new lineage begins, without a further base
			continue
		case err == nil:
			continue
		case time.Since(started) > steady:
			retry, failures, reported = pause{}, 0, ""
		}
		if !a.repair(err) {
			if failures++; (a.Once || !a.begun) && failures > len(a.Source.Endpoints) {
				return err
			}
			if text := err.Error(); text != reported {
				a.warn("%s; retrying", text)
				reported = text
			}
		}
		retry.wait(ctx)
	}
}

// resume finds the end of the log. Without a log, it continues after the latest backup.
func (a *archiver) resume(ctx context.Context) error {
	client, now, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	cluster := output.ID(now.Header.GetClusterId())
	newest, err := a.out.newest(ctx, cluster, now.Header.GetRevision())
	damaged := isUnusable(err)
	if err != nil && !damaged {
		return err
	}
	a.writer = archive.Writer{Host: a.Save.Host, Epoch: 1}
	a.end, a.unsure = nil, false
	a.state.forget()
	base := a.latestBase(ctx, cluster)
	if newest != nil {
		end := newest.End()
		a.writer.Epoch, a.end = newest.Writer.Epoch+1, &end
	}
	if base != nil && (newest == nil || base.Lineage != newest.Lineage) {
		end := positionAfter(base).WithIdle(ctx, a.Repository)
		if newest == nil || end.LastTransaction != "" || slices.Contains(base.Apart, newest.Lineage) {
			a.end, a.unsure = &end, end.LastTransaction == ""
		}
	}
	if damaged && (a.end == nil || a.unsure) {
		a.warn("gap in the log: %v", err)
		a.state.addGap()
		a.end = nil
	}
	if a.end != nil {
		a.state.resume(*a.end, base)
		a.note("continuing the log of cluster %s after revision %d", cluster, a.end.First-1)
	}
	return nil
}

// finish ends a single run. It fails if the changes are only in the spool, which is lost with this machine.
func (a *archiver) finish(ctx context.Context) error {
	if err := a.out.flush(ctx); err != nil {
		return err
	}
	if err := a.storeIdle(ctx); err != nil {
		a.warn("%v", err)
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
	for range a.Source.Endpoints {
		endpoint := a.Source.Endpoints[a.member%len(a.Source.Endpoints)]
		client, now, err = a.connectTo(ctx, endpoint)
		if err == nil {
			a.state.setWatched(endpoint)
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
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	now, err := client.Get(ctx, probeKey, clientv3.WithCountOnly())
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("read the revision: %w", err), client.Close())
	}
	return client, now, nil
}

// step saves the first base, reads a large backlog, or follows a member until that fails. done is true if
// the log is complete and the run is to end.
func (a *archiver) step(ctx context.Context) (done bool, err error) {
	if base := a.state.takeSwitch(); base != nil {
		a.continueAt(positionAfter(base))
		a.fresh = true
	}
	if a.end == nil {
		return false, a.begin(ctx)
	}
	if err := a.out.checkRoom(); err != nil { // the changes would be received again and again
		return false, err
	}
	from := a.Save.Now()
	client, now, err := a.connect(ctx)
	if err != nil {
		return false, err
	}
	defer client.Close()
	f := a.follower(client)
	behind := now.Header.GetRevision() - a.end.First + 1
	if a.fresh && a.end.LastTransaction == "" {
		a.learnLastTransaction(ctx, client)
	}
	if a.needsBaseFor(behind) {
		a.repeated, a.fresh = a.fresh, false
		return false, a.catchUp(ctx, f, fmt.Sprintf("the log is %s behind", output.Count(int(behind), "revision")))
	}
	if a.unsure {
		return false, a.catchUp(ctx, f, "the latest backup has no log")
	}
	a.fresh, a.repeated = false, false
	if a.Once {
		f.UpTo = now.Header.GetRevision()
		a.state.seen(archive.Mark{Revision: f.UpTo, From: from, To: a.Save.Now()}, 0)
	} else {
		f.MaxBacklog = max(behind, 0) + busyFactor*a.MaxBacklog
	}
	return a.watch(ctx, f)
}

// busyFactor multiplies MaxBacklog for a backlog that builds up while a base or a segment is stored. A busy cluster
// exceeds MaxBacklog during every upload of a few seconds, and would get one base after the other.
const busyFactor = 10

// needsBaseFor reports whether a backlog of so many revisions is read from a new base. A base is repeated only once,
// because the next one would leave the same backlog.
func (a *archiver) needsBaseFor(backlog int64) bool {
	if a.fresh {
		return !a.repeated && backlog > busyFactor*a.MaxBacklog
	}
	return backlog > a.MaxBacklog
}

// watch is the part of step that follows a member.
func (a *archiver) watch(ctx context.Context, f *archive.Follower) (done bool, err error) {
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	a.state.setInterrupt(cancel)
	end, err := f.Follow(running, *a.end)
	a.state.setFollowing(err == nil)
	a.begun = a.begun || err == nil || end.First > a.end.First
	a.end = &end
	if errors.Is(err, archive.ErrBacklog) { // the next step reads it from a base
		return false, nil
	}
	if err != nil && !errors.Is(err, errStore) {
		a.member++
		err = fmt.Errorf("%s: %w", a.state.watched(), err)
	}
	return a.Once && err == nil, err
}

// learnLastTransaction reads the last transaction of a new base. Until the log has a segment, only this transaction
// proves to the next connection, or the next run, that the cluster has the same history.
func (a *archiver) learnLastTransaction(ctx context.Context, client Client) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // the first revision, and a bumped one, have no transaction
	defer cancel()
	a.end.LastTransaction = archive.LastTransactionOf(ctx, client, *a.end)
	a.state.begin(*a.end)
}

// errStore means that a segment could not be stored, which is not the fault of the member.
var errStore = errors.New("the changes could not be stored, and remain in the cluster")

// follower returns a follower of a member. Its segments have names of their own: the repository may have stored a
// segment although it returned an error, and the next attempt must not replace a part of it.
func (a *archiver) follower(client Client) *archive.Follower {
	a.writer.Run = newRun()
	return &archive.Follower{
		Client: client, Codec: a.Save.Codec, Writer: a.writer, Interval: a.Interval, MaxBytes: a.MaxBytes, Now: a.Save.Now,
		Seen: a.seen,
		Store: func(ctx context.Context, m *archive.Manifest, data []byte) error {
			m.ToolVersion, m.Lock = a.Save.ToolVersion, a.state.segmentLock()
			if err := a.out.put(ctx, m, bytes.Clone(data)); err != nil {
				return fmt.Errorf("%w: %w", errStore, err)
			}
			a.state.stored(m)
			return nil
		},
	}
}

// seen is called with everything that was read from the cluster. It reports if the clock is behind the times in the log.
func (a *archiver) seen(s archive.Seen) {
	a.state.setFollowing(true)
	a.state.seen(s.Mark, s.AuthRevision)
	switch behind := output.Duration(s.Behind.Round(time.Second)); {
	case s.Corrected:
		a.warn("times in the log before revision %d are up to %s ahead, because a clock was wrong", s.Revision, behind)
		a.state.renew("earlier times in the log are wrong")
	case s.Behind > 0 && !a.behind:
		a.warn("the clock is %s behind the last time in the log; new changes get that time until the clock has caught up, for at most %s, so --to-time cannot distinguish them",
			behind, output.Duration(archive.TrustAfter))
	}
	a.behind = s.Behind > 0 && !s.Corrected
}

// repair decides how the log continues if changes were lost. It returns false for other errors.
func (a *archiver) repair(err error) bool {
	switch {
	case a.end == nil:
		return false
	case errors.Is(err, archive.ErrHistory):
		a.state.addGap()
		a.warn("%v; the log of lineage %s ends at revision %d%s, and a new one begins with a new base", err, a.end.Lineage, a.end.First-1, timeOf(a.end))
		a.state.setApart(a.end.Lineage)
		a.end = nil
		a.state.forget()
		return true
	case errors.Is(err, archive.ErrCompacted):
		a.skip(err)
		return true
	}
	return false
}

// skip continues the log after changes that the cluster has compacted.
func (a *archiver) skip(err error) {
	next, first := *a.end, a.end.First
	if compacted, ok := errors.AsType[*archive.CompactedError](err); ok {
		next.First = max(first, compacted.Revision+1)
	}
	a.state.addGap()
	a.state.setGapped()
	if next.First > first {
		a.warn("gap in the log: the revisions %d to %d are missing, because the cluster compacted them before they were archived%s", first, next.First-1, timeOf(a.end))
	} else {
		a.warn("cannot prove that the cluster continues the log, because it has compacted revision %d; a new part of the log begins", first-1)
	}
	a.continueAt(next)
}

// continueAt begins a new part of the log.
func (a *archiver) continueAt(next archive.Position) {
	next.Previous, next.LastTransaction = "", ""
	if a.end != nil && next.LastMark == nil {
		next.LastMark = a.end.LastMark // times never decrease
	}
	a.end, a.unsure = &next, false
	a.state.begin(next)
}

// timeOf returns the time of the last archived change, as the end of a message.
func timeOf(end *archive.Position) string {
	if end.LastMark == nil {
		return ""
	}
	return fmt.Sprintf(" (the last archived change is from %s)", end.LastMark.To.Format(time.RFC3339))
}
