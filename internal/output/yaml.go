package output

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v2"
)

// A Mapping is a JSON object that [MarshalYAML] reads directly, which is faster than encoding and parsing its JSON.
type Mapping interface {
	Len() int
	Field(i int) (name string, value any)
}

// MarshalYAML returns what the JSON of v has as YAML, in the style of kubectl. Use it instead of
// yaml.Marshal of Kubernetes, which reads the JSON of v as YAML: that is slow, refuses control characters
// in a text, and changes some to a space. It also writes "<<", which merges maps in YAML, and some line
// breaks without quotes.
func MarshalYAML(v any) ([]byte, error) {
	for mark := "quoted"; ; mark += "-" {
		c := yamlConverter{mark: mark}
		tree := c.value(v)
		if c.err != nil {
			return nil, c.err
		}
		if c.marked && c.markTaken {
			continue
		}
		text, err := yaml.Marshal(tree) //nolint:forbidigo // this is the replacement
		if err != nil || !c.marked {
			return text, err
		}
		return bytes.ReplaceAll(text, []byte(`\x01`+mark), nil), nil
	}
}

// yamlConverter turns a value into the maps, lists and scalars of its JSON.
type yamlConverter struct {
	mark      string // see text
	marked    bool   // a text has got the mark
	markTaken bool   // a text has the mark of its own
	err       error  // the first one
}

func (c *yamlConverter) value(v any) any {
	switch typed := v.(type) {
	case nil, bool, int64, uint64:
		return v
	case string:
		return c.text(typed)
	case json.Number:
		if u, err := strconv.ParseUint(typed.String(), 10, 64); err == nil { // the library would round it
			return u
		}
		return v
	case Mapping:
		fields := make(yaml.MapSlice, typed.Len())
		for i := range fields {
			name, value := typed.Field(i)
			fields[i] = yaml.MapItem{Key: c.text(name), Value: c.value(value)}
		}
		return inOrder(fields)
	case map[string]any:
		if typed == nil {
			return nil
		}
		fields := make(yaml.MapSlice, 0, len(typed))
		for name, value := range typed {
			fields = append(fields, yaml.MapItem{Key: c.text(name), Value: c.value(value)})
		}
		return inOrder(fields)
	case []any: // not null if it is nil, as in a Mapping
		items := make([]any, len(typed))
		for i, item := range typed {
			items[i] = c.value(item)
		}
		return items
	}
	parsed, err := throughJSON(v)
	c.err = cmp.Or(c.err, err)
	return c.value(parsed)
}

// throughJSON returns the JSON of v, parsed.
func throughJSON(v any) (parsed any, err error) {
	text, encoded := v.(EncodedJSON)
	if !encoded {
		text, err = json.Marshal(v)
		if err != nil {
			return nil, err
		}
	}
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	err = dec.Decode(&parsed)
	return parsed, err
}

// inOrder returns fields that the library writes in the order of their names. The last of several with one name counts.
// The library's own order is slow, and differs from that of the bytes only if names have other characters than letters.
func inOrder(fields yaml.MapSlice) any {
	slices.SortStableFunc(fields, func(a, b yaml.MapItem) int { return strings.Compare(a.Key.(string), b.Key.(string)) })
	for i := 1; i < len(fields); i++ {
		if !differsInLetter(fields[i-1].Key.(string), fields[i].Key.(string)) {
			byName := make(map[any]any, len(fields))
			for _, field := range fields {
				byName[field.Key] = field.Value
			}
			return byName
		}
	}
	return fields
}

// differsInLetter reports whether the first difference between two sorted names is an ASCII letter in both, or the end of the first.
func differsInLetter(a, b string) bool {
	isLetter := func(c byte) bool { return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') }
	for i := range len(a) {
		if a[i] != b[i] {
			return isLetter(a[i]) && isLetter(b[i])
		}
	}
	return len(a) < len(b)
}

// text adds a control character and the mark to a text that needs quotes in YAML, but would be
// written without. The control character makes the library add them.
func (c *yamlConverter) text(s string) string {
	if !utf8.ValidString(s) {
		s = string([]rune(s)) // as in JSON
	}
	c.markTaken = c.markTaken || strings.Contains(s, c.mark)
	length := len(s)
	if rest, merges := strings.CutPrefix(s, "<<"); merges {
		s = "<<\x01" + c.mark + rest
	}
	for _, part := range []string{"\u2028", "\u2029", `\u2028`, `\u2029`, `"<<`} { // also in a text that has JSON in it
		if strings.Contains(s, part) {
			s = strings.ReplaceAll(s, part, part+"\x01"+c.mark)
		}
	}
	c.marked = c.marked || len(s) > length
	return s
}

// EscapeForYAML escapes the characters in JSON that YAML does not allow, or takes for a line
// break. The result is valid in both.
func EscapeForYAML(text []byte) []byte {
	if bytes.IndexFunc(text, isControlOfYAML) < 0 {
		return text
	}
	escaped := make([]byte, 0, len(text)+64)
	for _, r := range string(text) {
		if isControlOfYAML(r) {
			escaped = fmt.Appendf(escaped, `\u%04x`, r)
		} else {
			escaped = utf8.AppendRune(escaped, r)
		}
	}
	return escaped
}

func isControlOfYAML(r rune) bool {
	return (r >= 0x7f && r <= 0x9f) || r == '\ufeff' || r == '\ufffe' || r == '\uffff'
}
