package ask

import (
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
)

// compareRevisions looks for members with different revisions at the same applied index. That needs no hash, and
// no further request if their first answers agree.
func compareRevisions(ctx context.Context, probes []*probe, opts cluster.Options) *cluster.Divergence {
	const tries = 3
	probes = slices.DeleteFunc(slices.Clone(probes), func(p *probe) bool { return !p.Listed || p.Status == nil || p.shared })
	isThorough := opts.Sample > 0 && opts.Previous == nil // a repeated check has many chances
	var sources []HashSource
	suspected := false
	for _, p := range probes {
		sources = append(sources, p.hashSource())
		for _, o := range probes {
			entries, revisions := int64(p.Status.Applied)-int64(o.Status.Applied), p.Status.Revision-o.Status.Revision
			contradicts := entries >= 0 && (revisions < 0 || revisions > entries) // one entry creates at most one revision
			suspected = suspected || contradicts || (isThorough && entries != 0)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, slowFailure)
	defer cancel()
	for try := 0; suspected && try < tries; try++ {
		if evidence, newest := steadilyAhead(ctx, sources); evidence != "" {
			found := &cluster.Divergence{Evidence: evidence, Revisions: map[uint64]int64{}}
			for i, p := range probes {
				found.Revisions[p.ID] = newest[i]
			}
			return found
		}
	}
	return nil
}
