package ctl

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// getResult is for responses that are in memory as a whole.
func (v kvView) getResult(r *pb.RangeResponse) result {
	return result{
		json: r, proto: r,
		simple: func(w io.Writer) { v.getSimple(w, r) },
		exact:  true,
		fields: func(w io.Writer) { v.getFields(w, r) },
	}
}

func (v kvView) getSimple(w io.Writer, r *pb.RangeResponse) {
	for _, kv := range r.GetKvs() {
		v.briefPair(w, kv)
	}
}

func (v kvView) getFields(w io.Writer, r *pb.RangeResponse) {
	v.header(w, r.GetHeader())
	for _, kv := range r.GetKvs() {
		v.fields(w, "", kv)
	}
	v.getFieldsEnd(w, r)
}

func (v kvView) getFieldsEnd(w io.Writer, r *pb.RangeResponse) {
	fmt.Fprintln(w, `"More" :`, r.GetMore())
	fmt.Fprintln(w, `"Count" :`, r.GetCount())
}

// A rangeWriter writes a range piece by piece.
type rangeWriter interface {
	begin(head *pb.RangeResponse)
	pair(kv *mvccpb.KeyValue)
	end(head *pb.RangeResponse) error
}

// getView shows what get reads, as it arrives.
type getView struct {
	out  *bufio.Writer
	form rangeWriter
	head *pb.RangeResponse

	exitMissing bool
	pairsShown  int
	noteMissing func()

	objectKey   []byte // of the first value that is a binary Kubernetes object
	noteObjects func()
}

// errNoKey is the error of --exit-missing.
var errNoKey = cli.Verdict(errors.New("no key matches"))

func newGetView(t *tree, key string, opts getOptions) *getView {
	g := &getView{out: bufio.NewWriterSize(t.Stream(), 64<<10), exitMissing: opts.exitMissing}
	g.form = rangeForm(t, opts, g.out)
	g.noteMissing = func() {
		if !t.explainsEmpty() || opts.countOnly {
			return
		}
		switch _, isResource := kube.FindBuiltIn(key); {
		case isResource:
			t.Note("%v; to list Kubernetes objects, run:%s", errNoKey, hint.Command("etcdkit", "kube", "get", key, "-A"))
		case opts.prefix || opts.fromKey:
			t.Note("%v", errNoKey)
		default:
			t.Note("%v; --prefix matches the beginning of keys", errNoKey)
		}
	}
	g.noteObjects = func() {
		if g.objectKey != nil && t.explainsEmpty() {
			t.Note("Kubernetes stores its objects in a binary format; to read one, run:%s",
				hint.Command("etcdkit", "kube", "get", output.Printable(kube.ShownKey(g.objectKey)), "-o", "yaml"))
		}
	}
	return g
}

// rangeForm returns the writer for the format.
func rangeForm(t *tree, opts getOptions, w *bufio.Writer) rangeWriter {
	if t.wantsTable() {
		return &tableRange{t: t, keysOnly: opts.keysOnly}
	}
	v := t.kvView()
	v.valueOnly = opts.valueOnly
	switch t.Format {
	case output.JSON:
		return &nativeJSONRange{w: w, text: opts.text, indented: output.IsScreen(t.Screen(t.Out))}
	case output.YAML:
		return &yamlRange{w: w, text: opts.text}
	case output.Fields:
		return &fieldsRange{w, v}
	case output.Protobuf:
		return &protoRange{w: w}
	}
	return &nativeRange{w: w, view: v, opts: opts}
}

// sink takes what an etcd.Reader reads.
func (g *getView) sink() etcd.Sink { return etcd.Sink{Head: g.begin, Pairs: g.pairs} }

func (g *getView) begin(head *pb.RangeResponse) error {
	g.head = head
	g.form.begin(head)
	return g.out.Flush()
}

func (g *getView) pairs(kvs []*mvccpb.KeyValue) error {
	g.pairsShown += len(kvs)
	for _, kv := range kvs {
		g.form.pair(kv)
		if g.objectKey == nil && kube.IsProtobuf(kv.GetValue()) {
			g.objectKey = bytes.Clone(kv.GetKey())
		}
	}
	// Flush now, because the next pairs may take a while.
	return g.out.Flush()
}

// end completes the output. After an error, the output stays incomplete.
func (g *getView) end(err error) error {
	if err != nil {
		return err
	}
	if err := g.form.end(g.head); err != nil {
		return err
	}
	if err := g.out.Flush(); err != nil || g.pairsShown > 0 || g.head.GetCount() > 0 {
		g.noteObjects()
		return err
	}
	if g.exitMissing {
		return errNoKey
	}
	g.noteMissing()
	return nil
}

// showWhole shows a response that is in memory as a whole.
func (g *getView) showWhole(r *pb.RangeResponse, err error) error {
	if err != nil {
		return err
	}
	if err := g.begin(r); err != nil {
		return err
	}
	return g.end(g.pairs(r.GetKvs()))
}
