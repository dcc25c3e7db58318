package slowlog

import (
	"regexp"
	"strings"
	"time"
)

// message is a line of etcd, in either of its formats.
type message struct {
	time   time.Time
	text   string
	fields fields
}

// unwrap removes what a container runtime or the journal has put around a line. isPart reports that the runtime
// has split a long line, which continues in the next one.
func unwrap(line string) (inner string, isPart bool) {
	switch {
	case strings.HasPrefix(line, `{"level":`):
		return line, false
	case strings.HasPrefix(line, `{"log":`): // Docker
		inner, isWhole := strings.CutSuffix(fields(line).text(`"log":`), "\n")
		return inner, !isWhole
	case strings.HasPrefix(line, "{") && strings.Contains(line, `"MESSAGE":`): // journalctl -o json
		return fields(line).text(`"MESSAGE":`), false
	}
	_, afterTime, _ := strings.Cut(line, " ") // CRI writes "TIME STREAM TAG TEXT"
	return line, strings.HasPrefix(afterTime, "stderr P ") || strings.HasPrefix(afterTime, "stdout P ")
}

// parseMessage finds a message of etcd behind any prefix, such as that of kubectl, CRI, journalctl or grep.
func parseMessage(line string) (message, bool) {
	if at := strings.Index(line, `{"level":`); at >= 0 {
		f := fields(line[at:])
		when, hasTime := f.time()
		text := f.raw(`"msg":`)
		return message{time: when, text: text, fields: f}, hasTime && text != ""
	}
	return parseConsole(line)
}

// parseConsole reads the format "TIME LEVEL [LOGGER] CALLER TEXT [FIELDS]". The tabs between these parts become
// spaces in a terminal, and #011 in syslog.
func parseConsole(line string) (message, bool) {
	line = strings.ReplaceAll(line, "#011", "\t")
	const maxWordsOfPrefix = 12
	var previous string
	for range maxWordsOfPrefix {
		word, rest := cutWord(line)
		if isLevel(word) {
			when, hasTime := parseTime(previous)
			m := consoleMessage(rest)
			m.time = when
			return m, hasTime && m.text != ""
		}
		previous = word
		line = rest
	}
	return message{}, false
}

// consoleMessage reads what follows the level.
func consoleMessage(text string) message {
	caller, rest := cutWord(text)
	if !strings.Contains(caller, ".go:") { // it is the name of the logger
		_, rest = cutWord(rest)
	}
	if at := strings.Index(rest, `{"`); at >= 0 {
		return message{text: strings.TrimSpace(rest[:at]), fields: fields(rest[at:])}
	}
	return message{text: strings.TrimSpace(rest)}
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

// withoutColors removes the colors that journalctl and log viewers add.
func withoutColors(line string, colors *regexp.Regexp) string {
	if strings.IndexByte(line, '\x1b') < 0 {
		return line
	}
	return colors.ReplaceAllString(line, "")
}
