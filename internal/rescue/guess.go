package rescue

import (
	"context"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/raftlog"
	"github.com/etcdkit/etcdkit/internal/raftlog/replay"
)

// guess applies entries to a salvage. With a lost record, a transaction that compares revisions would take the other
// branch, and all later revisions would shift. guess therefore decides such a comparison itself: the revision that
// a client names has existed, so the first request that names a newer one than the known one has succeeded.
type guess struct {
	*salvage
	applied uint64                    // the small buckets contain the entries up to this index
	missing []*pb.InternalRaftRequest // of earlier entries, whose records are lost
	steps   []step                    // after the last record
	atLeast map[string]int64          // lower bound of the revision of the last change of a key
	hasPuts bool
}

// newGuess finds the first entry that the records lack, and the keys that earlier entries show to be wrong.
func (s *salvage) newGuess(ctx context.Context, records []record, applied uint64) (*guess, error) {
	g := &guess{salvage: s, applied: applied, atLeast: map[string]int64{}}
	var newest uint64
	for _, rec := range records {
		if !rec.isDeletion {
			newest = rec.hash
		}
	}
	isAhead := applied == 0 || (len(records) > 0 && records[len(records)-1].isLoose)
	start, granted := applied, map[int64]bool{}
	if len(records) == 0 {
		start = 0
	}
	err := eachRequest(ctx, s.history.steps, func(st step, request raftlog.Request) error {
		if st.Index > applied {
			granted[request.V3.GetLeaseGrant().GetID()] = true
		}
		for _, w := range request.Writes() {
			g.hasPuts = g.hasPuts || w.Put != nil
			if w.Put != nil && (st.Index <= applied || isAhead) && hashOf(w.Key, w.Put.GetValue()) == newest {
				start = st.Index
			}
			if lease := w.Put.GetLease(); s.areLeasesLost && st.Index > applied && !granted[lease] {
				s.addLease(lease)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var earlier []step
	earlier, g.steps = s.history.split(start)
	for key, rec := range s.last {
		g.atLeast[key] = rec.rev.Main
	}
	return g, g.compareEarlier(ctx, earlier)
}

// logged is the last write of a key in the WAL that has probably succeeded.
type logged struct {
	step
	expected, lease int64
	hash            uint64 // 0 for a deletion
	isNewer         bool   // the salvaged record is that of an earlier entry
}

// compareEarlier names the keys whose records are not their last write in these steps. It keeps a write that is
// certainly newer than the record.
func (g *guess) compareEarlier(ctx context.Context, steps []step) error {
	last := map[string]logged{}
	err := eachRequest(ctx, steps, func(s step, request raftlog.Request) error {
		g.noteWrites(last, s, request)
		return nil
	})
	if err != nil {
		return err
	}
	for key, l := range last {
		rec, isStored := g.last[key]
		isLive := isStored && !rec.isDeletion
		if (l.hash == 0 && !isLive) || (isLive && l.hash == rec.hash) {
			continue
		}
		g.lose(Doubtful, key)
		isNewer := (l.isNewer || l.expected >= rec.rev.Main) && g.main.hasHoleAfter(rec.rev)
		if l.hash == 0 || (isStored && !isNewer) {
			continue
		}
		request, err := l.Request()
		if err != nil {
			return err
		}
		writes := request.Writes()
		i := slices.IndexFunc(writes, func(w raftlog.Write) bool { return w.Put != nil && hashOf(w.Key, w.Put.GetValue()) == l.hash })
		if put := writes[i].Put; !put.GetIgnoreValue() {
			user := &pb.RequestHeader{Username: request.V3.GetHeader().GetUsername(), AuthRevision: math.MaxUint64} // who may have been refused
			g.missing, g.atLeast[key] = append(g.missing, &pb.InternalRaftRequest{Header: user, Put: put}), max(g.atLeast[key], l.expected)+1
		}
	}
	slices.SortFunc(g.missing, func(a, b *pb.InternalRaftRequest) int { return slices.Compare(a.Put.GetKey(), b.Put.GetKey()) })
	return nil
}

// noteWrites adds the writes of an entry to last.
func (g *guess) noteWrites(last map[string]logged, s step, request raftlog.Request) {
	deleteWhere := func(holds func(key string, l logged) bool) {
		for key, l := range last {
			if l.hash != 0 && holds(key, l) {
				last[key] = logged{step: s, expected: l.expected}
			}
		}
	}
	if id := request.V3.GetLeaseRevoke().GetID(); id != 0 {
		deleteWhere(func(_ string, l logged) bool { return l.lease == id })
	}
	for _, w := range request.Writes() {
		key := string(w.Key)
		before, isKnown := last[key]
		hasFailed := (w.Expected == 0 && before.hash != 0) || (w.Expected > 0 && w.Expected <= before.expected)
		switch {
		case hasFailed:
		case len(w.End) > 0:
			deleteWhere(func(key string, _ logged) bool { return w.Covers([]byte(key)) })
		case w.Put == nil:
			last[key] = logged{step: s, expected: max(w.Expected, before.expected)}
		default:
			isNewer := !w.Conditional && isKnown && (before.isNewer || before.hash == g.last[key].hash)
			last[key] = logged{s, max(w.Expected, before.expected), w.Put.GetLease(), hashOf(w.Key, w.Put.GetValue()), isNewer}
		}
	}
}

// apply applies the missing writes and the steps.
func (g *guess) apply(ctx context.Context, a *replay.Applier) error {
	for _, request := range g.missing {
		a.Execute(request)
	}
	return eachRequest(ctx, g.steps, func(s step, request raftlog.Request) error {
		writes := request.Writes()
		if len(writes) == 0 {
			if (s.Index <= g.applied && request.V3.GetLeaseRevoke() == nil) || request.V3.GetCompaction() != nil {
				return nil
			}
			e, err := s.Load()
			if err != nil {
				return err
			}
			return a.Apply(e)
		}
		if err := g.decide(ctx, a, request.V3.GetTxn()); err != nil {
			return err
		}
		before := a.Revision()
		a.Execute(request.V3)
		for _, w := range writes {
			if w.Conditional || (a.Revision() == before && w.Put != nil) {
				g.lose(Doubtful, string(w.Key))
			}
			if key := string(w.Key); a.Revision() > before {
				g.atLeast[key] = max(g.atLeast[key], w.Expected) + 1
			}
		}
		return nil
	})
}

// decide replaces each comparison with the mod revision of an existing key by one that has the probable result.
func (g *guess) decide(ctx context.Context, a *replay.Applier, txn *pb.TxnRequest) error {
	for _, c := range txn.GetCompare() {
		expected := c.GetModRevision()
		if c.GetTarget() != pb.Compare_MOD || c.GetResult() != pb.Compare_EQUAL || expected == 0 || len(c.GetRangeEnd()) > 0 {
			continue
		}
		current, err := a.ModRevision(ctx, c.GetKey())
		if err != nil {
			return err
		}
		if expected < g.atLeast[string(c.GetKey())] {
			current = -1
		}
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: current}
	}
	return nil
}
