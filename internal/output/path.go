package output

import (
	"errors"
	"io"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"k8s.io/client-go/util/jsonpath"
)

// Path is a JSONPath template. It works around two faults of package jsonpath, whose results
// would otherwise depend on the data: [*] omits all lists after an empty one, and a filter cannot
// compare 0 with 0.5.
type Path struct {
	written  *jsonpath.JSONPath
	allLists *jsonpath.JSONPath // has .* for [*]; nil if the template needs no change
	decimal  *Path              // compares with 1.0 instead of 1
}

func newPath(text string) (*Path, error) {
	p := &Path{written: jsonpath.New("path").AllowMissingKeys(true)}
	err := p.written.Parse(text)
	if changed := replaceInActions(text, `([\w\]])\[\*\]`, "$1.*"); err == nil && changed != text {
		p.allLists = jsonpath.New("path").AllowMissingKeys(true)
		err = p.allLists.Parse(changed)
	}
	return p, err
}

// replaceInActions replaces a pattern between braces, except in quoted strings.
func replaceInActions(template, pattern, replacement string) string {
	const quoted = `"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'`
	parts := regexp.MustCompile(quoted + "|" + pattern)
	return regexp.MustCompile(`\{(?:`+quoted+`|[^}])*\}`).ReplaceAllStringFunc(template, func(action string) string {
		return parts.ReplaceAllStringFunc(action, func(part string) string {
			if part[0] == '"' || part[0] == '\'' {
				return part
			}
			return parts.ReplaceAllString(part, replacement)
		})
	})
}

// FindValues is path.FindResults without panics, and without errors that quote the document, which may contain secrets.
func FindValues(path *jsonpath.JSONPath, document any) (found [][]reflect.Value, err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("an index or a range refers to a missing value")
		}
	}()
	found, err = path.FindResults(document)
	if err != nil && strings.HasSuffix(err.Error(), "cannot be filtered") {
		err = errors.New("a filter requires a list")
	} else if err != nil && strings.HasSuffix(err.Error(), "is not array or slice") {
		err = errors.New("an index requires a list")
	}
	return found, err
}

func (p *Path) find(document any) ([][]reflect.Value, error) {
	found, err := FindValues(p.written, document) // refuses [*] on text, which .* would split into bytes
	if err == nil && p.allLists != nil {
		found, err = FindValues(p.allLists, document)
	}
	if err != nil && p.decimal != nil && strings.HasPrefix(err.Error(), "incompatible types") {
		return p.decimal.find(withDecimals(document))
	}
	return found, err
}

// Execute writes what the template selects.
func (p *Path) Execute(w io.Writer, document any) error {
	found, err := p.find(document)
	for i := 0; err == nil && i < len(found); i++ {
		err = p.written.PrintResults(w, found[i])
	}
	return err
}

// Cell returns the selected values, separated by commas.
func (p *Path) Cell(document any) (string, error) {
	found, err := p.find(document)
	if err != nil {
		return "", err
	}
	var texts []string
	for _, values := range found {
		for i := range values {
			var text strings.Builder
			if err := p.written.PrintResults(&text, values[i:i+1]); err != nil {
				return "", err
			}
			texts = append(texts, text.String())
		}
	}
	return strings.Join(texts, ","), nil
}

// wholeDecimal is an integer that filters can compare with a fraction.
type wholeDecimal float64

func (n wholeDecimal) String() string { return strconv.FormatInt(int64(n), 10) }

// withDecimals returns a copy of value in which integers of up to 15 digits are decimals. Longer ones would be rounded.
func withDecimals(value any) any {
	switch value := value.(type) {
	case map[string]any:
		all := make(map[string]any, len(value))
		for name, field := range value {
			all[name] = withDecimals(field)
		}
		return all
	case []any:
		all := make([]any, len(value))
		for i, item := range value {
			all[i] = withDecimals(item)
		}
		return all
	case int64:
		if -1e15 < value && value < 1e15 {
			return wholeDecimal(value)
		}
	}
	return value
}
