package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

// ErrBacklog means that a watch was ended because it had fallen too far behind.
var ErrBacklog = errors.New("the change log is too far behind the cluster")

// Watch receives the changes of a cluster as they happen, even if its reader waits for an upload. It does not use the
// watch of the client library, which silently continues in another history after the cluster was restored.
type Watch struct {
	stream     etcdserverpb.Watch_WatchClient
	cancel     context.CancelCauseFunc
	clusterID  string // of the log
	member     checkedMember
	from       int64 // the first revision
	maxBacklog int64
	queue      *queue
	answered   chan struct{} // has a value if the member has answered the request of ping
	broken     atomic.Bool   // the member has ended the stream, or the connection to it was lost
	ended      chan struct{} // closed when receiving has stopped

	marks    chan reading  // see startMarks; nil before that
	wantMark chan struct{} // a value causes the next read at once
}

// WatchFrom starts a watch at the present revision of a cluster, before a base is saved. Join and FollowWatch continue the log
// after this base. The caller must close the watch.
func (f *Follower) WatchFrom(ctx context.Context, clusterID string, revision int64) (*Watch, error) {
	w, err := f.openWatch(ctx, Position{ClusterID: clusterID, First: revision + 1}, true)
	if err == nil {
		f.startMarks(ctx, w) // the changes during the upload need their times, too
	}
	return w, err
}

// openWatch checks the cluster and starts a watch at a position. If withLast is set, the watch begins with the
// transaction before this position.
func (f *Follower) openWatch(ctx context.Context, at Position, withLast bool) (*Watch, error) {
	member, err := at.checkCluster(ctx, f.Client)
	if err != nil {
		return nil, err
	}
	w := &Watch{
		clusterID: at.ClusterID, member: member, from: at.First, maxBacklog: f.MaxBacklog, queue: newQueue(ctx, f.Temp, f.MaxTemp),
		answered: make(chan struct{}, 1), ended: make(chan struct{}),
	}
	if withLast {
		w.from--
	}
	ctx, w.cancel = context.WithCancelCause(clientv3.WithRequireLeader(ctx))
	// A response contains complete transactions, so it can exceed any limit.
	w.stream, err = etcdserverpb.NewWatchClient(f.Client.ActiveConnection()).Watch(ctx, grpc.MaxCallRecvMsgSize(math.MaxInt32))
	if err == nil {
		all := []byte{0} // as key and as end: every key
		err = w.request(&etcdserverpb.WatchCreateRequest{Key: all, RangeEnd: all, StartRevision: w.from})
	}
	if err != nil {
		w.cancel(nil)
		return nil, fmt.Errorf("watch the cluster: %w", err)
	}
	go func() {
		defer close(w.ended)
		w.cancel(w.fillQueue(ctx, &tearGuard{client: f.Client, first: at.First, next: w.from, behind: true}))
		w.queue.end(context.Cause(ctx))
	}()
	if err := w.ping(); err != nil { // a proxy answers this request itself
		w.Close()
		return nil, err
	}
	return w, nil
}

func (w *Watch) request(r *etcdserverpb.WatchCreateRequest) error {
	return w.stream.Send(&etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: r}})
}

// Close ends the watch and drops the changes that were not read.
func (w *Watch) Close() {
	w.cancel(nil)
	<-w.ended
	w.queue.clear()
}

// fillQueue adds the responses of the member to the queue until an error occurs.
func (w *Watch) fillQueue(ctx context.Context, guard *tearGuard) error {
	for first := true; ; first = false {
		r, err := w.stream.Recv()
		w.broken.Store(err != nil && status.Code(err) != codes.Canceled)
		if status.Code(err) == codes.Unavailable && rpctypes.Error(err) == err { //nolint:errorlint // an error of gRPC, not of etcd
			return errDisconnected
		}
		if err != nil {
			return fmt.Errorf("watch the cluster: %w", err)
		}
		if r.GetHeader().GetMemberId() == 0 {
			return refuseProxy("its watch would continue unnoticed after the cluster was restored")
		}
		if r.GetCreated() && !first {
			select {
			case w.answered <- struct{}{}:
			default:
			}
			continue
		}
		if err := w.checkResponse(r); err != nil {
			return err
		}
		if len(r.GetEvents()) == 0 {
			continue
		}
		if err := guard.check(ctx, r); err != nil {
			return err
		}
		if err := w.queue.push(r); err != nil {
			return fmt.Errorf("%w: buffer changes for upload: %w", ErrBacklog, err)
		}
	}
}

// isBroken reports whether the watch has lost its member. Another process may answer at the same endpoint by now.
func (w *Watch) isBroken() bool { return w.broken.Load() || errors.Is(w.queue.cause(), errSilent) }

// checkResponse returns an error if the watch must end before a response.
func (w *Watch) checkResponse(r *etcdserverpb.WatchResponse) error {
	header := r.GetHeader()
	if id := header.GetClusterId(); output.ID(id) != w.clusterID {
		return fmt.Errorf("watch the cluster: the answer is from member %s of cluster %s instead of cluster %s",
			output.ID(header.GetMemberId()), output.ID(id), w.clusterID)
	}
	if err := checkMember(header.GetMemberId(), w.member.id); err != nil {
		return fmt.Errorf("watch the cluster: %w", err)
	}
	switch events := r.GetEvents(); {
	case r.GetCompactRevision() > 0:
		return &CompactedError{r.GetCompactRevision()}
	case strings.HasSuffix(r.GetCancelReason(), rpctypes.ErrPermissionDenied.Error()):
		return fmt.Errorf("watch all keys: %w", rpctypes.ErrPermissionDenied)
	case r.GetCanceled():
		return fmt.Errorf("watch the cluster: etcd has ended the watch: %s", r.GetCancelReason())
	case w.maxBacklog > 0 && len(events) > 0 && header.GetRevision()-events[0].GetKv().GetModRevision() > w.maxBacklog:
		return ErrBacklog // this process was paused, or the network is too slow
	}
	return nil
}

// next returns the changes in the next response, if one is waiting. A response never contains only a part of a transaction.
func (w *Watch) next() ([]*mvccdb.Record, error) {
	r, err := w.queue.pop()
	if err != nil {
		return nil, err
	}
	return recordsOf(r.GetEvents())
}

// skipTo waits for the first changes that are not before a revision. It returns nil if the cluster has no such changes. c can be
// nil if the watch has ended.
func (w *Watch) skipTo(ctx context.Context, c Client, revision int64) ([]*mvccdb.Record, error) {
	for {
		select {
		case <-w.queue.ready:
		case <-time.After(markTimeout):
			if c != nil && mayEndWithoutChange(ctx, c, revision) && len(w.queue.ready) == 0 {
				return nil, nil
			}
			continue
		}
		changes, err := w.next()
		for len(changes) > 0 && changes[0].Rev.Main < revision {
			changes = changes[1:]
		}
		if err != nil || len(changes) > 0 {
			return changes, err
		}
	}
}

// mayEndWithoutChange reports whether the cluster is at a revision for which a watch may return nothing: the first one, or a
// compacted one. A restore bumps the revision without a change, and etcd before 3.5.16 compacts deletions at once.
func mayEndWithoutChange(ctx context.Context, c Client, revision int64) bool {
	ctx, cancel := context.WithTimeout(ctx, markTimeout)
	defer cancel()
	if now, err := c.Get(ctx, readKey, clientv3.WithCountOnly()); err != nil || now.Header.GetRevision() != revision {
		return false
	}
	return revision == 1 || isCompacted(ctx, c, revision-1)
}

// isCompacted reports whether the cluster says that it has compacted a revision.
func isCompacted(ctx context.Context, c Client, revision int64) bool {
	_, err := c.Get(ctx, readKey, clientv3.WithRev(revision), clientv3.WithCountOnly())
	return errors.Is(err, rpctypes.ErrCompacted)
}

// Join checks a watch that is older than the base at whose end the log continues. The watch must still be running: otherwise,
// the cluster may have been restored before the base was saved, and the received changes would belong to another history.
func (f *Follower) Join(ctx context.Context, w *Watch, at Position) error {
	if w.clusterID != at.ClusterID || w.from >= at.First {
		return errors.New("the watch does not contain the last revision of the base")
	}
	ctx, cancel := context.WithTimeout(ctx, silence)
	defer cancel()
	member, err := at.checkCluster(ctx, f.Client)
	if err := cmp.Or(err, checkMember(member.id, w.member.id)); err != nil {
		return err
	}
	return w.ping()
}

// ping waits for an answer on the stream of the watch. It asks for an empty range, which etcd refuses at once.
func (w *Watch) ping() error {
	_ = w.request(&etcdserverpb.WatchCreateRequest{Key: []byte("b"), RangeEnd: []byte("a")}) // Recv returns the cause of a failure
	select {
	case <-w.answered:
		return nil
	case <-w.ended:
		return w.queue.cause()
	case <-time.After(silence):
		return fmt.Errorf("watch the cluster: %w", errSilent)
	}
}

// seek reads a watch up to a position and compares the last transaction of the log. After a new base, it sets this transaction.
// It returns the later changes that it has read.
func (w *Watch) seek(ctx context.Context, c Client, at *Position) ([]*mvccdb.Record, error) {
	if w.from == at.First {
		return nil, nil
	}
	changes, err := w.skipTo(ctx, c, at.First-1)
	if err != nil {
		return nil, err
	}
	if at.LastTransaction != "" {
		return at.prove(ctx, c, changes)
	}
	seen, changes := cutTransaction(changes, at.First-1)
	*at = at.after(seen)
	return changes, nil
}

// Complete ends a watch that is older than a new backup. It completes the position after this backup with its last transaction,
// if the watch has received it.
func (w *Watch) Complete(ctx context.Context, p Position) Position {
	w.cancel(nil)
	if w.clusterID == p.ClusterID && p.LastTransaction == "" {
		_, _ = w.seek(ctx, nil, &p) // after an error, p is unchanged
	}
	return p
}

// WithLastTransaction completes the position after a new backup with its last transaction, if the cluster
// returns this transaction before ctx is done.
func (p Position) WithLastTransaction(ctx context.Context, c Client) Position {
	if w, err := (&Follower{Client: c}).openWatch(ctx, p, true); err == nil {
		defer w.Close()
		_, _ = w.seek(ctx, c, &p) // after an error, p is unchanged
	}
	return p
}

// Check returns ErrHistory if a cluster contradicts the end of a log.
func (p Position) Check(ctx context.Context, c Client) (err error) {
	if p.HasLockSecret() {
		p, err = p.WithContent(ctx, c)
		if err != nil {
			return err
		}
	}
	w, err := (&Follower{Client: c}).openWatch(ctx, p, p.LastTransaction != "")
	if err != nil {
		return err
	}
	defer w.Close()
	_, err = w.seek(ctx, c, &p)
	return err
}

// errDisconnected replaces the text of gRPC for a connection that has ended.
var errDisconnected = errors.New("the member has stopped, or the connection to it was lost")
