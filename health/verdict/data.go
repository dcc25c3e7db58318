package verdict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// compareNext is the next step if the data of the members differs.
const compareNext = "find the keys that differ, and the member to replace:\n  etcdkit check consistency"

func (j *judge) hash() {
	h := j.facts.Cluster.Hash
	if h == nil || j.facts.Diverged != nil {
		return
	}
	if h.Result == cluster.HashesUnknown && j.answered() && !slices.Contains(j.opts.Require, problem.GroupHash) {
		j.find(problem.Warning, "", problem.NotCompared, "repair the cause that is listed as not checked, or try again; with --require hash, this makes the verdict UNKNOWN",
			"the members' data could not be compared")
	}
	if h.Result != cluster.HashesDiffer {
		return
	}
	if h.Ahead != "" {
		j.find(problem.Critical, "", problem.DataDiffers, compareNext, "the members' data differs: %s", h.Ahead)
		return
	}
	var parts []string
	for _, m := range h.Members {
		if m.Error == "" {
			parts = append(parts, fmt.Sprintf("%s %08x (compacted at %d)", m.Member, m.Hash, m.CompactRevision))
		}
	}
	j.find(problem.Critical, "", problem.DataDiffers, compareNext, "the members' data differs at revision %d: %s",
		h.Revision, strings.Join(parts, ", "))
}

// revisions reports members whose data differs. It names one only against a majority of the voters.
func (j *judge) revisions() {
	d := j.facts.Diverged
	if d == nil {
		return
	}
	votes, agreed := map[int64]int{}, int64(0)
	for _, m := range j.facts.Listed() {
		if revision := d.Revisions[m.ID]; revision != 0 && !m.Learner {
			votes[revision]++
			if votes[revision] >= cluster.VotingOf(j.facts.Members).Quorum() {
				agreed = revision
			}
		}
	}
	if agreed == 0 {
		j.find(problem.Critical, "", problem.DataDiffers, compareNext, "the members' data differs: %s", d.Evidence)
		return
	}
	for _, m := range j.facts.Listed() {
		next := compareNext
		if m.Learner { // it returns no hash
			next = "do not give it a vote; remove it:" + hint.Command("etcdkit", "member", "remove", m.IDHex)
		}
		if revision := d.Revisions[m.ID]; revision != 0 && revision != agreed {
			j.find(problem.Critical, m.Label(), problem.DataDiffers, next, "its data differs: it is at revision %d and the majority at %d, although they have applied the same entries", revision, agreed)
		}
	}
}
