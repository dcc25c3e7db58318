package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// errCompacted means that the source has compacted the changes to follow.
var errCompacted = errors.New("the revision was compacted")

// follow applies the source's changes from the checkpoint on. A watch that the
// source ends, for example because it has no leader, is restarted.
func (m *Mirror) follow(ctx context.Context) error {
	for {
		if err := m.followOnce(ctx); err != nil {
			return err
		}
		if err := sleep.For(ctx, 500*time.Millisecond); err != nil {
			return err
		}
	}
}

// followOnce follows until the watch ends. It returns nil if the watch can be
// restarted.
func (m *Mirror) followOnce(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	changes := m.From.Watch(clientv3.WithRequireLeader(ctx), m.Prefix,
		clientv3.WithPrefix(), clientv3.WithRev(m.check.Revision+1), clientv3.WithProgressNotify())
	for resp := range changes {
		switch {
		case resp.CompactRevision > 0:
			return errCompacted
		case resp.Canceled && !canRetry(resp.Err()):
			return fmt.Errorf("source: %w", resp.Err())
		case resp.Canceled:
			m.Note("the source ended the watch, restarting it: %v", resp.Err())
			return nil
		}
		if err := m.apply(ctx, resp); err != nil {
			return err
		}
	}
	return nil
}

// apply makes the changes of one response, a transaction for each revision.
func (m *Mirror) apply(ctx context.Context, resp clientv3.WatchResponse) error {
	b := m.batch()
	rev := int64(0)
	for _, e := range resp.Events {
		if rev != 0 && e.Kv.ModRevision > rev {
			if err := b.flush(ctx); err != nil {
				return err
			}
			if err := m.reached(rev); err != nil {
				return err
			}
		}
		rev = e.Kv.ModRevision
		op := clientv3.OpPut(string(m.rename(e.Kv.Key)), string(e.Kv.Value))
		if e.Type == clientv3.EventTypeDelete {
			op = clientv3.OpDelete(string(m.rename(e.Kv.Key)))
		}
		if err := b.add(ctx, op); err != nil {
			return err
		}
	}
	if err := b.flush(ctx); err != nil {
		return err
	}
	if resp.IsProgressNotify() {
		rev = resp.Header.Revision
	}
	return m.reached(rev)
}

func (m *Mirror) batch() *batch { return &batch{most: m.MaxTxnOps, send: m.send} }

// send applies changes. It retries while the destination is unreachable, because
// applying a change twice does no harm.
func (m *Mirror) send(ctx context.Context, ops []clientv3.Op) error {
	began, told := time.Now(), false
	for {
		err := m.commit(ctx, ops)
		switch {
		case err == nil:
			m.applied += int64(len(ops))
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case !canRetry(err):
			return &DestinationError{err}
		case m.GiveUp > 0 && time.Since(began) > m.GiveUp:
			return fmt.Errorf("destination: %w (%s): %w", ErrLost, output.Duration(m.GiveUp), err)
		case !told:
			told = true
			m.Note("the destination does not respond, retrying: %v", err)
		}
		if err := sleep.For(ctx, time.Second); err != nil {
			return err
		}
	}
}

func (m *Mirror) commit(ctx context.Context, ops []clientv3.Op) error {
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	_, err := m.To.Txn(ctx).Then(ops...).Commit()
	return err
}

// canRetry reports whether an error is transient.
func canRetry(err error) bool {
	if errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	etcdErr, ok := errors.AsType[rpctypes.EtcdError](err)
	code := status.Code(err)
	if ok {
		code = etcdErr.Code()
	}
	switch code {
	case codes.Unavailable, codes.DeadlineExceeded:
		return true
	}
	var timeout interface{ Timeout() bool }
	return errors.As(err, &timeout) && timeout.Timeout()
}
