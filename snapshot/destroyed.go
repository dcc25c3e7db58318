package snapshot

import (
	"bytes"
	"context"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// A disk can zero a block inside a value, and no page or checksum shows that. Clients write zeros, too, so only two proofs count:
// the format of the value never has them, or the previous backup had the same revision without them.

const (
	// maxListed limits each list of repository.Zeros.
	maxListed = 64
	// maxJudged is the number of values with zeros that a save looks at. It exceeds maxListed, so that an unlisted one is among them.
	maxJudged = 2 * maxListed
	// keysPerRequest stays below the limit that etcd has for a transaction.
	keysPerRequest = 32
)

// toJudge returns the first values with zeros. found can be nil.
func toJudge(found *mvccdb.ZeroedValues) *mvccdb.ZeroedValues {
	if found == nil || len(found.Values) <= maxJudged {
		return found
	}
	return &mvccdb.ZeroedValues{Values: found.Values[:maxJudged]}
}

// dropReplaced removes the values whose keys were written again or deleted. A stream does not show that, so it asks the member.
// Without an answer, they stay.
func (c *candidate) dropReplaced(ctx context.Context) {
	c.zeroed = toJudge(c.zeroed)
	if c.zeroed == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var live []mvccdb.ZeroedValue
	for some := range slices.Chunk(c.zeroed.Values, keysPerRequest) {
		req := &pb.TxnRequest{}
		for _, v := range some {
			get := &pb.RangeRequest{Key: v.Key, Serializable: true, KeysOnly: true}
			req.Success = append(req.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: get}})
		}
		resp, err := pb.NewKVClient(c.client.ActiveConnection()).Txn(ctx, req)
		if err != nil || len(resp.GetResponses()) != len(some) {
			return
		}
		for i, r := range resp.GetResponses() {
			if kvs := r.GetResponseRange().GetKvs(); len(kvs) == 1 && kvs[0].GetModRevision() == some[i].Revision {
				live = append(live, some[i])
			}
		}
	}
	c.zeroed.Values = live
}

// dropReplacedIn is dropReplaced for a snapshot that was examined as a file.
func dropReplacedIn(ctx context.Context, db *mvccdb.DB, found *mvccdb.ZeroedValues) (*mvccdb.ZeroedValues, error) {
	found = toJudge(found)
	if len(found.Values) == 0 {
		return found, nil
	}
	var mu sync.Mutex
	_, err := db.Check(ctx, mvccdb.CheckOptions{SkipTrailer: true, Watch: func(b *mvccdb.Batch) {
		mu.Lock()
		defer mu.Unlock()
		for _, r := range b.Records {
			found.Values = slices.DeleteFunc(found.Values, func(v mvccdb.ZeroedValue) bool { return v.Revision < r.Rev.Main && bytes.Equal(v.Key, r.Key) })
		}
	}})
	return found, err
}

// judgeZeros records which values are destroyed. previous is the last backup of the same history, or nil.
func (s *Saved) judgeZeros(previous *repository.Manifest) {
	if s.zeroed == nil {
		return
	}
	m, before, intact := s.Manifest, &repository.Zeros{}, ""
	if previous != nil {
		intact = previous.Name
	}
	if previous != nil && previous.Zeros != nil {
		before = previous.Zeros
	}
	found := &repository.Zeros{Complete: s.zeroed.IsComplete}
	m.Zeros, s.destroyedKey = found, nil
	for _, v := range s.zeroed.Values {
		known := slices.IndexFunc(before.Destroyed, hasRevision(v.Revision))
		hadNoZeros := before.Complete && v.Revision <= previous.EarliestRevision() && !slices.Contains(before.Own, v.Revision)
		switch {
		case !v.IsImpossible && !hadNoZeros && known < 0:
			found.Own = append(found.Own, v.Revision)
			continue
		case known < 0 || !before.Destroyed[known].IsOpen():
			found.Destroyed = append(found.Destroyed, timeline.DestroyedValue{Revision: v.Revision, IntactIn: intact})
		default:
			found.Destroyed = append(found.Destroyed, timeline.DestroyedValue{Revision: v.Revision, IntactIn: before.Destroyed[known].IntactIn})
		}
		if s.destroyedKey == nil {
			s.destroyedKey = v.Key
		}
	}
	for _, v := range before.Destroyed {
		if v.IsOpen() {
			v.RepairedAt = m.CreatedAt
		}
		if !slices.ContainsFunc(found.Destroyed, hasRevision(v.Revision)) && m.CreatedAt.Sub(v.RepairedAt) < timeline.Grace {
			found.Destroyed = append(found.Destroyed, v)
		}
	}
	if len(found.Own) > maxListed {
		found.Own, found.Complete = nil, false
	}
	found.Destroyed = found.Destroyed[:min(len(found.Destroyed), maxListed)]
}

func hasRevision(revision int64) func(timeline.DestroyedValue) bool {
	return func(v timeline.DestroyedValue) bool { return v.Revision == revision }
}

// previousOf returns the last good backup among the newest ones that has the history of the new one, or nil.
func (s *Saved) previousOf(all []*repository.Backup) *repository.Manifest {
	_, own := s.timelineAfter(all)
	for _, b := range slices.Backward(all) {
		if b.Good() && own.History().Has(b.Lineage) {
			return &b.Manifest
		}
	}
	return nil
}

// CheckValues returns a *repository.DestroyedError, with the key, if the snapshot has a destroyed value.
func (s *Saved) CheckValues() error {
	e := s.Manifest.Destroyed()
	if e == nil {
		return nil
	}
	e.Key = s.destroyedKey
	return e
}
