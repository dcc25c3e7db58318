// Package htmlreport writes the pages of --report: single HTML files with a common style, which load nothing
// else and can be attached to a ticket.
package htmlreport

import (
	_ "embed"
	"errors"
	"fmt"
	"html/template"
	"io"

	"github.com/etcdkit/etcdkit/internal/files/wholefile"
)

//go:embed head.html
var head string

// Write fills the template of a page, which includes the common style with {{template "head"}}.
func Write(w io.Writer, page string, funcs template.FuncMap, data any) error {
	t, err := template.New("page").Funcs(funcs).Parse(page + `{{define "head"}}` + head + `{{end}}`)
	if err == nil {
		err = t.Execute(w, data)
	}
	if err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return nil
}

// File is a report that is not written yet. The methods of a nil File do nothing.
type File struct{ file *wholefile.File }

// Create prepares the file. Call it before the work, so that a wrong path fails early. It returns nil for an empty path.
func Create(path string) (*File, error) {
	if path == "" {
		return nil, nil
	}
	file, err := wholefile.Create(path)
	if err != nil {
		return nil, fmt.Errorf("--report: %w", err)
	}
	return &File{file}, nil
}

// Keep writes the page, and gives the file its name.
func (f *File) Keep(write func(io.Writer) error) error {
	if f == nil {
		return nil
	}
	err := write(f.file)
	if err != nil {
		err = errors.Join(err, f.file.Discard())
	} else {
		err = f.file.Keep()
	}
	if err != nil {
		return fmt.Errorf("--report: %w", err)
	}
	return nil
}

// Discard removes a file that nothing was written to.
func (f *File) Discard() error {
	if f == nil {
		return nil
	}
	return f.file.Discard()
}
