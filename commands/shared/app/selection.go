package app

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// JSONPathHint says how to select fields of a result.
const JSONPathHint = "to select fields, use -o jsonpath='{.FIELD}' or -o go-template='{{.FIELD}}'; -o json shows all fields"

// selection is the part of a result that a template, -o name or --no-headers asks for.
// The command itself only sees the format json or table.
type selection struct {
	template    output.Template
	templateErr error // template did not fit a result
	nameColumn  string
	onlyRows    bool
}

// PathOf returns the path of cmd without the name of the program.
func PathOf(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// Annotations about the result of a command.
const (
	listsMark      = "etcdkit_lists"
	nameColumnMark = "etcdkit_name_column"
	printsMark     = "etcdkit_prints"

	onlyText     = "text"
	onlyMessages = "messages"
)

// Lists declares that the result is a list, so that the command gets --no-headers. The commands
// that kubectl also has define this flag themselves.
func (m Marks) Lists() Marks {
	m[listsMark] = "true"
	return m
}

// NamesIn declares the title of the column that -o name prints.
func (m Marks) NamesIn(column string) Marks {
	m[nameColumnMark] = column
	return m
}

// PrintsText declares that the command ignores the output format.
func (m Marks) PrintsText() Marks {
	m[printsMark] = onlyText
	return m
}

// PrintsNoResult declares that the command only prints messages, so that a typed format is a mistake.
func (m Marks) PrintsNoResult() Marks {
	m[printsMark] = onlyMessages
	return m
}

func nameColumn(cmd *cobra.Command) string { return cmd.Annotations[nameColumnMark] }

func printsOnlyText(cmd *cobra.Command) bool {
	return cmd.HasSubCommands() || cmd.Annotations[printsMark] != ""
}

func printsNoResult(cmd *cobra.Command) bool { return cmd.Annotations[printsMark] == onlyMessages }

// OfferNoHeaders adds --no-headers to cmd if it has declared that its result is a list.
func (a *App) OfferNoHeaders(cmd *cobra.Command) {
	if cmd.Annotations[listsMark] != "" {
		cmd.Flags().BoolVar(&a.selected.onlyRows, "no-headers", false, "print only the rows of the table")
	}
}

// setFormat sets the format that cmd sees, and the selection.
func (a *App) setFormat(cmd *cobra.Command, format output.Format) (err error) {
	if err := a.checkNoHeaders(cmd, format); err != nil {
		return err
	}
	a.Format, a.allColumns = format, format == output.Wide
	switch {
	case format.HasTemplate() && !declaresJSONPath(cmd):
		a.selected.template, err = format.Template()
		if err != nil {
			return hint.With(err, JSONPathHint)
		}
		a.Format = output.JSON
	case format == output.Name && nameColumn(cmd) != "":
		a.Format, a.selected.nameColumn = output.Table, nameColumn(cmd)
	case a.selected.onlyRows:
		a.Format = output.Table
	case a.allColumns:
		a.Format = output.Simple
	}
	return nil
}

// checkNoHeaders refuses --no-headers where it would have no effect.
func (a *App) checkNoHeaders(cmd *cobra.Command, format output.Format) error {
	if flag := cmd.Flags().Lookup("no-headers"); flag == nil || flag.Value.String() != "true" {
		return nil
	}
	for _, other := range []string{"watch", "diff", "patch"} {
		if a.selected.onlyRows && cmd.Flags().Changed(other) {
			return errors.New("--no-headers cannot be used with --" + other)
		}
	}
	name, _, _ := strings.Cut(string(format), "=")
	switch output.Format(name) {
	case output.Simple, output.Table, output.Wide, "custom-columns":
		return nil
	case output.Name:
		if IsLikeKubectl(cmd) { // scripts for kubectl often have both
			return nil
		}
	}
	return hint.With(fmt.Errorf("--no-headers requires a table, and cannot be used with -o %s", name), "omit --no-headers")
}

// Selects reports whether only the names or the rows of a table are printed.
func (a *App) Selects() bool { return a.selected.onlyRows || a.selected.nameColumn != "" }

// of returns the selected part of the table of r.
func (s *selection) of(r output.Result) output.Result {
	switch {
	case r.Table != nil && s.nameColumn != "":
		return r.OnlyNames(s.nameColumn)
	case r.Table != nil && s.onlyRows:
		return r.OnlyRows()
	}
	return r
}

// Selecting returns a writer to w for JSON documents, which applies the template of the format.
// Without a template, it returns w.
func (a *App) Selecting(w io.Writer) io.Writer {
	if a.selected.template == nil {
		return w
	}
	return &output.Selector{Out: w, Template: a.selected.template, Newline: a.OutTTY || a.endless, Failed: func(err error) error {
		if a.endless {
			return err
		}
		a.selected.templateErr = err // a template must not interrupt a change or hide a verdict
		return nil
	}}
}

// withTemplateError returns the error of a command that has ended, or else that of the template.
func (a *App) withTemplateError(err error) error {
	if a.selected.templateErr == nil {
		return err
	}
	if err != nil {
		a.Warn("%v", a.selected.templateErr)
		return err
	}
	return fmt.Errorf("the command succeeded, but %w", a.selected.templateErr)
}
