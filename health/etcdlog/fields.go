package etcdlog

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"
)

// fields are the members of a JSON object, in their order.
type fields []field

// field has its value as JSON. The last value of a line can be cut off.
type field struct{ name, value string }

// scanFields appends the fields of an object. It is many times faster than a decoder, and also reads the beginning of
// a line that a pager or a container runtime has cut.
func scanFields(f fields, object string) fields {
	for rest := object; rest != "" && rest[0] != '}'; {
		rest = skipSpaces(rest[1:]) // after the brace or a comma
		if rest == "" || rest[0] != '"' {
			break
		}
		end := 1 + strings.IndexByte(rest[1:], '"') // names have no escapes
		if end == 0 {
			break
		}
		name := rest[1:end]
		rest = skipSpaces(rest[end+1:])
		if rest == "" || rest[0] != ':' {
			break
		}
		rest = skipSpaces(rest[1:])
		end = quotedLength(rest)
		if end == 0 {
			end = valueLength(rest)
		}
		f = append(f, field{name, rest[:end]})
		rest = skipSpaces(rest[end:])
	}
	return f
}

func skipSpaces(text string) string {
	for text != "" && text[0] == ' ' {
		text = text[1:]
	}
	return text
}

// valueLength returns the length of the value with which a text begins.
func valueLength(text string) int {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			length := quotedLength(text[i:])
			if length == 0 {
				return len(text)
			}
			i += length - 1
		case '[', '{':
			depth++
		case ']', '}':
			if depth == 0 {
				return i
			}
			depth--
		case ',':
			if depth == 0 {
				return i
			}
		}
	}
	return len(text)
}

func (f fields) value(name string) string {
	for i := range f {
		if other := f[i].name; len(other) == len(name) && other[0] == name[0] && other == name { // the first byte saves a call
			return f[i].value
		}
	}
	return ""
}

// raw returns a string with its escapes, or "" if it is missing or cut.
func (f fields) raw(name string) string {
	value := f.value(name)
	if len(value) < 2 || value[0] != '"' || value[len(value)-1] != '"' {
		return ""
	}
	return value[1 : len(value)-1]
}

func (f fields) number(name string) int64 { return leadingNumber(f.value(name)) }

func (f fields) duration(name string) time.Duration { return parseDuration(f.raw(name)) }

func (f fields) text(name string) string { return unquote(f.value(name)) }

// unquote decodes the string with which a text begins. Of a string that is cut, it returns the beginning.
func unquote(text string) string {
	if !strings.HasPrefix(text, `"`) {
		return ""
	}
	if length := quotedLength(text); length > 0 {
		text = text[:length-1]
	}
	return unescape(text[1:])
}

// quotedLength returns the length of the string with which a text begins, with its quotes, or 0.
func quotedLength(text string) int {
	if !strings.HasPrefix(text, `"`) {
		return 0
	}
	for end := 1; ; end++ {
		length := strings.IndexByte(text[end:], '"')
		if length < 0 {
			return 0
		}
		end += length
		backslashes := 0
		for text[end-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return end + 1
		}
	}
}

// unescape decodes the content of a JSON string. It decodes the usual escapes itself, for speed.
func unescape(text string) string {
	if !strings.Contains(text, `\`) {
		return text
	}
	var plain strings.Builder
	plain.Grow(len(text))
	for rest := text; ; rest = rest[1:] {
		var before string
		before, rest, _ = strings.Cut(rest, `\`)
		plain.WriteString(before)
		if rest == "" {
			return plain.String()
		}
		if rest[0] == 'n' {
			plain.WriteByte('\n')
			continue
		}
		if rest[0] != '"' && rest[0] != '\\' {
			var decoded string
			_ = json.Unmarshal([]byte(`"`+text+`"`), &decoded) // an invalid string counts as empty
			return decoded
		}
		plain.WriteByte(rest[0])
	}
}

// leadingNumber returns the number with which a text begins, or 0. It reads so few digits that sums cannot overflow.
func leadingNumber(text string) (number int64) {
	const maxDigits = 12
	for i := range min(len(text), maxDigits) {
		if !isDigit(text[i]) {
			break
		}
		number = number*10 + int64(text[i]-'0')
	}
	return number
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// numberAfter returns the number behind the first occurrence of a label, or 0.
func numberAfter(text, label string) int64 {
	_, rest, _ := strings.Cut(text, label)
	return leadingNumber(rest)
}

// sumAfter adds the numbers behind all occurrences of a label.
func sumAfter(text, label string) (sum int64) {
	for {
		_, rest, found := strings.Cut(text, label)
		if !found {
			return sum
		}
		sum += leadingNumber(rest)
		text = rest
	}
}

// parseDuration returns 0 for a duration that is invalid or absurd.
func parseDuration(text string) time.Duration {
	if d, ok := parseMilliseconds(text); ok {
		return d
	}
	d, err := time.ParseDuration(text)
	if err != nil { // the "µ" may be damaged, and microseconds do not matter here
		return 0
	}
	if d < 0 || d > 24*time.Hour {
		return 0
	}
	return d
}

// parseMilliseconds reads the usual form of a duration, such as 412.333123ms, several times faster than the library.
func parseMilliseconds(text string) (d time.Duration, ok bool) {
	const point, length = len("412"), len("412.333123")
	digits, ok := strings.CutSuffix(text, "ms")
	if !ok || len(digits) != length || digits[point] != '.' {
		return 0, false
	}
	for i := range length {
		if isDigit(digits[i]) {
			d = d*10 + time.Duration(digits[i]-'0')
		} else if i != point {
			return 0, false
		}
	}
	return d, true
}

// parseTime reads the time of a message. etcd writes the zone as Z or +0100, and other programs as +01:00.
func parseTime(text string) time.Time {
	layout := time.RFC3339Nano
	if sign := len(text) - len("+0100"); sign > 0 && (text[sign] == '+' || text[sign] == '-') {
		layout = "2006-01-02T15:04:05.999999999Z0700"
	}
	t, _ := time.Parse(layout, text) // it is zero after an error
	return t.UTC()
}

// time returns the time of a message in JSON. Programs that embed etcd can write it as seconds since 1970.
func (f fields) time() time.Time {
	if text := f.raw("ts"); text != "" {
		return parseTime(text)
	}
	if seconds, err := strconv.ParseFloat(f.value("ts"), 64); err == nil && seconds > 1e9 && seconds < 1e10 {
		return time.UnixMicro(int64(seconds * 1e6)).UTC()
	}
	return time.Time{}
}
