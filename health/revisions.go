package health

import (
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// divergence is the evidence that members have applied the same entries with different results.
type divergence struct {
	evidence  string
	revisions map[uint64]int64 // by ID, of the members that have applied these entries
}

// compareRevisions looks for members with different revisions at the same applied index. That needs no hash, and
// no further request if their first answers agree.
func compareRevisions(ctx context.Context, probes []*probe, opts Options) *divergence {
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
			found := &divergence{evidence, map[uint64]int64{}}
			for i, p := range probes {
				found.revisions[p.ID] = newest[i]
			}
			return found
		}
	}
	return nil
}

// revisions reports members whose data differs. It names one only against a majority of the voters.
func (j *judge) revisions() {
	d := j.facts.diverged
	if d == nil {
		return
	}
	votes, agreed := map[int64]int{}, int64(0)
	for _, m := range j.facts.Listed() {
		if revision := d.revisions[m.ID]; revision != 0 && !m.Learner {
			votes[revision]++
			if votes[revision] >= VotingOf(j.facts.Members).Quorum() {
				agreed = revision
			}
		}
	}
	if agreed == 0 {
		j.find(Critical, "", problem.DataDiffers, compareNext, "the members' data differs: %s", d.evidence)
		return
	}
	for _, m := range j.facts.Listed() {
		next := compareNext
		if m.Learner { // it returns no hash
			next = "do not give it a vote; remove it:" + hint.Command("etcdkit", "member", "remove", m.IDHex)
		}
		if revision := d.revisions[m.ID]; revision != 0 && revision != agreed {
			j.find(Critical, m.Label(), problem.DataDiffers, next, "its data differs: it is at revision %d and the majority at %d, although they have applied the same entries", revision, agreed)
		}
	}
}
