package kube

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/columns"
)

// columnsFormat has a template behind the equals sign, as in kubectl.
const columnsFormat output.Format = "custom-columns="

// pathColumn is a column of -o custom-columns.
type pathColumn struct {
	title string
	path  *output.Path
}

// parseColumns parses the columns of -o custom-columns, such as NAME:.metadata.name,NODE:.spec.nodeName.
func parseColumns(template string) (all []pathColumn, err error) {
	for part := range strings.SplitSeq(template, ",") {
		title, text, ok := strings.Cut(part, ":")
		if !ok || title == "" || text == "" {
			return nil, fmt.Errorf("invalid column %q: want TITLE:PATH, such as NAME:.metadata.name", part)
		}
		path, err := output.ParsePath(strings.TrimSpace(text))
		if err != nil {
			return nil, err
		}
		all = append(all, pathColumn{title, path})
	}
	return all, nil
}

// newPathWriter returns the writer for a format with a template, or nil for another format.
func newPathWriter(a *app.App, o *kubeGetOptions, single bool, skip func(error)) (objectsWriter, error) {
	plain := plainObjects{objects.NewDecoder(), o.ShownFields, &o.watch, skip}
	if a.Format.HasTemplate() {
		template, err := a.Format.Template()
		return &objectTemplate{plainObjects: plain, out: a.Out, template: template, single: single || o.watch.enabled, newline: a.OutTTY}, err
	}
	template, ok := strings.CutPrefix(string(a.Format), string(columnsFormat))
	if !ok {
		return nil, nil
	}
	all, err := parseColumns(template)
	titles := make([]string, len(all))
	for i, c := range all {
		titles[i] = c.title
	}
	rows := output.NewRows(output.AllColumns(a.Screen(a.Out)), titles...)
	rows.NoHeader = o.noHeaders
	return &objectColumns{plain, all, rows}, err
}

// plainObjects decodes objects for templates.
type plainObjects struct {
	decoder *objects.Decoder
	shown   ShownFields
	watch   *objectWatch
	skip    func(error) // for a value that cannot be read
}

func (p plainObjects) decode(i *objects.Item) (object any, ok bool) {
	o, err := i.Decode(p.decoder)
	if err != nil {
		p.skip(err)
		return nil, false
	}
	o.SetResourceVersion(i.ModRevision)
	p.shown.Apply(o)
	p.watch.wrap(o)
	return columns.Plain(o.Fields), true
}

// objectTemplate prints the result of a template for one object, or for a list of them.
type objectTemplate struct {
	plainObjects
	out             io.Writer
	template        output.Template
	single, newline bool
	all             []any
}

func (p *objectTemplate) Add(i *objects.Item) error {
	object, ok := p.decode(i)
	switch {
	case ok && p.single:
		return p.print(object)
	case ok:
		p.all = append(p.all, object)
	}
	return nil
}

func (p *objectTemplate) End() error {
	if p.single {
		return nil
	}
	return p.print(map[string]any{"apiVersion": "v1", "kind": "List", "items": append([]any{}, p.all...)})
}

func (p *objectTemplate) print(input any) error {
	var text bytes.Buffer
	if err := p.template.Execute(&text, input); err != nil {
		if strings.Contains(err.Error(), "base64decode") && !p.shown.secrets {
			err = hint.With(err, "the values of Secrets are masked: add --show-secrets")
		}
		return cli.Usage(fmt.Errorf("evaluate the template: %w", err))
	}
	if p.newline && !bytes.HasSuffix(text.Bytes(), []byte("\n")) {
		text.WriteByte('\n')
	}
	_, err := text.WriteTo(p.out)
	return err
}

// objectColumns prints a row with the fields at some paths for each object.
type objectColumns struct {
	plainObjects
	columns []pathColumn
	rows    *output.Rows
}

func (c *objectColumns) Add(i *objects.Item) error {
	object, ok := c.decode(i)
	if !ok {
		return nil
	}
	row := make([]string, len(c.columns))
	for n, column := range c.columns {
		text, err := column.path.Cell(object)
		if err != nil {
			return cli.Usage(fmt.Errorf("column %s: %w", column.title, err))
		}
		row[n] = text
		if text == "" {
			row[n] = "<none>"
		}
	}
	return c.rows.Add(row)
}

func (c *objectColumns) End() error { return c.rows.Flush() }
