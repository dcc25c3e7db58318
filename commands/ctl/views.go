package ctl

import (
	"encoding/hex"
	"fmt"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// A kvView writes key-value pairs in the forms that many results share.
type kvView struct {
	hex       bool
	valueOnly bool
	forPerson bool // the output is read on a terminal, and need not be that of etcdctl
}

func (t *tree) kvView() kvView {
	return kvView{hex: t.Global.Hex, forPerson: t.OutTTY && !t.upstream()}
}

// pair writes a pair as two lines.
func (v kvView) pair(w io.Writer, kv *mvccpb.KeyValue) {
	if !v.valueOnly {
		v.line(w, kv.GetKey())
	}
	v.line(w, kv.GetValue())
}

// briefPair is pair for a value that etcd still has.
func (v kvView) briefPair(w io.Writer, kv *mvccpb.KeyValue) {
	if !v.valueOnly {
		v.line(w, kv.GetKey())
	}
	v.line(w, v.value(kv))
}

// value returns the value of a pair, or a short text for a binary Kubernetes object, whose escaped bytes would fill the screen.
func (v kvView) value(kv *mvccpb.KeyValue) []byte {
	if !v.forPerson || v.hex || v.valueOnly {
		return kv.GetValue()
	}
	if kind := binaryKind(kv.GetValue()); kind != "" {
		return fmt.Appendf(nil, "<%s, %s>", kind, output.Bytes(int64(len(kv.GetValue()))))
	}
	return kv.GetValue()
}

// binaryKind describes a value that is a binary or an encrypted Kubernetes object. It returns "" for other values.
func binaryKind(value []byte) string {
	if kube.IsProtobuf(value) {
		return "Kubernetes object"
	}
	switch s := kube.Classify(value); {
	case s.Format != kube.Encrypted:
		return ""
	case s.Key == "":
		return output.Printable("Kubernetes object, encrypted with " + s.Provider)
	default:
		return output.Printable("Kubernetes object, encrypted with " + s.Provider + " and the key " + s.Key)
	}
}

func (v kvView) line(w io.Writer, b []byte) {
	if v.hex {
		b = hexBytes(b)
	}
	_, _ = w.Write(b)
	_, _ = io.WriteString(w, "\n")
}

// hexBytes writes each byte as \xNN.
func hexBytes(b []byte) []byte {
	out := make([]byte, 0, 4*len(b))
	for i := range b {
		out = append(out, '\\', 'x')
		out = hex.AppendEncode(out, b[i:i+1])
	}
	return out
}

// fields writes a pair as named fields.
func (v kvView) fields(w io.Writer, prefix string, kv *mvccpb.KeyValue) {
	fmt.Fprintf(w, "\"%sKey\" : %q\n", prefix, kv.GetKey())
	fmt.Fprintf(w, "\"%sCreateRevision\" : %d\n", prefix, kv.GetCreateRevision())
	fmt.Fprintf(w, "\"%sModRevision\" : %d\n", prefix, kv.GetModRevision())
	fmt.Fprintf(w, "\"%sVersion\" : %d\n", prefix, kv.GetVersion())
	fmt.Fprintf(w, "\"%sValue\" : %q\n", prefix, kv.GetValue())
	fmt.Fprintf(w, "\"%sLease\" : %s\n", prefix, v.lease(kv.GetLease()))
}

// lease formats a lease ID for the fields format. Upstream prints it with its sign.
func (v kvView) lease(id int64) string {
	if v.hex {
		return fmt.Sprintf("%016x", id)
	}
	return fmt.Sprint(id)
}

// member writes a member's or cluster's id in fields format.
func (v kvView) member(id uint64) string {
	if v.hex {
		return types.ID(id).String()
	}
	return fmt.Sprint(id)
}

// header writes a response's header as named fields. It omits a revision of 0, which
// means that the response has none.
func (v kvView) header(w io.Writer, h *pb.ResponseHeader) {
	fmt.Fprintln(w, `"ClusterID" :`, v.member(h.GetClusterId()))
	fmt.Fprintln(w, `"MemberID" :`, v.member(h.GetMemberId()))
	if h.GetRevision() > 0 {
		fmt.Fprintln(w, `"Revision" :`, h.GetRevision())
	}
	fmt.Fprintln(w, `"RaftTerm" :`, h.GetRaftTerm())
}

// lines returns a view of these lines.
func lines(all ...string) func(io.Writer) {
	return func(w io.Writer) {
		for _, line := range all {
			fmt.Fprintln(w, line)
		}
	}
}

// name returns the name of a user, a role or a key for output. Natively, control
// characters such as newlines are escaped.
func (t *tree) name(s string) string {
	if !t.Dialect.GuardsTerminals() {
		return s
	}
	return output.Printable(s)
}

func (t *tree) names(all []string) []string {
	shown := make([]string, len(all))
	for i, s := range all {
		shown[i] = t.name(s)
	}
	return shown
}
