package objects

import (
	"slices"
	"strconv"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcdkit/etcdkit/objects/internal/schema"
)

// maxGuesses bounds how deep messages are looked for in unknown bytes.
const maxGuesses = 20

// unknownFields returns the fields that a message does not have, named after
// their numbers. Several fields with one number become a list.
func unknownFields(list []wireField, depth int) Fields {
	slices.SortStableFunc(list, func(a, b wireField) int { return int(a.number) - int(b.number) })
	var out Fields
	for len(list) > 0 {
		n := 1
		for n < len(list) && list[n].number == list[0].number {
			n++
		}
		var values []any
		for _, w := range list[:n] {
			values = append(values, guess(w, depth))
		}
		f := Field{Name: strconv.Itoa(int(list[0].number)), Value: values, Unknown: true}
		if n == 1 {
			f.Value = values[0]
		}
		out, list = append(out, f), list[n:]
	}
	return out
}

// guess returns a value whose type is unknown. Bytes are shown as text, as a
// message or, if they are neither, as they are. A message may be printable too,
// but it begins with a control character unless its first field has a number above
// 3.
func guess(w wireField, depth int) any {
	if w.typ == protowire.VarintType || w.typ == protowire.Fixed32Type || w.typ == protowire.Fixed64Type {
		return w.num
	}
	isText := utf8.Valid(w.bytes)
	for i, r := range string(w.bytes) {
		isText = isText && (unicode.IsPrint(r) || (i > 0 && unicode.IsSpace(r)))
	}
	if isText {
		return string(w.bytes)
	}
	var inner []wireField
	err := eachField(w.bytes, func(w wireField) { inner = append(inner, w) })
	if err != nil || depth >= maxGuesses || w.typ != protowire.BytesType {
		return slices.Clone(w.bytes)
	}
	return unknownFields(inner, depth+1)
}

// markUnknown marks the fields of an object in JSON or CBOR that its type does not
// have. It marks nothing if m is nil.
func markUnknown(fields Fields, m *schema.Message) {
	if m == nil || m.Form != "" {
		return
	}
	for i := range fields {
		f := &fields[i]
		if f.Name == "kind" || f.Name == "apiVersion" {
			continue
		}
		known := fieldNamed(m, f.Name)
		f.Unknown = known == nil
		if f.Unknown || known.Message == nil {
			continue
		}
		switch value := f.Value.(type) {
		case Fields:
			if !known.Map {
				markUnknown(value, known.Message)
				continue
			}
			for _, entry := range value {
				markInner(entry.Value, known.Message)
			}
		case []any:
			for _, item := range value {
				markInner(item, known.Message)
			}
		}
	}
}

func markInner(value any, m *schema.Message) {
	if fields, ok := value.(Fields); ok {
		markUnknown(fields, m)
	}
}

// fieldNamed finds a field by its name in JSON, also in embedded messages.
func fieldNamed(m *schema.Message, name string) *schema.Field {
	fields := m.Fields()
	for i := range fields {
		f := &fields[i]
		if f.Embedded {
			if inner := fieldNamed(f.Message, name); inner != nil {
				return inner
			}
		} else if f.Name == name {
			return f
		}
	}
	return nil
}
