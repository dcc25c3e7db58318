package slowlog

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"
)

// fields is the JSON of a message, or its beginning: pagers and container runtimes cut long lines.
//
// A search for a name is many times faster than a decoder, and also works in a line that is cut. It cannot
// match inside a string, because the quotes are escaped there.
type fields string

// after returns the text behind a name, which includes its quotes and the colon.
func (f fields) after(name string) string {
	// Quotes are too frequent to be a good first byte for the search.
	for rest := string(f); ; {
		at := strings.Index(rest, name[1:])
		if at < 0 {
			return ""
		}
		isWhole := at > 0 && rest[at-1] == '"'
		rest = rest[at+len(name)-1:]
		if isWhole {
			return strings.TrimPrefix(rest, " ")
		}
	}
}

// raw returns a string with its escapes, or "" if it is missing or cut.
func (f fields) raw(name string) string {
	text, _, _ := cutQuoted(f.after(name))
	return text
}

func (f fields) number(name string) int64 { return leadingNumber(f.after(name)) }

func (f fields) duration(name string) time.Duration { return parseDuration(f.raw(name)) }

// text returns a string without its escapes. Of a string that is cut, it returns the beginning.
func (f fields) text(name string) string {
	value := f.after(name)
	text, _, isWhole := cutQuoted(value)
	if !isWhole {
		text = strings.TrimPrefix(value, `"`)
	}
	return unescape(text)
}

// cutQuoted splits a text that begins with a quote into the content of the quotes and the rest.
func cutQuoted(text string) (content, rest string, ok bool) {
	if !strings.HasPrefix(text, `"`) {
		return "", "", false
	}
	for end := 1; ; end++ {
		length := strings.IndexByte(text[end:], '"')
		if length < 0 {
			return "", "", false
		}
		end += length
		backslashes := 0
		for text[end-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return text[1:end], text[end+1:], true
		}
	}
}

// unescape decodes the content of a JSON string. It decodes the two usual escapes itself, for speed.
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
	d, err := time.ParseDuration(text)
	if err != nil { // the "µ" may be damaged, and microseconds do not matter here
		return 0
	}
	if d < 0 || d > 24*time.Hour {
		return 0
	}
	return d
}

// parseTime reads the time of a message. etcd writes the zone as Z or +0100, and other programs as +01:00.
func parseTime(text string) (time.Time, bool) {
	layout := time.RFC3339Nano
	if sign := len(text) - len("+0100"); sign > 0 && strings.IndexByte("+-", text[sign]) >= 0 {
		layout = "2006-01-02T15:04:05.999999999Z0700"
	}
	t, err := time.Parse(layout, text)
	return t.UTC(), err == nil
}

// time returns the time of a message in JSON. Programs that embed etcd can write it as seconds since 1970.
func (f fields) time() (time.Time, bool) {
	value := f.after(`"ts":`)
	if text, _, isString := cutQuoted(value); isString {
		return parseTime(text)
	}
	number, _, _ := strings.Cut(value, ",")
	seconds, err := strconv.ParseFloat(number, 64)
	isPlausible := seconds > 1e9 && seconds < 1e10
	return time.UnixMicro(int64(seconds * 1e6)).UTC(), err == nil && isPlausible
}
