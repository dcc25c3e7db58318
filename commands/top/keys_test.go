package top

import (
	"slices"
	"strings"
	"testing"
)

func TestDecodeKeys(t *testing.T) {
	t.Parallel()
	for typed, want := range map[string]string{
		"q":             "q",
		"2é\t\r\x7f":    "2 é tab enter backspace",
		"\x1b[A\x1bOB":  "up down",
		"\x1b[5~\x1b[Z": "pgup shift+tab",
		"\x1b[24;5~x":   "x", // unknown
		"\x1bq":         "esc q",
		"a\x1b":         "a (1 more)",
		"a\x1b[1":       "a (3 more)",
		"\x1a\x03\x1d":  "ctrl+z ctrl+c",
		"a\xc3":         "a (1 more)",
	} {
		keys, rest := decodeKeys(typed, false)
		if rest != "" {
			keys = append(keys, "("+string('0'+rune(len(rest)))+" more)")
		}
		if got := strings.Join(keys, " "); got != want {
			t.Errorf("%q: got %q, want %q", typed, got, want)
		}
	}
	if keys, rest := decodeKeys("a\x1b", true); !slices.Equal(keys, []string{"a", "esc"}) || rest != "" {
		t.Errorf("the Esc key alone: got %q and %q", keys, rest)
	}
}

func TestThePagerKeysOfLessTurnPages(t *testing.T) {
	t.Parallel()
	got, _ := decodeKeys("\x06\x02", true)
	if want, _ := decodeKeys("\x1b[6~\x1b[5~", true); !slices.Equal(got, want) {
		t.Errorf("Ctrl-F and Ctrl-B are %q, want %q", got, want)
	}
}

func FuzzDecodeKeys(f *testing.F) {
	f.Add("\x1b[A\x1b[5~é\x1b")
	f.Fuzz(func(t *testing.T, typed string) {
		if _, rest := decodeKeys(typed, true); rest != "" {
			t.Errorf("%q: left %q", typed, rest)
		}
		decodeKeys(typed, false)
	})
}

func TestAFilterIsTyped(t *testing.T) {
	t.Parallel()
	if v := pressed(t, "/1qé\x7fx"); v.filter != "1qx" || !v.typing || v.Panel != Overview {
		t.Errorf("got %+v", v)
	}
	if v := pressed(t, "3/ab\r "); v.filter != "ab" || v.typing || !v.Paused {
		t.Errorf("Enter: got %+v", v)
	}
	if v := pressed(t, "/ab\x1b"); v.filter != "" || v.typing {
		t.Errorf("Esc: got %+v", v)
	}
}

func TestHelpOpensAboveDetails(t *testing.T) {
	if v := pressed(t, "\r?"); !v.help {
		t.Error("? does not open the help")
	}
	if v := pressed(t, "\r??"); v.help || !v.opened {
		t.Error("the help does not return to the details")
	}
}

func TestKeysAfterAColon(t *testing.T) {
	t.Parallel()
	for typed, want := range map[string]Listing{
		":pods\r": {Group: "pods"}, ":pods -A\r": {Group: "pods"}, ":pods all\r": {Group: "pods"}, ":pods -l a=b\r": {Group: "pods -l a=b"}, ": \r": {},
		":pods shop\r": {Group: "pods", Namespace: "shop"}, ":pods -n shop\r": {Group: "pods", Namespace: "shop"},
	} {
		if got := pressed(t, typed).listing(); got != want {
			t.Errorf("%q: got %+v, want %+v", typed, got, want)
		}
	}
	for typed, want := range map[string]string{":q": "q", ":ctx": "c", ":quota": "enter", "/q": "enter"} {
		if v, key := pressed(t, typed).resolve("enter"); key != want || v.typing != (key == "enter") {
			t.Errorf("%q: got %q, want %q; typing: %v", typed, key, want, v.typing)
		}
	}
	_, v := Draw(cluster(), pressed(t, ":po"), Screen{Columns: 80, Rows: 24})
	if v, _ = v.Press("tab"); v.filter != "pods" {
		t.Errorf("Tab completes to %q", v.filter)
	}
}

func TestAKeyWithoutEffectSaysSo(t *testing.T) {
	t.Parallel()
	for keys, want := range map[string]bool{"e": true, "\re": true, "e" + down: false, "s": false, "/e": false} {
		lines, v := Draw(cluster(), pressed(t, keys), Screen{Columns: 80, Rows: 24})
		if strings.Contains(lines[23], `The key "e" does nothing here.`) != want || v.opened != (keys[0] == '\r') {
			t.Errorf("%q: %s; a page is open: %v", keys, lines[23], v.opened)
		}
	}
}

func TestEscReturnsFromThePromptToWhereItWasOpened(t *testing.T) {
	t.Parallel()
	if v := pressed(t, "3/ev\r:po\x1b"); v.Panel != Writers || v.filter != "ev" || v.typing || v.jumping {
		t.Errorf("got %+v", v)
	}
}

func TestAFilterStaysInItsPanel(t *testing.T) {
	t.Parallel()
	if v := pressed(t, "3/ev\r1"); v.filter != "" {
		t.Errorf("the problems are filtered by %q", v.filter)
	}
}
