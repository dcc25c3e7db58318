package ctl

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/output"
)

// A result is one response in all its output formats. A nil field is a format that
// upstream does not support.
type result struct {
	json           any  // as upstream encodes it; natively ids in hex come beside the numbers
	hexJSON        any  // json with --hex, if it differs in upstream
	native         any  // json and yaml natively, if not json with IDs in hex
	exact          bool // simple and fields show stored bytes as they are
	proto          proto.Message
	simple, fields func(io.Writer)
	table          func() (header []string, rows [][]string)
	routine        bool              // a success without news, which --quiet hides natively
	optional       []string          // columns that a narrow terminal omits natively, the least important first
	shared         map[string]string // see output.Result
	empty          string            // note shown in place of an empty list; see ifEmpty
}

// print shows r on standard output in the format asked for.
func (t *tree) print(r result) error {
	if r.empty != "" && t.explainsEmpty() {
		t.Note("%s", r.empty)
		return nil
	}
	if !t.upstream() && t.Color() {
		return t.printTo(t.Out, r) // colours bypass the guard of the terminal, so nothing may wait in a buffer
	}
	out := bufio.NewWriter(t.Out)
	if err := t.printTo(out, r); err != nil {
		return err
	}
	return out.Flush()
}

func (t *tree) printTo(w io.Writer, r result) error {
	if t.upstream() {
		return t.printUpstream(w, r)
	}
	native := t.native(r)
	if native.JSON == nil && r.json != nil && (t.Format == output.JSON || t.Format == output.YAML) {
		withIDs, err := withHexIDs(r.json)
		if err != nil {
			return err
		}
		native.JSON = withIDs
	}
	return t.PrintTo(w, native)
}

// ifEmpty returns note if a list has no items.
func ifEmpty(items int, note string) string {
	if items > 0 {
		return ""
	}
	return note
}

// explainsEmpty reports whether an empty result gets a note, because a person reads it.
func (t *tree) explainsEmpty() bool {
	return !t.upstream() && t.OutTTY && (t.Format == output.Simple || t.Format == output.Table)
}

// forScripts reports whether the output must have the form of etcdctl, which scripts take apart.
func (t *tree) forScripts() bool { return t.upstream() || (!t.OutTTY && !t.Wide() && !t.Selects()) }

// shownID returns the ID of a member or a cluster with 16 digits, or in the format of etcdctl for its scripts.
func (t *tree) shownID(upstream string, id uint64) string {
	if t.forScripts() {
		return fmt.Sprintf(upstream, id)
	}
	return output.ID(id)
}

// native returns the forms of r in the etcdkit tree. A result with optional columns is a
// table for a person, and the lines of etcdctl for a script.
func (t *tree) native(r result) output.Result {
	native := output.Result{
		Proto: r.proto, Simple: r.simple, Fields: r.fields, JSON: r.native, Routine: r.routine, Exact: r.exact,
		Table: r.table, Optional: r.optional, Shared: r.shared,
	}
	if r.optional != nil && !t.forScripts() {
		native.Simple = nil
	}
	return native
}

// printUpstream writes the same bytes as etcdctl. An unsupported format is an error
// only here, after the request.
func (t *tree) printUpstream(w io.Writer, r result) error {
	form := output.Result{Proto: r.proto}
	switch t.Format {
	case output.JSON:
		if t.Global.Hex && r.hexJSON != nil {
			return compactJSON(w, r.hexJSON)
		}
		if r.json != nil {
			return compactJSON(w, r.json)
		}
	case output.Simple:
		form.Simple = r.simple
	case output.Fields:
		form.Fields = r.fields
	case output.Table:
		form.Table = r.table
	}
	err := t.Format.Print(w, form)
	if missing, ok := errors.AsType[*output.MissingError](err); ok {
		return codedf(exitBadFeature, "%s not supported as output format", missing.Format)
	}
	return err
}

func compactJSON(w io.Writer, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("print json: %w", err)
	}
	_, err = w.Write(append(b, '\n'))
	return err
}
