package mirror

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// errEnough stops a read early.
var errEnough = errors.New("enough was read")

// stream is the pairs under a prefix, in order, at one revision.
type stream struct {
	rev  int64
	err  error
	next func() (*mvccpb.KeyValue, bool)
	stop func()
}

// streamPairs starts to read the pairs under prefix.
func (m *Mirror) streamPairs(ctx context.Context, client *clientv3.Client, prefix string) *stream {
	s := &stream{}
	from, end := []byte(prefix), []byte(clientv3.GetPrefixRangeEnd(prefix))
	if prefix == "" {
		from, end = []byte{0}, []byte{0}
	}
	pairs := func(yield func(*mvccpb.KeyValue) bool) {
		reader := etcd.Reader{Client: client, Timeout: m.patience()}
		s.err = reader.Read(ctx, &pb.RangeRequest{Key: from, RangeEnd: end}, etcd.Sink{
			Head: func(head *pb.RangeResponse) error {
				s.rev = head.Header.Revision
				return nil
			},
			Pairs: func(kvs []*mvccpb.KeyValue) error {
				for _, kv := range kvs {
					if !yield(kv) {
						return errEnough
					}
				}
				return nil
			},
		})
	}
	s.next, s.stop = iter.Pull(iter.Seq[*mvccpb.KeyValue](pairs))
	return s
}

// CopiesFirst reports whether Run begins with a copy of the keys. Call Prepare first.
func (m *Mirror) CopiesFirst() bool { return m.check.Revision == 0 && m.Rev == 0 }

// NeedsOfDestination returns the first old revision that a repeated run reads, if the destination is also the source. Otherwise,
// or if that run begins with a copy, it returns 0.
func (m *Mirror) NeedsOfDestination() (revision int64) {
	switch {
	case m.check.Source != m.check.Destination:
		return 0
	case m.Checkpoint != "" && m.check.Revision > 0:
		return m.check.Revision + 1
	}
	return m.Rev
}

// MostLoad returns an upper bound of Measure from the size of the source, if that is known. It reads no keys.
func (m *Mirror) MostLoad(ctx context.Context) (_ etcd.Load, isKnown bool) {
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	status, err := pb.NewMaintenanceClient(m.From.ActiveConnection()).Status(ctx, &pb.StatusRequest{})
	if err != nil || status.DbSizeInUse == 0 {
		return etcd.Load{}, false
	}
	const smallestRecord = 32
	growth := 2 + int64(max(0, len(m.DestPrefix)-len(m.Prefix)))/smallestRecord // pages may be half full, and keys longer
	return etcd.Load{Bytes: growth * status.DbSizeInUse, Largest: status.DbSizeInUse}, true
}

// Measure returns what the first copy would add to the destination, and changes nothing.
func (m *Mirror) Measure(ctx context.Context) (load etcd.Load, err error) {
	err = m.repeatIfCompacted(func() (pass, error) {
		load = etcd.Load{}
		return m.differences(ctx, func(key, value []byte) error {
			load.Add(len(key) + len(value))
			return nil
		}, func([]byte) {})
	})
	return load, err
}

// pass is how far a comparison has come.
type pass struct {
	rev  int64 // of the source
	keys int   // that were compared
}

// maxIdlePasses is the number of comparisons in a row that may be compacted before they get further than the earlier ones.
const maxIdlePasses = 3

// repeatIfCompacted runs a comparison again if a cluster is compacted during it. The keys that
// were written stay, so a copy gets further each time.
func (m *Mirror) repeatIfCompacted(compare func() (pass, error)) error {
	for furthest, idle := 0, 0; ; {
		p, err := compare()
		if !errors.Is(err, rpctypes.ErrCompacted) {
			return err
		}
		idle++
		if p.keys > furthest {
			furthest, idle = p.keys, 0
		}
		if idle == maxIdlePasses {
			return hint.Replace(err, "compactions keep interrupting the comparison of all keys: compact less often, or mirror a smaller --prefix")
		}
		m.Note("a cluster was compacted during the comparison: comparing all keys again")
	}
}

// compare makes the destination equal to the source at one revision. It writes keys that are missing
// or differ. Keys that exist only at the destination are deleted or counted.
func (m *Mirror) compare(ctx context.Context) error {
	writes := m.batch()
	var extra [][]byte
	var last pass
	err := m.repeatIfCompacted(func() (_ pass, err error) {
		extra = nil
		last, err = m.differences(ctx,
			func(key, value []byte) error { return writes.add(ctx, clientv3.OpPut(string(key), string(value))) },
			func(key []byte) { extra = append(extra, key) })
		if err == nil || errors.Is(err, rpctypes.ErrCompacted) { // the next pass may change the same keys
			err = cmp.Or(writes.flush(ctx), err)
		}
		return last, err
	})
	if err != nil {
		return err
	}
	if err := m.dropExtra(ctx, extra); err != nil {
		return err
	}
	m.Note("the destination is complete up to revision %d; wrote %s", last.rev, output.Count(writes.done, "key"))
	return m.reached(last.rev)
}

// differences calls write for each pair that the destination lacks, and extra for each key that only the destination has.
func (m *Mirror) differences(ctx context.Context, write func(key, value []byte) error, extra func(key []byte)) (p pass, _ error) {
	from := m.streamPairs(ctx, m.From, m.Prefix)
	defer from.stop()
	to := m.streamPairs(ctx, m.To, m.DestPrefix)
	defer to.stop()
	s, more := from.next()
	d, dMore := to.next()
	if !dMore && !m.DeleteExtra && etcd.Is(to.err, rpctypes.ErrPermissionDenied) { // the user may only write, so all keys are written
		to.err = nil
	}
	for ; (more || dMore) && from.err == nil && to.err == nil; p.keys++ {
		order := -1 // a key that only the source has
		switch {
		case !more:
			order = 1
		case dMore:
			order = bytes.Compare(m.rename(s.Key), d.Key)
		}
		if order < 0 || (order == 0 && !bytes.Equal(s.Value, d.Value)) {
			if err := write(m.rename(s.Key), s.Value); err != nil {
				return p, err
			}
		}
		if order > 0 {
			extra(d.Key)
		}
		if order <= 0 {
			s, more = from.next()
		}
		if order >= 0 {
			d, dMore = to.next()
		}
	}
	p.rev = from.rev
	switch {
	case from.err != nil:
		return p, fmt.Errorf("source: %w", m.explainRead(from.err))
	case to.err != nil:
		return p, &DestinationError{m.explainRead(to.err)}
	}
	return p, nil
}

// patience is how long a read waits for data; 0 means no limit.
func (m *Mirror) patience() time.Duration {
	if m.GiveUp == 0 {
		return 0
	}
	return max(m.Timeout, m.GiveUp)
}

// explainRead adds ErrLost to the error of a read that timed out.
func (m *Mirror) explainRead(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w (%s): %w", ErrLost, output.Duration(m.patience()), err)
	}
	return err
}

func (m *Mirror) dropExtra(ctx context.Context, extra [][]byte) error {
	switch {
	case len(extra) == 0:
		return nil
	case !m.DeleteExtra:
		m.Note("the destination has %s that the source does not have; --delete-extra deletes such keys", output.Count(len(extra), "key"))
		return nil
	}
	if err := m.ConfirmDelete(len(extra)); err != nil {
		return err
	}
	deletes := m.batch()
	for _, key := range extra {
		if err := deletes.add(ctx, clientv3.OpDelete(string(key))); err != nil {
			return err
		}
	}
	if err := deletes.flush(ctx); err != nil {
		return err
	}
	m.Note("deleted %s that the source does not have", output.Count(len(extra), "key"))
	return nil
}

// rename turns a key of the source into the destination's.
func (m *Mirror) rename(key []byte) []byte {
	return append([]byte(m.DestPrefix), key[len(m.Prefix):]...)
}
