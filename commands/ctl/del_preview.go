package ctl

import (
	"context"
	"fmt"
	"io"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// previewedKeys is the number of keys that del --dry-run names.
const previewedKeys = 10

// previewDel shows what a deletion would remove. withValues reads all keys and their values, as --prev-kv does.
func (t *tree) previewDel(ctx context.Context, del clientv3.Op, withValues, mayMeanList bool) error {
	opts := []clientv3.OpOption{clientv3.WithRange(string(del.RangeBytes()))}
	if !withValues {
		opts = append(opts, clientv3.WithKeysOnly(), clientv3.WithLimit(previewedKeys))
	}
	return t.request(ctx, func(ctx context.Context, client *clientv3.Client) error {
		found, err := client.Get(ctx, string(del.KeyBytes()), opts...)
		if err != nil {
			return err
		}
		question, err := t.delQuestion(ctx, client, del, mayMeanList)
		if err != nil {
			return err
		}
		question = strings.TrimSuffix(question, "?")
		if question != "" {
			defer t.Note("without --dry-run, this requires a confirmation or --yes: %s", question)
		}
		return t.print(t.delPreview(found, withValues, question))
	})
}

// delPreview has the fields of a real deletion, but its text cannot be mistaken for one.
func (t *tree) delPreview(found *clientv3.GetResponse, withValues bool, question string) result {
	resp := &pb.DeleteRangeResponse{Header: found.Header, Deleted: found.Count}
	if withValues {
		resp.PrevKvs = found.Kvs
	}
	r := t.delResult(resp)
	r.routine = false
	r.json = struct {
		*pb.DeleteRangeResponse
		Deleted      int64  `json:"deleted"` // also if it is 0
		DryRun       bool   `json:"dryRun"`
		Confirmation string `json:"confirmation,omitempty"` // what a real run asks
	}{resp, found.Count, true, question}
	r.simple = func(w io.Writer) {
		for _, kv := range found.Kvs {
			if withValues {
				t.kvView().pair(w, kv)
			} else {
				fmt.Fprintln(w, output.Printable(kube.ShownKey(kv.Key)))
			}
		}
		if more := int(found.Count) - len(found.Kvs); more > 0 {
			fmt.Fprintf(w, "and %d more\n", more)
		}
		fmt.Fprintf(w, "Would delete %s\n", output.Count(int(found.Count), "key"))
	}
	return r
}
