package objects

import (
	"fmt"
	"slices"
	"strings"
)

// FieldSelector selects the objects that meet all its conditions.
type FieldSelector []fieldCondition

type fieldCondition struct {
	path, value  string
	negated      bool
	tried, found bool // an object was compared; an object had the path
}

// ParseFieldSelector parses conditions such as "spec.nodeName=a,status.phase!=Running". Unlike an
// API server, it accepts any path.
func ParseFieldSelector(text string) (all FieldSelector, err error) {
	if text == "" {
		return nil, nil
	}
	for term := range strings.SplitSeq(text, ",") {
		path, value, found := strings.Cut(term, "=")
		path, negated := strings.CutSuffix(path, "!")
		path = strings.Trim(path, ". ")
		if !found || path == "" || strings.ContainsAny(path, "[]<>") {
			return nil, fmt.Errorf("invalid field selector %q: want PATH=VALUE or PATH!=VALUE, such as status.phase=Running", path)
		}
		all = append(all, fieldCondition{path: path, value: strings.TrimSpace(strings.TrimPrefix(value, "=")), negated: negated})
	}
	return all, nil
}

// And returns the selector with the further condition that a field has a value.
func (s FieldSelector) And(path, value string) FieldSelector {
	return append(s, fieldCondition{path: path, value: value})
}

// Matches reports whether the fields meet all conditions. It records their paths for Missing.
func (s FieldSelector) Matches(f Fields) bool {
	all := true
	for i := range s {
		c := &s[i]
		values := f.Values(c.path)
		c.tried, c.found = true, c.found || len(values) > 0
		if len(values) == 0 { // Kubernetes omits empty values
			values = []string{"", "false", "0"}
		}
		all = all && slices.Contains(values, c.value) != c.negated
	}
	return all
}

// Missing returns the paths that were missing in every compared object. They may be mistyped.
func (s FieldSelector) Missing() (paths []string) {
	for _, c := range s {
		if c.tried && !c.found {
			paths = append(paths, c.path)
		}
	}
	return paths
}

// Values returns the values at a path of a [FieldSelector], as text.
func (f Fields) Values(path string) []string { return valuesAt(f, path+".") }

// valuesAt returns the values at a path in which a dot follows each name. Names may contain dots,
// as those of labels do. The path continues in each element of a list.
func valuesAt(value any, path string) (all []string) {
	switch v := value.(type) {
	case nil:
	case []any:
		for _, element := range v {
			all = append(all, valuesAt(element, path)...)
		}
	case Fields:
		if path == "" && len(v) > 0 {
			return []string{"{...}"} // differs from a missing field
		}
		for _, f := range v {
			if rest, ok := strings.CutPrefix(path, f.Name+"."); ok {
				all = append(all, valuesAt(f.Value, rest)...)
			}
		}
	default:
		if path == "" {
			return []string{fmt.Sprint(v)}
		}
	}
	return all
}
