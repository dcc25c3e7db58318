package ctl

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/output"
)

func TestIDsAreRepeatedInHex(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"cluster_id":14841639068965178418,"x":1}`: `{"cluster_id":14841639068965178418,"cluster_id_hex":"cdf818194e3a8c32","x":1}`,
		`[{"kv":{"lease":-5}}]`:                     `[{"kv":{"lease":-5,"lease_hex":"fffffffffffffffb"}}]`,
		`{"a":"\\","id":1}`:                         `{"a":"\\","id":1,"id_hex":"0000000000000001"}`,
		`{"a":"\"id\":1","b\"id":2,"c":["id",3]}`:   `{"a":"\"id\":1","b\"id":2,"c":["id",3]}`,
		`{"id":"text","ID":null,"leader":false}`:    `{"id":"text","ID":null,"leader":false}`,
	} {
		if got, err := withHexIDs(json.RawMessage(text)); err != nil || string(got) != want {
			t.Errorf("got %s (%v), want %s", got, err, want)
		}
	}
}

// FuzzHexIDs shows that ids are added to whatever JSON there is without losing any of it.
func FuzzHexIDs(f *testing.F) {
	f.Add(`{"header":{"cluster_id":14841639068965178418,"x":[1,{"lease":-5}]}}`)
	f.Add(`{"id":1.5e3, "":"\\\"id\":1"}`)
	f.Fuzz(func(t *testing.T, text string) {
		if !json.Valid([]byte(text)) {
			t.Skip("not JSON")
		}
		got, err := withHexIDs(json.RawMessage(text))
		if err != nil || !reflect.DeepEqual(withoutHexIDs(t, got), withoutHexIDs(t, []byte(text))) {
			t.Errorf("%s became %s (%v)", text, got, err)
		}
	})
}

// withoutHexIDs parses JSON, and removes the fields that withHexIDs adds.
func withoutHexIDs(t *testing.T, text []byte) (parsed any) {
	t.Helper()
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	if err := dec.Decode(&parsed); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	var remove func(any)
	remove = func(v any) {
		switch v := v.(type) {
		case []any:
			for _, item := range v {
				remove(item)
			}
		case map[string]any:
			for name, value := range v {
				if strings.HasSuffix(name, "_hex") {
					delete(v, name)
				}
				remove(value)
			}
		}
	}
	remove(parsed)
	return parsed
}

// Output that is parsed and encoded again needs dozens of allocations for each key.
func TestJSONIsEncodedOnce(t *testing.T) {
	const keys = 1000
	ranged, watched := &pb.RangeResponse{}, clientv3.WatchResponse{Header: &pb.ResponseHeader{}}
	for range keys {
		kv := &mvccpb.KeyValue{Key: []byte("key"), Value: []byte("value"), ModRevision: 2}
		ranged.Kvs, watched.Events = append(ranged.Kvs, kv), append(watched.Events, &clientv3.Event{Kv: kv})
	}
	tr := testTree(cli.Native, "")
	tr.Format = output.JSON
	for name, run := range map[string]func() error{
		"watch": func() error { return (&watchView{t: tr}).print(watched) },
		"del":   func() error { return tr.print(tr.delResult(&pb.DeleteRangeResponse{PrevKvs: ranged.Kvs})) },
		"get":   func() error { show(t, output.JSON, getOptions{}, ranged); return nil },
	} {
		allocations := testing.AllocsPerRun(3, func() {
			if err := run(); err != nil {
				t.Fatal(err)
			}
		})
		if allocations > keys/2 {
			t.Errorf("%s needs %.0f allocations for %d keys", name, allocations, keys)
		}
	}
}
