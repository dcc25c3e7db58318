package retention

import (
	"context"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// CopyPlan says what a prune would do with the backups that a repository lacks, if it got them from another one. The zero value
// leaves out nothing.
type CopyPlan struct {
	// Unwanted are those that it would delete at once, by name.
	Unwanted map[string]*repository.Backup
	// Wanted are the names of the good ones that it would keep. Unwanted only holds if all of these arrive.
	Wanted []string
}

// PlanCopy plans the prune of the target of a copy with some rules. An empty cluster selects all. In doubt, nothing is unwanted.
//
// A backup that is newer than all of the target is never unwanted. So a first copy is complete, and each new backup
// is copied once, also for a prune with more rules.
func PlanCopy(ctx context.Context, source, target *repository.Listing, rules Policy, cluster string, local time.Time) (plan CopyPlan) {
	if rules.Validate() != nil || len(target.Manifests) == 0 {
		return plan
	}
	newest := target.Manifests[len(target.Manifests)-1].At // in whole seconds
	isMissing := func(cluster, name string) bool { return !target.Keys[cluster+"/"+name+repository.ManifestSuffix] }
	lacksOlder := false
	for _, o := range source.Manifests {
		lacksOlder = lacksOlder || (!o.At.After(newest) && isMissing(o.Cluster, o.Base))
	}
	if !lacksOlder {
		return plan
	}
	plan.Unwanted = map[string]*repository.Backup{}
	for _, d := range preview(ctx, source, target, PruneOptions{Policy: rules, Cluster: cluster, DryRun: true, Now: func() time.Time { return local }}) {
		hasKept := map[string]bool{} // by lineage
		for _, decision := range d.decisions {
			if b := decision.Backup; decision.Keep && b.Good() && !b.Assumed {
				hasKept[b.Lineage] = true
			}
		}
		for _, decision := range d.decisions {
			b := decision.Backup
			// A log is copied as a whole. Without its bases, it would seem to have a gap, or to have lost its backups.
			belongsToLog := d.view.Timeline.LogOf(b.Lineage) != nil && (b.IsFromArchiver() || !hasKept[b.Lineage])
			switch {
			case !isMissing(b.ClusterID, b.Name):
			case decision.Keep && b.Good():
				plan.Wanted = append(plan.Wanted, b.Name)
			case !decision.Keep && b.CreatedAt.Unix() <= newest.Unix() && b.Problem == "" && !belongsToLog:
				plan.Unwanted[b.Name] = b
			}
		}
	}
	return plan
}

// preview returns the plan for each cluster of a prune after a copy, or nil if that prune would fail or refuse.
func preview(ctx context.Context, source, target *repository.Listing, opts PruneOptions) []*decider {
	now, err := repository.StorageNow(ctx, target.Repo, opts.Now(), false)
	if err != nil {
		return nil
	}
	l, err := readListing(ctx, target.AfterCopy(source, now), "")
	if err != nil {
		return nil
	}
	p := &Pruned{DryRun: true}
	clusters, silent, err := p.decide(ctx, l, opts, now)
	if err != nil || p.keepSilent(silent) != nil {
		return nil
	}
	return clusters
}
