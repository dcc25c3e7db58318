package top

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// sequences are the keys that a terminal sends as several bytes.
func sequences() map[string]string {
	return map[string]string{
		"\x1b[A": "up", "\x1b[B": "down", "\x1b[C": "right", "\x1b[D": "left", "\x1b[Z": "shift+tab",
		"\x1bOA": "up", "\x1bOB": "down", "\x1bOC": "right", "\x1bOD": "left",
		"\x1b[5~": "pgup", "\x1b[6~": "pgdown", "\x1b[H": "home", "\x1bOH": "home", "\x1b[1~": "home",
		"\x1b[F": "end", "\x1bOF": "end", "\x1b[4~": "end", "\x1b[0n": statusKey,
	}
}

// decodeKeys returns the keys in typed, and the bytes that may be the beginning of another key. If
// final is set, no more bytes belong to them.
func decodeKeys(typed string, final bool) (keys []string, rest string) {
	for typed != "" {
		key, size := decodeKey(typed)
		if size == 0 && !final {
			return keys, typed
		}
		if size == 0 {
			key, size = "esc", len(typed)
		}
		if key != "" {
			keys = append(keys, key)
		}
		typed = typed[size:]
	}
	return keys, ""
}

// decodeKey returns the first key and its size. The size is 0 if bytes are missing, and the key is "" if
// it is unknown.
func decodeKey(typed string) (key string, size int) {
	const controls = "\x00\x02\x03\x06\x08\t\n\f\r\x15\x17\x1a\x7f"
	names := []string{"", "pgup", "ctrl+c", "pgdown", "backspace", "tab", "enter", "ctrl+l", "enter", "ctrl+u", "ctrl+w", "ctrl+z", "backspace"}
	if i := strings.IndexByte(controls, typed[0]); i >= 0 {
		return names[i], 1
	}
	if typed[0] == '\x1b' {
		return decodeSequence(typed)
	}
	if !utf8.FullRuneInString(typed) {
		return "", 0
	}
	r, size := utf8.DecodeRuneInString(typed)
	if r == utf8.RuneError || r < ' ' {
		return "", size
	}
	return typed[:size], size
}

// decodeSequence decodes a key that begins with an escape character.
func decodeSequence(typed string) (key string, size int) {
	switch {
	case len(typed) == 1:
		return "", 0
	case typed[1] != '[' && typed[1] != 'O':
		return "esc", 1
	}
	// Parameters come before the letter or ~ that ends the sequence.
	end := slices.IndexFunc([]byte(typed[2:]), func(b byte) bool { return b >= '@' && b <= '~' })
	if end < 0 {
		return "", 0
	}
	return sequences()[typed[:end+3]], end + 3
}
