package objects

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/etcdkit/etcdkit/internal/output"
)

// removeServerFields removes what the API server and controllers write all the time:
// the status, managedFields, resourceVersion and generation.
func (o *Object) removeServerFields() {
	for _, path := range [][]string{{"status"}, {"metadata", "managedFields"}, {"metadata", "resourceVersion"}, {"metadata", "generation"}} {
		o.Fields = o.Fields.without(path)
	}
}

// SetResourceVersion adds the revision to the metadata, as an API server does when it reads an object.
func (o *Object) SetResourceVersion(revision int64) {
	metadata, _ := o.Fields.Get("metadata").(Fields)
	o.Fields = o.Fields.with("metadata", metadata.with("resourceVersion", strconv.FormatInt(revision, 10)))
}

func (f Fields) without(path []string) Fields {
	if len(path) == 1 {
		return slices.DeleteFunc(f, func(field Field) bool { return field.Name == path[0] })
	}
	for i := range f {
		if inner, ok := f[i].Value.(Fields); ok && f[i].Name == path[0] {
			f[i].Value = inner.without(path[1:])
		}
	}
	return f
}

// ChangedFields returns the paths of the fields that differ between two revisions of an
// object, such as spec.replicas and spec.containers[web].image. It compares the exact
// values, but the paths contain nothing that [Object.Mask] hides.
func ChangedFields(before, after *Object) []string { return compareObjects(before, after, false).paths }

// FieldChange is a changed field with its values as text. A value is "" if the field is missing or hidden.
type FieldChange struct {
	Path   string `json:"path"`
	Old    string `json:"old,omitempty"`
	New    string `json:"new,omitempty"`
	Hidden bool   `json:"hidden,omitempty"` // [Object.Mask] hides a part of one of the values
}

func compareObjects(before, after *Object, withValues bool) comparison {
	c := comparison{withValues: withValues}
	c.compare("", before.twin(), after.twin())
	return c
}

// Patch returns a unified diff of two revisions of an object in YAML, as [Object.Mask] shows them. An object
// that is nil does not exist. A secret value that changes but keeps its size becomes "<13 bytes, changed>".
func Patch(name string, before, after *Object) (string, error) {
	twins, texts, names := [2]twin{}, [2][]byte{}, [2]string{"/dev/null", "/dev/null"}
	for i, o := range []*Object{before, after} {
		if o != nil {
			twins[i], names[i] = o.twin(), []string{"a/", "b/"}[i]+name
		}
	}
	twins[1].shown = markChanged(twins[0], twins[1])
	for i, t := range twins {
		if t.shown == nil {
			continue
		}
		var err error
		texts[i], err = output.MarshalYAML(t.shown)
		if err != nil {
			return "", err
		}
	}
	patch := string(diff.Diff(names[0], texts[0], names[1], texts[1]))
	_, patch, _ = strings.Cut(patch, "\n") // the line "diff a b" is not part of the format
	return patch, nil
}

// markChanged returns what is shown of after, with a mark at each hidden value that differs but looks the same.
func markChanged(before, after twin) any {
	switch shown := after.shown.(type) {
	case Fields:
		old, _ := before.shown.(Fields)
		oldExact, _ := before.exact.(Fields)
		exact, _ := after.exact.(Fields)
		for i := range exact {
			at := i // the usual place, which saves a search
			if at >= len(oldExact) || oldExact[at].Name != exact[i].Name {
				at = slices.IndexFunc(oldExact, func(f Field) bool { return f.Name == exact[i].Name })
			}
			if at >= 0 && len(old) == len(oldExact) {
				shown[i].Value = markChanged(twin{oldExact[at].Value, old[at].Value}, twin{exact[i].Value, shown[i].Value})
			}
		}
	case []any:
		old, _ := before.shown.([]any)
		oldExact, _ := before.exact.([]any)
		exact, _ := after.exact.([]any)
		for i := range min(len(old), len(exact)) {
			shown[i] = markChanged(twin{oldExact[i], old[i]}, twin{exact[i], shown[i]})
		}
	case string:
		if old, _ := before.shown.(string); old == shown && !equalValues(before.exact, after.exact) {
			return strings.TrimSuffix(shown, ">") + ", changed>"
		}
	}
	return after.shown
}

// twin is a value, and what may be shown of it. Both have the same fields.
type twin struct{ exact, shown any }

func (o *Object) twin() twin {
	shown, _ := deepClone(o.Fields).(Fields)
	shown, _ = masker{}.object(shown, o.APIVersion, o.Kind)
	return twin{o.Fields, shown}
}

func deepClone(value any) any {
	switch value := value.(type) {
	case Fields:
		all := slices.Clone(value)
		for i := range all {
			all[i].Value = deepClone(all[i].Value)
		}
		return all
	case []any:
		all := slices.Clone(value)
		for i := range all {
			all[i] = deepClone(all[i])
		}
		return all
	}
	return value
}

// comparison collects the paths of values that differ.
type comparison struct {
	withValues bool
	paths      []string
	changes    []FieldChange // only with values
}

// add records a difference. A missing value is the zero twin.
func (c *comparison) add(path string, a, b twin) {
	path = strings.TrimPrefix(path, ".")
	c.paths = append(c.paths, path)
	switch {
	case !c.withValues:
	case equalValues(a.exact, a.shown) && equalValues(b.exact, b.shown):
		c.changes = append(c.changes, FieldChange{Path: path, Old: valueText(a.shown), New: valueText(b.shown)})
	default:
		c.changes = append(c.changes, FieldChange{Path: path, Hidden: true})
	}
}

// valueText returns a value as JSON, a single word without quotes, and "" for nil.
func valueText(value any) string {
	if word, _ := value.(string); value == nil || (word != "" && !strings.ContainsAny(word, " \t\r\n")) {
		return word
	}
	text, _ := appendJSON(nil, value) // Patch reports values that cannot be encoded
	return string(text)
}

func (c *comparison) compare(path string, a, b twin) {
	if equalValues(a.exact, b.exact) {
		return
	}
	before := len(c.paths)
	if left, right, ok := children(a, b); ok {
		c.compareChildren(path, left, right)
	}
	if len(c.paths) == before {
		c.add(path, a, b)
	}
}

func (c *comparison) compareChildren(path string, a, b []child) {
	others := make(map[string]twin, len(b))
	for _, other := range b {
		others[other.step] = other.twin
	}
	for _, one := range a {
		other, ok := others[one.step]
		if !ok {
			c.add(path+one.step, one.twin, twin{})
			continue
		}
		delete(others, one.step)
		c.compare(path+one.step, one.twin, other)
	}
	for _, other := range b {
		if _, added := others[other.step]; added {
			c.add(path+other.step, twin{}, other.twin)
		}
	}
}

// child is a part of a value. Its step leads from the path of the value to its own.
type child struct {
	step string
	twin
}

// children returns the parts of two values of the same type. ok is false if they have no
// parts that may be shown.
func children(a, b twin) (left, right []child, ok bool) {
	fieldsA, okA := a.shown.(Fields)
	fieldsB, okB := b.shown.(Fields)
	if okA && okB {
		return fieldsA.children(a), fieldsB.children(b), true
	}
	listA, okA := a.shown.([]any)
	listB, okB := b.shown.([]any)
	if !okA || !okB {
		return nil, nil, false
	}
	for _, key := range []string{"name", "type"} {
		stepsA, stepsB := steps(listA, key), steps(listB, key)
		if stepsA != nil && stepsB != nil {
			return items(a, stepsA), items(b, stepsB), true
		}
	}
	return items(a, steps(listA, "")), items(b, steps(listB, "")), true
}

func (f Fields) children(t twin) []child {
	exact, all := t.exact.(Fields), make([]child, len(f))
	for i, field := range f {
		step := "[" + field.Name + "]" // such as metadata.labels[app.kubernetes.io/name]
		if !strings.ContainsAny(field.Name, "./[] ") && field.Name != "" {
			step = "." + field.Name
		}
		all[i] = child{step, twin{exact[i].Value, field.Value}}
	}
	return all
}

func items(t twin, steps []string) []child {
	exact, shown := t.exact.([]any), t.shown.([]any)
	all := make([]child, len(steps))
	for i, step := range steps {
		all[i] = child{step, twin{exact[i], shown[i]}}
	}
	return all
}

// steps names the items of a list by one of their fields, as in [web], or by their number
// if key is "". It returns nil if the field does not identify all items.
func steps(list []any, key string) []string {
	all, seen := make([]string, len(list)), make(map[string]bool, len(list))
	for i, item := range list {
		name := strconv.Itoa(i)
		if key != "" {
			fields, _ := item.(Fields)
			name = fields.text(key)
		}
		if name == "" || seen[name] {
			return nil
		}
		seen[name] = true
		all[i] = "[" + name + "]"
	}
	return all
}

// equalValues reports whether two values are equal. The order of fields does not matter.
func equalValues(a, b any) bool {
	switch a := a.(type) {
	case Fields:
		b, ok := b.(Fields)
		if !ok || len(a) != len(b) {
			return false
		}
		sameName := func(a, b Field) bool { return a.Name == b.Name }
		if !slices.EqualFunc(a, b, sameName) {
			a, b = a.byName(), b.byName()
		}
		return slices.EqualFunc(a, b, func(a, b Field) bool { return a.Name == b.Name && equalValues(a.Value, b.Value) })
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, equalValues)
	case string:
		if b, ok := b.(string); ok {
			return a == b
		}
	}
	textA, errA := appendJSON(nil, a)
	textB, errB := appendJSON(nil, b)
	return errA == nil && errB == nil && bytes.Equal(textA, textB)
}

func (f Fields) byName() Fields {
	sorted := slices.Clone(f)
	slices.SortStableFunc(sorted, func(a, b Field) int { return strings.Compare(a.Name, b.Name) })
	return sorted
}
