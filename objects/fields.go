package objects

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
)

// Fields are the fields of a JSON object, in order. A value is nil, a bool, an
// int64, a uint64, a float64, a json.Number, a string, a []byte (base64 in JSON),
// a []any or Fields.
type Fields []Field

// Field is a field of a JSON object.
type Field struct {
	Name  string
	Value any
	// Unknown is true if the type of the object has no such field. In protobuf,
	// its name is its number.
	Unknown bool
}

// Get returns the value at a path of names, or nil.
func (f Fields) Get(path ...string) any {
	var value any = f
	for _, name := range path {
		fields, _ := value.(Fields)
		i := slices.IndexFunc(fields, func(f Field) bool { return f.Name == name })
		if i < 0 {
			return nil
		}
		value = fields[i].Value
	}
	return value
}

// HideManagedFields removes the managed fields of an object, and of the objects in a list.
// They are long, and only say which field manager wrote which field.
func (o *Object) HideManagedFields() {
	managed := []string{"metadata", "managedFields"}
	o.Fields = o.Fields.without(managed)
	for _, item := range o.Fields.items("items") {
		if fields, ok := item.(Fields); ok {
			fields.without(managed)
		}
	}
}

// text returns the string at a path, or "".
func (f Fields) text(path ...string) string {
	s, _ := f.Get(path...).(string)
	return s
}

// number returns the number in a field, or 0. Its type depends on how the object is stored.
func (f Fields) number(name string) int {
	switch n := f.Get(name).(type) {
	case int64:
		return int(n)
	case json.Number:
		number, _ := n.Int64()
		return int(number)
	}
	return 0
}

// sorted returns the entries of a map in the order of encoding/json. The last of
// several entries with one name counts.
func (f Fields) sorted() Fields {
	slices.Reverse(f)
	slices.SortStableFunc(f, func(a, b Field) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(f, func(a, b Field) bool { return a.Name == b.Name })
}

// Len implements output.Mapping.
func (f Fields) Len() int { return len(f) }

// Field implements output.Mapping.
func (f Fields) Field(i int) (name string, value any) { return f[i].Name, f[i].Value }

// MarshalJSON returns a JSON object with the fields in their order.
func (f Fields) MarshalJSON() ([]byte, error) { return appendJSON(nil, f) }

func appendJSON(b []byte, value any) ([]byte, error) {
	var err error
	switch v := value.(type) {
	case Fields:
		b = append(b, '{')
		for i, field := range v {
			if i > 0 {
				b = append(b, ',')
			}
			b = append(appendString(b, field.Name), ':')
			b, err = appendJSON(b, field.Value)
			if err != nil {
				return nil, err
			}
		}
		return append(b, '}'), nil
	case []any:
		b = append(b, '[')
		for i, item := range v {
			if i > 0 {
				b = append(b, ',')
			}
			b, err = appendJSON(b, item)
			if err != nil {
				return nil, err
			}
		}
		return append(b, ']'), nil
	case string:
		return appendString(b, v), nil
	case int64:
		return strconv.AppendInt(b, v, 10), nil
	}
	other, err := json.Marshal(value)
	return append(b, other...), err
}

// appendString appends s as JSON without escapes for HTML, which people and diffs
// would have to read.
func appendString(b []byte, s string) []byte {
	if strings.IndexFunc(s, func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == '\\' }) < 0 {
		return append(append(append(b, '"'), s...), '"')
	}
	var quoted bytes.Buffer
	enc := json.NewEncoder(&quoted)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(s) // a string in memory cannot fail
	return append(b, bytes.TrimSuffix(quoted.Bytes(), []byte("\n"))...)
}
