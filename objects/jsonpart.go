package objects

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"iter"
)

// newJSONDecoder returns a decoder that accepts what the API server does. It reads b in place.
func newJSONDecoder(b []byte) *jsontext.Decoder {
	return jsontext.NewDecoder(bytes.NewBuffer(b), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}

// parseJSONPart parses the type of an object, and its fields that are in the part. It
// skips the other fields, which is many times faster.
func parseJSONPart(b []byte, part Part) (Fields, error) {
	dec := newJSONDecoder(b)
	if dec.PeekKind() != '{' {
		return nil, errNotOneValue
	}
	fields, err := readJSONPart(dec, part)
	if err != nil {
		return nil, withoutContent(err)
	}
	if _, err := dec.ReadToken(); !errors.Is(err, io.EOF) {
		return nil, errNotOneValue
	}
	return fields, nil
}

func readJSONPart(dec *jsontext.Decoder, part Part) (Fields, error) {
	fields := Fields{}
	for name, err := range jsonNames(dec) {
		if err != nil {
			return nil, err
		}
		inner, selected := part[string(name)]
		if selected || string(name) == "apiVersion" || string(name) == "kind" {
			field := Field{Name: string(name)}
			field.Value, err = readJSONField(dec, inner)
			fields = append(fields, field)
		} else {
			_, err = dec.ReadValue() // faster than SkipValue, which reads token by token
		}
		if err != nil {
			return nil, err
		}
	}
	return fields.lastOfEach(), nil
}

// readJSONField reads a part of an object, or of each object in a list. It reads other values whole.
func readJSONField(dec *jsontext.Decoder, part Part) (any, error) {
	if part == nil || dec.PeekKind() != '[' {
		return readJSONElement(dec, part)
	}
	items := []any{}
	_, err := dec.ReadToken()
	for err == nil && dec.PeekKind() != ']' {
		var item any
		item, err = readJSONElement(dec, part)
		items = append(items, item)
	}
	if err == nil {
		_, err = dec.ReadToken()
	}
	return items, err
}

func readJSONElement(dec *jsontext.Decoder, part Part) (any, error) {
	if part != nil && dec.PeekKind() == '{' {
		return readJSONPart(dec, part)
	}
	value, err := dec.ReadValue()
	if err != nil {
		return nil, err
	}
	return parseJSON(value)
}

// jsonNames reads the object that comes next, and yields the name of each field. The caller must read or skip its value.
func jsonNames(dec *jsontext.Decoder) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		_, err := dec.ReadToken()
		for err == nil && dec.PeekKind() != '}' {
			var name jsontext.Value
			name, err = dec.ReadValue()
			if err == nil && !yield(unquoted(name), nil) {
				return
			}
		}
		if err == nil {
			_, err = dec.ReadToken()
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

// unquoted returns the text of a JSON string, nil for another value. It may share the memory of
// the string.
func unquoted(value jsontext.Value) []byte {
	if value.Kind() != '"' {
		return nil
	}
	if bytes.IndexByte(value, '\\') < 0 {
		return value[1 : len(value)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, value) // the decoder has checked it
	return text
}
