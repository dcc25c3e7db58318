package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Limits for the comparison of a backup with a member.
const (
	witnessBytes = 4 << 20  // bytes of the snapshot that are read
	witnessKeys  = 32       // number of the oldest changes, and of the newest ones
	largeValue   = 16 << 10 // bytes; few larger values are compared
)

// askMember checks whether the member has the data of an earlier backup. It reads the
// newest change of the backup at its revision. If that revision is compacted, it compares
// the keys that have not changed since. The result is unproven for encrypted backups.
func (c *candidate) askMember(ctx context.Context, repo store.Store, b *repository.Backup) (relation, string) {
	return c.askAbout(ctx, repo, b.Key(b.Data), b)
}

// askAbout is askMember for a backup whose data has another store and key.
func (c *candidate) askAbout(ctx context.Context, from store.Store, key string, b *repository.Backup) (relation, string) {
	if b.Encrypted() || b.Problem != "" {
		return unproven, ""
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	oldest, newest, err := readChanges(ctx, from, key, b.LatestRevision())
	if err != nil || len(newest) == 0 {
		return unproven, ""
	}
	return c.askAboutChanges(ctx, newest, oldest)
}

// askAboutChanges asks for the first change at its revision. If that is compacted, it compares all with the current keys.
func (c *candidate) askAboutChanges(ctx context.Context, newest, oldest []*mvccpb.KeyValue) (relation, string) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	last := newest[0]
	resp, err := c.client.Get(ctx, string(last.Key), clientv3.WithRev(last.ModRevision), clientv3.WithSerializable())
	switch {
	case err == nil && len(resp.Kvs) == 1 && sameChange(last, resp.Kvs[0]):
		return same, ""
	case err == nil && (len(resp.Kvs) != 1 || !mayBeZeroed(last, resp.Kvs[0])):
		return another, fmt.Sprintf("revision %d contains a different change", last.ModRevision)
	case err == nil, errors.Is(err, rpctypes.ErrCompacted):
		return c.compareNow(ctx, append(newest, oldest...))
	}
	return unproven, ""
}

// readChanges reads the beginning of a backup's database. It returns the oldest and the
// newest changes in it, both sorted newest first.
func readChanges(ctx context.Context, from store.Store, key string, latest int64) (oldest, newest []*mvccpb.KeyValue, err error) {
	body, _, err := from.Get(ctx, key)
	if err != nil {
		return nil, nil, err
	}
	defer body.Close()
	plain, _, err := codec.Decode(stream.WithContext(ctx, body), nil)
	if err != nil {
		return nil, nil, err
	}
	defer plain.Close()
	head, err := io.ReadAll(io.LimitReader(plain, witnessBytes))
	if err != nil {
		return nil, nil, err
	}
	all := readableChanges(head, latest)
	large := 0
	all = slices.DeleteFunc(all, func(kv *mvccpb.KeyValue) bool {
		if len(kv.Value) > largeValue {
			large++
		}
		return len(kv.Value) > largeValue && large > 4 // keep some, because there may be no smaller ones
	})
	newest = all[:min(len(all), witnessKeys)]
	return slices.Clone(all[max(len(newest), len(all)-witnessKeys):]), slices.Clone(newest), nil
}

// readableChanges returns the changes up to a revision in the beginning of a database, the newest first. A transaction can
// change a key twice, and a read only returns the result. So only the last change counts, unless it is a deletion.
func readableChanges(head []byte, latest int64) (all []*mvccpb.KeyValue) {
	var records []mvccdb.Record
	mvccdb.Sample(head, func(leaf []mvccdb.Record) {
		for _, r := range leaf {
			mayContinue := len(head) == witnessBytes && r.Rev.Main == leaf[len(leaf)-1].Rev.Main // in a page that was not read
			if r.Rev.Main <= latest && !mayContinue {
				records = append(records, r)
			}
		}
	})
	byRevision := func(a, b mvccdb.Record) int {
		return cmp.Or(cmp.Compare(b.Rev.Main, a.Rev.Main), bytes.Compare(a.Key, b.Key))
	}
	slices.SortStableFunc(records, func(a, b mvccdb.Record) int { return cmp.Or(byRevision(a, b), cmp.Compare(b.Rev.Sub, a.Rev.Sub)) })
	for _, r := range slices.CompactFunc(records, func(a, b mvccdb.Record) bool { return byRevision(a, b) == 0 }) {
		if !r.Tombstone {
			all = append(all, changeOf(r))
		}
	}
	return all
}

func changeOf(r mvccdb.Record) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{Key: r.Key, Value: r.Value, CreateRevision: r.CreateRevision, ModRevision: r.ModRevision, Version: r.Version, Lease: r.Lease}
}

// compareNow reads the current state of keys from the member in one transaction, and
// compares those that have not changed since the backup.
func (c *candidate) compareNow(ctx context.Context, changes []*mvccpb.KeyValue) (relation, string) {
	req := &pb.TxnRequest{}
	for _, kv := range changes {
		get := &pb.RangeRequest{Key: kv.Key, Serializable: true}
		req.Success = append(req.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: get}})
	}
	resp, err := pb.NewKVClient(c.client.ActiveConnection()).Txn(ctx, req)
	if err != nil {
		return unproven, ""
	}
	for i, r := range resp.GetResponses() {
		kvs := r.GetResponseRange().GetKvs()
		switch {
		case len(kvs) == 0 || kvs[0].GetModRevision() != changes[i].GetModRevision(): // changed since
		case sameChange(changes[i], kvs[0]):
			return same, ""
		case !mayBeZeroed(changes[i], kvs[0]):
			return another, fmt.Sprintf("revision %d contains a different change", kvs[0].GetModRevision())
		}
	}
	return unproven, ""
}

func sameChange(a, b *mvccpb.KeyValue) bool {
	return sameRevisions(a, b) && bytes.Equal(a.GetValue(), b.GetValue())
}

func sameRevisions(a, b *mvccpb.KeyValue) bool {
	return a.GetCreateRevision() == b.GetCreateRevision() && a.GetModRevision() == b.GetModRevision() && a.GetVersion() == b.GetVersion()
}

// mayBeZeroed reports whether a disk may have caused the difference between two changes. That is no evidence of another history.
func mayBeZeroed(a, b *mvccpb.KeyValue) bool {
	return sameRevisions(a, b) && len(a.GetValue()) == len(b.GetValue()) && (mvccdb.HasZeroBlock(a.GetValue()) || mvccdb.HasZeroBlock(b.GetValue()))
}
