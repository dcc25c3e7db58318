package rescue

import (
	"cmp"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
)

// effect is the change of one key that a request may have made.
type effect struct {
	key      string
	put      *pb.PutRequest // nil for a deletion
	expected int64          // the mod revision that the request requires of the key, if above 0
	odds
}

// odds are two chances that a condition has held. They differ if the version of a key is itself in doubt.
//
// For example, a key probably has a value with a lease, and an entry revokes that lease. It is only likely that the entry
// has deleted the key. But if the key had this value, the deletion is certain, so this value is certainly not the last one.
type odds struct {
	onVersion chance // given that the key that is changed had its likeliest version
	overall   chance
}

func certainly() odds { return odds{yes, yes} }

func (o odds) and(other odds) odds {
	return odds{min(o.onVersion, other.onVersion), min(o.overall, other.overall)}
}

func (o odds) not() odds { return odds{o.onVersion.not(), o.overall.not()} }

// oddsOn returns the odds of a condition that has a chance on the likeliest version of a key.
func (f *follower) oddsOn(k *track, c chance) odds {
	return odds{c, chanceOf(c >= likely, (c == yes || c == no) && f.isCurrent(k))}
}

// trackAt returns the track of a key, and brings it up to the time of an entry. Every key that the entry compares or
// changes must pass here, or a version that a compaction has removed would still count as its value.
func (f *follower) trackAt(e entry, key string) *track {
	k := cmp.Or(f.keys[key], new(track))
	if e.at.first > f.compacted {
		k.passCompaction()
	}
	return k
}

// effectsOf returns all changes that an entry may have made.
func (f *follower) effectsOf(e entry, request wal.Request) (all []effect) {
	v3 := request.V3
	if revoke := v3.GetLeaseRevoke(); revoke != nil {
		for key := range f.leased[revoke.GetID()] {
			if k := f.trackAt(e, key); k.lease == revoke.GetID() {
				all = append(all, effect{key: key, odds: f.oddsOn(k, yes)})
			}
		}
	}
	all = append(all, f.effectsOfOperation(e, v3.GetPut(), v3.GetDeleteRange(), v3.GetTxn())...)
	if e.made != nil && !e.made.isDeletion {
		return all
	}
	// etcd refuses the whole request if it cannot carry out one of its puts.
	accepted := f.gate.accepts(e.Index, request)
	for _, each := range all {
		if each.put != nil && each.overall != no {
			accepted = min(accepted, f.allows(e, each))
		}
		if f.gate.hasUnknownUser(request) && f.keys[each.key].record != nil { // an intact record is better than such a guess
			accepted = min(accepted, unlikely)
		}
	}
	for i := range all {
		all[i].odds = all[i].and(odds{accepted, accepted})
	}
	return all
}

// allows returns the chance that the lease of a put exists, and the key whose value or lease it keeps.
func (f *follower) allows(e entry, change effect) chance {
	allowed := yes
	if change.put.GetIgnoreValue() || change.put.GetIgnoreLease() {
		k := f.trackAt(e, change.key)
		allowed = chanceOf(k.exists(), k.exists() && f.isCurrent(k))
	}
	id := change.put.GetLease()
	logged, isLogged := f.leases[id]
	switch {
	case id == 0:
		return allowed
	case isLogged: // a missing entry may have revoked it, or granted its ID again
		return min(allowed, chanceOf(logged.ttl != revokedTTL, f.lastMissing < logged.index))
	case f.buckets.hasLease(id) && f.written.granted[id] == 0:
		return min(allowed, chanceOf(true, f.lastMissing <= f.state.ConsistentIndex))
	}
	// A client gets the ID of a lease from its grant. So the lease has existed, and the question is only since when it is gone.
	isWholeBucket := f.state.ConsistentIndex > 0 && len(f.state.Damage) == 0
	isGone := isWholeBucket && f.written.revoked[id] == 0 && f.history.missing(min(e.Index, f.state.ConsistentIndex), max(e.Index, f.state.ConsistentIndex)) == 0
	return min(allowed, chanceOf(!isGone, false))
}

// effectsOfOperation returns the effects of a put, a deletion or a transaction. A transaction has those of both branches,
// each with the odds of its branch. A record that only one branch can have made is better evidence than the comparisons.
func (f *follower) effectsOfOperation(e entry, put *pb.PutRequest, del *pb.DeleteRangeRequest, txn *pb.TxnRequest) (all []effect) {
	switch {
	case put != nil:
		f.trackAt(e, string(put.GetKey()))
		return []effect{{key: string(put.GetKey()), put: put, odds: certainly()}}
	case del != nil:
		deleted := wal.Write{Key: del.GetKey(), End: del.GetRangeEnd()}
		i, _ := slices.BinarySearch(f.names, string(deleted.Key))
		for ; i < len(f.names) && deleted.Covers([]byte(f.names[i])); i++ {
			f.trackAt(e, f.names[i])
			all = append(all, effect{key: f.names[i], odds: certainly()})
		}
		return all
	case txn == nil:
		return nil
	}
	success, hasSucceeded := f.effectsOfBranch(e, txn.GetSuccess())
	failure, hasFailed := f.effectsOfBranch(e, txn.GetFailure())
	holds := certainly()
	for _, c := range txn.GetCompare() {
		holds = holds.and(f.holds(e, c))
		for i := range success {
			if success[i].key == string(c.GetKey()) && c.GetResult() == pb.Compare_EQUAL {
				success[i].expected = max(success[i].expected, c.GetModRevision())
			}
		}
	}
	switch {
	case hasSucceeded && !hasFailed:
		holds = certainly()
	case hasFailed && !hasSucceeded:
		holds = certainly().not()
	}
	return append(underCondition(success, holds, txn), underCondition(failure, holds.not(), txn)...)
}

// underCondition returns the effects of a branch of a transaction, given the odds that etcd has taken it.
func underCondition(effects []effect, taken odds, txn *pb.TxnRequest) []effect {
	for i, each := range effects {
		effects[i].odds = each.and(taken)
		if slices.ContainsFunc(txn.GetCompare(), func(c *pb.Compare) bool { return string(c.GetKey()) != each.key }) {
			effects[i].onVersion = effects[i].overall
		}
	}
	return effects
}

// effectsOfBranch returns the effects of a branch of a transaction, and whether a record shows that etcd has taken it.
func (f *follower) effectsOfBranch(e entry, ops []*pb.RequestOp) (all []effect, isTaken bool) {
	for _, op := range ops {
		all = append(all, f.effectsOfOperation(e, op.GetRequestPut(), op.GetRequestDeleteRange(), op.GetRequestTxn())...)
	}
	return all, e.made != nil && slices.ContainsFunc(all, func(each effect) bool {
		return each.put != nil && hashOf(each.put.GetKey(), each.put.GetValue()) == e.made.hash
	})
}

// holds returns the odds of a comparison.
func (f *follower) holds(e entry, c *pb.Compare) odds {
	k := f.trackAt(e, string(c.GetKey()))
	if len(c.GetRangeEnd()) > 0 {
		return odds{unlikely, unlikely}
	}
	if c.GetResult() == pb.Compare_EQUAL && c.GetModRevision() > 0 {
		return f.hasRevision(e, k, c.GetModRevision())
	}
	// A record that a compaction has removed was replaced. If no client expects it, that has probably happened before the WAL.
	if k.index == 0 && k.isRemoved && !f.written.wasRead(k.start) {
		guess := chanceOf(new(track).compare(c) >= likely, false)
		return odds{guess, guess}
	}
	result := k.compare(c)
	if isBeforeRecord := k.index == 0 && e.at.first <= k.startRevision(); isBeforeRecord { // the track does not go back so far
		guess := chanceOf(result >= likely, false)
		return odds{guess, guess}
	}
	return f.oddsOn(k, result)
}

// compare returns the chance of a comparison on the likeliest version of a key.
func (k *track) compare(c *pb.Compare) chance {
	var v version // a key that does not exist has only zeros
	if k.exists() {
		v = k.version
	}
	numbers := func(own, wanted int64) (order int, isExact bool) { // whether a number is 0 is always known
		return cmp.Compare(own, wanted), v.index == 0 || wanted == 0
	}
	order, isExact := cmp.Compare(v.lease, c.GetLease()), true
	switch c.GetTarget() {
	case pb.Compare_MOD:
		order, isExact = numbers(v.revision, c.GetModRevision())
	case pb.Compare_CREATE:
		order, isExact = numbers(v.created, c.GetCreateRevision())
	case pb.Compare_VERSION:
		order, isExact = numbers(v.count, c.GetVersion())
	case pb.Compare_VALUE:
		if !k.exists() {
			return no
		}
		order = cmp.Compare(v.hash, hashOf(c.GetKey(), c.GetValue()))
		isExact = !k.isTorn && (c.GetResult() == pb.Compare_EQUAL || c.GetResult() == pb.Compare_NOT_EQUAL)
	}
	switch c.GetResult() {
	case pb.Compare_EQUAL:
		return chanceOf(order == 0, isExact)
	case pb.Compare_GREATER:
		return chanceOf(order > 0, isExact)
	case pb.Compare_LESS:
		return chanceOf(order < 0, isExact)
	}
	return chanceOf(order != 0, isExact)
}

// hasRevision returns the odds that a key has the mod revision that a client has read.
//
// The revision of a key only grows, so a lower one fails for certain. If the revision of the key is not known exactly,
// the first request that names a new one has probably succeeded. If any file is not sound, its records may have wrong
// revisions, and only those that requests have named are certain.
func (f *follower) hasRevision(e entry, k *track, expected int64) odds {
	areRevisionsTrue := len(f.sound) == len(f.files)
	exists := k.exists() || k.isTorn
	// If the request has succeeded, a later compaction has removed the version that the client has read.
	mayBeForgotten := expected <= f.lastForgotten && e.at.first <= f.compacted
	switch {
	case k.index == 0 && e.at.first <= k.startRevision() && expected < k.startRevision(): // it may precede the record
		guess := chanceOf(expected > k.named, false)
		return odds{guess, guess}
	case expected <= k.named:
		return certainly().not()
	case expected < k.startRevision():
		older := chanceOf(false, areRevisionsTrue)
		return odds{older, older}
	case exists && k.revisions == only(expected):
		return f.oddsOn(k, yes)
	case k.index == 0 && k.isRemoved && k.revisions == only(expected):
		// A slow copy can have a leaf from after its WAL. That leaf lacks the record because this request has replaced it.
		return odds{likely, likely}
	case expected < k.revisions.first:
		return f.oddsOn(k, chanceOf(false, areRevisionsTrue))
	case exists && expected <= k.revisions.last:
		return odds{likely, likely}
	case !exists && k.index == 0 && mayBeForgotten:
		return odds{likely, likely}
	case f.isCurrent(k) && areRevisionsTrue:
		return certainly().not()
	case !exists && !k.isRemoved && k.index > f.lastMissing: // the client has missed the deletion
		return odds{unlikely, unlikely}
	}
	return odds{likely, likely}
}
