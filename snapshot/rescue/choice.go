package rescue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// choice is what has become of the bases.
type choice struct {
	exact    *outcome // the newest true state, or nil
	doubtful *outcome // a newer outcome that nothing refutes, but that may not be true, or nil
	refuted  []*file  // the files whose last commit has led to a refuted outcome
}

// choose builds the bases that reach furthest, and goes on to older ones until it finds a true state.
func (r *rescue) choose(ctx context.Context, bases []*base) (c choice, err error) {
	bases = slices.SortedStableFunc(slices.Values(bases), func(a, b *base) int { return cmp.Compare(b.reach, a.reach) })
	for len(bases) > 0 && c.exact == nil {
		n := 1
		for n < len(bases) && bases[n].reach == bases[0].reach {
			n++
		}
		rivals, refuted, err := r.buildRivals(ctx, bases[:n])
		if err != nil {
			return c, err
		}
		bases = bases[n:]
		best, outvoted, err := r.elect(ctx, rivals)
		if err != nil {
			return c, err
		}
		// A salvage must not believe these files when they lack a record. It does not read a spare if the last commit has
		// records, and a summed backup lacks none, whatever the WAL has made of it.
		for _, b := range slices.Concat(refuted, outvoted) {
			if !b.isSpare && !b.isSummed {
				c.refuted = append(c.refuted, b.file)
			}
		}
		if best != nil && best.doubt == "" {
			c.exact = best
		} else {
			c.doubtful = cmp.Or(c.doubtful, best)
		}
	}
	return c, nil
}

// rival is an outcome with all bases that lead to it.
type rival struct {
	*outcome
	bases []*base
}

// isSummed reports whether checksums cover everything from which one of the bases has made the outcome.
func (v *rival) isSummed() bool {
	return slices.ContainsFunc(v.bases, func(b *base) bool { return b.isSummed && b.doubt == "" })
}

// witnesses counts the disks that agree on the outcome. Two commits of one file share most of their pages.
func (v *rival) witnesses() (n int) {
	for i, b := range v.bases {
		isSameDisk := func(other *base) bool { return other.file == b.file || other.isCopyOf(b) }
		if !slices.ContainsFunc(v.bases[:i], isSameDisk) {
			n++
		}
	}
	return n
}

// buildRivals builds bases that reach the same entry. It returns the different outcomes that nothing refutes, and the
// other bases.
func (r *rescue) buildRivals(ctx context.Context, bases []*base) (rivals []*rival, refuted []*base, err error) {
	for _, b := range bases {
		isSettled := len(rivals) == 1 && rivals[0].doubt == ""
		if b.file == nil && isSettled && sizeOf(b.steps) > windowBytes {
			continue // another check is not worth the time
		}
		o, err := r.build(ctx, b)
		if unusable, ok := errors.AsType[*unusableError](err); ok {
			r.reject(b, unusable.Error())
			refuted = append(refuted, b)
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		if i := slices.IndexFunc(rivals, func(v *rival) bool { return v.fingerprint == o.fingerprint }); i >= 0 {
			rivals[i].bases = append(rivals[i].bases, b)
			r.discard(o)
			continue
		}
		found, err := r.compareWithRecords(ctx, o)
		if err != nil {
			return nil, nil, err
		}
		if found.fault != "" {
			r.reject(b, found.fault)
			r.discard(o)
			refuted = append(refuted, b)
			continue
		}
		o.later = found.later
		o.doubt = cmp.Or(o.doubt, found.doubt)
		rivals = append(rivals, &rival{o, []*base{b}})
	}
	return rivals, refuted, nil
}

// compareSupport orders rivals by their evidence, the best first. An outcome that explains all records comes before one
// that ends too early, such as that of a backup from before a restore. A checksum comes before any number of disks.
func compareSupport(a, b *rival) int {
	return cmp.Or(trueFirst(len(a.later) == 0, len(b.later) == 0), trueFirst(a.isSummed(), b.isSummed()), cmp.Compare(b.witnesses(), a.witnesses()))
}

// elect returns the outcome with the best evidence, or nil, and the bases of those with worse evidence. The outcome has a
// doubt if another one has evidence as good.
func (r *rescue) elect(ctx context.Context, rivals []*rival) (_ *outcome, outvoted []*base, err error) {
	if len(rivals) == 0 {
		return nil, nil, nil
	}
	slices.SortStableFunc(rivals, func(a, b *rival) int {
		return cmp.Or(compareSupport(a, b), trueFirst(!isStale(a, b), !isStale(b, a)))
	})
	best := rivals[0]
	if best.isSummed() || best.witnesses() > 1 {
		best.doubt = ""
	}
	best.doubt = cmp.Or(best.doubt, r.divergence.doubtOf(best.outcome))
	for _, other := range rivals[1:] {
		switch {
		case isStale(other, best):
			r.reject(other.base, "the last commit is not the result of the previous one and the WAL: a page is stale")
			outvoted = append(outvoted, other.bases...)
		case compareSupport(best, other) < 0:
			r.reject(other.base, "its content has diverged from that of "+best.base.name+", which has better evidence")
			outvoted = append(outvoted, other.bases...)
		default:
			best.doubt = fmt.Sprintf("%s and %s have diverged, and nothing shows which state is true", best.base.name, other.base.name)
			keys, err := r.differingKeys(ctx, best.outcome, other.outcome)
			if err != nil {
				return nil, nil, err
			}
			best.doubtfulKeys = append(best.doubtfulKeys, keys...)
		}
		r.discard(other.outcome)
	}
	return best.outcome, outvoted, nil
}

// isStale reports whether the last commit of a file has a stale page, given that its previous commit leads to another outcome.
//
// The other explanation is that a commit which was never finished has reused a page of the previous one. But such a page
// can only add later writes, which change the revision or the users, or continue a compaction.
func isStale(last, previous *rival) bool {
	areCommitsOfOneFile := !last.base.isSpare && slices.ContainsFunc(previous.bases, func(b *base) bool { return b.file == last.base.file })
	if !areCommitsOfOneFile {
		return false
	}
	isCompacting := last.base.state.ScheduledCompact != last.base.state.FinishedCompact
	return last.report.Revision == previous.report.Revision && last.report.State.Auth() == previous.report.State.Auth() && !isCompacting
}

// differingKeys returns the keys that are not the same in two outcomes.
func (r *rescue) differingKeys(ctx context.Context, a, b *outcome) (keys []string, err error) {
	difference := map[string]uint64{}
	for _, o := range []*outcome{a, b} {
		live := map[string]uint64{}
		err := r.eachRecord(ctx, o, func(rec *mvccdb.Record) {
			live[string(rec.Key)] = hashOf(rec.RawKey, rec.RawValue)
			if rec.Tombstone {
				delete(live, string(rec.Key))
			}
		})
		if err != nil {
			return nil, err
		}
		for key, hash := range live {
			difference[key] ^= hash
		}
	}
	for key, bits := range difference {
		if bits != 0 {
			keys = append(keys, key)
		}
	}
	return keys, nil
}
