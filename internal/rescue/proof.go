package rescue

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// refutation says why an outcome is not a true state.
type refutation struct {
	what      string
	lacksKeys bool
}

func refuted(format string, args ...any) *refutation {
	return &refutation{what: fmt.Sprintf(format, args...)}
}

// proof compares an outcome with the evidence.
type proof struct {
	*rescue
	outcome *outcome
	compact int64
	own     []record
	last    map[uint64]*record // of each key
}

// refute returns the first contradiction between an outcome and the evidence, or nil. Every outcome passes here before
// it is called complete or earlier. A transaction that fails and a page that is free refute nothing by themselves.
func (r *rescue) refute(ctx context.Context, o *outcome) (*refutation, error) {
	r.step("comparing the result of %s with all records", o.base.name)
	p := &proof{rescue: r, outcome: o, compact: o.report.State.CompactRevision(), own: make([]record, 0, o.report.Revisions)}
	if err := r.eachRecord(ctx, o, func(rec *mvccdb.Record) { p.own = append(p.own, recordOf(rec)) }); err != nil {
		return nil, err
	}
	p.last = make(map[uint64]*record, o.report.LiveKeys)
	for i := range p.own {
		p.last[p.own[i].key] = &p.own[i]
	}
	if found, err := p.checkKeys(); found != nil || err != nil {
		return found, err
	}
	if found, err := p.checkBeginning(ctx); found != nil || err != nil {
		return found, err
	}
	for _, check := range []func() *refutation{p.checkRevisions, p.checkAnchors, p.checkExpectations} {
		if found := check(); found != nil {
			return found, nil
		}
	}
	return nil, nil
}

// earlierRecords returns the evidence up to the revision of the outcome.
func (p *proof) earlierRecords() []record {
	return p.records[:len(p.records)-len(from(p.records, mvccdb.Revision{Main: p.outcome.report.Revision + 1}))]
}

// checkRevisions looks for a record with other content at a revision of the outcome, and for one that it lacks
// although no compaction can have removed it.
func (p *proof) checkRevisions() *refutation {
	own, records := p.own, p.earlierRecords()
	foreign := int64(0) // the last revision with a record of another history
	for i := range records {
		rec := &records[i]
		for len(own) > 0 && own[0].rev.Compare(rec.rev) < 0 {
			own = own[1:]
		}
		switch {
		case len(own) == 0 || own[0].rev != rec.rev:
			mustExist := rec.rev.Main > p.compact || (rec.rev.Main == p.compact && !rec.isDeletion && p.written.has(rec))
			isForeign := !p.written.has(rec) && (rec.rev.Main == foreign || p.isFromWAL(rec.rev.Main))
			if mustExist && !isForeign {
				return refuted("it leads to a state without revision %d, which %s has", rec.rev.Main, rec.file.path)
			}
		case own[0].equals(rec):
		case p.contradicts(rec, &own[0]):
			return refuted("it leads to another revision %d than the one in %s", rec.rev.Main, rec.file.path)
		default:
			foreign = rec.rev.Main
			p.outcome.hasForeignRecords = p.outcome.hasForeignRecords || (rec.isLoose && !rec.isLong && foreign == p.outcome.report.Revision)
		}
	}
	return nil
}

func (p *proof) isFromWAL(revision int64) bool { return revision > p.outcome.base.revision }

// contradicts reports whether a record counts against a different one of the outcome. It does not if it is the damaged
// one of both, or if it is from before a restore.
func (p *proof) contradicts(rec, own *record) bool {
	b := p.outcome.base
	switch {
	case rec.isSummed() || (p.written.has(rec) && !rec.isDeletion):
		return true
	case rec.isTorn || p.isFromWAL(own.rev.Main) || p.written.has(own):
		return false
	case rec.key != own.key || rec.isDeletion != own.isDeletion:
		return !rec.isLoose && !b.isMatched
	}
	members := map[uint64]bool{}
	for _, same := range copiesOf(p.records, own.rev) {
		switch {
		case !same.equals(own):
		case same.isSummed(), rec.isLoose && rec.blanks > same.blanks:
			return false
		case same.file.source.memberID() != 0:
			members[same.file.source.memberID()] = true
		}
	}
	return len(members) < 2
}

// since returns the first entry that can have replaced a record, or 0 if it is older than the WAL.
func (p *proof) since(rec *record) uint64 {
	index := rec.file.state.ConsistentIndex
	switch {
	case rec.isSummed() && index <= p.outcome.base.reach && (p.history.at(index) != nil || p.history.at(index+1) != nil):
		return index + 1
	case len(p.anchors) < 2 || rec.rev.Main < p.anchors[1].revision: // a failed request can look like the first anchor
		return 0
	case rec.isDeletion:
		return 0
	}
	return p.written.puts[rec.hash].First
}

// checkKeys requires each key of a backup that the WAL reaches, and each key that an entry is known to have put,
// unless a later entry deletes it. Where entries are unreadable, most of these keys must confirm the outcome.
func (p *proof) checkKeys() (*refutation, error) {
	records, isJudged := p.earlierRecords(), map[uint64]bool{}
	confirmed, unexplained := 0, 0
	for i := len(records) - 1; i >= 0; i-- {
		rec := &records[i]
		since := p.since(rec)
		if since == 0 && !rec.isDeletion {
			continue
		}
		switch own := p.last[rec.key]; {
		case own != nil && (own.rev.Compare(rec.rev) >= 0 || own.equals(rec) || since == 0):
			confirmed++
		case own != nil:
			return refuted("it leads to an outdated key: %s has changed it at revision %d", rec.file.path, rec.rev.Main), nil
		case rec.isDeletion || isJudged[rec.key]:
			isJudged[rec.key] = true
		default:
			isJudged[rec.key] = true
			stored, err := rec.load()
			switch {
			case err != nil:
				return nil, err
			case len(stored.Key) == 0 || p.written.mayDelete(stored.Key, stored.Lease, since):
			case p.history.missing(since, p.outcome.base.reach) > 0:
				unexplained++
			default:
				return &refutation{fmt.Sprintf("it lacks the key of revision %d in %s, which no entry deletes", rec.rev.Main, rec.file.path), true}, nil
			}
		}
	}
	if unexplained > min(confirmed, p.outcome.report.LiveKeys) && !p.outcome.base.isProven {
		return &refutation{"it lacks most keys that the WAL has written, and no readable entry deletes them", true}, nil
	}
	return nil, nil
}

// checkBeginning looks closer at keys that are older than all records of the base, and whose deletion is not known.
// It may precede the WAL. But a newer part of the tree can also have replaced its root, and hide just these keys.
func (p *proof) checkBeginning(ctx context.Context) (*refutation, error) {
	b := p.outcome.base
	if b.isProven {
		return nil, nil
	}
	vanished := map[uint64]*record{}
	for i := range p.records {
		if rec := &p.records[i]; rec.isDeletion || rec.rev.Compare(b.oldest) >= 0 {
			delete(vanished, rec.key)
		} else if p.last[rec.key] == nil {
			vanished[rec.key] = rec
		}
	}
	for key, rec := range vanished {
		stored, err := rec.load()
		if err != nil {
			return nil, err
		}
		if len(stored.Key) == 0 || p.written.mayDelete(stored.Key, stored.Lease, 1) {
			delete(vanished, key)
		}
	}
	if len(vanished) == 0 {
		return nil, nil
	}
	const enough = 3 // a client may be out of date about fewer keys
	inUse := map[uint64]bool{}
	for _, e := range p.written.expected {
		if rec := vanished[e.key]; rec != nil && rec.rev.Main == e.revision {
			inUse[e.key] = true
		}
	}
	isPart, err := b.file.BeginsSubtree(ctx, b.oldest)
	if err != nil || (!isPart && len(inUse) < enough) {
		return nil, err
	}
	return &refutation{fmt.Sprintf("it lacks all keys before revision %d: a part of the tree has replaced its root", b.oldest.Main), true}, nil
}

// checkAnchors looks for an entry that the outcome claims to contain, and that has made a later revision.
func (p *proof) checkAnchors() *refutation {
	for _, a := range p.anchors {
		isLater := a.index <= p.outcome.base.reach && a.revision > p.outcome.report.Revision
		if isLater && !slices.ContainsFunc(p.own, func(own record) bool { return own.hash == a.hash }) {
			return refuted("%s", lacksWrite(a.index))
		}
	}
	return nil
}

// checkExpectations looks for a key that a transaction must have deleted. If damage keeps the WAL from confirming the
// last change of the base, the revisions that later transactions expect must confirm it instead.
func (p *proof) checkExpectations() *refutation {
	b := p.outcome.base
	for _, e := range p.written.expected {
		if e.index > b.reach {
			break
		}
		if own := p.last[e.key]; e.isDeletion && own != nil && !own.isDeletion && own.rev.Main == e.revision && p.written.puts[own.hash].Last < e.index {
			refusals := p.written.refusalsAt(e.index, b.state)
			if e.isRoot {
				delete(refusals, refusal{})
			}
			if len(refusals) == 0 && p.history.missing(e.index, b.index) == 0 && !b.isProven {
				return refuted("%s", lacksWrite(e.index))
			}
		}
		// A client can name any revision, but only an entry can have made one.
		isPossible := e.revision-p.outcome.report.Revision <= int64(min(e.index, entriesAhead))
		if !b.isConfirmed && !b.isProven && isPossible && e.revision > max(b.revision, p.compact) && !p.changes(e.key, e.revision) {
			return refuted("no entry confirms its last write, and it does not lead to the revision %d that entry %d expects", e.revision, e.index)
		}
	}
	return nil
}

// changes reports whether a revision of the outcome changes a key.
func (p *proof) changes(key uint64, revision int64) bool {
	for _, own := range from(p.own, mvccdb.Revision{Main: revision}) {
		if own.rev.Main != revision || own.key == key {
			return own.rev.Main == revision
		}
	}
	return false
}
