package rescue

import (
	"context"
	"encoding/base64"
	"fmt"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/raftlog"
	"github.com/etcdkit/etcdkit/internal/raftlog/replay"
)

// Limits of the comparison of a tree with the history. Stale and reused pages concern the last commits.
const (
	windowEntries = 50_000
	windowBytes   = 64 << 20
	entriesAhead  = 10_000 // a commit of etcd contains at most so many
	mostMisses    = 64     // number of changes without an entry after which the comparison ends
)

// fit is the result of the comparison of a tree with the history.
type fit struct {
	isMatched   bool // an entry has put one of its values
	isConfirmed bool // the history contains all entries from its last change to its index
	// idle are the entries after its last change. They must not change it again, see probe.
	idle []step
}

// window contains the last consecutive entries that a base claims to contain.
type window struct {
	*history
	entries []entry
	after   []step
	isWhole bool   // no damage has ended it
	fault   string // the base contradicts the position of its last entry
	ids     *mvccdb.Keys
}

// entry is the summary of a step.
type entry struct {
	step
	puts      []put
	deletions []raftlog.Write
	isPlain   bool // it puts keys, and only an alarm or a missing permission can prevent that
	isCertain bool // neither can have

	granted, revoked int64
	compacted        int64
	isRoot           bool
	endsRefusals     bool // it changes an alarm, or disables authentication
}

// windowOf returns the window of a base.
func (h *history) windowOf(ctx context.Context, b *base) (*window, error) {
	upTo, after := h.split(b.index)
	w := &window{history: h, after: after[:min(len(after), entriesAhead)], ids: mvccdb.NewKeys()}
	last := h.at(b.index)
	if last == nil || (b.term != 0 && last.Term != b.term) {
		if last != nil && last.committed {
			w.fault = fmt.Sprintf("its last entry, %d, has term %d, but term %d in the WAL", b.index, b.term, last.Term)
		}
		return w, nil
	}
	first, size := len(upTo)-1, 0
	for first > 0 && upTo[first-1].Index+1 == upTo[first].Index && len(upTo)-first < windowEntries && size < windowBytes {
		first--
		size += int(upTo[first].Size)
	}
	w.isWhole = first == 0 || upTo[first-1].Index+1 == upTo[first].Index
	var err error
	w.entries, err = h.summarize(ctx, upTo[first:], w.ids)
	mayRefuse := b.state.AuthEnabled || len(b.state.Alarms) > 0
	for i := w.lastRefusal(); i < len(w.entries) && !mayRefuse; i++ {
		w.entries[i].isCertain = w.entries[i].isPlain
	}
	return w, err
}

// lastRefusal returns the first entry from which etcd refuses the same writes as at the end of the window.
func (w *window) lastRefusal() int {
	return lastIndex(w.entries, func(e *entry) bool { return e.endsRefusals }) + 1
}

func (w *window) hasPuts() bool {
	return lastIndex(w.entries, func(e *entry) bool { return len(e.puts) > 0 }) >= 0
}

func (w *window) hasDeletions() bool {
	return lastIndex(w.entries, func(e *entry) bool { return len(e.deletions) > 0 || e.revoked != 0 }) >= 0
}

// checkHollow judges a tree whose last record is older than its compaction. Either the last change was a deletion,
// or an old page has replaced the root of the keys.
func (w *window) checkHollow(b *base, last int64) (fault string) {
	later := from(b.file.records, mvccdb.Revision{Main: last + 1})
	isDeleted := slices.ContainsFunc(copiesOf(later, mvccdb.Revision{Main: b.revision}), func(rec record) bool { return rec.isDeletion })
	hasVanished := len(later) > 0 && later[0].rev.Main <= b.revision
	if w.hasDeletions() || isDeleted || (!hasVanished && !b.isMatched) {
		return ""
	}
	b.refuteTree()
	return fmt.Sprintf("its records end at revision %d, and no write confirms its revision %d: a page is stale", last, b.revision)
}

func lastIndex(entries []entry, holds func(*entry) bool) int {
	for i := len(entries) - 1; i >= 0; i-- {
		if holds(&entries[i]) {
			return i
		}
	}
	return -1
}

// summarize reads steps.
func (h *history) summarize(ctx context.Context, steps []step, ids *mvccdb.Keys) ([]entry, error) {
	all := make([]entry, 0, len(steps))
	err := eachRequest(ctx, steps, func(s step, request raftlog.Request) error {
		v3 := request.V3
		e := entry{
			step: s, isPlain: isPlain(v3), isRoot: v3.GetHeader().GetUsername() == "root",
			granted: v3.GetLeaseGrant().GetID(), revoked: v3.GetLeaseRevoke().GetID(), compacted: v3.GetCompaction().GetRevision(),
			endsRefusals: v3.GetAlarm().GetAction() != pb.AlarmRequest_GET || v3.GetAuthDisable() != nil,
		}
		if v3.GetLeaseGrant().GetTTL() > math.MaxInt32 { // etcd may refuse it
			e.granted = 0
		}
		for _, w := range request.Writes() {
			switch {
			case w.Put == nil:
				e.deletions = append(e.deletions, w)
			case w.Put.GetIgnoreValue():
				e.puts = append(e.puts, put{key: ids.ID(w.Key)})
			default:
				e.puts = append(e.puts, put{ids.ID(w.Key), hashOf(w.Key, w.Put.GetValue()), len(w.Put.GetValue())})
			}
		}
		if encoded := v3.GetAuthUserAdd().GetHashedPassword() + v3.GetAuthUserChangePassword().GetHashedPassword(); encoded != "" {
			password, _ := base64.StdEncoding.DecodeString(encoded) // etcd refuses an invalid one
			h.passwords[string(password)] = true
		}
		all = append(all, e)
		return nil
	})
	return all, err
}

func isPlain(r *pb.InternalRaftRequest) bool {
	isPlainPut := func(p *pb.PutRequest) bool {
		return p != nil && p.GetLease() == 0 && !p.GetIgnoreValue() && !p.GetIgnoreLease()
	}
	ops := r.GetTxn().GetSuccess()
	return isPlainPut(r.GetPut()) || (len(ops) > 0 && len(r.GetTxn().GetCompare()) == 0 &&
		!slices.ContainsFunc(ops, func(op *pb.RequestOp) bool { return !isPlainPut(op.GetRequestPut()) }))
}

// wrote reports whether the entry can have made a change.
func (e *entry) wrote(c *change) bool {
	if len(c.puts) == 0 {
		return (e.revoked != 0 && e.revoked == c.lease) || slices.ContainsFunc(e.deletions, func(w raftlog.Write) bool { return w.Covers(c.deleted) })
	}
	return e.putsAll(c, func(own, stored put) bool { return own.hash == 0 || own.hash == stored.hash })
}

// nearlyWrote reports whether the entry can have made a change in which bytes of a value were damaged later.
func (e *entry) nearlyWrote(c *change) bool {
	return len(c.puts) > 0 && e.putsAll(c, func(own, stored put) bool { return own.size == stored.size })
}

func (e *entry) putsAll(c *change, isAlike func(own, stored put) bool) bool {
	for _, stored := range c.puts {
		if !slices.ContainsFunc(e.puts, func(own put) bool { return own.key == stored.key && isAlike(own, stored) }) {
			return false
		}
	}
	return true
}

// check compares a tree with its window. It sets b.fit, and returns the first contradiction, or "".
func (w *window) check(ctx context.Context, b *base, c *content) (fault string, err error) {
	if w.fault != "" {
		return w.fault, nil
	}
	ahead, err := w.summarize(ctx, w.after, w.ids)
	if err != nil {
		return "", err
	}
	leases, err := b.tree.LeaseTTLs(ctx)
	if err != nil {
		return "", err
	}
	a := alignment{window: w, ahead: ahead, compact: b.state.CompactRevision(), newest: -1}
	fault = a.align(c.changes, b.revision)
	if fault == "" {
		fault = a.checkCertain(c.changes)
	}
	if fault == "" {
		fault = w.checkLeases(b, c, leases, ahead)
	}
	b.isMatched, b.isConfirmed = a.isMatched, a.newest >= 0 || (w.isWhole && !a.isMatched)
	if b.revision <= a.compact { // if the last change was a deletion, it may be gone, but it precedes this compaction
		b.isConfirmed = b.isConfirmed || w.hasDeletions()
		compacts := func(e *entry) bool { return e.compacted == b.revision }
		a.newest = max(a.newest, lastIndex(w.entries, compacts))
		if b.term == 0 && lastIndex(ahead, compacts) >= 0 { // etcd 3.4 stores its index only with a change of keys
			a.newest = len(w.entries) - 1
		}
	}
	for _, e := range w.entries[max(a.newest+1, w.lastRefusal()):] {
		if len(e.puts)+len(e.deletions) > 0 || e.revoked != 0 {
			b.idle = append(b.idle, e.step)
		}
	}
	return fault, nil
}

// alignment finds the entry of each change of a tree. The WAL does not say which requests etcd has refused, so
// an entry without a change is no contradiction, and a change may get a later entry than its true one.
type alignment struct {
	*window
	ahead   []entry
	compact int64

	newest    int // entry of the current revision, or -1
	isMatched bool
	covered   int // the tree contains all changes of the entries from here on
}

// align goes backwards through the changes and the entries. A change without an entry is older than the window,
// unless still older changes have one.
func (a *alignment) align(changes []change, revision int64) (fault string) {
	rest := a.entries
	var missed *change // the newest change without an entry
	misses, proofs, needed := 0, 0, 0
	if a.compact > 0 {
		a.covered = len(a.entries)
	}
	for i := len(changes) - 1; i >= 0 && misses < mostMisses; i-- {
		c := &changes[i]
		if len(c.puts) == 0 && c.revision <= a.compact {
			continue // its lease is no longer known
		}
		wrote := func(e *entry) bool { return e.wrote(c) }
		at := lastIndex(rest, wrote)
		if at < 0 {
			near := lastIndex(rest, func(e *entry) bool { return e.nearlyWrote(c) })
			isAhead := !a.isMatched && lastIndex(a.ahead, wrote) >= 0
			if !isAhead {
				misses++
			}
			if missed == nil {
				missed, needed = c, 3 // a client may repeat an old request in vain, but rarely three updates in their order
			}
			if missed == c && (near >= 0 || isAhead) {
				needed = 0
			}
			if c.revision >= a.compact && !isAhead {
				a.covered = 0
			}
			continue
		}
		if c.isUpdate || rest[at].isPlain {
			proofs++
		}
		if missed == nil {
			proofs = 0
		} else if proofs >= needed && len(c.puts) > 0 {
			return fmt.Sprintf("revision %d is not what the entries of the WAL up to %d have written", missed.revision, a.entries[len(a.entries)-1].Index)
		}
		if c.revision == revision {
			a.newest = at
		}
		if c.revision >= a.compact {
			a.covered = min(a.covered, at)
		}
		a.isMatched, rest = a.isMatched || len(c.puts) > 0, rest[:at]
	}
	return ""
}

// checkCertain returns a fault if a tree lacks a write that cannot have failed.
func (a *alignment) checkCertain(changes []change) (fault string) {
	stored := map[uint64]bool{}
	for _, c := range changes {
		for _, p := range c.puts {
			stored[p.hash] = true
		}
	}
	for _, e := range a.entries[a.covered:] {
		if e.isCertain && slices.ContainsFunc(e.puts, func(p put) bool { return !stored[p.hash] }) {
			return lacksWrite(e.Index)
		}
	}
	return ""
}

func lacksWrite(index uint64) string {
	return fmt.Sprintf("it lacks the write of entry %d, which it claims to contain", index)
}

// checkLeases returns a fault if the leases of a tree are not those after its window, or not those of its keys.
func (w *window) checkLeases(b *base, c *content, leases map[int64]int64, ahead []entry) (fault string) {
	exists := map[int64]bool{}
	for _, e := range w.entries[w.lastRefusal():] {
		switch {
		case len(b.state.Alarms) > 0:
		case e.granted != 0:
			exists[e.granted] = true
		case e.revoked != 0 && (e.isRoot || !b.state.AuthEnabled):
			exists[e.revoked] = false
		case e.revoked != 0:
			delete(exists, e.revoked)
		}
	}
	for _, e := range ahead {
		if b.term == 0 { // etcd 3.4 stores its index only with a change of keys
			delete(exists, e.granted)
			delete(exists, e.revoked)
		}
	}
	for id, want := range exists {
		if _, has := leases[id]; has != want {
			return fmt.Sprintf("its leases are not those after entry %d of the WAL", b.index)
		}
	}
	for _, key := range c.leased {
		_, isLogged := exists[key.lease]
		if _, has := leases[key.lease]; !has && (isLogged || key.revision > b.state.CompactRevision()) {
			return fmt.Sprintf("the key of revision %d has a lease that does not exist", key.revision)
		}
	}
	return ""
}

// probe executes the entries after the last change of a base again. If one changes anything now, it did so then, and
// a stale page has lost the change. The database is useless afterwards in this case, and else unchanged.
func probe(ctx context.Context, a *replay.Applier, idle []step) (fault string, err error) {
	revokedLater := map[int64]int{}
	err = eachRequest(ctx, idle, func(_ step, request raftlog.Request) error {
		revokedLater[request.V3.GetLeaseRevoke().GetID()]++
		return nil
	})
	if err != nil {
		return "", err
	}
	before := a.Revision()
	err = eachRequest(ctx, idle, func(s step, request raftlog.Request) error {
		if revoke := request.V3.GetLeaseRevoke(); revoke != nil || fault != "" {
			revokedLater[revoke.GetID()] = 0
			return nil
		}
		for _, w := range request.Writes() {
			if w.Put != nil && revokedLater[w.Put.GetLease()] > 0 {
				w.Put.Lease = 0
			}
		}
		if header := request.V3.GetHeader(); header.GetUsername() == "root" { // its permissions never change
			header.AuthRevision = math.MaxUint64
		}
		a.Execute(request.V3)
		if a.Revision() != before {
			fault = lacksWrite(s.Index)
		}
		return nil
	})
	return fault, err
}
