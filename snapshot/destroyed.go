package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// A disk can zero a block inside a value, and no page or checksum shows that. Clients write zeros, too, so only two proofs count:
// the format of the value never has them, or the previous backup had the same revision without them.

const (
	// maxListed limits each list of repository.Zeros. A save finds more values, so that an unlisted one is among them.
	maxListed = mvccdb.MaxZeroed / 2
	// keysPerRequest stays below the limit that etcd has for a transaction.
	keysPerRequest = 32
)

// markReplaced marks the values whose keys were written again or deleted. A stream does not show that, so it asks the member.
// Without an answer, they count as live.
func (c *candidate) markReplaced(ctx context.Context) {
	if c.zeroed == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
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
			kvs := r.GetResponseRange().GetKvs()
			some[i].IsReplaced = len(kvs) != 1 || kvs[0].GetModRevision() != some[i].Revision
		}
	}
}

// markReplacedIn is markReplaced for a snapshot that was examined as a file.
func markReplacedIn(ctx context.Context, db *mvccdb.DB, found *mvccdb.ZeroedValues) error {
	if len(found.Values) == 0 {
		return nil
	}
	var mu sync.Mutex
	_, err := db.Check(ctx, mvccdb.CheckOptions{SkipTrailer: true, Watch: func(b *mvccdb.Batch) {
		mu.Lock()
		defer mu.Unlock()
		for _, r := range b.Records {
			for i := range found.Values {
				if v := &found.Values[i]; v.Revision < r.Rev.Main && bytes.Equal(v.Key, r.Key) {
					v.IsReplaced = true
				}
			}
		}
	}})
	return err
}

// hadNoZeros reports whether a backup proves that it had a value without zeros. Each of its two lists can be incomplete. m can be nil.
func hadNoZeros(m *repository.Manifest, v mvccdb.ZeroedValue) bool {
	if m == nil || m.Zeros == nil {
		return false
	}
	z := m.Zeros
	isOtherValue := z.Complete && !slices.Contains(z.Own, v.Revision)
	isOtherKey := v.CreateRevision < z.Below && !slices.Contains(z.OwnKeys, v.CreateRevision)
	return v.Revision <= m.EarliestRevision() && (isOtherValue || isOtherKey)
}

// judgeZeros records which values are destroyed. previous is the last backup of the same history, or nil.
//
// Zeros are listed even if their value is replaced: the next save may get no answer about that from its member.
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
	found := &repository.Zeros{Complete: s.zeroed.Cut == 0, Below: min(s.zeroed.Below(), m.EarliestRevision()+1)}
	m.Zeros, s.destroyedKey = found, nil
	for _, v := range s.zeroed.Values {
		known := slices.IndexFunc(before.Destroyed, hasRevision(v.Revision))
		switch {
		case !v.IsImpossible && known < 0 && (v.IsReplaced || !hadNoZeros(previous, v)):
			found.Own, found.OwnKeys = append(found.Own, v.Revision), append(found.OwnKeys, v.CreateRevision)
			continue
		case v.IsReplaced:
			continue
		case known < 0 || !before.Destroyed[known].IsOpen():
			found.Destroyed = append(found.Destroyed, timeline.DestroyedValue{Revision: v.Revision, IntactIn: intact})
		default:
			found.Destroyed = append(found.Destroyed, before.Destroyed[known])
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
	found.OwnKeys = slices.Compact(found.OwnKeys)
	if len(found.OwnKeys) > maxListed {
		found.OwnKeys, found.Below = found.OwnKeys[:maxListed], min(found.Below, found.OwnKeys[maxListed])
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

// inheritedDamage stands in for the previous backup in the first save after a restore. It returns a manifest that has only those
// values with zeros which the recent backups of earlier histories and clusters know to be destroyed. Any of them may have been restored.
func (k *keeper) inheritedDamage(ctx context.Context, s *Saved) *repository.Manifest {
	if s.isWriteOnly || s.zeroed == nil || len(s.zeroed.Values) == 0 {
		return nil
	}
	m, zeros := s.Manifest, &repository.Zeros{}
	var all []*repository.Backup
	for _, claim := range append(slices.Clone(m.Continues), timeline.Claim{ClusterID: m.ClusterID}) {
		all = append(all, k.recentLineages(ctx, claim.ClusterID)...)
	}
	for _, b := range slices.Backward(all) {
		for _, v := range b.Facts().Destroyed {
			isBack := slices.ContainsFunc(s.zeroed.Values, func(z mvccdb.ZeroedValue) bool { return z.Revision == v.Revision && !z.IsReplaced })
			if !isBack || slices.ContainsFunc(zeros.Destroyed, hasRevision(v.Revision)) {
				continue
			}
			inherited := timeline.DestroyedValue{Revision: v.Revision, IntactIn: v.IntactIn}
			if cluster := cmp.Or(v.IntactCluster, b.ClusterID); cluster != m.ClusterID && v.IntactIn != "" {
				inherited.IntactCluster = cluster
			}
			zeros.Destroyed = append(zeros.Destroyed, inherited)
		}
	}
	return &repository.Manifest{Zeros: zeros}
}

// CheckValues returns a *repository.DestroyedError, with the key, if the snapshot has a destroyed value, or else if the first
// snapshot of sparingDamage had one.
func (s *Saved) CheckValues() error {
	e := s.Manifest.Destroyed()
	switch {
	case e == nil && s.damage == nil:
		return nil
	case e == nil, s.damage != nil && !s.damage.IsSpared:
		return s.damage
	}
	e.Key = s.destroyedKey
	return e
}

// DamagedMember returns the member that has a destroyed value which another member has intact, or "".
func (s *Saved) DamagedMember() string { return s.damage.Blamed() }

// sparingDamage calls save. If that proves a destroyed value, and another member has the value intact, it saves once more from
// there, so that the newest backup is intact. It returns the last save that has succeeded, with the messages of both.
func (s Source) sparingDamage(ctx context.Context, opts SaveOptions, save func(Source, SaveOptions) (*Saved, error)) (*Saved, error) {
	first, err := save(s, opts)
	if err != nil || first.destroyedKey == nil || len(s.Endpoints) < 2 {
		return first, err
	}
	damage := first.Manifest.Destroyed()
	damage.Key, first.damage = first.destroyedKey, damage
	s.Endpoints = s.findIntact(ctx, first.Manifest.MemberID, damage)
	if len(s.Endpoints) == 0 {
		return first, nil
	}
	opts.RequireQuorum = true
	second, err := save(s, opts)
	if err != nil {
		first.Warnings = append(first.Warnings, fmt.Sprintf("member %s has the value intact, but could not be saved: %v", output.Printable(damage.IntactOn), err))
		return first, nil
	}
	damage.IntactOn, damage.IsSpared = second.Manifest.Member(), true
	second.damage, second.spared = damage, first.Manifest.Name
	second.NewRepository, second.ForeignRepository = first.NewRepository, first.ForeignRepository
	second.Failed, second.Cleaned = append(first.Failed, second.Failed...), append(first.Cleaned, second.Cleaned...)
	second.Warnings, second.Notes = joinMessages(first.Warnings, second.Warnings), joinMessages(first.Notes, second.Notes)
	return second, nil
}

// findIntact returns the endpoints of the reliable members that have a destroyed value without its zeros, and records in damage
// what the members show. saved is the ID of the member that has the damage.
func (s Source) findIntact(ctx context.Context, saved string, damage *repository.DestroyedError) (endpoints []string) {
	members, _, _ := s.candidates(ctx, 0) // none after an error
	defer closeAll(members)               //nolint:errcheck // they were only read
	isShared := false
	for _, c := range members {
		id := output.ID(c.status.Header.GetMemberId())
		if id == saved || !c.isReliable() {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		resp, err := c.client.Get(ctx, string(damage.Key), clientv3.WithSerializable())
		cancel()
		switch {
		case err != nil:
		case len(resp.Kvs) == 1 && mvccdb.HasZeroBlock(resp.Kvs[0].Value):
			isShared = true
		default:
			endpoints, damage.IntactOn = append(endpoints, c.endpoint), cmp.Or(damage.IntactOn, c.name, id)
		}
	}
	damage.IsShared = isShared && len(endpoints) == 0
	return endpoints
}

// joinMessages appends those of the second messages that are new.
func joinMessages(first, second []string) []string {
	return append(first, slices.DeleteFunc(second, func(text string) bool { return slices.Contains(first, text) })...)
}
