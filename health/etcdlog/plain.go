package etcdlog

import (
	"cmp"
	"strconv"
	"strings"
	"time"
)

// IsHost reports whether a program runs etcd beside other things, so that only some of its lines are about etcd.
func IsHost(program string) bool { return program == "k3s" || program == "rke2" }

// plainLine reads a line that is neither in JSON nor in the console format. at can be zero. hasJSON means that this etcd
// has written such a message, so that it does not use the text format.
func (p *parser) plainLine(line string, at time.Time, hasJSON bool) Line {
	if p.text == nil {
		p.text = newTextFormat()
	}
	l := withoutKnownPrefix(line, at)
	if m, prefix := p.text.find(line); m.Text != "" {
		p.prefix = append(p.prefix[:0], line[:prefix]...)
		m.Time = cmp.Or(syslogTime(line), m.Time)
		return Line{Message: m, IsText: true}
	}
	if rest, ok := cutPrefixLike(line, p.prefix); ok {
		l.Plain = rest
		if !IsHost(l.Program) && !strings.Contains(l.Program, "etcd") {
			l.Program = ""
		}
	}
	if strings.Contains(l.Plain, `" component=etcd`) { // k0s quotes each line
		l.Program = "etcd"
		_, l.Plain = Logrus(l.Plain)
	}
	isOfJournal := l.Program == "etcd" || l.Program == "etcd2" // there, the text format has neither a time nor a level
	if isOfJournal && !hasJSON && l.Fatal() == "" && !strings.Contains(l.Plain, `{"`) {
		l.Message, l.IsText = p.text.message("", l.Plain), true
		l.Time = cmp.Or(syslogTime(line), at)
	}
	return l
}

// cutPrefixLike removes a prefix that differs from a model only in its numbers, such as its time, and in its spaces.
func cutPrefixLike(line string, model []byte) (rest string, ok bool) {
	const variable = "0123456789 \t"
	for _, c := range model {
		if strings.IndexByte(variable, c) >= 0 {
			continue
		}
		line = strings.TrimLeft(line, variable)
		if line == "" || line[0] != c {
			return "", false
		}
		line = line[1:]
	}
	return strings.TrimSpace(line), len(model) > 0
}

// withoutKnownPrefix removes the prefix of the journal, of syslog, of "kubectl logs" with --prefix or --timestamps, or of
// "docker compose logs" for a service that is named after etcd.
func withoutKnownPrefix(text string, at time.Time) Line {
	first, rest := cutWord(text)
	if afterBar, hasBar := strings.CutPrefix(skipSpaces(rest), "| "); hasBar && strings.Contains(first, "etcd") {
		text = strings.TrimSpace(afterBar)
	} else if strings.HasPrefix(first, "[pod/") {
		text = strings.TrimSpace(rest)
	}
	first, rest = cutWord(text)
	if stamp := len("2006-01-02T15:04:05Z"); len(first) >= stamp && isDigit(first[0]) && !parseTime(first).IsZero() {
		at, text = parseTime(first), strings.TrimSpace(rest)
	}
	l := Line{Time: at, Plain: text, Stamp: syslogTime(text)}
	if !l.Stamp.IsZero() {
		_, afterHost := cutWord(text[len(time.Stamp):])
		if tag, after := cutWord(afterHost); strings.HasSuffix(tag, ":") && !strings.Contains(tag, "[") {
			l.Program, l.Plain = strings.TrimSuffix(tag, ":"), strings.TrimSpace(after)
			return l
		}
	}
	before, after, ok := strings.Cut(text, "]: ")
	if !ok {
		return l
	}
	// "panic: index out of range [3]: ..." has no number directly behind a name.
	name, pid, _ := strings.Cut(before[strings.LastIndexByte(before, ' ')+1:], "[")
	if _, err := strconv.Atoi(pid); err == nil && name != "" && FatalText(text) == "" {
		l.Program, l.Plain = name, after
	}
	return l
}

// syslogTime returns the time with which a line of syslog or of the journal begins, in an arbitrary leap year, or zero.
func syslogTime(line string) time.Time {
	if len(line) < len(time.Stamp) || line[3] != ' ' {
		return time.Time{}
	}
	at, _ := time.Parse("2006 "+time.Stamp, "2000 "+line[:len(time.Stamp)]) // it is zero after an error
	return at
}

// Logrus returns the level and the message of a line of k3s, RKE2, k0s or containerd. Both are "" for other lines.
func Logrus(line string) (level, text string) {
	if strings.HasPrefix(line, "FATA[") || strings.HasPrefix(line, "ERRO[") { // on a terminal
		_, text, _ = strings.Cut(line, "] ")
		return map[byte]string{'F': "fatal", 'E': "error"}[line[0]], strings.TrimSpace(text)
	}
	_, rest, _ := strings.Cut(line, `" level=`)
	level, quoted, ok := strings.Cut(rest, " msg=")
	if !ok {
		return "", ""
	}
	return level, strings.TrimSpace(unquote(quoted))
}

// HostFailure returns the error with which k3s or RKE2 ends, or "". Older releases have the level fatal, and also use it
// for an orderly stop. Source: pkg/signals/signals.go in k3s.
func HostFailure(line string) string {
	level, text := Logrus(line)
	text, isRequest := strings.CutPrefix(text, "Shutdown request received: ")
	if inner, err := strconv.Unquote(text); err == nil {
		text = inner
	}
	if (level != "fatal" && !isRequest) || strings.HasSuffix(text, "context canceled") {
		return ""
	}
	return text
}
