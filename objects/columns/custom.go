package columns

import (
	"encoding/base64"
	"encoding/json"
	"reflect"
	"strings"
	"time"

	"k8s.io/client-go/util/jsonpath"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// ofCustom returns the columns that the definition of a custom resource names. Without any,
// there is the age.
func ofCustom(r objects.Resource) []Column {
	all := []Column{name()}
	for _, c := range r.Columns {
		path := jsonpath.New(c.Name).AllowMissingKeys(true)
		if multiplies(c.Path) || path.Parse("{"+c.Path+"}") != nil {
			continue
		}
		all = append(all, Column{Title: strings.ToLower(c.Name), Wide: c.Priority > 0, needs: []string{rootOf(c.Path)}, cell: customCell(path, c.Type)})
	}
	if len(r.Columns) == 0 {
		all = append(all, age())
	}
	return all
}

// multiplies reports whether a path, such as "..a..a", could find so much in an object that its
// results use up the memory.
func multiplies(path string) bool { return strings.Count(path, "..")+strings.Count(path, ",") > 1 }

// rootOf returns the field of an object in which everything at a path is.
func rootOf(path string) string {
	name, found := strings.CutPrefix(path, ".")
	if end := strings.IndexAny(name, ".["); end >= 0 {
		name = name[:end]
	}
	isLetter := func(r rune) bool { return (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') }
	if !found || name == "" || strings.TrimFunc(name, isLetter) != "" || strings.ContainsAny(path, "{}$") {
		return everything
	}
	return name
}

// customCell returns the text of the first value at a path. A value of another type than the
// column is not shown.
func customCell(path *jsonpath.JSONPath, typ string) cell {
	return func(r *Row) string {
		if r.plain == nil {
			r.plain = Plain(r.fields)
		}
		found, err := output.FindValues(path, r.plain)
		if err != nil || len(found) == 0 || len(found[0]) == 0 || !found[0][0].IsValid() {
			return ""
		}
		value := found[0][0]
		text, isText := reflect.TypeAssert[string](value)
		switch {
		case typ == "date" && isText:
			at, err := time.Parse(time.RFC3339, text)
			if err != nil {
				return "<invalid>"
			}
			return r.since(at)
		case typ == "string":
			var printed strings.Builder
			_ = path.PrintResults(&printed, found[0][:1]) // a value without a text has no cell
			return printed.String()
		case isText:
			return ""
		}
		return textOf(value.Interface())
	}
}

// Plain returns a value in the form that package jsonpath reads.
func Plain(value any) any {
	switch value := value.(type) {
	case objects.Fields:
		all := make(map[string]any, len(value))
		for _, f := range value {
			all[f.Name] = Plain(f.Value)
		}
		return all
	case []any:
		all := make([]any, len(value))
		for i, item := range value {
			all[i] = Plain(item)
		}
		return all
	case []byte:
		return base64.StdEncoding.EncodeToString(value)
	case json.Number:
		if n, err := value.Int64(); err == nil {
			return n
		}
		n, _ := value.Float64()
		return n
	}
	return value
}
