package rescue

import (
	"cmp"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/raftlog"
)

// verdict says whether a condition has held. That of several conditions is the lowest one.
type verdict int8

const (
	no verdict = iota
	unlikely
	likely
	yes
)

func verdictOf(holds, isSure bool) verdict {
	switch {
	case holds && isSure:
		return yes
	case holds:
		return likely
	case isSure:
		return no
	}
	return unlikely
}

// effect is the change of one key that a request may have made.
type effect struct {
	key      string
	put      *pb.PutRequest // nil for a deletion
	expected int64          // the mod revision that the request requires of the key, if above 0
	verdict
}

// predict returns the effects of a request on the keys as far as they are known. If stored is not 0, the request is
// known to have put the value with this hash.
func (t *trace) predict(request *pb.InternalRaftRequest, index, stored uint64) (all []effect) {
	if revoke := request.GetLeaseRevoke(); revoke != nil {
		for key := range t.leased[revoke.GetID()] {
			if v := t.keys[key]; v.exists() && v.lease == revoke.GetID() {
				all = append(all, effect{key: key, verdict: yes})
			}
		}
		all = append(all, t.unknownKey()...)
	}
	all = append(all, t.effectsOf(request.GetPut(), request.GetDeleteRange(), request.GetTxn(), stored)...)
	if stored != 0 || len(all) == 0 {
		return all
	}
	accepted := t.accepts(request, index, all)
	for i := range all {
		all[i].verdict = min(all[i].verdict, accepted)
	}
	return all
}

// unknownKey returns the effect of deleting keys of which no record is left.
func (t *trace) unknownKey() []effect {
	if t.run == 0 {
		return nil
	}
	return []effect{{verdict: unlikely}}
}

func (t *trace) effectsOf(put *pb.PutRequest, del *pb.DeleteRangeRequest, txn *pb.TxnRequest, stored uint64) (all []effect) {
	switch {
	case put != nil:
		return []effect{{key: string(put.GetKey()), put: put, verdict: yes}}
	case len(del.GetRangeEnd()) > 0:
		for _, key := range t.inRange(raftlog.Write{Key: del.GetKey(), End: del.GetRangeEnd()}) {
			all = append(all, effect{key: key, verdict: yes})
		}
		return append(all, t.unknownKey()...)
	case del != nil:
		return []effect{{key: string(del.GetKey()), verdict: yes}}
	case txn == nil:
		return nil
	}
	branch := func(ops []*pb.RequestOp) (all []effect, isStored bool) {
		for _, op := range ops {
			all = append(all, t.effectsOf(op.GetRequestPut(), op.GetRequestDeleteRange(), op.GetRequestTxn(), stored)...)
		}
		return all, stored != 0 && slices.ContainsFunc(all, func(e effect) bool { return e.put != nil && hashOf(e.put.GetKey(), e.put.GetValue()) == stored })
	}
	success, hasSucceeded := branch(txn.GetSuccess())
	failure, hasFailed := branch(txn.GetFailure())
	holds := yes
	for _, c := range txn.GetCompare() {
		holds = min(holds, t.holds(c))
		for i := range success {
			if success[i].key == string(c.GetKey()) && c.GetResult() == pb.Compare_EQUAL {
				success[i].expected = max(success[i].expected, c.GetModRevision())
			}
		}
	}
	if hasSucceeded != hasFailed {
		holds = verdictOf(hasSucceeded, true)
	}
	for _, e := range success {
		e.verdict = min(e.verdict, holds)
		all = append(all, e)
	}
	for _, e := range failure {
		e.verdict = min(e.verdict, yes-holds)
		all = append(all, e)
	}
	return all
}

// accepts judges whether etcd has carried out a request at all.
func (t *trace) accepts(request *pb.InternalRaftRequest, index uint64, effects []effect) verdict {
	accepted := yes
	refusals := t.written.refusalsAt(index, t.state)
	for _, e := range effects {
		for r := range refusals {
			switch {
			case r == refusal{} && e.key != "":
				accepted = min(accepted, t.buckets.permits(request.GetHeader().GetUsername(), []byte(e.key)))
			case r.Type == pb.AlarmType_CORRUPT.String(), r.Type == pb.AlarmType_NOSPACE.String() && e.put != nil:
				accepted = min(accepted, verdictOf(false, t.history.missing(index, t.state.ConsistentIndex) == 0))
			}
		}
		if e.put == nil || e.verdict == no {
			continue
		}
		if v := t.keys[e.key]; e.put.GetIgnoreValue() || e.put.GetIgnoreLease() {
			accepted = min(accepted, verdictOf(v.exists(), t.isCurrent(v)))
		}
		if id := e.put.GetLease(); id != 0 {
			accepted = min(accepted, t.hasLease(id, index))
		}
	}
	return accepted
}

// hasLease judges whether a lease exists at an entry.
func (t *trace) hasLease(id int64, index uint64) verdict {
	if ttl, isLogged := t.leases[id]; isLogged {
		return verdictOf(ttl != revokedTTL, true)
	}
	if t.buckets.hasLease(id) {
		return yes
	}
	mayBeLost := len(t.state.Damage) > 0 || t.history.missing(min(index, t.state.ConsistentIndex), max(index, t.state.ConsistentIndex)) > 0
	return verdictOf(mayBeLost || t.written.revoked[id] > index, false)
}

// holds judges a comparison.
func (t *trace) holds(c *pb.Compare) verdict {
	known := t.keys[string(c.GetKey())]
	v := new(version)
	if known.exists() {
		v = known
	}
	isExact, order := true, 0
	switch target := c.GetTarget(); {
	case len(c.GetRangeEnd()) > 0:
		return unlikely
	case target == pb.Compare_MOD && c.GetResult() == pb.Compare_EQUAL && c.GetModRevision() > 0:
		return t.hasRevision(known, c.GetModRevision())
	case target == pb.Compare_MOD:
		order, isExact = cmp.Compare(v.revision, c.GetModRevision()), v.earliest == v.latest || c.GetModRevision() < v.earliest
	case target == pb.Compare_CREATE:
		order, isExact = cmp.Compare(v.created, c.GetCreateRevision()), v.entry == nil || c.GetCreateRevision() == 0
	case target == pb.Compare_VERSION:
		order, isExact = cmp.Compare(v.count, c.GetVersion()), v.entry == nil || c.GetVersion() == 0
	case target == pb.Compare_LEASE:
		order = cmp.Compare(v.lease, c.GetLease())
	case !v.exists():
		return verdictOf(false, t.isCurrent(known))
	case c.GetResult() == pb.Compare_EQUAL || c.GetResult() == pb.Compare_NOT_EQUAL:
		order = cmp.Compare(v.hash, hashOf(c.GetKey(), c.GetValue()))
	default:
		return unlikely
	}
	results := [...]bool{pb.Compare_EQUAL: order == 0, pb.Compare_GREATER: order > 0, pb.Compare_LESS: order < 0, pb.Compare_NOT_EQUAL: order != 0}
	return verdictOf(uint(c.GetResult()) >= uint(len(results)) || results[c.GetResult()], isExact && t.isCurrent(known))
}

// hasRevision judges whether a key has the mod revision that a client has read. If the record of this revision is
// lost, the first request that names it has probably succeeded.
func (t *trace) hasRevision(v *version, expected int64) verdict {
	switch {
	case expected > t.latest:
		return no
	case v != nil && expected < v.earliest:
		return verdictOf(false, !v.isGuessed)
	case v.exists() && expected <= v.latest:
		return verdictOf(true, v.earliest == v.latest && t.isCurrent(v))
	case t.isCurrent(v):
		return no
	case v != nil && v.isGuessed:
		return verdictOf(v.exists() || expected > v.latest, false)
	case expected > t.blind:
		return no
	}
	return likely
}
