package mirror

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// maxTxnBytes keeps a transaction below the size that servers accept by default.
const maxTxnBytes = 1 << 20

// batch collects changes for a transaction.
type batch struct {
	most int                                        // changes in one transaction
	send func(context.Context, []clientv3.Op) error // applies them

	ops   []clientv3.Op
	bytes int
	done  int
}

// add adds a change, after sending the earlier ones if it does not fit into their transaction.
func (b *batch) add(ctx context.Context, op clientv3.Op) error {
	size := sizeOf(op)
	if len(b.ops) >= b.most || b.bytes+size > maxTxnBytes {
		if err := b.flush(ctx); err != nil {
			return err
		}
	}
	b.ops = append(b.ops, op)
	b.bytes += size
	return nil
}

// flush sends the changes that were added.
func (b *batch) flush(ctx context.Context) error {
	if len(b.ops) == 0 {
		return nil
	}
	if err := b.sendOrHalve(ctx, b.ops); err != nil {
		return err
	}
	b.done += len(b.ops)
	b.ops, b.bytes = nil, 0
	return nil
}

// sendOrHalve sends changes. If their transaction is refused because of its size or one lease, it sends both halves.
func (b *batch) sendOrHalve(ctx context.Context, ops []clientv3.Op) error {
	err := b.send(ctx, ops)
	switch {
	case len(ops) > 1 && (etcd.ExceedsLimit(err) || etcd.Is(err, rpctypes.ErrLeaseNotFound)):
		if err := b.sendOrHalve(ctx, ops[:len(ops)/2]); err != nil {
			return err
		}
		return b.sendOrHalve(ctx, ops[len(ops)/2:])
	case etcd.ExceedsLimit(err):
		return hint.With(fmt.Errorf("write %q (%s): %w", kube.ShownKey([]byte(keyOf(ops[0]))), output.Bytes(int64(sizeOf(ops[0]))), err),
			"raise the limit that refuses this key, then run the command again: --max-request-bytes of etcdkit or of etcd, or --max-txn-ops of etcd")
	}
	return err
}

// keyOf returns the key of a change, which may be a guarded write.
func keyOf(op clientv3.Op) string {
	if _, then, _ := op.Txn(); len(then) > 0 {
		op = then[0]
	}
	return string(op.KeyBytes())
}

// sizeOf returns the bytes of the keys and values in a request.
func sizeOf(op clientv3.Op) int {
	size := len(op.KeyBytes()) + len(op.ValueBytes())
	if op.IsTxn() {
		conditions, then, _ := op.Txn()
		for _, c := range conditions {
			size += len(c.KeyBytes())
		}
		for _, inner := range then {
			size += sizeOf(inner)
		}
	}
	return size
}
