package rescue_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"
)

func TestTheOracleExcusesOnlyStaleBlocks(t *testing.T) {
	t.Parallel()
	const (
		key, source     = "/long", "m0"
		revision, entry = 2, 7
		torn            = 3 // the first overflow page of the value
	)
	want := &mvccpb.KeyValue{Key: []byte(key), Value: []byte(longValueOf("true")), CreateRevision: revision, ModRevision: revision, Version: 1}
	name := string(binary.BigEndian.AppendUint64(nil, revision)) + "_\x00\x00\x00\x00\x00\x00\x00\x00"
	intact := appendRuinLeaf(make([]byte, 2*pageSize), tables{"key": {name: must(proto.Marshal(want))(t)}}, []string{name})
	with := func(page int, block []byte) []byte {
		db := slices.Clone(intact)
		copy(db[page*pageSize:], block)
		return db
	}
	old, other, zeros := bytes.Repeat([]byte("o"), pageSize), bytes.Repeat([]byte("x"), pageSize), make([]byte, pageSize)
	stale, zeroed, padded := with(torn, old), with(torn, zeros), with(torn, slices.Concat(old[:100], zeros[100:]))
	changed := with(torn, slices.Concat(other[:1], old[1:]))
	for _, c := range []struct {
		name                   string
		earlier, mixed, result []byte // databases
		isInWAL, isExcused     bool
	}{
		{name: "the true value", earlier: stale, mixed: stale, result: intact, isExcused: true},
		{name: "a stale block", earlier: stale, mixed: stale, result: stale, isExcused: true},
		{name: "a stale block of a write that the WAL has", earlier: stale, mixed: stale, result: stale, isInWAL: true},
		{name: "a stale block of zeros", earlier: zeroed, mixed: zeroed, result: zeroed},
		{name: "a stale block that ends with zeros", earlier: padded, mixed: padded, result: padded},
		{name: "zeros that the source lacks", earlier: stale, mixed: stale, result: zeroed},
		{name: "other bytes that the source lacks", earlier: stale, mixed: stale, result: with(torn, other)},
		{name: "a stale block that the source lacks", earlier: stale, mixed: intact, result: stale},
		{name: "a stale block with one changed byte", earlier: stale, mixed: changed, result: changed},
		{name: "a stale block from another offset", earlier: with(torn+1, old), mixed: stale, result: stale},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			tr := newTraces()
			tr.inWAL[entry] = c.isInWAL
			j := judge{
				film: &film{ledger: []*clientv3.Event{{Kv: want}}, entries: map[int64]uint64{revision: entry}},
				t:    t, end: revision, read: map[string]traces{source: tr},
				mixtures: map[string]mixture{source: {blocksOf(c.mixed), []blocks{blocksOf(c.earlier), blocksOf(intact)}}},
			}
			got := proto.CloneOf(want)
			got.Value = nil
			eachStored(c.result, func(r storedRecord) { got.Value = r.value })
			if len(got.Value) != len(want.Value) {
				t.Fatalf("the result has a value of %d bytes, want %d", len(got.Value), len(want.Value))
			}
			untrue := j.untruth(revision, content{keys: map[string]*mvccpb.KeyValue{key: got}}, source)
			if (untrue == "") != c.isExcused {
				t.Errorf("the oracle says %q, want excused %t", untrue, c.isExcused)
			}
		})
	}
}
