package rescue

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"

	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile/repack"
)

// buckets contains the elements of the small buckets of a database, by bucket and key.
type buckets map[string]map[string][]byte

// readBuckets takes each small bucket from the newest tree in which it is whole, or else what is left of it.
func (s *salvage) readBuckets(ctx context.Context) error {
	var trees []*mvccdb.DB
	for _, f := range s.files {
		trees = slices.Concat(trees, f.Trees, f.found)
	}
	lost := map[string]bool{}
	for _, name := range []string{mvccdb.AuthBucket, mvccdb.UsersBucket, mvccdb.RolesBucket, mvccdb.LeaseBucket, mvccdb.ClusterBucket} {
		s.buckets[name] = map[string][]byte{}
		lost[name] = true
		for i, tree := range trees {
			intact, isWhole, err := intactElements(ctx, tree, name)
			if err != nil {
				return err
			}
			if isWhole || len(s.buckets[name]) == 0 {
				s.buckets[name] = intact
				lost[name] = !isWhole || i > 0
			}
			if isWhole {
				break
			}
		}
	}
	auth, enabled := s.buckets[mvccdb.AuthBucket], string(schema.AuthEnabledKeyName)
	hasRoot := s.buckets[mvccdb.UsersBucket]["root"] != nil
	switch {
	case bytes.Equal(auth[enabled], []byte{1}) && !hasRoot:
		delete(auth, enabled)
		s.reason("AUTHENTICATION IS OFF in the result, because the user root is lost; add the users, and enable it again")
	case len(auth) == 0:
		s.reason("users, roles and whether authentication was on are lost; AUTHENTICATION IS OFF in the result, unless the WAL enables it")
	case lost[mvccdb.AuthBucket] || lost[mvccdb.UsersBucket] || lost[mvccdb.RolesBucket]:
		s.reason("users and roles may be missing or outdated; check them after the restore")
	}
	return nil
}

// readBucket returns copies of the intact elements of a small bucket, and whether these are all.
func readBucket(ctx context.Context, tree *mvccdb.DB, name string) (all []mvccdb.Element, isWhole bool, err error) {
	exists, isDamaged := false, false
	opts := mvccdb.Options{Buckets: []string{name}, Workers: 1, Warning: func(*mvccdb.Damage) { isDamaged = true }}
	opts.Damage = func(*mvccdb.Damage) error {
		isDamaged = true
		return nil
	}
	err = mvccdb.Scan(ctx, tree, opts, func(b *mvccdb.Batch) (struct{}, error) {
		exists = true
		for _, e := range b.Elements {
			e.RawKey, e.RawValue = bytes.Clone(e.RawKey), bytes.Clone(e.RawValue)
			all = append(all, e)
		}
		return struct{}{}, nil
	}, func(struct{}) error { return nil })
	return all, exists && !isDamaged, err
}

// intactElements returns the elements of a small bucket that etcd can decode, and whether these are all.
func intactElements(ctx context.Context, tree *mvccdb.DB, name string) (map[string][]byte, bool, error) {
	elements, isWhole, err := readBucket(ctx, tree, name)
	intact := map[string][]byte{}
	for _, e := range elements {
		if mvccdb.CheckElement(name, e) == nil {
			intact[string(e.RawKey)] = e.RawValue
		}
	}
	return intact, isWhole && len(intact) == len(elements), err
}

func leaseKey(id int64) string { return string(binary.BigEndian.AppendUint64(nil, uint64(id))) }

func (b buckets) hasLease(id int64) bool { return b[mvccdb.LeaseBucket][leaseKey(id)] != nil }

func (b buckets) addLease(id, ttl int64) {
	b[mvccdb.LeaseBucket][leaseKey(id)], _ = proto.Marshal(&leasepb.Lease{ID: id, TTL: ttl}) // never fails
}

// emptyBuckets returns the buckets of a new member.
func emptyBuckets() (all []repack.Bucket) {
	for _, name := range slices.Sorted(slices.Values(mvccdb.BucketNames())) {
		all = append(all, repack.Bucket{Name: name, Elements: func(func(key, value []byte) bool) {}})
	}
	return all
}
