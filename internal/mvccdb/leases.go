package mvccdb

import (
	"context"
	"slices"

	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/protobuf/proto"
)

// ChoseLease reports whether one of these members has chosen the ID of a lease. etcd never repeats such an ID, but a client can grant
// its own ID again. The ID begins with the last 15 bits of the member's ID (source: etcd's package idutil, and EtcdServer.LeaseGrant).
func ChoseLease(members []uint64, lease int64) bool {
	return slices.ContainsFunc(members, func(member uint64) bool {
		prefix := int64(member & (1<<15 - 1))
		return prefix != 0 && lease>>48 == prefix
	})
}

// LeaseTTLs returns the time to live of each lease in seconds. It omits a lease that cannot be decoded.
func (db *DB) LeaseTTLs(ctx context.Context) (map[int64]int64, error) {
	all, opts := make(map[int64]int64), Options{Buckets: []string{LeaseBucket}, Damage: IgnoreMetaDamage}
	return all, Scan(ctx, db, opts, func(b *Batch) (some [][2]int64, _ error) {
		for _, e := range b.Elements {
			if l := new(leasepb.Lease); proto.Unmarshal(e.RawValue, l) == nil {
				some = append(some, [2]int64{l.GetID(), l.GetTTL()})
			}
		}
		return some, nil
	}, func(some [][2]int64) error {
		for _, l := range some {
			all[l[0]] = l[1]
		}
		return nil
	})
}
