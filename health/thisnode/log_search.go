package thisnode

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// This file searches the text that is not a whole message of etcd for the messages that Symptoms and Causes explain. It
// quotes only those, because the rest of a line in an unknown format cannot be masked.

// A mention is the last place of a known message. Its Line is 0 if there is none.
type mention struct {
	Symptom
	Quote
	message   string
	position  int64 // among the lines of all files
	namesEtcd bool
}

// A textSearch compares texts without their spaces and line breaks, so it does not matter how they are wrapped.
type textSearch struct {
	mentions []mention
	needles  []needle
	lines    int64
	hasEtcd  bool // the log has messages of etcd

	text     []byte // the end of the last lines
	begin    int    // where the present message begins in text
	isOpen   bool   // a line without a time continues that message
	isOfEtcd bool   // that message
}

type needle struct {
	text    []byte
	message string
	mention int
}

func (t *textSearch) prepare() {
	all := Symptoms()
	for _, c := range Causes() {
		all = append(all, Symptom{Messages: c.Messages, What: c.What, Next: c.Next, severity: problem.Warning, code: problem.LogMessage})
	}
	for i, symptom := range all {
		t.mentions = append(t.mentions, mention{Symptom: symptom})
		for _, message := range symptom.Messages {
			if message != "tls: " { // it means something only in a fatal message
				t.needles = append(t.needles, needle{squeeze(nil, message), message, i})
			}
		}
	}
}

// squeeze appends a text without what wrapping, quoting and escaping add to it.
func squeeze(to []byte, text string) []byte {
	for _, c := range []byte(text) {
		if c > ' ' && c < 0x7f && c != '\\' && c != '>' && c != '|' {
			to = append(to, c)
		}
	}
	return to
}

// hasClock reports whether a line has a time of day, as the first line of a message does.
func hasClock(line string) bool {
	for i := 2; i+3 < len(line); i++ {
		if line[i] == ':' && line[i+3] == ':' && strings.Trim(line[i-2:i]+line[i+1:i+3], "0123456789") == "" {
			return true
		}
	}
	return false
}

// Search takes the next line as it is. isOfEtcd means that a message of etcd begins in it.
func (s *LogTracker) Search(number int64, line string, isOfEtcd bool) {
	const kept = 1024 // bytes
	t := &s.search
	if t.needles == nil {
		t.prepare()
	}
	t.lines++
	t.hasEtcd = t.hasEtcd || isOfEtcd
	if isOfEtcd && strings.HasSuffix(line, "}") {
		t.text, t.isOpen = t.text[:0], false
		return
	}
	if extra := len(t.text) - kept; extra > 0 {
		t.text, t.begin = t.text[:copy(t.text, t.text[extra:])], max(0, t.begin-extra)
	}
	start := len(t.text)
	if isFirst := isOfEtcd || hasClock(line); isFirst || !t.isOpen {
		t.begin, t.isOpen, t.isOfEtcd = start, isFirst, isOfEtcd
	}
	t.text = squeeze(t.text, line)
	if isOfEtcd { // Add has judged it
		return
	}
	for _, n := range t.needles {
		from := max(0, start-len(n.text)+1)
		at := bytes.Index(t.text[from:], n.text)
		if at < 0 {
			continue
		}
		m := &t.mentions[n.mention]
		isNamed := t.isOfEtcd || m.code == problem.APIServerCannotDecrypt || namesEtcd(string(t.text[min(t.begin, from+at):]))
		isNamed = isNamed && m.What != noAccess().What // a client lacks access to etcd's certificates in the same words
		if isNamed || !m.namesEtcd {
			m.Quote, m.message, m.position, m.namesEtcd = Quote{File: s.File, Line: number}, n.message, t.lines, isNamed
		}
		return
	}
}

// forget drops what the clients have logged before etcd began to serve them.
func (t *textSearch) forget() {
	for i, m := range t.mentions {
		t.mentions[i] = mention{Symptom: m.Symptom}
	}
}

// problems returns the causes that the search adds to those found. Only a message about etcd at the end gives a verdict.
func (t *textSearch) problems(found []LogProblem, label string, last hint.Step) (all []LogProblem) {
	const endLines, mostNotes = 50, 3
	mentions := slices.Clone(t.mentions)
	slices.SortFunc(mentions, func(a, b mention) int { return cmp.Compare(b.position, a.position) })
	possible := 0
	for _, m := range mentions {
		isNamed := slices.ContainsFunc(found, func(p LogProblem) bool {
			return strings.Contains(p.Evidence, m.What) || (p.Lasts && strings.Contains(p.Evidence, m.message))
		})
		isAtEnd, isCommon := t.lines-m.position < endLines, m.severity == problem.Info
		isNoise := t.hasEtcd && (!m.namesEtcd || (isCommon && !isAtEnd)) // etcd's own messages say more
		if m.Line == 0 || isNamed || isNoise {
			continue
		}
		what, severity, state := m.What, m.severity, "the log ends in this state"
		switch {
		case !m.namesEtcd:
			what, severity, state = "possible cause: "+what, problem.Info, "that line may not be about etcd"
			possible++
		case !isAtEnd:
			severity, state = problem.Info, "the end of the log does not show it"
		}
		if !m.namesEtcd && possible > mostNotes {
			continue
		}
		p := problem.New(severity, m.code, fmt.Sprintf("%s: the log has %q (%s); %s", what, m.message, m.Quote, state), "")
		p.Member = label
		all = append(all, LogProblem{Problem: p.WithSteps(hint.Step{Why: m.Next}, last), Quote: m.Quote, Lasts: isAtEnd, isWeak: isCommon || !m.namesEtcd, isMention: true})
	}
	return all
}
