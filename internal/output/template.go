package output

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"text/template"
)

// Template writes parts of a JSON document. Its errors never quote the document, which may contain secrets.
type Template interface {
	Execute(w io.Writer, document any) error
}

// HasTemplate reports whether the format is JSONPath or GoTemplate, followed by its template.
func (f Format) HasTemplate() bool {
	return strings.HasPrefix(string(f), string(JSONPath)) || strings.HasPrefix(string(f), string(GoTemplate))
}

// Template parses the template of a format that has one.
func (f Format) Template() (Template, error) {
	if text, isGo := strings.CutPrefix(string(f), string(GoTemplate)); isGo {
		return parseGoTemplate(text)
	}
	path, err := ParsePath(strings.TrimPrefix(string(f), string(JSONPath)))
	if err != nil {
		return nil, err
	}
	return path, nil
}

// goTemplate is a template of package text/template.
type goTemplate struct{ parsed *template.Template }

func parseGoTemplate(text string) (Template, error) {
	if strings.TrimSpace(text) == "" {
		return nil, errors.New("the Go template is empty")
	}
	parsed, err := template.New("").Funcs(templateFunctions()).Parse(text)
	if err != nil {
		return nil, fmt.Errorf("invalid Go template %q: line %s", text, strings.TrimPrefix(err.Error(), "template: :"))
	}
	return goTemplate{parsed}, nil
}

// Execute implements Template.
func (t goTemplate) Execute(w io.Writer, document any) error {
	err := t.parsed.Execute(w, document)
	if _, failed := errors.AsType[template.ExecError](err); !failed {
		return err
	}
	_, action, _ := strings.Cut(err.Error(), " at <")
	action, _, _ = strings.Cut(action, ">: ") // the cause follows, and can contain a value
	return fmt.Errorf("a value in {{%s}} is missing or has the wrong type", strings.Trim(action, "{}"))
}
