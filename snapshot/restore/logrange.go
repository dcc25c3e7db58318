package restore

import (
	"context"
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// ChangeLog contains the changes after a snapshot.
type ChangeLog interface {
	// Backward calls change for each change after one revision up to another. It divides them into parts that fit
	// into memory, begins with the newest part, and calls partEnd after each. The changes within a part are in order.
	// It calls lease for the leases of their keys, with a time to live in seconds, or 0 if that is unknown. The newest
	// one counts. It returns an error unless all changes are there.
	Backward(ctx context.Context, after, upTo int64, change func(*mvccdb.Record) error, lease func(id, ttl int64) error, partEnd func() error) error
}

// records are keys and values as the key bucket stores them, in order.
type records = iter.Seq2[[]byte, []byte]

// logDigest identifies changes: it is the sum of their XXH3 hashes, so it does not depend on the parts of the log.
// It only has to distinguish logs: the reader of a log detects damage.
type logDigest xxh3.Uint128

func (d *logDigest) add(r *mvccdb.Record) {
	h := xxh3.Hash128Seed(r.RawValue, xxh3.Hash(r.RawKey))
	d.Hi, d.Lo = d.Hi+h.Hi, d.Lo+h.Lo
}

func (d *logDigest) bytes() []byte {
	sum := xxh3.Uint128(*d).Bytes()
	return sum[:]
}

// logPart is a part of the log in memory.
type logPart struct {
	marks   []recordMark
	changes [][2][]byte // keys and values
	block   []byte      // contains the newest ones, and is used again for the next part
	ttls    map[int64]int64
}

// blockBytes is enough for a usual part. A larger one takes several blocks, because a growing one would be copied.
const blockBytes = 17 << 20

// keep returns a copy of b, which is valid until the end of the part.
func (p *logPart) keep(b []byte) []byte {
	if len(p.block)+len(b) > cap(p.block) {
		p.block = make([]byte, 0, max(len(b), blockBytes))
	}
	p.block = append(p.block, b...)
	return p.block[len(p.block)-len(b):]
}

// addLog adds the changes after a revision, if there are any, and calls write with the survivors of each part. write
// may be nil. The newest changes come first, so it is known at once which ones survive, and the log is read only once.
func (s *survivors) addLog(ctx context.Context, log ChangeLog, after int64, write func(records) error) error {
	if s.at <= after || log == nil {
		return nil
	}
	s.inLog = math.MaxUint32
	var digest logDigest
	p := &logPart{ttls: make(map[int64]int64)}
	err := log.Backward(ctx, after, s.at, func(r *mvccdb.Record) error {
		digest.add(r)
		s.logHasPut = s.logHasPut || !r.Tombstone
		p.marks = append(p.marks, s.markOf(r))
		if write != nil {
			p.changes = append(p.changes, [2][]byte{p.keep(r.RawKey), p.keep(r.RawValue)})
		}
		return nil
	}, func(id, ttl int64) error {
		if _, newer := s.ttls[id]; !newer {
			p.ttls[id] = ttl
		}
		return nil
	}, func() error { return s.addPart(p, write) })
	s.inLog, s.digest = s.count, digest.bytes()
	return err
}

// addPart adds the changes of a part, the newest first, and empties it.
func (s *survivors) addPart(p *logPart, write func(records) error) error {
	defer func() {
		maps.Copy(s.ttls, p.ttls)
		clear(p.ttls)
		clear(p.changes)
		p.marks, p.changes, p.block = p.marks[:0], p.changes[:0], p.block[:0]
	}()
	slices.Reverse(p.marks)
	const prefetched = 256 // slots that stay in the processor's cache
	for marks := range slices.Chunk(p.marks, prefetched) {
		if err := s.addAll(marks); err != nil {
			return err
		}
	}
	if write == nil {
		return nil
	}
	return write(func(yield func(key, value []byte) bool) {
		for i, change := range p.changes {
			if !s.isRemoved(s.count-1-uint32(i)) && !yield(change[0], change[1]) {
				return
			}
		}
	})
}
