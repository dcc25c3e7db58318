package rescue

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// proof compares an outcome with the records of all sources. Each check returns the contradiction that it finds, or "".
type proof struct {
	*rescue
	outcome *outcome
	base    *base
	earlier []record           // the evidence up to the revision of the outcome
	own     []record           // the records of the outcome
	last    map[uint64]*record // the last one of each key
}

// findings is what the records say about an outcome.
type findings struct {
	fault string   // the first contradiction; the other fields are then empty
	doubt string   // why the outcome may not be a true state
	later []record // the records that are newer than the outcome
}

// compareWithRecords compares an outcome with the evidence. Every outcome passes here before it is called complete or earlier.
func (r *rescue) compareWithRecords(ctx context.Context, o *outcome) (findings, error) {
	r.step("comparing the result of %s with all records", o.base.name)
	p := &proof{rescue: r, outcome: o, base: o.base, own: make([]record, 0, o.report.Revisions)}
	earlier, later := divide(r.records, o.report.Revision)
	p.earlier = earlier
	if o.base.isSummed && len(r.refuted) > 0 { // checksums are better evidence than a file that contradicts the WAL
		p.earlier = slices.DeleteFunc(slices.Clone(p.earlier), func(rec record) bool { return slices.Contains(r.refuted, rec.file) })
	}
	if err := r.eachRecord(ctx, o, func(rec *mvccdb.Record) { p.own = append(p.own, recordOf(rec)) }); err != nil {
		return findings{}, err
	}
	p.last = make(map[uint64]*record, o.report.LiveKeys)
	for i := range p.own {
		p.last[p.own[i].key] = &p.own[i]
	}
	for _, check := range []func() (string, error){p.checkKeys, p.checkRevisions, p.checkAnchors} {
		if fault, err := check(); fault != "" || err != nil {
			return findings{fault: fault}, err
		}
	}
	if p.hasPagesOfOldCluster() {
		later = slices.DeleteFunc(slices.Clone(later), func(rec record) bool { return rec.isLoose })
	}
	return findings{doubt: p.doubtOfPadding(), later: later}, nil
}

// checkKeys finds a tree that lacks older keys than its window shows. The outcome must have each key that is known to
// have existed during the WAL, unless a later entry deletes it. A missing entry can have deleted any key, so behind one,
// only the lack of most keys refutes the outcome.
func (p *proof) checkKeys() (string, error) {
	isJudged := map[uint64]bool{}
	found, unexplained := 0, 0
	for i := len(p.earlier) - 1; i >= 0; i-- {
		rec := &p.earlier[i]
		if rec.isDeletion {
			isJudged[rec.key] = true
			continue
		}
		since := p.knownSince(rec)
		if since == 0 {
			continue
		}
		if own := p.last[rec.key]; own != nil {
			if own.rev.Compare(rec.rev) < 0 && !own.equals(rec) {
				return fmt.Sprintf("it leads to an outdated key: %s has changed it at revision %d", rec.file.path, rec.rev.Main), nil
			}
			found++
			continue
		}
		if isJudged[rec.key] {
			continue
		}
		isJudged[rec.key] = true
		stored, err := rec.load()
		switch {
		case err != nil:
			return "", err
		case p.written.mayDelete(stored.Key, stored.Lease, since):
		case p.history.missing(since, p.base.reach) > 0:
			unexplained++
		default:
			return fmt.Sprintf("it lacks the key of revision %d in %s, which no entry deletes", rec.rev.Main, rec.file.path), nil
		}
	}
	// A member that has received a raft snapshot has a hole in its WAL too, which can span any number of deletions.
	isWALDamaged := slices.ContainsFunc(p.history.logs, func(l *wal.Log) bool { return len(l.Faults) > 0 })
	if unexplained > min(found, p.outcome.report.LiveKeys) && isWALDamaged && !p.base.isSummed {
		return "it lacks most keys that the WAL has written, and no readable entry deletes them", nil
	}
	return "", nil
}

// knownSince returns an entry from which on the WAL has all requests that can have replaced a record: the one that has
// put it, or the one after its backup. It returns 0 if the record may have been replaced before the WAL begins.
func (p *proof) knownSince(rec *record) uint64 {
	index := p.indexOf(rec.file)
	isReachedByWAL := index > 0 && p.history.missing(index, index+1) < 2
	if rec.isSummed() && isReachedByWAL {
		return index + 1
	}
	// The first anchor may be an old record whose value a failed request has repeated.
	if len(p.anchors) < 2 || rec.rev.Main < p.anchors[1].revision {
		return 0
	}
	return p.written.puts[rec.hash].First
}

// checkRevisions finds a base with a stale page, on which the later entries have had other results than in the real
// cluster. It looks for a different record at a revision of the outcome, and for one that the outcome lacks although no
// compaction can have removed it.
func (p *proof) checkRevisions() (string, error) {
	compact := p.outcome.report.State.CompactRevision()
	own := p.own
	foreign := int64(0) // the last revision at which a record was found to be from elsewhere
	for i := range p.earlier {
		rec := &p.earlier[i]
		for len(own) > 0 && own[0].rev.Compare(rec.rev) < 0 {
			own = own[1:]
		}
		switch {
		case len(own) == 0 || own[0].rev != rec.rev:
			// A compaction keeps the puts of its own revision. A transaction from elsewhere can have more records than the true one.
			mustExist := rec.rev.Main > compact || (rec.rev.Main == compact && p.written.hasPut(rec))
			isForeign := !p.isRequested(rec) && (rec.rev.Main == foreign || rec.rev.Main > p.base.revision)
			if mustExist && !isForeign {
				return fmt.Sprintf("it leads to a state without revision %d, which %s has", rec.rev.Main, rec.file.path), nil
			}
		case own[0].equals(rec):
		case p.contradicts(rec, &own[0]):
			return fmt.Sprintf("it leads to another revision %d than the one in %s", rec.rev.Main, rec.file.path), nil
		default:
			foreign = rec.rev.Main
		}
	}
	return "", nil
}

// isRequested reports whether an entry asks for exactly the change of a record.
func (p *proof) isRequested(rec *record) bool {
	return p.written.hasPut(rec) || (rec.isDeletion && p.written.deleted[rec.key] > 0)
}

// contradicts reports whether a record counts against a different one that the outcome has at the same revision. One of
// both is damaged or from another cluster, so the one with the better evidence stands.
func (p *proof) contradicts(rec, own *record) bool {
	isOwnFromWAL := own.rev.Main > p.base.revision || p.isRequested(own)
	switch {
	case rec.isLoose && isOwnFromWAL: // a free page from before a restore can have a value that clients repeat
		return p.written.onlyPutOf(rec) > 0
	case p.hasChecksum(rec):
		return true
	case rec.isTorn || isOwnFromWAL || p.base.isSummed:
		return false
	case rec.key != own.key || rec.isDeletion != own.isDeletion: // a free page can be from before a restore
		return !rec.isLoose && !p.base.isConfirmed()
	}
	// These are two values of one old change, and nothing else knows the right one.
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

// checkAnchors finds a stale last leaf after which nothing was written. An entry that the outcome claims to contain has
// then made a later revision.
func (p *proof) checkAnchors() (string, error) {
	for _, a := range p.anchors {
		isLater := a.index <= p.base.reach && a.revision > p.outcome.report.Revision
		if isLater && !slices.ContainsFunc(p.own, func(own record) bool { return own.hash == a.hash }) {
			return lacksWrite(a.index), nil
		}
	}
	return "", nil
}

// hasPagesOfOldCluster reports whether loose records after the outcome are from before a restore, and no lost writes.
//
// A member goes on writing while it sends a backup, so the free pages of the backup can have later revisions, and a
// restore keeps these pages. That is the explanation if nothing is damaged, and if the restored cluster has written
// nothing yet, or has written something else than such a page has at its last revision.
func (p *proof) hasPagesOfOldCluster() bool {
	if !p.history.isRestored() || len(p.Damage) > 0 {
		return false
	}
	last := mvccdb.Revision{Main: p.outcome.report.Revision}
	own := copiesOf(p.own, last)
	differs := func(rec record) bool { return rec.isLoose && !rec.isLong && !rec.equals(&own[0]) }
	return p.written.lastWrite == 0 || (len(own) > 0 && slices.ContainsFunc(copiesOf(p.earlier, last), differs))
}
