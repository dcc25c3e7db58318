package kube

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// objectList prints objects as YAML or JSON while they arrive: one object as it is,
// several as a List, as kubectl does.
type objectList struct {
	w       *bufio.Writer
	format  listFormat
	written int
	decoder *objects.Decoder
	shown   ShownFields
	watch   *objectWatch // may be nil
	skip    func(error)  // for a value that cannot be read
}

// listFormat is how a list is written.
type listFormat struct {
	object                    func(*objects.Object) ([]byte, error)
	head, between, end, empty string // the text around the objects; empty replaces a list without any
}

func newObjectList(a *app.App, single bool) *objectList {
	l := &objectList{w: bufio.NewWriter(a.Stream()), decoder: objects.NewDecoder()}
	switch {
	case a.Format == output.YAML && single:
		l.format = listFormat{object: func(o *objects.Object) ([]byte, error) { return output.MarshalYAML(o.Fields) }}
	case a.Format == output.YAML:
		head := "apiVersion: v1\nkind: List\nitems:"
		l.format = listFormat{
			object: func(o *objects.Object) ([]byte, error) { return output.MarshalYAML([]any{o.Fields}) },
			head:   head + "\n", empty: head + " []\n",
		}
	case single:
		l.format = listFormat{object: indentedObject(""), end: "\n"}
	default:
		head := "{\n    \"apiVersion\": \"v1\",\n    \"kind\": \"List\",\n    \"items\": ["
		l.format = listFormat{indentedObject("        "), head + "\n        ", ",\n        ", "\n    ]\n}\n", head + "]\n}\n"}
	}
	return l
}

// newObjectStream returns a list without an end, in which each object is a document.
func newObjectStream(a *app.App, watch *objectWatch) *objectList {
	l := newObjectList(a, true)
	l.watch, l.format.between = watch, "---\n"
	if a.Format == output.JSON {
		l.format = listFormat{object: func(o *objects.Object) ([]byte, error) {
			text, err := indentedJSON(o.Fields, "")
			return append(text, '\n'), err
		}}
	}
	return l
}

// indentedObject returns a function that formats an object as kubectl does. The prefix
// precedes every line but the first.
func indentedObject(prefix string) func(*objects.Object) ([]byte, error) {
	return func(o *objects.Object) ([]byte, error) { return indentedJSON(o.Fields, prefix) }
}

func indentedJSON(fields objects.Fields, prefix string) ([]byte, error) {
	text, err := fields.MarshalJSON()
	if err != nil {
		return nil, err
	}
	var indented bytes.Buffer
	err = json.Indent(&indented, text, prefix, "    ")
	return indented.Bytes(), err
}

func (l *objectList) Add(i *objects.Item) error {
	o, err := i.Decode(l.decoder)
	if err != nil {
		l.skip(err)
		return nil
	}
	l.shown.Apply(o)
	l.watch.wrap(o)
	text, err := l.format.object(o)
	if err != nil { // such as a number that JSON cannot have
		l.skip(fmt.Errorf("print %s/%s: %w", i.GroupResource(), i.ShownName(), err))
		return nil
	}
	return l.write(text)
}

// write adds the text of an object.
func (l *objectList) write(text []byte) error {
	lead := l.format.between
	if l.written == 0 {
		lead = l.format.head
	}
	l.written++
	_, _ = l.w.WriteString(lead) // the writer keeps its first error
	_, err := l.w.Write(text)
	return err
}

func (l *objectList) End() error {
	end := l.format.end
	if l.written == 0 {
		end = l.format.empty
	}
	_, _ = l.w.WriteString(end)
	return l.w.Flush()
}
