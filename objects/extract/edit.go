package extract

import (
	"slices"

	"github.com/etcdkit/etcdkit/objects"
)

// textAt returns the string at a path, or "".
func textAt(f objects.Fields, path ...string) string {
	s, _ := f.Get(path...).(string)
	return s
}

// listAt returns the objects in the list at a path.
func listAt(f objects.Fields, path ...string) (all []objects.Fields) {
	items, _ := f.Get(path...).([]any)
	for _, item := range items {
		if fields, ok := item.(objects.Fields); ok {
			all = append(all, fields)
		}
	}
	return all
}

func index(f objects.Fields, name string) int {
	return slices.IndexFunc(f, func(f objects.Field) bool { return f.Name == name })
}

// remove removes the field at a path, and the objects around it that become empty.
func remove(f *objects.Fields, path ...string) {
	i := index(*f, path[0])
	if i < 0 {
		return
	}
	if len(path) > 1 {
		inner, _ := (*f)[i].Value.(objects.Fields)
		if len(inner) == 0 {
			return
		}
		remove(&inner, path[1:]...)
		(*f)[i].Value = inner
		if len(inner) > 0 {
			return
		}
	}
	*f = slices.Delete(*f, i, i+1)
}

// set replaces the value of a field, or adds the field.
func set(f *objects.Fields, name string, value any) {
	if i := index(*f, name); i >= 0 {
		(*f)[i].Value = value
		return
	}
	*f = append(*f, objects.Field{Name: name, Value: value})
}

// update changes the objects in the list at a path.
func update(f objects.Fields, change func(*objects.Fields), path ...string) {
	items, _ := f.Get(path...).([]any)
	for i := range items {
		if fields, ok := items[i].(objects.Fields); ok {
			change(&fields)
			items[i] = fields
		}
	}
}

// filter removes the items that drop selects from the list at a path, and the list if it
// becomes empty.
func filter(f *objects.Fields, drop func(item any) bool, path ...string) {
	items, _ := f.Get(path...).([]any)
	kept := slices.DeleteFunc(slices.Clone(items), drop)
	if len(items) > 0 && len(kept) == 0 {
		remove(f, path...)
		return
	}
	if parent, ok := f.Get(path[:len(path)-1]...).(objects.Fields); ok && len(items) > 0 {
		set(&parent, path[len(path)-1], kept)
	}
}

// prune removes unknown fields and those that are null, as Go writes an absent list. It
// counts the unknown ones.
func prune(value any, unknown *int) any {
	switch value := value.(type) {
	case []any:
		for i := range value {
			value[i] = prune(value[i], unknown)
		}
	case objects.Fields:
		kept := value[:0]
		for _, f := range value {
			switch {
			case f.Value == nil:
				continue
			case f.Unknown:
				*unknown++
				continue
			case f.Name == "default", f.Name == "example", f.Name == "parameters": // may be JSON of a user, with its own nulls
			default:
				f.Value = prune(f.Value, unknown)
			}
			kept = append(kept, f)
		}
		return kept
	}
	return value
}

// isAmbiguous reports whether a field of an object or of its metadata occurs twice, so
// that two readers may see different objects.
func isAmbiguous(f objects.Fields) bool {
	meta, _ := f.Get("metadata").(objects.Fields)
	for _, fields := range []objects.Fields{f, meta} {
		seen := make(map[string]bool)
		for _, field := range fields {
			if seen[field.Name] {
				return true
			}
			seen[field.Name] = true
		}
	}
	return false
}
