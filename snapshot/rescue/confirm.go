package rescue

import (
	"context"
	"fmt"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
)

// comparison compares a tree whose pages are valid with its window: the last entries that it claims to contain. Each
// check returns the contradiction that it finds, or "".
type comparison struct {
	examined
	*content
	history *history
	window  []step
	gate    gate
	leases  map[int64]int64 // the leases in the tree

	lastOldRevocation uint64 // the last entry that revokes a lease whose grant is not in the WAL
}

// compare returns the verdict of the window on a tree, and its idle writes.
func compare(ctx context.Context, e examined, content *content, h *history, window []step) (v verdict, idle []step, err error) {
	c := &comparison{examined: e, content: content, history: h, window: window}
	c.leases, err = c.tree.LeaseTTLs(ctx)
	if err != nil {
		return v, nil, err
	}
	c.gate, err = gateOf(ctx, c.tree, e.state, c.written)
	if err != nil {
		return v, nil, err
	}
	for id, index := range c.written.revoked {
		if c.written.granted[id] == 0 {
			c.lastOldRevocation = max(c.lastOldRevocation, index)
		}
	}
	for _, check := range []func(context.Context) (string, error){
		c.checkTerm, c.checkRestoredKeys, c.checkRecentPuts, c.checkCertainWrites, c.checkLeases, c.checkLaterLeases, c.checkReads, c.checkEnd, c.checkBeginning,
	} {
		fault, err := check(ctx)
		if err != nil {
			return v, nil, err
		}
		if fault != "" {
			return verdict{refutedTree, []string{fault}}, nil, nil
		}
	}
	if len(window) == 0 {
		return verdict{standing: unrefutedTree}, nil, nil
	}
	idle, err = c.idleWrites(ctx)
	if c.endsInWindow() {
		return verdict{standing: confirmedTree}, idle, err
	}
	return verdict{standing: unrefutedTree}, idle, err
}

// endsInWindow reports whether an entry of the window may have put the last value of the tree.
func (c *comparison) endsInWindow() bool {
	return len(c.recent) > 0 && c.isInWindow(&c.recent[len(c.recent)-1])
}

// isInWindow reports whether an entry of the window may have put the value of a change.
func (c *comparison) isInWindow(put *change) bool {
	entries := c.written.puts[put.hash]
	return entries.Last >= c.window[0].Index && entries.First <= c.index
}

// checkTerm finds a database and a WAL from two clusters with the same IDs.
func (c *comparison) checkTerm(context.Context) (string, error) {
	if last := c.history.at(c.index); last != nil && last.committed && contradictsTerm(c.state, last.Term) {
		return fmt.Sprintf("its last entry, %d, has term %d, but term %d in the WAL", c.index, c.term, last.Term), nil
	}
	return "", nil
}

// checkRestoredKeys finds a restored member whose folder snap was deleted. etcd 3.5 and 3.6 then apply the WAL to an
// empty database. A restored tree has a record from before the WAL, or at least more revisions than the WAL can have made.
func (c *comparison) checkRestoredKeys(ctx context.Context) (string, error) {
	hasAllEntries := len(c.window) > 0 && c.window[0].Index == 1
	mayHaveLostFolder := c.state.Term > 1 && !c.file.source.hasFirstSnap
	if !c.history.isRestored() || !hasAllEntries || !mayHaveLostFolder {
		return "", nil
	}
	revision := int64(1)
	err := eachRequest(ctx, c.window, func(_ step, request wal.Request) error {
		if canWrite(request) {
			revision++
		}
		return nil
	})
	isOlder := func(put change) bool { return !c.isInWindow(&put) }
	if c.revision > revision || slices.ContainsFunc(c.recent, isOlder) {
		return "", err
	}
	return "the WAL begins with a restore, but the database has nothing from a backup: etcd has started without its database", err
}

// canWrite reports whether a request can make a revision.
func canWrite(request wal.Request) bool {
	return len(request.Writes()) > 0 || request.V3.GetLeaseRevoke() != nil
}

// checkRecentPuts finds a torn value, a page of another cluster, and a page that a later commit has reused. Once the
// records of the tree have begun to be puts of the window, all later ones must be puts of the window too.
//
// A member whose database was a few entries ahead of its WAL has records without entries, and they are true. It must have
// been restarted after them, so a record is excused if the next anchor has a new term, and if it looks neither reused nor torn.
func (c *comparison) checkRecentPuts(context.Context) (string, error) {
	if len(c.window) == 0 {
		return "", nil
	}
	var unrequested *change
	var term uint64 // the term of the last anchor
	anchors := 0
	for i := range c.recent {
		put := &c.recent[i]
		index := c.anchorOf(put)
		switch {
		case index > 0 && unrequested != nil && c.history.at(index).Term == term:
			return c.notWritten(unrequested), nil
		case index > 0:
			unrequested = nil
			term = c.history.at(index).Term
			if !put.isCreation { // a creation may be older than a request that has failed to repeat it
				anchors++
			}
		case anchors < enough: // the record may be older than the window
		case c.isInWindow(put), c.written.kept[put.key]: // several entries may have made it
		case c.written.sizes[sized{put.key, put.size}]: // it is torn, or only an entry after the index puts it
			return c.notWritten(put), nil
		default:
			unrequested = put
		}
	}
	if unrequested != nil && c.window[len(c.window)-1].Term == term {
		return c.notWritten(unrequested), nil
	}
	return "", nil
}

// anchorOf returns the only entry of the window that can have made a put, or 0.
//
// A request can repeat a value from before the window. So only the last record with that value counts. And an entry makes
// at most one revision, so it cannot have made a record that is further from the end of the tree than the entry is. If
// the last leaf is from a later commit, the tree ends with an entry after its index.
func (c *comparison) anchorOf(put *change) uint64 {
	index := c.written.onlyPutOf(&put.record)
	end := max(c.index, c.written.puts[c.recent[len(c.recent)-1].hash].First)
	isTooOld := c.lastWithValue[put.hash] > put.rev.Main || c.revision-put.rev.Main > int64(end-index)
	if !c.isInWindow(put) || isTooOld {
		return 0
	}
	return index
}

func (c *comparison) notWritten(put *change) string {
	return fmt.Sprintf("revision %d is not what the entries of the WAL up to %d have written", put.rev.Main, c.index)
}

// checkCertainWrites finds a stale leaf, and a stale root that hides most leaves. The WAL does not say whether a request
// has succeeded, but the usual requests leave their key in a known condition either way, see isReflected.
func (c *comparison) checkCertainWrites(ctx context.Context) (fault string, err error) {
	err = eachRequest(ctx, c.window, func(s step, request wal.Request) error {
		writes := simpleWritesOf(request)
		isAccepted := fault == "" && c.gate.accepts(s.Index, request) == yes
		if !isAccepted || slices.ContainsFunc(writes, func(w wal.Write) bool { return c.mayLackLease(s.Index, w) }) {
			return nil
		}
		if slices.ContainsFunc(writes, func(w wal.Write) bool { return !c.isReflected(s.Index, w) }) {
			fault = lacksWrite(s.Index)
		}
		return nil
	})
	return fault, err
}

func lacksWrite(index uint64) string {
	return fmt.Sprintf("it lacks the write of entry %d, which it claims to contain", index)
}

// simpleWritesOf returns the writes of a request that has no condition, or only one on the mod revision of the key that
// it writes. Kubernetes sends such requests. It returns nil for any other request, and for one that can fail for
// another reason: a put that keeps the value or the lease of a missing key, or a read at a compacted revision.
func simpleWritesOf(request wal.Request) []wal.Write {
	writes := request.Writes()
	txn := request.V3.GetTxn()
	keepsSomething := func(w wal.Write) bool { return w.Put.GetIgnoreValue() || w.Put.GetIgnoreLease() }
	isOther := func(op *pb.RequestOp) bool { return op.GetRequestRange() != nil || op.GetRequestTxn() != nil }
	if slices.ContainsFunc(writes, keepsSomething) || slices.ContainsFunc(txn.GetSuccess(), isOther) {
		return nil
	}
	switch compares := txn.GetCompare(); {
	case len(compares) == 0 && len(txn.GetFailure()) == 0:
		return writes
	case len(compares) != 1 || len(writes) != 1:
		return nil
	case writes[0].Expected != wal.AnyRevision && len(compares[0].GetRangeEnd()) == 0:
		return writes
	}
	return nil
}

// mayLackLease reports whether etcd may have refused a put because its lease did not exist.
func (c *comparison) mayLackLease(index uint64, w wal.Write) bool {
	lease := w.Put.GetLease()
	_, exists := c.leases[lease]
	return lease != 0 && (!exists || c.written.granted[lease] > index)
}

// isReflected reports whether the last change of a key in the tree can follow a simple write.
func (c *comparison) isReflected(index uint64, w wal.Write) bool {
	key := idOf(w.Key)
	last, isKnown := c.last[key]
	exists := isKnown && !last.isDeletion
	isPutSince := c.written.puts[last.hash].Last >= index || c.written.kept[key]
	switch {
	case len(w.End) > 0:
		return true
	case w.Expected > 0: // if the key had the expected revision, the write has replaced it
		return !exists || last.rev.Main != w.Expected || isPutSince
	case w.Put == nil:
		return !exists || w.Expected == 0 || isPutSince
	case exists: // a creation fails if the key exists, and another put cannot fail
		return w.Expected == 0 || isPutSince
	}
	// The key existed after this entry, so a later one must have deleted it. If a creation has failed, the key may have
	// had a lease of which we know nothing.
	mayHaveExpired := w.Expected == 0 && c.lastOldRevocation > index
	return mayHaveExpired || c.written.mayDelete(w.Key, 0, index)
}

// checkLeases finds a stale or reused page in the bucket of leases. If a hole cuts the window short, the entries before
// it count too, because each missing entry explains only one lease.
func (c *comparison) checkLeases(ctx context.Context) (string, error) {
	steps, explained := c.window, uint64(0)
	if upTo, _ := c.history.split(c.index); c.followsHole && len(upTo) > 0 {
		steps = upTo
		explained = c.history.missing(upTo[0].Index, c.index)
	}
	exists := map[int64]bool{}
	err := eachRequest(ctx, steps, func(s step, request wal.Request) error {
		if isSwitch(request) {
			clear(exists)
		}
		grant, revoke := request.V3.GetLeaseGrant(), request.V3.GetLeaseRevoke()
		id := grant.GetID() + revoke.GetID() // a request is only one of both
		// etcd 3.4 stores its index only with a change of keys, so its tree may contain later entries for the lease.
		mayBeAhead := c.term == 0 && max(c.written.granted[id], c.written.revoked[id]) > c.index
		mayBeRefused := c.gate.accepts(s.Index, request) != yes || grant.GetTTL() > math.MaxInt32
		if id == 0 || mayBeAhead || mayBeRefused {
			delete(exists, id)
		} else {
			exists[id] = grant != nil
		}
		return nil
	})
	wrong := uint64(0)
	for id, want := range exists {
		if _, has := c.leases[id]; has != want {
			wrong++
		}
	}
	if wrong > explained {
		return fmt.Sprintf("its leases are not those after entry %d of the WAL", c.index), err
	}
	for _, key := range c.leased {
		_, has := c.leases[key.lease]
		_, isLogged := exists[key.lease]
		isRecent := isLogged || key.rev.Main > c.state.CompactRevision() // old versions of etcd have left such keys behind
		if !has && isRecent {
			return fmt.Sprintf("the key of revision %d has a lease that does not exist", key.rev.Main), err
		}
	}
	return "", err
}

// checkLaterLeases finds a page of leases from a later commit, in a copy whose WAL ends before their grants.
//
// A member takes the IDs of leases and of requests from one counter, which it sets from the clock when it starts (source:
// etcd's package idutil). So a lease that is slightly ahead of the member's last request was granted after that request.
func (c *comparison) checkLaterLeases(ctx context.Context) (string, error) {
	const (
		counterBits = 48      // the bits above name the member
		slightly    = 1 << 20 // a start sets the counter so near only if the clock was set back to within four seconds
	)
	last := map[int64]int64{}
	err := eachRequest(ctx, c.window, func(_ step, request wal.Request) error {
		if id := int64(request.V3.GetHeader().GetID() & math.MaxInt64); id != 0 {
			last[id>>counterBits] = max(last[id>>counterBits], id)
		}
		return nil
	})
	for id := range c.leases {
		request, isOfMember := last[id>>counterBits]
		isLater := isOfMember && request < id && id-request < slightly
		if isLater && c.written.granted[id] == 0 && c.term != 0 { // for etcd 3.4, see checkLeases
			return fmt.Sprintf("it has a lease that was granted after entry %d of the WAL", c.index), err
		}
	}
	return "", err
}

// checkReads finds a tree that has lost keys from before the window, and one with which etcd has then started. A
// transaction names the revision at which its client has read the key. So the tree must have that key with this revision
// or a later one, unless it was deleted.
//
// A client may be out of date, most of all after a restore. So this refutes a tree only if it lacks most of these keys,
// or several that are older than all its records, as it does if a part of the tree has replaced its root.
func (c *comparison) checkReads(ctx context.Context) (string, error) {
	_, ahead := c.history.split(c.index)
	expected := map[string]int64{} // the last revision that is expected of a key; a client repeats its read after a conflict
	err := eachRequest(ctx, slices.Concat(c.window, ahead[:min(len(ahead), entriesAhead)]), func(s step, request wal.Request) error {
		for _, w := range request.Writes() {
			isInTree := s.Index <= c.index || w.Expected <= c.revision
			isUndone := c.history.isRestored() && w.Expected > c.revision // the client has read it before the restore
			switch {
			case w.Expected <= 0 || isUndone:
				delete(expected, string(w.Key))
			case isInTree:
				expected[string(w.Key)] = w.Expected
			}
		}
		return nil
	})
	found, lacking, beforeOldest := 0, 0, 0
	for key, revision := range expected {
		switch {
		case c.last[idOf([]byte(key))].rev.Main >= revision:
			found++
		case c.written.mayDelete([]byte(key), 0, 1):
		case revision < c.oldest.Main:
			beforeOldest++
			lacking++
		default:
			lacking++
		}
	}
	lacksMost := lacking >= enough && lacking > found
	if lacksMost || beforeOldest >= enough {
		return fmt.Sprintf("it lacks %d of %d keys that transactions in the WAL have read", lacking, lacking+found), err
	}
	return "", err
}

// idleWrites returns the writes of the window that certainly follow the last change of the tree. It leaves out the
// revocations of leases, because a client may have granted the same ID again.
func (c *comparison) idleWrites(ctx context.Context) (idle []step, err error) {
	var last change
	if n := len(c.recent); n > 0 {
		last = c.recent[n-1]
	}
	hasAnchors := slices.ContainsFunc(c.recent, func(put change) bool { return c.anchorOf(&put) > 0 })
	if c.written.kept[last.key] || (hasAnchors && !c.endsInWindow()) {
		return nil, nil // the entry of the last change is unknown
	}
	endsWithDeletion := last.rev.Main < c.revision
	err = eachRequest(ctx, c.window, func(s step, request wal.Request) error {
		switch {
		case s.Index <= c.written.puts[last.hash].Last, c.written.switchesBetween(s.Index, c.index):
		case endsWithDeletion && canDelete(request):
			idle = nil
		case len(request.Writes()) > 0:
			idle = append(idle, s)
		}
		return nil
	})
	return idle, err
}
