package mirror

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// maxTxnBytes keeps a transaction below the size that servers accept.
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
	if err := b.send(ctx, b.ops); err != nil {
		return err
	}
	b.done += len(b.ops)
	b.ops, b.bytes = nil, 0
	return nil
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
