package rescue

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/output"
)

// history is the joined WALs: the committed entries, and those that precede the newest entry of all.
//
// Raft guarantees that all entries of a term come from one leader, whose log only grows. An entry therefore proves
// all earlier ones of its term, also across damage, and the entry before the first one of this term.
type history struct {
	logs   []*wal.Log
	steps  []step // by index; damage leaves holes
	tip    wal.Position
	commit uint64 // the highest index that any member knew to be committed
}

// step is an entry of the history.
type step struct {
	*wal.Entry
	committed bool
}

// compareLogs reports whether two logs have a request in common, and describes their first contradiction.
func compareLogs(a, b *wal.Log) (shared bool, conflict string) {
	if a.ClusterID != b.ClusterID && a.ClusterID != 0 && b.ClusterID != 0 {
		return false, "it belongs to cluster " + output.ID(b.ClusterID)
	}
	inA := join([]*wal.Log{a})
	for _, s := range join([]*wal.Log{b}).steps {
		other := inA.at(s.Index)
		if other == nil {
			continue
		}
		isReplacement := other.Term != s.Term && (!other.committed || !s.committed)
		if isReplacement {
			continue
		}
		if other.Term != s.Term || other.Sum != s.Sum {
			return false, fmt.Sprintf("entry %d differs", s.Index)
		}
		isRequest := s.Type == raftpb.EntryNormal && s.Size > 0 // its ID contains a time, so two clusters never share one
		shared = shared || isRequest
	}
	return shared, ""
}

// join joins the logs of one history.
func join(logs []*wal.Log) *history {
	h := &history{logs: logs}
	commits, parents := map[uint64]uint64{}, map[uint64]wal.Position{}
	for _, l := range logs {
		for term, index := range l.Commits {
			commits[term] = max(commits[term], index)
		}
		maps.Copy(parents, l.Parents)
		h.commit = max(h.commit, l.Commit())
		if l.Last.Compare(h.tip) > 0 {
			h.tip = l.Last
		}
	}
	committed, preceding := withAncestors(commits, parents), withAncestors(map[uint64]uint64{h.tip.Term: h.tip.Index}, parents)
	var all []step
	for _, l := range logs {
		for i := range l.Entries {
			e := &l.Entries[i]
			if isCommitted := e.Index <= committed[e.Term]; !e.Replaced && (isCommitted || e.Index <= preceding[e.Term]) {
				all = append(all, step{e, isCommitted})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b step) int { return cmp.Compare(a.Index, b.Index) })
	for len(all) > 0 {
		n := 1
		for n < len(all) && all[n].Index == all[0].Index {
			n++
		}
		if s, ok := oneOf(all[:n]); ok {
			h.steps = append(h.steps, s)
		}
		all = all[n:]
	}
	return h
}

// oneOf selects among entries with the same index. ok is false if they contradict each other.
func oneOf(copies []step) (s step, ok bool) {
	s = copies[max(0, slices.IndexFunc(copies, func(c step) bool { return c.committed }))]
	return s, !slices.ContainsFunc(copies, func(c step) bool { return c.committed == s.committed && (c.Term != s.Term || c.Sum != s.Sum) })
}

// withAncestors takes the last index of some terms, and adds that of the terms before them.
func withAncestors(last map[uint64]uint64, parents map[uint64]wal.Position) map[uint64]uint64 {
	for _, term := range slices.Backward(slices.Sorted(maps.Keys(parents))) {
		parent := parents[term]
		last[parent.Term] = max(last[parent.Term], min(parent.Index, last[term]))
	}
	return last
}

// split returns the steps up to an index, and those after it.
func (h *history) split(index uint64) (upTo, after []step) {
	i, found := slices.BinarySearchFunc(h.steps, index, func(s step, index uint64) int { return cmp.Compare(s.Index, index) })
	if found {
		i++
	}
	return h.steps[:i], h.steps[i:]
}

// at returns the step with an index, or nil.
func (h *history) at(index uint64) *step {
	if upTo, _ := h.split(index); len(upTo) > 0 && upTo[len(upTo)-1].Index == index {
		return &upTo[len(upTo)-1]
	}
	return nil
}

// missing returns the number of entries from first to last that cannot be read.
func (h *history) missing(first, last uint64) uint64 {
	first = max(first, 1)
	if first > last {
		return 0
	}
	before, _ := h.split(first - 1)
	upTo, _ := h.split(last)
	return last - first + 1 - uint64(len(upTo)-len(before))
}

// isFounded reports whether the history begins with a new, empty cluster.
func (h *history) isFounded() bool {
	return slices.ContainsFunc(h.logs, func(l *wal.Log) bool { return l.Founded })
}

// isRestored reports whether the history begins with a restore.
func (h *history) isRestored() bool {
	return slices.ContainsFunc(h.logs, func(l *wal.Log) bool { return l.Restored })
}

// eachRequest calls visit with the request of each step.
func eachRequest(ctx context.Context, steps []step, visit func(step, wal.Request) error) error {
	for _, s := range steps {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		loaded, err := s.Load()
		if err != nil {
			return err
		}
		request, _ := wal.Decode(loaded) // such an entry writes nothing; to apply it is an error
		if err := visit(s, request); err != nil {
			return err
		}
	}
	return nil
}
