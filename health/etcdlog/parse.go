package etcdlog

import (
	"cmp"
	"strings"
	"time"
)

// Message is a line of etcd, in either of its formats.
type Message struct {
	Time  time.Time // zero if the line has none
	Level string
	Text  string

	logger string
	caller string // only in the console format
	fields fields
}

// Field returns a field that is a string, or "". The fields about requests can contain stored values.
func (m Message) Field(name string) string { return m.fields.text(name) }

// isOfClient reports whether the message is from etcd's client library, which uses the format of the server.
func (m Message) isOfClient() bool {
	return m.logger == "client" || strings.HasPrefix(m.logger, "etcd-client") || m.Text == "retrying of unary invoker failed"
}

// usualBeginning is how etcd itself begins a message in JSON. Other programs can reorder the fields.
const usualBeginning = `{"level":`

// Parse reads a line as etcd has printed it. For other lines, the Text of the result is "".
func Parse(line string) Message {
	var p parser
	if strings.HasPrefix(line, "{") {
		return p.parseJSON(line)
	}
	return p.parseConsole(line, 0)
}

// A parser reuses its memory, so the fields of a message are valid until the next call.
type parser struct {
	fields fields
	prefix []byte // of the last message in JSON or in the text format
	text   *textFormat
}

// maxWrappers limits how many programs can have wrapped a message.
const maxWrappers = 4

// find returns the message that is behind any prefix, or in the record of another program. If there is none, the Time of
// the result is zero.
func (p *parser) find(line string) Message {
	const maxWordsOfPrefix = 10
	for depth := range maxWrappers + 1 {
		var inner string
		if at := strings.Index(line, `{"`); at >= 0 {
			if m := p.parseJSON(line[at:]); m.Text != "" && !m.Time.IsZero() {
				if depth == 0 && !m.isOfClient() {
					p.prefix = append(p.prefix[:0], line[:at]...)
				}
				return m
			}
			inner = p.fields.wrapped()
		}
		if m := p.parseConsole(line, maxWordsOfPrefix); m.Text != "" {
			return m
		}
		if inner == "" {
			inner = embedded(line)
		}
		if inner == "" {
			break
		}
		line = inner
	}
	return Message{}
}

// wrapped returns the line in a record of Fluent Bit, Loki, stern or CloudWatch, or "".
func (f fields) wrapped() string {
	for _, name := range []string{"log", "log_processed", "line", "message", "@message"} {
		if value := f.value(name); value != "" {
			return cmp.Or(f.text(name), value) // a string or an object
		}
	}
	return ""
}

// embedded returns a JSON object from the middle of a line, or "". It can be quoted, as in the messages of k0s.
func embedded(line string) string {
	if at := strings.Index(line, `"{\"`); at >= 0 {
		return unquote(line[at:])
	}
	if at := strings.Index(line, usualBeginning); at > 0 {
		return line[at:]
	}
	return ""
}

func (p *parser) parseJSON(object string) Message {
	p.fields = scanFields(p.fields[:0], object)
	f := p.fields
	return Message{Time: f.time(), Level: f.raw("level"), Text: unescape(f.raw("msg")), logger: f.raw("logger"), fields: f}
}

// parseConsole reads the format "TIME LEVEL [LOGGER] CALLER TEXT [FIELDS]". The tabs between these parts become
// spaces in a terminal, and #011 in syslog.
func (p *parser) parseConsole(line string, maxWordsOfPrefix int) Message {
	previous, rest := cutWord(strings.ReplaceAll(line, "#011", "\t"))
	for range maxWordsOfPrefix + 1 {
		var word string
		word, rest = cutWord(rest)
		if isLevel(word) {
			return p.consoleMessage(parseTime(previous), word, rest)
		}
		previous = word
	}
	return Message{}
}

// consoleMessage reads what follows the level.
func (p *parser) consoleMessage(at time.Time, level, text string) Message {
	if at.IsZero() {
		return Message{}
	}
	m := Message{Time: at, Level: level}
	word, text := cutWord(text)
	if isCaller := strings.Contains(word, ".go:"); !isCaller {
		m.logger = word
		word, text = cutWord(text)
	}
	m.caller = word
	if end := strings.Index(text, `{"`); end >= 0 {
		p.fields = scanFields(p.fields[:0], text[end:])
		m.fields = p.fields
		text = text[:end]
	}
	m.Text = strings.TrimSpace(text)
	return m
}

func cutWord(text string) (word, rest string) {
	text = strings.TrimLeft(text, " \t")
	if end := strings.IndexAny(text, " \t"); end >= 0 {
		return text[:end], text[end:]
	}
	return text, ""
}

func isLevel(word string) bool {
	switch word {
	case "debug", "info", "warn", "error", "panic", "fatal":
		return true
	}
	return false
}
