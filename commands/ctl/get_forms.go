package ctl

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/output"
)

// The writers ignore errors of w: it remembers the first one for its Flush.

// nativeRange writes a key and its value, a line each, or what the options select.
type nativeRange struct {
	w    *bufio.Writer
	view kvView
	opts getOptions
}

func (n *nativeRange) begin(*pb.RangeResponse) {}

func (n *nativeRange) pair(kv *mvccpb.KeyValue) {
	if n.opts.raw {
		_, _ = n.w.Write(kv.GetValue())
		return
	}
	if !n.opts.valueOnly {
		n.item(kv.GetKey())
	}
	if !n.opts.keysOnly {
		n.item(n.view.value(kv))
	}
}

func (n *nativeRange) item(b []byte) {
	if !n.opts.null {
		n.view.line(n.w, b)
		return
	}
	if n.view.hex {
		b = hexBytes(b)
	}
	_, _ = n.w.Write(b)
	_ = n.w.WriteByte(0)
}

func (n *nativeRange) end(head *pb.RangeResponse) error {
	if n.opts.countOnly {
		fmt.Fprintln(n.w, head.GetCount())
	}
	return nil
}

// fieldsRange writes named fields.
type fieldsRange struct {
	w    *bufio.Writer
	view kvView
}

func (f *fieldsRange) begin(head *pb.RangeResponse) { f.view.header(f.w, head.GetHeader()) }
func (f *fieldsRange) pair(kv *mvccpb.KeyValue)     { f.view.fields(f.w, "", kv) }

func (f *fieldsRange) end(head *pb.RangeResponse) error {
	f.view.getFieldsEnd(f.w, head)
	return nil
}

// protoRange writes the encoded response: its fields in ascending order, as one
// message would be.
type protoRange struct {
	w   *bufio.Writer
	buf []byte
}

func (p *protoRange) begin(head *pb.RangeResponse) {
	if head.GetHeader() != nil {
		p.message(1, head.GetHeader())
	}
}

func (p *protoRange) pair(kv *mvccpb.KeyValue) { p.message(2, kv) }

func (p *protoRange) message(number protowire.Number, m proto.Message) {
	p.buf = protowire.AppendTag(p.buf[:0], number, protowire.BytesType)
	p.buf = protowire.AppendVarint(p.buf, uint64(proto.Size(m)))
	p.buf, _ = proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(p.buf, m)
	_, _ = p.w.Write(p.buf)
}

func (p *protoRange) end(head *pb.RangeResponse) error {
	rest, _ := proto.Marshal(&pb.RangeResponse{More: head.GetMore(), Count: head.GetCount()})
	_, _ = p.w.Write(rest)
	return nil
}

// appendFields appends the fields of a pair as encoding/json encodes them, with the lease in hexadecimal too, and text
// where it is asked for. appendName appends what comes before a value.
func appendFields(b []byte, kv *mvccpb.KeyValue, text bool, appendName func(b []byte, name string) []byte) []byte {
	if len(kv.GetKey()) > 0 {
		b = appendBytes(b, "key", kv.GetKey(), text, appendName)
	}
	for _, n := range []struct {
		name  string
		value int64
	}{{"create_revision", kv.GetCreateRevision()}, {"mod_revision", kv.GetModRevision()}, {"version", kv.GetVersion()}} {
		if n.value != 0 {
			b = strconv.AppendInt(appendName(b, n.name), n.value, 10)
		}
	}
	if len(kv.GetValue()) > 0 {
		b = appendBytes(b, "value", kv.GetValue(), text, appendName)
	}
	if kv.GetLease() != 0 {
		b = strconv.AppendInt(appendName(b, "lease"), kv.GetLease(), 10)
		b = append(appendName(b, "lease_hex"), '"')
		b = append(append(b, output.ID(uint64(kv.GetLease()))...), '"')
	}
	return b
}

func appendJSONName(b []byte, name string) []byte {
	if b[len(b)-1] != '{' {
		b = append(b, ',')
	}
	b = append(append(b, '"'), name...)
	return append(b, `":`...)
}

func appendYAMLName(b []byte, name string) []byte {
	if b[len(b)-1] != ' ' { // the first field follows the dash
		b = append(b, "\n  "...)
	}
	return append(append(b, name...), ": "...)
}

func appendBytes(b []byte, name string, value []byte, text bool, appendName func([]byte, string) []byte) []byte {
	b = append(appendName(b, name), '"')
	b = append(base64.StdEncoding.AppendEncode(b, value), '"')
	if !text || !utf8.Valid(value) {
		return b
	}
	quoted, _ := json.Marshal(string(value))
	return append(appendName(b, name+"_text"), quoted...)
}

// nativeJSONRange also writes IDs in hexadecimal, and the fields that are zero. It writes one line, or
// on a terminal one line for each pair.
type nativeJSONRange struct {
	w        *bufio.Writer
	text     bool
	indented bool
	buf      []byte
	pairs    int
}

// broken returns text with line breaks and indents on a terminal, and without them elsewhere.
func (j *nativeJSONRange) broken(text string) string {
	if j.indented {
		return text
	}
	return strings.Join(strings.Fields(text), "")
}

func (j *nativeJSONRange) begin(head *pb.RangeResponse) {
	header, _ := withHexIDs(head.GetHeader())
	_, _ = io.WriteString(j.w, j.broken("{\n  \"header\": "))
	_, _ = j.w.Write(header)
	_, _ = io.WriteString(j.w, j.broken(",\n  \"kvs\": ["))
}

func (j *nativeJSONRange) pair(kv *mvccpb.KeyValue) {
	j.buf = j.buf[:0]
	if j.pairs > 0 {
		j.buf = append(j.buf, ',')
	}
	if j.indented {
		j.buf = append(j.buf, "\n    "...)
	}
	j.pairs++
	j.buf = append(appendFields(append(j.buf, '{'), kv, j.text, appendJSONName), '}')
	_, _ = j.w.Write(j.buf)
}

func (j *nativeJSONRange) end(head *pb.RangeResponse) error {
	if j.pairs > 0 {
		_, _ = io.WriteString(j.w, j.broken("\n  "))
	}
	fmt.Fprintf(j.w, j.broken("],\n  \"more\": %t,\n  \"count\": %d\n}")+"\n", head.GetMore(), head.GetCount())
	return nil
}

// yamlRange writes a document with a flow mapping for each pair.
type yamlRange struct {
	w     *bufio.Writer
	text  bool
	buf   []byte
	pairs int
}

func (y *yamlRange) begin(head *pb.RangeResponse) {
	ids, _ := withHexIDs(struct {
		Header *pb.ResponseHeader `json:"header"`
	}{head.GetHeader()})
	header, _ := output.MarshalYAML(ids)
	_, _ = y.w.Write(header)
	_, _ = io.WriteString(y.w, "kvs:")
}

func (y *yamlRange) pair(kv *mvccpb.KeyValue) {
	y.pairs++
	y.buf = appendFields(append(y.buf[:0], "\n- "...), kv, y.text, appendYAMLName) // a value in JSON is YAML, apart from some characters
	if y.text {
		y.buf = output.EscapeForYAML(y.buf)
	}
	_, _ = y.w.Write(y.buf)
}

func (y *yamlRange) end(head *pb.RangeResponse) error {
	if y.pairs == 0 {
		_, _ = io.WriteString(y.w, " []")
	}
	fmt.Fprintf(y.w, "\nmore: %t\ncount: %d\n", head.GetMore(), head.GetCount())
	return nil
}
