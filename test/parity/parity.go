// Package parity runs command lines through upstream's etcdctl and etcdutl and
// through ours under the same names, each against a real etcd of its own, and
// compares exit code, standard output and standard error.
//
// Random values are made equal on both sides: IDs are replaced by names, and durations and sizes are
// masked. Help has its own descriptions, so only its usage lines, names and defaults are compared.
// Everything else must match, including log lines.
package parity

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/certs"
)

// A Line is one command line. In its words {ep} stands for all client URLs,
// {ep1} for that of member 1, {m1} for its id in hex, {dead} for an endpoint at
// which nobody listens, and {NAME} for what an earlier line captured.
type Line struct {
	Args  []string // the program's name first
	Stdin string
	Env   []string // NAME=value, besides ETCDCTL_ENDPOINTS={ep1}

	// Meanwhile runs on the same side once the line is under way. Then the line,
	// if it runs on, is sent Signal.
	Meanwhile []Line
	// Until sends Signal to a line that runs on, when its output contains this.
	Until  string
	Signal syscall.Signal // SIGINT if it is 0
	// StdinUntil keeps standard input open until the output contains this text. Otherwise EOF would race
	// with the output.
	StdinUntil string

	// Capture names the first printed ID, or the match of the group in CaptureBy. Later lines use the name
	// in braces.
	Capture, CaptureBy string

	Judges bool          // the verdict depends on the machine: PASS equals FAIL, and the progress bar is ignored
	Sorted bool          // upstream leaves the order of the output to chance: its parts are compared as a bag
	Bound  time.Duration // after which the line counts as running on; 0 means a minute
}

// L is the line that a shell would make of s: words in single or double quotes keep spaces.
func L(s string) Line { return Line{Args: split(s)} }

// Lines is L for each text.
func Lines(all ...string) []Line {
	lines := make([]Line, len(all))
	for i, s := range all {
		lines[i] = L(s)
	}
	return lines
}

// With returns the line with a change.
func (l Line) With(change func(*Line)) Line {
	change(&l)
	return l
}

// changesNothing reports whether a line can be repeated with the same result, for example after a
// timeout on a busy machine.
func (l Line) changesNothing() bool {
	if len(l.Args) < 3 || l.Args[0] != "etcdctl" {
		return false
	}
	switch l.Args[1] {
	case "get", "endpoint", "defrag":
		return true
	}
	return l.Args[2] == "list" || l.Args[2] == "status"
}

// String is the line as one would type it.
func (l Line) String() string {
	var b strings.Builder
	for _, e := range l.Env {
		b.WriteString(quote(e) + " ")
	}
	for i, w := range l.Args {
		if i > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(quote(w))
	}
	if l.Stdin != "" {
		fmt.Fprintf(&b, " <<< %q", l.Stdin)
	}
	return b.String()
}

// quote shows a word so that its end and odd bytes can be seen.
func quote(w string) string {
	plain := w != "" && !strings.ContainsFunc(w, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`'"\`, r) })
	if plain {
		return w
	}
	return fmt.Sprintf("%q", w)
}

// split cuts s at spaces outside of quotes.
func split(s string) []string {
	var words []string
	var word strings.Builder
	var open rune
	started := false
	for _, r := range s {
		switch {
		case open != 0 && r == open:
			open = 0
		case open != 0:
			word.WriteRune(r)
		case r == '\'' || r == '"':
			open, started = r, true
		case r == ' ':
			if started {
				words = append(words, word.String())
			}
			word.Reset()
			started = false
		default:
			word.WriteRune(r)
			started = true
		}
	}
	if started {
		words = append(words, word.String())
	}
	return words
}

// A Scenario is lines that run one after the other, on both sides at once.
type Scenario struct {
	Members int      // of each side's cluster; 0 means none
	Apart   bool     // no line minds the others, so that they may run side by side; without members it is taken for granted
	Server  []string // more flags for the servers
	// CA, where it is set, vouches for the servers, and they ask clients for a
	// certificate of its.
	CA *certs.CA
	// Prepare fills the working directory of a side before the first line.
	Prepare func(t testing.TB, dir string)
	Lines   []Line
	// Leftovers compares also which files the lines leave in the working directory.
	Leftovers bool
}

// A Difference is intended: docs/reference/differences.md lists it for upstream's names.
type Difference struct {
	Line   string // as Line.String shows it
	Reason string
	Code   int    // ours, or AnyCode
	Stderr string // part of ours

	// Match and Upstream stand in place of Line for lines that chance makes: the
	// lines that Match finds are excused where they differ and Upstream is in
	// what upstream writes to standard error.
	Match    *regexp.Regexp
	Upstream string
}

// AnyCode is the code of a Difference that may end in more than one way.
const AnyCode = -2000

// excuses reports whether the difference is about this line and these outcomes.
func (d Difference) excuses(line Line, upstream, ours outcome) bool {
	if d.Match == nil {
		return d.Line == line.String()
	}
	return upstream != ours && d.Match.MatchString(line.String()) && strings.Contains(upstream.stderr, d.Upstream)
}

// Programs are the folders with etcdctl and etcdutl of the two sides, and the
// server that both are run against.
type Programs struct {
	Upstream, Ours string
	Etcd           string
}

// Run runs the scenario and fails the test for every line that differs,
// except where a difference is wanted.
func (s Scenario) Run(t *testing.T, p Programs, wanted []Difference) {
	t.Helper()
	t.Logf("%d command lines", len(s.Lines))
	sides := [2]*side{{bin: p.Upstream}, {bin: p.Ours}}
	for _, sd := range sides {
		sd.start(t, s, p.Etcd)
	}
	for _, sd := range sides {
		if err := sd.cluster.settle(); err != nil {
			t.Fatal(err)
		}
	}
	if s.Apart || s.Members == 0 {
		runApart(t, sides, s.Lines, wanted)
		return
	}
	for _, line := range s.Lines {
		if found := compare(t.Context(), sides, line, wanted, line.changesNothing()); found != "" {
			t.Error(found)
		}
	}
	if s.Leftovers {
		compareLeftovers(t, sides)
	}
}

// atOnce is how many independent lines run side by side: enough to keep the
// processors busy while some lines wait for a timeout.
const atOnce = 6

func runApart(t *testing.T, sides [2]*side, lines []Line, wanted []Difference) {
	t.Helper()
	results := make([]string, len(lines))
	var wg sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	for i, line := range lines {
		slots <- struct{}{}
		wg.Go(func() {
			results[i] = compare(t.Context(), sides, line, wanted, true)
			<-slots
		})
	}
	wg.Wait()
	for _, found := range results {
		if found != "" {
			t.Error(found)
		}
	}
}

// compare runs a line on both sides, and returns their mismatch. If it may repeat the line, it does so after a mismatch,
// with more time: on a busy machine, a timeout may strike at another step. What really differs does so again.
func compare(ctx context.Context, sides [2]*side, line Line, wanted []Difference, mayRepeat bool) string {
	found := mismatch(line, both(ctx, sides, line), wanted)
	if found != "" && mayRepeat {
		found = mismatch(line, both(ctx, sides, line.unhurried()), wanted)
	}
	return found
}

// An unhurried line extends a short timeout to what a server needs on a busy machine. A timeout that
// must expire at once is unchanged.
const (
	atOnceTimeout    = 100 * time.Millisecond
	unhurriedTimeout = time.Minute
)

// unhurried returns the line with time to come through.
func (l Line) unhurried() Line {
	l.Bound = max(l.Bound, defaultBound+2*unhurriedTimeout) // a line can wait for both timeouts
	l.Args = slices.Clone(l.Args)
	for i, word := range l.Args {
		flag, value, _ := strings.Cut(word, "=")
		if flag != "--command-timeout" && flag != "--dial-timeout" {
			continue
		}
		if d, err := time.ParseDuration(value); err == nil && d >= atOnceTimeout && d < unhurriedTimeout {
			l.Args[i] = flag + "=" + unhurriedTimeout.String()
		}
	}
	return l
}

// mismatch says what is wrong with the outcomes of a line, or returns "".
func mismatch(line Line, got [2]outcome, wanted []Difference) string {
	upstream, ours := got[0], got[1]
	for _, d := range wanted {
		if !d.excuses(line, upstream, ours) {
			continue
		}
		switch {
		case upstream == ours:
			return fmt.Sprintf("%s\nno longer differs from upstream, but a difference is expected: %s", line, d.Reason)
		case (d.Code != AnyCode && ours.code != d.Code) || !strings.Contains(ours.stderr, d.Stderr):
			return fmt.Sprintf("%s\nours\n%swant exit code %d and %q", line, ours, d.Code, d.Stderr)
		}
		return ""
	}
	if upstream != ours {
		return fmt.Sprintf("%s\n--- upstream\n%s+++ ours\n%s", line, upstream, ours)
	}
	return ""
}
