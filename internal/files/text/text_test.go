package text_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/etcdkit/etcdkit/internal/files/text"
)

func inUTF16(order binary.AppendByteOrder, s string) (raw string) {
	for _, unit := range utf16.Encode([]rune(text.BOM + s)) {
		raw += string(order.AppendUint16(nil, unit))
	}
	return raw
}

func TestTrimmed(t *testing.T) {
	for name, raw := range map[string]string{
		"no line end":      "a b\nü",
		"Windows":          text.BOM + "a b\r\nü\r\n",
		"two files in one": text.BOM + "a b\n" + text.BOM + "ü\n",
		"pasted":           "\n  a b \t\n\n \n\u200bü\u00a0\n\n",
		"PowerShell":       inUTF16(binary.LittleEndian, "a b\r\nü\r\n"),
		"big-endian":       inUTF16(binary.BigEndian, "a b\nü"),
	} {
		if got := string(text.Trimmed([]byte(raw))); got != "a b\nü\n" {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestAPasswordKeepsItsSpaces(t *testing.T) {
	for raw, want := range map[string]string{"a b\n": "a b", text.BOM + "a\r\n\r\n": "a", " \na\n \n": "a", "a \n": "a "} {
		got := text.Password([]byte(raw))
		if got != want || (text.SpaceIn(got) != "") != (want == "a ") {
			t.Errorf("%q: got %q with the next step %q, want %q", raw, got, text.SpaceIn(got), want)
		}
	}
}

func TestParseYAMLAccepts(t *testing.T) {
	for name, tc := range map[string]struct {
		raw  string
		line int // of the value
	}{
		"YAML":                {"a: b/😀", 1},
		"Windows":             {text.BOM + "a: b/😀 \t\r\n", 1},
		"a line with one tab": {"# c\n\t\na: b/😀\n\t\n", 3},
		"a trailing ---":      {"---\na: b/😀\n---\n# c\n", 2},
		"JSON":                {"{\n\t\"a\"\n\t: \"b\\/\\ud83d\\ude00\"\n}", 3},
		"JSON in UTF-16":      {inUTF16(binary.LittleEndian, `{"a": "b\/😀"}`), 1},
	} {
		doc, err := text.ParseYAML([]byte(tc.raw))
		if err != nil || doc.Next != 0 {
			t.Errorf("%s: %v, second document in line %d", name, err, doc.Next)
		} else if got := doc.Root.Content[1]; got.Value != "b/😀" || got.Line != tc.line {
			t.Errorf("%s: got %q in line %d, want line %d", name, got.Value, got.Line, tc.line)
		}
	}
}

func TestParseYAMLNamesTheCause(t *testing.T) {
	var keys strings.Builder
	for i := range 10_001 {
		fmt.Fprintf(&keys, "k%d: v\n", i)
	}
	more := func(alias string) string { return strings.Repeat(", *"+alias, 999) }
	for raw, want := range map[string]string{
		"a:\n\tb: HIDDEN":             "line 2: the line is indented with a tab",
		"a:\n  b: c\n\u00a0 - HIDDEN": "line 3: the line has a no-break space",
		"a: *HIDDEN":                  "unknown anchor",
		"a: [HIDDEN":                  "not valid YAML",
		"HIDDEN: a\nHIDDEN: b":        "line 2: duplicate key, already defined at line 1",
		`{"HIDDEN": 1, "HIDDEN": 2}`:  "duplicate key",
		"a: &a [*a]":                  "contains it",
		keys.String():                 "10,000 keys",
		"[&c [&b [&a x" + more("a") + "]" + more("b") + "]" + more("c") + "]": "1,000,000 values",
	} {
		_, err := text.ParseYAML([]byte(raw))
		if _, ok := errors.AsType[*text.SyntaxError](err); !ok || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "HIDDEN") {
			t.Errorf("%.40q: got %v, want %q", raw, err, want)
		}
	}
}
