package objects

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"
)

// errNotOneValue means that the text is not exactly one JSON object.
var errNotOneValue = errors.New("want exactly one object")

// parseJSONObject parses the fields of an object that are in the part.
func parseJSONObject(b []byte, part Part) (Fields, error) {
	b = bytes.TrimLeft(b, "\ufeff \t\r\n")
	if part != nil {
		return parseJSONPart(b, part)
	}
	value, err := parseJSON(b)
	if err != nil {
		return nil, err
	}
	fields, ok := value.(Fields)
	if !ok {
		return nil, errNotOneValue
	}
	return fields, nil
}

// parseJSON parses a value and keeps the order of fields and the text of numbers.
func parseJSON(b []byte) (any, error) {
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.UseNumber()
	value, err := parseValue(dec, 0)
	if err != nil {
		return nil, withoutContent(err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return nil, errNotOneValue
	}
	return value, nil
}

func parseValue(dec *json.Decoder, depth int) (any, error) {
	token, err := dec.Token()
	if err != nil {
		return nil, err
	}
	open, ok := token.(json.Delim)
	if !ok {
		return token, nil
	}
	depth++
	if depth > maxDepth {
		return nil, errTooDeep
	}
	fields, items := Fields{}, []any{}
	for dec.More() {
		var name string
		if open == '{' {
			key, err := dec.Token()
			if err != nil {
				return nil, err
			}
			name, _ = key.(string)
		}
		value, err := parseValue(dec, depth)
		if err != nil {
			return nil, err
		}
		if open == '{' {
			fields = append(fields, Field{Name: name, Value: value})
		} else {
			items = append(items, value)
		}
	}
	if _, err := dec.Token(); err != nil { // the closing bracket
		return nil, err
	}
	if open == '{' {
		return fields.lastOfEach(), nil
	}
	return items, nil
}

// lastOfEach returns the fields without those that another one with the same name
// follows, because Go ignores them too. Two fields named kind must not decide differently
// whether an object is a Secret.
func (f Fields) lastOfEach() Fields {
	places := make(map[string]int, len(f))
	kept := f[:0]
	for _, field := range f {
		if at, known := places[field.Name]; known {
			kept[at] = field
			continue
		}
		places[field.Name] = len(kept)
		kept = append(kept, field)
	}
	return kept
}

// withoutContent replaces an error that quotes a part of the value.
func withoutContent(err error) error {
	switch {
	case errors.As(err, new(*json.SyntaxError)):
		return errSyntax
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return io.ErrUnexpectedEOF
	case errors.As(err, new(*jsontext.SyntacticError)):
		return errSyntax
	}
	return err
}

var errSyntax = errors.New("syntax error")
