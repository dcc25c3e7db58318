package ask

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

const (
	hashTries = 6
	hashPause = 200 * time.Millisecond
	// steadyPause is the time between two readings that must be equal, because Status does
	// not read the revision and the applied index at the same time.
	steadyPause = 50 * time.Millisecond
	// hashTimeout limits one hash, for which etcd reads the whole database.
	hashTimeout = 2 * time.Minute
	// slowFailure is the duration from which a failed reading is not repeated.
	slowFailure = time.Second
)

// HashSource is a member whose data is compared.
type HashSource struct {
	Member, Endpoint string
	// State returns the member's progress and whether it is the leader. It is called for all members at the same time.
	State func(ctx context.Context) (HashState, error)
	// Hash returns the hash of the member's data up to a revision.
	Hash func(ctx context.Context, revision int64) (cluster.MemberHash, error)
}

// HashState is the progress of a member.
type HashState struct {
	Revision int64
	Applied  uint64
	Leads    bool

	applying bool // Revision may include an entry that Applied does not
}

// CompareHashes compares the hashes of all members at one revision. It hashes one member at a
// time and the leader last, because a hash blocks writes on its member.
//
// Two hashes are comparable only if they cover the same revision and compact revision. The
// result is HashesDiffer only if the hashes differ at two revisions, and HashesEqual only if
// they cover every revision that any member had at the start.
func CompareHashes(ctx context.Context, members []HashSource) cluster.Hashes {
	if len(members) == 0 {
		return cluster.Hashes{Result: cluster.HashesUnknown}
	}
	members = skippingSilent(members)
	var last cluster.Hashes
	var disagreed, seen int64
	var first, before []state
	for try := range hashTries {
		if try > 0 && sleep.For(ctx, hashPause) != nil {
			return last
		}
		before = readStates(ctx, members)
		if first == nil {
			first = before
		}
		if isStillAlone(last, before) {
			continue
		}
		last = hashOnce(ctx, members, before)
		switch {
		case len(members) == 1 && last.Members[0].Error == "":
			return last
		case last.Result == cluster.HashesDiffer && disagreed != 0:
			return last
		case last.Result == cluster.HashesDiffer:
			disagreed = last.Revision
			continue
		}
		coversAll := last.Revision >= newestOf(before) || (seen != 0 && last.Revision >= seen)
		if last.Result == cluster.HashesEqual && coversAll {
			return last
		}
		if ahead, newest := steadilyAhead(ctx, members); ahead != "" {
			last.Result, last.Ahead = cluster.HashesDiffer, ahead
			for i := range last.Members {
				last.Members[i].NewestRevision = newest[i]
			}
			return last
		}
		if last.Result != cluster.HashesEqual {
			continue
		}
		seen = newestOf(before)
		last.Result, last.Ahead = cluster.HashesUnknown, "the newest revisions of the members differ, and they changed between two readings"
	}
	if last.Result == cluster.HashesUnknown {
		last.Behind = findStuck(members, first, before)
		if last.Behind != "" {
			last.Ahead = ""
		}
	}
	return last
}

// isStillAlone reports whether only one member has returned a hash, and no other one answers now. Another hash could
// not be compared either.
func isStillAlone(last cluster.Hashes, now []state) bool {
	hashed := 0
	for i, m := range last.Members {
		switch {
		case m.Error == "" && now[i].err == nil:
			hashed++
		case m.Error == "" || now[i].err == nil:
			return false
		}
	}
	return hashed == 1
}

// state is the result of one reading of a member's progress.
type state struct {
	HashState
	err error
}

// skippingSilent returns members that are not asked for their progress again after a timeout. A member that hangs then delays
// the comparison only once.
func skippingSilent(members []HashSource) []HashSource {
	members = slices.Clone(members)
	for i, m := range members {
		var timedOut error
		members[i].State = func(ctx context.Context) (HashState, error) {
			if timedOut != nil {
				return HashState{}, timedOut
			}
			began := time.Now()
			progress, err := m.State(ctx)
			if time.Since(began) >= slowFailure {
				timedOut = err
			}
			return progress, err
		}
	}
	return members
}

// readStates asks all members for their progress at the same time.
func readStates(ctx context.Context, members []HashSource) []state {
	out := make([]state, len(members))
	var reading sync.WaitGroup
	for i, m := range members {
		reading.Go(func() { out[i].HashState, out[i].err = m.State(ctx) })
	}
	reading.Wait()
	return out
}

func newestOf(states []state) (revision int64) {
	for _, s := range states {
		if s.err == nil {
			revision = max(revision, s.Revision)
		}
	}
	return revision
}

// steadilyAhead looks for members that have applied the same entries but are at different
// revisions, which means that their data differs. Two equal readings are required. It returns a
// description and the revision of each member that has applied these entries.
func steadilyAhead(ctx context.Context, members []HashSource) (ahead string, newest []int64) {
	first := readStates(ctx, members)
	if sleep.For(ctx, steadyPause) != nil {
		return "", nil
	}
	second := readStates(ctx, members)
	steady := func(i int) bool { return first[i].err == nil && first[i] == second[i] && !first[i].applying }
	for i := range members {
		for k := range i {
			if !steady(i) || !steady(k) || first[i].Applied != first[k].Applied || first[i].Revision == first[k].Revision {
				continue
			}
			newest = make([]int64, len(members))
			for j := range members {
				if steady(j) && first[j].Applied == first[i].Applied {
					newest[j] = first[j].Revision
				}
			}
			return fmt.Sprintf("%s is at revision %d and %s at revision %d, although both have applied entry %d",
				members[k].Member, first[k].Revision, members[i].Member, first[i].Revision, first[i].Applied), newest
		}
	}
	return "", nil
}

// findStuck describes the member that is furthest behind, if it has applied nothing since the first
// reading although others were already ahead. Otherwise it returns "".
func findStuck(members []HashSource, first, now []state) string {
	newest, last := 0, -1
	for i, s := range first {
		if s.err == nil && (first[newest].err != nil || s.Applied > first[newest].Applied) {
			newest = i
		}
	}
	for i, s := range now {
		stands := s.err == nil && s.HashState.Applied == first[i].Applied && s.Applied < first[newest].Applied
		if stands && (last < 0 || s.Applied < now[last].Applied) {
			last = i
		}
	}
	if last < 0 {
		return ""
	}
	return fmt.Sprintf("%s is %s behind %s and does not catch up", members[last].Member,
		output.Count(int(first[newest].Revision-now[last].Revision), "revision"), members[newest].Member)
}

// hashOnce compares the hashes at the newest revision that every member has.
func hashOnce(ctx context.Context, members []HashSource, states []state) cluster.Hashes {
	target := int64(0)
	out := make([]cluster.MemberHash, len(members))
	turns := make([]int, 0, len(members))
	for i, s := range states {
		out[i] = cluster.MemberHash{Member: members[i].Member, Endpoint: members[i].Endpoint}
		if s.err != nil {
			out[i].Error = s.err.Error()
			continue
		}
		turns = append(turns, i)
		if target == 0 || s.Revision < target {
			target = s.Revision
		}
	}
	leads := func(i int) bool { return states[i].Leads }
	leaders := slices.DeleteFunc(slices.Clone(turns), func(i int) bool { return !leads(i) })
	turns = append(slices.DeleteFunc(turns, leads), leaders...)
	for _, i := range turns {
		h, err := members[i].Hash(ctx, target)
		h.Member, h.Endpoint, h.Revision = members[i].Member, members[i].Endpoint, target
		if err != nil {
			h.Error = err.Error()
		}
		out[i] = h
	}
	return judgeHashes(target, out)
}

// judgeHashes compares the members that share a compact revision.
func judgeHashes(revision int64, hashes []cluster.MemberHash) cluster.Hashes {
	out := cluster.Hashes{Revision: revision, Result: cluster.HashesUnknown, Members: hashes}
	first := map[int64]uint32{}
	compared := 0
	for _, h := range hashes {
		if h.Error != "" {
			continue
		}
		known, ok := first[h.CompactRevision]
		if !ok {
			first[h.CompactRevision] = h.Hash
			continue
		}
		compared++
		if known != h.Hash {
			out.Result = cluster.HashesDiffer
		}
	}
	if out.Result == cluster.HashesUnknown && compared > 0 && len(first) == 1 {
		out.Result = cluster.HashesEqual
	}
	return out
}

func compareHashes(ctx context.Context, probes []*probe, voters int) (*cluster.Hashes, []problem.Gap) {
	var sources []HashSource
	var gaps []problem.Gap
	for _, p := range probes {
		// Learners refuse to return a hash.
		if p.client != nil && p.Reachable && !p.Learner {
			sources = append(sources, p.hashSource())
		}
	}
	h := CompareHashes(ctx, sources)
	for _, m := range h.Members {
		if m.Error != "" {
			gaps = append(gaps, problem.Gap{Member: m.Member, Group: problem.GroupHash, Reason: m.Error})
		}
	}
	switch {
	case h.Result != cluster.HashesUnknown:
	case voters == 1 && len(gaps) == 0:
		h.Result = cluster.HashesSingle
	case h.Ahead+h.Behind != "":
		gaps = append(gaps, problem.Gap{Group: problem.GroupHash, Reason: h.Ahead + h.Behind})
	default:
		gaps = append(gaps, problem.Gap{Group: problem.GroupHash, Reason: "no two members returned a hash for the same revision and compact revision"})
	}
	return &h, gaps
}

func (p *probe) hashSource() HashSource {
	return HashSource{
		Member: p.Label(), Endpoint: p.Endpoint,
		State: func(ctx context.Context) (HashState, error) {
			resp, err := withinTimeout(ctx, func(ctx context.Context) (*clientv3.StatusResponse, error) { return p.client.Status(ctx, p.Endpoint) })
			return HashStateOf(resp), err
		},
		Hash: func(ctx context.Context, revision int64) (cluster.MemberHash, error) {
			ctx, cancel := context.WithTimeout(ctx, hashTimeout)
			defer cancel()
			resp, err := p.client.HashKV(ctx, p.Endpoint, revision)
			if err != nil {
				return cluster.MemberHash{}, err
			}
			return cluster.MemberHash{Hash: resp.Hash, CompactRevision: resp.CompactRevision}, nil
		},
	}
}

// HashStateOf returns the progress of a member from its status.
func HashStateOf(r *clientv3.StatusResponse) HashState {
	if r == nil {
		return HashState{}
	}
	return HashState{
		Revision: r.Header.GetRevision(), Applied: r.RaftAppliedIndex, Leads: r.Leader != 0 && r.Leader == r.Header.GetMemberId(),
		applying: r.RaftIndex > r.RaftAppliedIndex,
	}
}
