package objects

import (
	"math"
	"slices"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcdkit/etcdkit/objects/internal/schema"
)

// wireField is a field of a message as it is stored.
type wireField struct {
	number protowire.Number
	typ    protowire.Type
	num    uint64 // the value of a number
	bytes  []byte // the value of any other type
}

// eachField calls visit for every field of a message.
func eachField(b []byte, visit func(wireField)) error {
	for len(b) > 0 {
		number, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		f := wireField{number: number, typ: typ}
		switch typ {
		case protowire.VarintType:
			f.num, n = protowire.ConsumeVarint(b)
		case protowire.Fixed64Type:
			f.num, n = protowire.ConsumeFixed64(b)
		case protowire.Fixed32Type:
			var num uint32
			num, n = protowire.ConsumeFixed32(b)
			f.num = uint64(num)
		case protowire.BytesType:
			f.bytes, n = protowire.ConsumeBytes(b)
		default:
			n = protowire.ConsumeFieldValue(number, typ, b)
			if n >= 0 {
				f.bytes = b[:n]
			}
		}
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		visit(f)
	}
	return nil
}

// slot collects what a message has for one of its fields.
type slot struct {
	seen   bool
	joined bool // whether bytes is a copy
	num    uint64
	bytes  []byte // several occurrences of a message are joined, which merges them
	list   []wireField
}

// scan sorts the fields of a message into slots, in the order of m.Fields.
func scan(m *schema.Message, b []byte) (slots []slot, unknown []wireField, err error) {
	fields := m.Fields()
	slots = make([]slot, len(fields))
	err = eachField(b, func(w wireField) {
		for i := range fields {
			if f := &fields[i]; f.Number == int32(w.number) && hasWireType(f, w.typ) {
				slots[i].add(f, w)
				return
			}
		}
		unknown = append(unknown, w)
	})
	return slots, unknown, err
}

// hasWireType reports whether a field can be stored as typ.
func hasWireType(f *schema.Field, typ protowire.Type) bool {
	switch {
	case f.Message != nil || f.Map || f.Scalar == "string" || f.Scalar == "bytes":
		return typ == protowire.BytesType
	case f.Repeated && typ == protowire.BytesType: // packed
		return true
	case f.Scalar == "double":
		return typ == protowire.Fixed64Type
	case f.Scalar == "float":
		return typ == protowire.Fixed32Type
	}
	return typ == protowire.VarintType
}

func (s *slot) add(f *schema.Field, w wireField) {
	switch {
	case f.Repeated || f.Map:
		s.list = append(s.list, w)
	case f.Message != nil && s.seen:
		if !s.joined {
			s.bytes, s.joined = slices.Clone(s.bytes), true
		}
		s.bytes = append(s.bytes, w.bytes...)
	default:
		s.num, s.bytes = w.num, w.bytes
	}
	s.seen = true
}

// fields decodes a message. zero reports whether all fields have the zero value of
// Go, which is when omitzero omits the message.
func (d *Decoder) fields(m *schema.Message, b []byte, depth int) (out Fields, zero bool, err error) {
	depth++
	if depth > maxDepth {
		return nil, false, errTooDeep
	}
	slots, unknown, err := scan(m, b)
	if err != nil {
		return nil, false, err
	}
	zero = len(unknown) == 0
	part := d.part
	defer func() { d.part = part }()
	for i := range slots {
		f, s := &m.Fields()[i], &slots[i]
		if !s.seen && (f.Removed || (f.Pointer && f.Embedded)) {
			continue
		}
		d.part = part
		if part != nil && !f.Embedded {
			inner, selected := part[f.Name]
			if !selected {
				continue
			}
			d.part = inner
		}
		d.left--
		if d.left < 0 {
			return nil, false, errTooMany
		}
		value, empty, fieldZero, err := d.value(f, s, depth)
		if err != nil {
			return nil, false, err
		}
		zero = zero && fieldZero
		switch embedded, _ := value.(Fields); {
		case f.Embedded:
			out = append(out, embedded...)
		case (f.OmitEmpty && empty) || (f.OmitZero && fieldZero):
		default:
			out = append(out, Field{Name: f.Name, Value: value})
		}
	}
	if part != nil {
		return out, zero, nil
	}
	return append(out, unknownFields(unknown, 0)...), zero, nil
}

// value decodes a field. empty is what omitempty looks at: it is never true for a
// message that is not a pointer.
func (d *Decoder) value(f *schema.Field, s *slot, depth int) (value any, empty, zero bool, err error) {
	switch {
	case f.Map:
		value, err = d.entries(f, s.list, depth)
		return value, !s.seen, !s.seen, err
	case f.Repeated:
		value, err = d.items(f, s.list, depth)
		return value, !s.seen, !s.seen, err
	case f.Pointer && !s.seen:
		return nil, true, true, nil
	case f.Message != nil:
		value, zero, err = d.message(f.Message, s.bytes, depth)
		return value, f.Message.Form == "items" && value == nil, zero && !f.Pointer, err
	case f.Scalar == "bytes":
		if !s.seen {
			return nil, true, true, nil
		}
		return append([]byte{}, s.bytes...), len(s.bytes) == 0, false, nil
	}
	zero = s.num == 0 && len(s.bytes) == 0 && !f.Pointer
	return scalar(f.Scalar, s.num, s.bytes), zero, zero, nil
}

// scalar returns a value that is neither a message nor bytes.
func scalar(typ string, num uint64, b []byte) any {
	switch typ {
	case "string":
		return string(b)
	case "bytes":
		return append([]byte{}, b...)
	case "bool":
		return num != 0
	case "int32":
		return int64(int32(num))
	case "uint32":
		return int64(uint32(num))
	case "uint64":
		return num
	case "double":
		return jsonFloat(math.Float64frombits(num))
	case "float":
		return jsonFloat(float64(math.Float32frombits(uint32(num))))
	}
	return int64(num)
}

// jsonFloat returns a number, or its name if JSON has no such number.
func jsonFloat(f float64) any {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return strconv.FormatFloat(f, 'g', -1, 64)
	}
	return f
}

// items decodes a list. A list without items is nil, because Go writes null.
func (d *Decoder) items(f *schema.Field, list []wireField, depth int) (any, error) {
	var items []any
	for _, w := range list {
		d.left--
		if d.left < 0 {
			return nil, errTooMany
		}
		switch {
		case f.Message != nil:
			item, _, err := d.message(f.Message, w.bytes, depth)
			if err != nil {
				return nil, err
			}
			items = append(items, item)
		case w.typ == protowire.BytesType && f.Scalar != "string" && f.Scalar != "bytes":
			packed, err := d.unpack(f.Scalar, w.bytes)
			if err != nil {
				return nil, err
			}
			items = append(items, packed...)
		default:
			items = append(items, scalar(f.Scalar, w.num, w.bytes))
		}
	}
	if items == nil {
		return nil, nil
	}
	return items, nil
}

// unpack decodes numbers that are stored without tags between them.
func (d *Decoder) unpack(typ string, b []byte) (items []any, err error) {
	for len(b) > 0 {
		var num uint64
		var n int
		switch typ {
		case "double":
			num, n = protowire.ConsumeFixed64(b)
		case "float":
			var short uint32
			short, n = protowire.ConsumeFixed32(b)
			num = uint64(short)
		default:
			num, n = protowire.ConsumeVarint(b)
		}
		if n < 0 {
			return nil, protowire.ParseError(n)
		}
		d.left--
		if d.left < 0 {
			return nil, errTooMany
		}
		items = append(items, scalar(typ, num, nil))
		b = b[n:]
	}
	return items, nil
}

// entries decodes a map. Each entry is a message with a key and a value.
func (d *Decoder) entries(f *schema.Field, list []wireField, depth int) (any, error) {
	var entries Fields
	for _, w := range list {
		d.left--
		if d.left < 0 {
			return nil, errTooMany
		}
		var key string
		var value wireField
		err := eachField(w.bytes, func(w wireField) {
			switch w.number {
			case 1:
				key = string(w.bytes)
			case 2:
				value = w
			}
		})
		if err != nil {
			return nil, err
		}
		entry := Field{Name: key}
		if f.Message == nil {
			entry.Value = scalar(f.Scalar, value.num, value.bytes)
		} else {
			entry.Value, _, err = d.message(f.Message, value.bytes, depth)
			if err != nil {
				return nil, err
			}
		}
		entries = append(entries, entry)
	}
	if entries == nil {
		return nil, nil
	}
	return entries.sorted(), nil
}
