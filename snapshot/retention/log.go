package retention

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// trimLog deletes the parts of the log of a cluster that its plan has cut off, and what killed archivers have left behind.
func (p *Pruned) trimLog(ctx context.Context, d *decider) error {
	objects := d.Logs[d.cluster]
	if len(objects) == 0 || slices.Contains(p.keptSilent, d.cluster) {
		return nil
	}
	changed := d.recordDeletedBases(ctx)
	for _, cut := range append(slices.Clone(d.cuts), timeline.Cut{}) { // the last one removes the leftovers of other lineages
		opts := changelog.TrimOptions{UpTo: cut.Before, StaleAfter: cmp.Or(max(0, d.StaleAfter), DefaultStaleAfter), Now: d.now, DryRun: d.DryRun}
		own := objects
		if cut.Lineage != "" {
			opts.Lineages = []string{cut.Lineage}
			own, objects = changelog.Partition(objects, cut.Lineage)
		}
		t, err := changelog.Trim(ctx, d.Repo, d.cluster, own, opts)
		if t != nil && t.Objects+t.Locked > 0 {
			p.Logs = append(p.Logs, *t)
			changed = changed || t.Objects > 0
		}
		if err != nil {
			return err
		}
	}
	if changed && !repository.IsSigning(d.Repo) && slices.ContainsFunc(d.Logs[d.cluster], isSignature) {
		p.Notes = append(p.Notes, "the change log of cluster "+d.cluster+" is signed: always prune it with --sign-with; until such a run deletes a segment, --trust reports the pruned part as a gap")
	}
	return nil
}

// recordDeletedBases records the deletion of the bases that showed where the log began. It reports whether there was one.
func (d *decider) recordDeletedBases(ctx context.Context) (recorded bool) {
	for _, decision := range d.decisions {
		b := decision.Backup
		if !decision.Deleted || !b.IsFromArchiver() {
			continue
		}
		revision := max(b.LatestRevision(), d.logBegins(b.Lineage))
		if revision > b.LatestRevision() || b.Writer.Base == changelog.FirstBase {
			changelog.RecordPruned(ctx, d.Repo, d.cluster, revision, b.Lineage)
			recorded = true
		}
	}
	return recorded
}

// logBegins returns the revision with which the log of a lineage begins after the prune, even if it has no segment. It can be 0.
func (d *decider) logBegins(lineage string) int64 {
	if i := slices.IndexFunc(d.cuts, func(cut timeline.Cut) bool { return cut.Lineage == lineage }); i >= 0 {
		return d.cuts[i].Before
	}
	var kept []int64
	for _, decision := range d.decisions {
		if b := decision.Backup; decision.Keep && b.Lineage == lineage {
			kept = append(kept, b.EarliestRevision())
		}
	}
	slices.Sort(kept)
	return cmp.Or(kept...)
}

// cutsLog reports whether the plan deletes a part of the log.
func (d *decider) cutsLog() bool {
	return slices.ContainsFunc(d.cuts, func(cut timeline.Cut) bool {
		own, _ := changelog.Partition(d.Logs[d.cluster], cut.Lineage)
		return changelog.HasPartUpTo(d.cluster, own, cut.Before)
	})
}

func isSignature(o store.Object) bool { return strings.HasSuffix(o.Key, repository.SignatureSuffix) }
