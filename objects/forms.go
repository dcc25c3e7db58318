package objects

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/objects/internal/schema"
)

var errIntOrString = errors.New("a value is neither a number nor a string")

// message decodes a message into the form in which the API server writes it.
func (d *Decoder) message(m *schema.Message, b []byte, depth int) (value any, zero bool, err error) {
	if m.Form == "" {
		return d.fields(m, b, depth)
	}
	depth++
	if depth > maxDepth {
		return nil, false, errTooDeep
	}
	s, unknown, err := scan(m, b)
	if err != nil {
		return nil, false, err
	}
	if unknown != nil { // a newer version has more than its form could show
		return d.fields(m, b, depth)
	}
	switch m.Form {
	case "items":
		value, _, zero, err = d.value(&m.Fields()[0], &s[0], depth)
	case "Time", "MicroTime":
		value = timeForm(m.Form, int64(s[0].num), int32(s[1].num), len(b) == 0)
		zero = value == nil
	case "Duration":
		value, zero = time.Duration(s[0].num).String(), s[0].num == 0
	case "Quantity":
		value, zero = string(s[0].bytes), false
		if text := string(s[0].bytes); text == "" || text == "0" {
			value, zero = "0", true
		}
	case "IntOrString":
		value, err = intOrString(s)
		zero = s[0].num == 0 && s[1].num == 0 && len(s[2].bytes) == 0
	case "RawExtension", "FieldsV1", "JSON":
		value, zero = d.embedded(s[0].bytes, depth), !s[0].seen
	default:
		value, err = d.either(m, s, depth)
	}
	return value, zero, err
}

// timeForm returns a time as text, or nil for the zero time.
func timeForm(form string, seconds int64, nanos int32, missing bool) any {
	if form == "Time" {
		nanos = 0
	}
	t := time.Unix(seconds, int64(nanos)).UTC()
	switch {
	case missing || t.IsZero():
		return nil
	case form == "Time":
		return t.Format(time.RFC3339)
	}
	return t.Format("2006-01-02T15:04:05.000000Z07:00")
}

func intOrString(s []slot) (any, error) {
	switch s[0].num {
	case 0:
		return int64(int32(s[1].num)), nil
	case 1:
		return string(s[2].bytes), nil
	}
	return nil, errIntOrString
}

// either decodes a part of a JSON schema that has one of two forms.
func (d *Decoder) either(m *schema.Message, s []slot, depth int) (any, error) {
	first, _, _, err := d.value(&m.Fields()[0], &s[0], depth)
	if err != nil {
		return nil, err
	}
	second, empty, _, err := d.value(&m.Fields()[1], &s[1], depth)
	if empty {
		return first, err
	}
	return second, err
}

// embedded returns an object that is stored as bytes within another one. Bytes in
// no known format are shown as they are.
func (d *Decoder) embedded(raw []byte, depth int) any {
	if len(raw) == 0 {
		return nil
	}
	switch format := kube.Classify(raw).Format; format {
	case kube.Protobuf, kube.CBOR:
		if o, err := d.decode(raw, depth); err == nil {
			return o.Fields
		}
	default:
		if json.Valid(raw) {
			if value, err := parseJSON(raw); err == nil {
				return value
			}
		}
	}
	return append([]byte{}, raw...)
}
