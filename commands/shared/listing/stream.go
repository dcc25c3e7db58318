package listing

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Result is a result of many elements that are printed while they are read. Only a
// table needs all of them, to set the widths of its columns.
type Result[T any] struct {
	Each   func(fn func(T) error) error
	Text   func(T) string // for simple output, with escaped control characters; nil for columns
	Header []string
	// Optional are the columns that a narrow terminal omits, the least important first.
	Optional []string
	Row      func(T) []string
	Paint    func(io.Writer, string) // writes the text in colours; may be nil
}

// Print reads the elements and prints them in the selected format.
func (s Result[T]) Print(a *app.App) error {
	if a.Format == output.Table || (a.Format == output.Simple && (s.Text == nil || a.Wide())) {
		return s.table(a)
	}
	w := bufio.NewWriter(a.Stream())
	var err error
	switch a.Format {
	case output.JSON:
		err = s.json(w)
	case output.YAML:
		err = s.Each(func(v T) error {
			b, err := output.MarshalYAML([]T{v})
			if err != nil {
				return err
			}
			_, err = w.Write(b)
			return err
		})
	default:
		err = s.Each(func(v T) error {
			if s.Paint != nil && (a.Color() || a.Width > 0) {
				return a.Print(output.Result{Simple: func(w io.Writer) { s.Paint(w, s.Text(v)+"\n") }})
			}
			_, err := fmt.Fprintln(w, s.Text(v))
			return err
		})
	}
	return errors.Join(err, w.Flush())
}

// json writes an array with one element per line.
func (s Result[T]) json(w io.Writer) error {
	lead := "[" // written with the first element, so an early error leaves the output empty
	err := s.Each(func(v T) error {
		b, err := json.Marshal(v)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(w, "%s\n%s", lead, b)
		lead = ","
		return err
	})
	if err != nil && lead == "[" {
		return err
	}
	end := "\n]\n"
	if lead == "[" {
		end = "[" + end
	}
	_, writeErr := io.WriteString(w, end)
	return errors.Join(err, writeErr)
}

func (s Result[T]) table(a *app.App) error {
	var rows [][]string
	err := s.Each(func(v T) error {
		rows = append(rows, s.Row(v))
		return nil
	})
	if rows == nil { // a header alone says nothing
		return err
	}
	return errors.Join(err, a.Print(output.Result{Table: func() ([]string, [][]string) { return s.Header, rows }, Optional: s.Optional}))
}
