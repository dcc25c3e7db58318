package top

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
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
	if v := pressed(t, "/1qé\x7fx"); v.filter != "1qx" || !v.typing || v.Panel != Problems {
		t.Errorf("got %+v", v)
	}
	if v := pressed(t, "/ab\r3"); v.filter != "ab" || v.typing || v.Panel != Writers {
		t.Errorf("Enter: got %+v", v)
	}
	if v := pressed(t, "/ab\x1b"); v.filter != "" || v.typing {
		t.Errorf("Esc: got %+v", v)
	}
}

func TestASlowLinkGetsFewBytes(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	p, now := newPainter(&out), time.Unix(0, 0)
	p.now = func() time.Time { return now }
	lines := slices.Repeat([]string{strings.Repeat("x", 200)}, 60)
	const second = int(time.Second / frameTime)
	written := make([]int, second) // before each frame of the last second
	for done := false; !done; now = now.Add(frameTime) {
		var err error
		if done, err = p.paint(lines, 200, 60); err != nil {
			t.Fatal(err)
		}
		if n := out.Len() - written[len(written)-second]; n > 4096 {
			t.Fatalf("%d bytes within a second", n)
		}
		written = append(written, out.Len())
	}
	if out.Len() < 60*200 || len(written) < 4*second {
		t.Errorf("%d bytes in %d frames", out.Len(), len(written)-second)
	}
}

func TestOnlyChangedLinesAreWritten(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	p := newPainter(&out)
	for _, lines := range [][]string{{"a", "b"}, {"a", "c"}} {
		if done, err := p.paint(lines, 80, 2); !done || err != nil {
			t.Fatal(done, err)
		}
	}
	if want := "\x1b[2J\x1b[1;1H\x1b[Ka\x1b[2;1H\x1b[Kb\x1b[2;1H\x1b[Kc"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

// A line that the terminal wraps is erased and written as a whole.
func TestAWrappedLineIsWrittenAtOnce(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	p := newPainter(&out)
	for _, lines := range [][]string{{"aaaab", continued, "x"}, {"aaaac", continued, "x"}, {"aaaac", continued, "x"}, {"d", "e", "x"}} {
		if done, err := p.paint(lines, 4, 3); !done || err != nil {
			t.Fatal(done, err)
		}
	}
	want := "\x1b[2J\x1b[2;1H\x1b[K\x1b[1;1H\x1b[Kaaaab\x1b[3;1H\x1b[Kx\x1b[2;1H\x1b[K\x1b[1;1H\x1b[Kaaaac\x1b[1;1H\x1b[Kd\x1b[2;1H\x1b[Ke"
	if out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestLinesThatAlwaysChangeDoNotHoldUpTheOthers(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	p, now := newPainter(&out), time.Unix(0, 0)
	p.now = func() time.Time { return now }
	const rows = 40
	lines := slices.Repeat([]string{""}, rows)
	lines[rows-1] = "the last line"
	for frame := range 200 {
		for i := range rows - 1 {
			lines[i] = fmt.Sprintf("%0200d", frame)
		}
		if _, err := p.paint(lines, 200, rows); err != nil {
			t.Fatal(err)
		}
		now = now.Add(frameTime)
	}
	if !strings.Contains(out.String(), lines[rows-1]) {
		t.Error("the last line was never written")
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

func TestTwoPagesAreNeverMixed(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	p, now := newPainter(&out), time.Unix(0, 0)
	p.now = func() time.Time { return now }
	page := func(letter string) []string { return slices.Repeat([]string{strings.Repeat(letter, 200)}, 60) }
	for done := false; !done; now = now.Add(time.Second) {
		done, _ = p.paint(page("a"), 200, 60)
	}
	out.Reset()
	p.turned = true
	if done, _ := p.paint(page("b"), 200, 60); done || !strings.HasPrefix(out.String(), "\x1b[1;1H\x1b[J\x1b[1;1H") {
		t.Errorf("done: %v, wrote %.20q", done, out.String())
	}
}
