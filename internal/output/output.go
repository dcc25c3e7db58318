// Package output prints results: text and tables for people, JSON and YAML for
// programs. A command provides the forms of its result, and the format selects
// one. The package does not print errors; package app does.
package output

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
)

// Format is a value of --write-out.
type Format string

// The formats of etcdctl, and those that etcdkit adds.
const (
	Simple     Format = "simple"
	Table      Format = "table"
	JSON       Format = "json"
	YAML       Format = "yaml"
	Fields     Format = "fields"
	Protobuf   Format = "protobuf"
	Wide       Format = "wide"         // simple, but tables have all their columns, however narrow the terminal is
	Name       Format = "name"         // one name on each line
	JSONPath   Format = "jsonpath="    // followed by a template
	GoTemplate Format = "go-template=" // followed by a template
)

// Standard are the formats of every native command.
func Standard() []Format { return []Format{Simple, Table, Wide, JSON, YAML} }

// Parse returns the format called name, if it is one of those allowed.
func Parse(name string, allowed []Format) (Format, error) {
	if slices.Contains(allowed, Format(name)) {
		return Format(name), nil
	}
	names := make([]string, len(allowed))
	for i, f := range allowed {
		names[i] = string(f)
		if strings.HasSuffix(names[i], "=") && strings.HasPrefix(name, names[i]) {
			return Format(name), nil // with a template
		}
	}
	return "", fmt.Errorf("invalid output format %q: this command supports %s", name, strings.Join(names, ", "))
}

// Result is one result in all its forms. A form that is nil is not available.
type Result struct {
	JSON   any                                       // what json and yaml encode
	Proto  proto.Message                             // protobuf
	Simple func(io.Writer)                           // words
	Fields func(io.Writer)                           // "Name" : value
	Table  func() (header []string, rows [][]string) // also shown for simple when Simple is nil
	Other  map[Format]func(io.Writer) error          // forms that only this command has

	// Fitted replaces Table on a terminal with this many columns, unless the user has asked for a wide table.
	Fitted func(w io.Writer, columns int)
	// WideOnly lists the columns that a terminal shows only with -o wide. The others should fit 80 columns.
	WideOnly []string
	// Widens adds the WideOnly columns on a terminal that has room for the whole table.
	Widens bool
	// Optional lists the columns of the table that a narrow terminal omits: first numbers that only etcd needs, then
	// addresses, then measurements. Names, states, ages and reasons always remain, because people come for them.
	Optional []string
	// Shared maps the titles of columns to labels. If all rows agree in such a column, a terminal shows its label and value once
	// above the table. States and measurements do not belong here: their columns would come and go from run to run.
	Shared map[string]string
	After  func(io.Writer) // words below the table, in every form for people that has one

	Routine bool // a success without news, whose words a quiet run omits
	Exact   bool // the forms for people show stored bytes, which scripts take as they are
}

// MissingError means that a result is not available in this format.
type MissingError struct{ Format Format }

func (e *MissingError) Error() string { return fmt.Sprintf("this result has no format %q", e.Format) }

// Print writes the result in this format. The error is a *MissingError when the
// result does not have the form, else that of the writer.
func (f Format) Print(w io.Writer, r Result) error {
	if f == Wide {
		f, w = Simple, AllColumns(w)
	}
	out := &sticky{w: w}
	switch other := r.Other[f]; {
	case other != nil:
		return other(w)
	case f == JSON && r.JSON != nil:
		return printJSON(w, r.JSON)
	case f == YAML && r.JSON != nil:
		return printYAML(w, r.JSON)
	case f == Simple && r.Simple != nil:
		r.Simple(out)
	case f == Simple && r.Table != nil:
		r.columns(out)
		r.after(out)
	case f == Table && r.Table != nil:
		return printTable(out, r)
	case f == Table && r.Simple != nil:
		r.Simple(out)
	case f == Fields && r.Fields != nil:
		r.Fields(out)
	case f == Protobuf && r.Proto != nil:
		b, err := proto.Marshal(r.Proto)
		if err != nil {
			return fmt.Errorf("print protobuf: %w", err)
		}
		_, err = w.Write(b)
		return err
	default:
		return &MissingError{f}
	}
	return out.err
}

// printTable draws upstream's box for scripts. A terminal gets the same columns as in all other views.
func printTable(out *sticky, r Result) error {
	if roomOf(out) > 0 {
		r.columns(out)
	} else {
		header, rows := r.Table()
		if err := Box(out, header, rows); err != nil {
			return err
		}
	}
	r.after(out)
	return out.err
}

// columns writes the table, or what replaces it on a terminal.
func (r Result) columns(w io.Writer) {
	if room := tableRoom(w); r.Fitted != nil && room > 0 {
		r.Fitted(w, room)
		return
	}
	header, rows := r.Table()
	header, rows = stateOnce(w, header, rows, r.Shared)
	if !r.Widens || columnsWidth(widths(header, rows)) > tableRoom(w) {
		header, rows = DefaultColumns(w, header, rows, r.WideOnly...)
	}
	Columns(w, header, rows, r.Optional...)
}

// after writes what follows the table.
func (r Result) after(w io.Writer) {
	if r.After != nil {
		r.After(w)
	}
}

// EncodedJSON is a value that is already valid JSON, in one line and without spaces. Unlike a
// json.RawMessage, it is printed without being parsed again.
type EncodedJSON []byte

// MarshalJSON implements json.Marshaler.
func (e EncodedJSON) MarshalJSON() ([]byte, error) { return e, nil }

// printJSON writes one line, so that grep, wc and read work on it, and indents
// it for a person at a terminal.
func printJSON(w io.Writer, v any) error {
	if line, ok := v.(EncodedJSON); ok && !IsScreen(w) {
		if _, err := JSON.Document(w).Write(append(line, '\n')); err != nil {
			return fmt.Errorf("print json: %w", err)
		}
		return nil
	}
	enc := json.NewEncoder(JSON.Document(w))
	enc.SetEscapeHTML(false)
	if IsScreen(w) {
		enc.SetIndent("", "  ")
	}
	if err := enc.Encode(v); err != nil {
		return fmt.Errorf("print json: %w", err)
	}
	return nil
}

func printYAML(w io.Writer, v any) error {
	b, err := MarshalYAML(v)
	if err != nil {
		return fmt.Errorf("print yaml: %w", err)
	}
	_, err = YAML.Document(w).Write(b)
	return err
}

// sticky keeps the first error of a writer, so that views can ignore errors.
type sticky struct {
	w   io.Writer
	err error
}

func (s *sticky) Write(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	var n int
	n, s.err = s.w.Write(p)
	return n, s.err
}
