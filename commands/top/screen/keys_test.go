package screen

import (
	"strings"
	"testing"

	tea "charm.land/bubbletea/v2"
	uv "github.com/charmbracelet/ultraviolet"

	"github.com/etcdkit/etcdkit/objects/browse"
)

// keysIn returns the keys that a terminal sends as these bytes.
func keysIn(typed string) (keys []string) {
	var decoder uv.EventDecoder
	for rest := []byte(typed); len(rest) > 0; {
		n, event := decoder.Decode(rest)
		if key, ok := event.(uv.KeyPressEvent); ok {
			keys = append(keys, keysOf(tea.Key(key))...)
		}
		rest = rest[n:]
	}
	return keys
}

func TestKeysHaveTheirNames(t *testing.T) {
	t.Parallel()
	for typed, want := range map[string]string{
		"q Q":              "q, ,Q",
		"2é\t\r\n\x7f\b":   "2,é,tab,enter,enter,backspace,backspace",
		"\x1b[A\x1bOB":     "up,down",
		"\x1b[1~\x1b[4~":   "home,end",
		"\x1b[5~\x1b[Z":    "pgup,shift+tab",
		"\x06\x02":         "pgdown,pgup", // as in less
		"\x1b[24;5~\x1dx":  "x",
		"\x1bq\x1bD\x1b?":  "esc,q,esc,D,esc,?",
		"\x1b\x1b[A\x1b\r": "esc,up,esc,enter",
		"\x1b\x1b":         "esc,esc",
		"\x1a\x03\x1b":     "ctrl+z,ctrl+c,esc",
	} {
		if got := strings.Join(keysIn(typed), ","); got != want {
			t.Errorf("%q: got %q, want %q", typed, got, want)
		}
	}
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
	for typed, want := range map[string]browse.Query{
		":pods\r": {Group: "pods"}, ":pods -A\r": {Group: "pods"}, ":pods all\r": {Group: "pods"}, ":pods -l a=b\r": {Group: "pods", Filter: "-l a=b"}, ": \r": {},
		":pods -l a=b -n shop\r": {Group: "pods", Namespace: "shop", Filter: "-l a=b"}, ":pods a=b\r": {Group: "pods", Filter: "-l a=b"},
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
	_, v := drawScreen(threeMembers(), pressed(t, ":po"), Screen{Columns: 80, Rows: 24})
	v, _ = v.pressKey("tab")
	if v.filter != "pods" {
		t.Errorf("Tab completes to %q", v.filter)
	}
}

func TestAKeyWithoutEffectSaysSo(t *testing.T) {
	t.Parallel()
	for keys, want := range map[string]bool{"e": true, "\re": true, "e" + down: false, "s": false, "/e": false} {
		lines, v := drawScreen(threeMembers(), pressed(t, keys), Screen{Columns: 80, Rows: 24})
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
