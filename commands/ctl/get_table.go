package ctl

import (
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// valueWidth is the width of a value in a table, in characters.
const valueWidth = 40

// wantsTable reports whether the format is table or wide.
func (t *tree) wantsTable() bool {
	return t.Format == output.Table || t.Global.WriteOut == string(output.Wide)
}

// tableRange shows one row for each key. It keeps the rows until the end, because all of them decide the widths.
type tableRange struct {
	t        *tree
	keysOnly bool
	rows     [][]string
}

func (*tableRange) begin(*pb.RangeResponse) {}

func (r *tableRange) pair(kv *mvccpb.KeyValue) {
	value, size, lease := "<Kubernetes object>", output.Bytes(int64(len(kv.GetValue()))), "-"
	if !kube.IsProtobuf(kv.GetValue()) {
		value = beginningOf(kv.GetValue())
	}
	if kv.GetLease() != 0 {
		lease = output.ID(uint64(kv.GetLease()))
	}
	if r.keysOnly { // the server omits the values, and can omit the leases
		value, size, lease = "-", "-", "-"
	}
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	r.rows = append(r.rows, []string{
		output.Printable(string(kv.GetKey())), number(kv.GetModRevision()), number(kv.GetCreateRevision()), number(kv.GetVersion()), size, lease, value,
	})
}

// beginningOf returns the first characters of a value, printable and in one line.
func beginningOf(value []byte) string {
	text := []rune(output.Printable(string(value[:min(len(value), 4*valueWidth+1)])))
	if len(text) > valueWidth {
		text = append(text[:valueWidth-1], '…')
	}
	return string(text)
}

func (r *tableRange) end(*pb.RangeResponse) error {
	if len(r.rows) == 0 {
		return nil
	}
	return r.t.print(result{optional: []string{"created", "lease", "version", "size"}, table: func() ([]string, [][]string) {
		return []string{"key", "revision", "created", "version", "size", "lease", "value"}, r.rows
	}})
}
