package rescue

import (
	"cmp"
	"context"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/raftlog"
)

// written is an index of what entries request. It does not say whether etcd has carried them out. Keys are hashed.
type written struct {
	puts     map[uint64]Range     // the first and the last entry that puts a key with a value
	kept     map[uint64]bool      // keys that an entry puts without naming the value
	deleted  map[uint64]uint64    // the last entry that deletes a single key
	ranges   map[[2]string]uint64 // the last entry that deletes a range
	revoked  map[int64]uint64     // the last entry that revokes a lease
	leases   map[uint64][]int64   // with which a key is put
	expected []expectation
	switches []refusalSwitch

	firstPut, lastWrite uint64
	compacted           int64
}

// expectation is a write that requires the mod revision of its key.
type expectation struct {
	index, key uint64
	revision   int64
	isDeletion bool // the transaction compares and does nothing else
	isRoot     bool
}

// refusal is a state in which etcd refuses writes: an alarm of a member, or authentication if it is zero.
type refusal = mvccdb.Alarm

// refusalSwitch is an entry that begins or ends a refusal.
type refusalSwitch struct {
	refusal
	index uint64
	isOn  bool
}

func readWritten(ctx context.Context, steps []step) (*written, error) {
	w := &written{
		puts: map[uint64]Range{}, kept: map[uint64]bool{}, deleted: map[uint64]uint64{}, ranges: map[[2]string]uint64{},
		revoked: map[int64]uint64{}, leases: map[uint64][]int64{},
	}
	return w, eachRequest(ctx, steps, func(s step, request raftlog.Request) error {
		v3 := request.V3
		switch alarm := v3.GetAlarm(); {
		case v3.GetLeaseRevoke() != nil:
			w.revoked[v3.GetLeaseRevoke().GetID()] = s.Index
		case alarm.GetAction() != pb.AlarmRequest_GET && alarm.GetAlarm() != pb.AlarmType_NONE:
			which := refusal{MemberID: alarm.GetMemberID(), Type: alarm.GetAlarm().String()}
			w.switches = append(w.switches, refusalSwitch{which, s.Index, alarm.GetAction() == pb.AlarmRequest_ACTIVATE})
		case v3.GetAuthEnable() != nil || v3.GetAuthDisable() != nil:
			w.switches = append(w.switches, refusalSwitch{index: s.Index, isOn: v3.GetAuthEnable() != nil})
		}
		w.compacted = max(w.compacted, v3.GetCompaction().GetRevision())
		for _, write := range request.Writes() {
			w.add(s.Index, write, v3)
		}
		return nil
	})
}

func (w *written) add(index uint64, write raftlog.Write, request *pb.InternalRaftRequest) {
	key := hashOf(write.Key, nil)
	w.lastWrite = index
	switch {
	case len(write.End) > 0:
		w.ranges[[2]string{string(write.Key), string(write.End)}] = index
	case write.Put == nil:
		w.deleted[key] = index
	case write.Put.GetIgnoreValue():
		w.kept[key] = true
	default:
		hash := hashOf(write.Key, write.Put.GetValue())
		w.puts[hash], w.firstPut = Range{cmp.Or(w.puts[hash].First, index), index}, cmp.Or(w.firstPut, index)
	}
	if lease := write.Put.GetLease(); lease != 0 {
		w.leases[key] = append(w.leases[key], lease)
	}
	if txn := request.GetTxn(); write.Expected > 0 {
		isSimple := len(txn.GetCompare()) == 1 && len(txn.GetCompare()[0].GetRangeEnd()) == 0 && len(txn.GetSuccess()) == 1
		isDeletion := isSimple && txn.GetSuccess()[0].GetRequestDeleteRange() != nil && len(write.End) == 0
		w.expected = append(w.expected, expectation{index, key, write.Expected, isDeletion, request.GetHeader().GetUsername() == "root"})
	}
}

// has reports whether an entry requests exactly the change of a record.
func (w *written) has(rec *record) bool {
	if rec.isDeletion {
		return w.deleted[rec.key] > 0
	}
	return w.puts[rec.hash].First > 0
}

func (w *written) putsAnyOf(f *file) bool {
	return slices.ContainsFunc(f.records, func(rec record) bool { return !rec.isDeletion && w.has(&rec) })
}

// mayDelete reports whether an entry from an index on can delete a key that has this lease.
func (w *written) mayDelete(key []byte, lease int64, since uint64) bool {
	id := hashOf(key, nil)
	isRevoked := func(lease int64) bool { return lease != 0 && w.revoked[lease] >= since }
	if w.deleted[id] >= since || isRevoked(lease) || slices.ContainsFunc(w.leases[id], isRevoked) {
		return true
	}
	for bounds, index := range w.ranges {
		if index >= since && bounds[0] <= string(key) && (bounds[1] == "\x00" || string(key) < bounds[1]) {
			return true
		}
	}
	return false
}

// refusalsAt returns the refusals at an entry, given those in a database of any time.
func (w *written) refusalsAt(index uint64, state *mvccdb.State) map[refusal]bool {
	all := map[refusal]bool{{}: state.AuthEnabled}
	for _, alarm := range state.Alarms {
		all[alarm] = true
	}
	for _, s := range slices.Backward(w.switches) {
		if index < s.index && s.index <= state.ConsistentIndex {
			all[s.refusal] = !s.isOn
		}
	}
	for _, s := range w.switches {
		if s.index <= index {
			all[s.refusal] = s.isOn
		}
	}
	maps.DeleteFunc(all, func(_ refusal, isOn bool) bool { return !isOn })
	return all
}

// refersTo reports whether most transactions that expect a revision of the tree of a file name its key there.
func (w *written) refersTo(f *file) bool {
	const enough = 3 // fewer may be chance
	right, wrong, seen := 0, 0, map[uint64]bool{}
	for _, e := range w.expected {
		if e.revision > f.newestInTree() || seen[e.key] {
			continue
		}
		seen[e.key] = true
		if slices.ContainsFunc(copiesOf(f.records, mvccdb.Revision{Main: e.revision}), func(rec record) bool { return rec.key == e.key }) {
			right++
		} else {
			wrong++
		}
	}
	return right >= enough && right > wrong
}
