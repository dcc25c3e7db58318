package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"sigs.k8s.io/yaml"
)

// MarshalYAML returns v as YAML. Use it instead of yaml.Marshal, which reads the JSON of v
// as YAML: that refuses control characters in a text, and changes some to a space. It also
// writes "<<", which merges maps in YAML, and some line breaks without quotes.
func MarshalYAML(v any) ([]byte, error) {
	text, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	text = EscapeForYAML(text)
	mark := []byte("quoted")
	for bytes.Contains(text, mark) {
		mark = append(mark, '-')
	}
	marked := markForQuotes(text, mark)
	converted, err := yaml.JSONToYAML(marked)
	if err != nil || len(marked) == len(text) {
		return converted, err
	}
	return bytes.ReplaceAll(converted, fmt.Appendf(nil, `\x01%s`, mark), nil), nil
}

// markForQuotes adds a control character and mark to each text in JSON that needs quotes in
// YAML, but would be written without. The control character makes the library add them.
func markForQuotes(text, mark []byte) []byte {
	addition := fmt.Appendf(nil, `\u0001%s`, mark)
	for _, needsQuotes := range []string{`"\u003c\u003c`, `\u2028`, `\u2029`} { // json.Marshal escapes "<"
		text = bytes.ReplaceAll(text, []byte(needsQuotes), append([]byte(needsQuotes), addition...))
	}
	return text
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
