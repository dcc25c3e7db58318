package ctl

import (
	"slices"
	"strconv"
	"unicode/utf8"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// valueWidth is the width of a value in a table, in characters. The format wide shows all of it.
const valueWidth = 40

// wantsTable reports whether the format is table or wide.
func (t *tree) wantsTable() bool {
	return t.Format == output.Table || t.Global.WriteOut == string(output.Wide)
}

// tableRange shows one row for each key. It keeps the rows until the end, because all of them decide the widths.
type tableRange struct {
	t         *tree
	keysOnly  bool
	hasValues bool // other than binary Kubernetes objects
	rows      [][]string
}

func (*tableRange) begin(*pb.RangeResponse) {}

func (r *tableRange) pair(kv *mvccpb.KeyValue) {
	value, lease := "<Kubernetes object>", "-"
	switch {
	case r.t.Global.Hex || binaryKind(kv.GetValue()) == "":
		value, r.hasValues = r.valueText(kv.GetValue()), true
	case !kube.IsProtobuf(kv.GetValue()):
		value, r.hasValues = "<encrypted Kubernetes object>", true
	}
	if kv.GetLease() != 0 {
		lease = output.ID(uint64(kv.GetLease()))
	}
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	r.rows = append(r.rows, []string{
		r.text(kv.GetKey()), number(kv.GetModRevision()), number(kv.GetCreateRevision()), number(kv.GetVersion()),
		output.Bytes(int64(len(kv.GetValue()))), lease, value,
	})
}

// valueText returns a value as its cell shows it.
func (r *tableRange) valueText(value []byte) string {
	const enough = utf8.UTFMax * valueWidth // bytes at each end; a value can have megabytes
	if r.t.Wide() {
		return r.text(value)
	}
	if len(value) > 2*enough {
		value = slices.Concat(value[:enough], value[len(value)-enough:])
	}
	return output.Abridge(r.text(value), valueWidth)
}

// text returns a key or a value in one printable line.
func (r *tableRange) text(b []byte) string {
	if r.t.Global.Hex {
		return string(hexBytes(b))
	}
	return output.Printable(string(b))
}

func (r *tableRange) end(*pb.RangeResponse) error {
	header := []string{"key", "revision", "created", "version", "size", "lease", "value"}
	switch {
	case len(r.rows) == 0:
		return nil
	case r.keysOnly: // the server omits the values, and can omit the leases
		header = header[:slices.Index(header, "size")]
	case !r.hasValues:
		header = header[:slices.Index(header, "value")]
	}
	for i := range r.rows {
		r.rows[i] = r.rows[i][:len(header)]
	}
	return r.t.print(result{optional: []string{"created", "lease", "version", "size"}, table: func() ([]string, [][]string) { return header, r.rows }})
}
