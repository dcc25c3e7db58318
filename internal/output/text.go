package output

import (
	"io"
	"slices"
	"strings"

	"github.com/clipperhouse/displaywidth"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// Text writes a line of words. On a narrow [Screen], it breaks the line between two words, and
// indents the following lines by indent columns. The line is made [Printable]. A verdict or a severity at its beginning is coloured.
func Text(w io.Writer, indent int, text string) {
	words := strings.TrimLeft(text, " ")
	state := leadingState(words)
	end := len(text) - len(words) + len(state)
	Lead(w, indent, ToneOf(state), text[:end], text[end:])
}

// Clauses is [Text] for a list with commas. If two lines are enough, it breaks after a comma.
func Clauses(w io.Writer, text string) {
	if room := roomOf(w); room > 0 && displaywidth.String(text) > room {
		end := strings.LastIndex(displaywidth.TruncateString(text, room+1, ""), ", ") + 1
		if end > 0 && displaywidth.String(text[end:]) < room {
			Text(w, 0, text[:end])
			text = " " + text[end:]
		}
	}
	Text(w, 0, text)
}

// Remark is [Text] for a faint line about the output itself.
func Remark(w io.Writer, text string) { Lead(w, 2, Faint, text, "") }

// Lead is [Text] for a line whose beginning has this tone.
func Lead(w io.Writer, indent int, tone Tone, lead, rest string) {
	lead = Printable(lead)
	text := lead + Printable(rest)
	lines, room := []string{text}, roomOf(w)
	if room > 2*indent && displaywidth.String(text) > room {
		words := strings.TrimLeft(text, " ")
		begin := len(text) - len(words)
		lines = Wrap(words, room-begin, room-indent)
		lines[0] = text[:begin] + lines[0]
	}
	var c canvas
	for i, line := range lines {
		if i > 0 {
			line = strings.Repeat(" ", indent) + line
		}
		words := strings.TrimLeft(line, " ")
		lead = strings.Trim(lead, " ")
		n := min(len(lead), len(words))
		c.WriteString(line[:len(line)-len(words)])
		c.paint(tone, words[:n])
		c.WriteString(words[n:] + "\n")
		lead = lead[n:]
	}
	c.flush(w)
}

// Labeled writes a label, which includes its padding, and a value. The value begins on the line of the label and is
// broken between its words.
func Labeled(w io.Writer, label string, tone Tone, value string) {
	label, value = Printable(label), Printable(value)
	lines, indent := []string{value}, displaywidth.String(label)
	if room := roomOf(w) - indent; room >= narrowest && displaywidth.String(value) > room {
		lines = Wrap(value, room, room)
	}
	var c canvas
	for _, line := range lines {
		c.paint(Advised, label)
		c.paint(tone, line)
		c.WriteString("\n")
		label = strings.Repeat(" ", indent)
	}
	c.flush(w)
}

// Wrap breaks text between words into a first line and others of these widths, in columns of
// the terminal. A longer word gets a line of its own. A flag stays with its value.
func Wrap(text string, first, others int) []string {
	if displaywidth.String(text) <= first {
		return []string{text}
	}
	var lines []string
	line, empty, room := "", true, first
	for word := range strings.SplitSeq(text, " ") {
		if !empty && displaywidth.String(line)+1+displaywidth.String(word) > room {
			if i := strings.LastIndexByte(line, ' '); i > 0 && belongTogether(line[i+1:], word) && displaywidth.String(line[i:]+word) <= others {
				line, word = line[:i], line[i+1:]+" "+word
			}
			lines = append(lines, strings.TrimRight(line, " "))
			line, empty, room = "", true, others
		}
		if !empty {
			line += " "
		}
		line, empty = line+word, false
	}
	return append(lines, line)
}

// belongTogether reports whether a line should not end between two words.
func belongTogether(first, second string) bool {
	return isFlagAndValue(first, second) || isNumberAndUnit(first, second)
}

// isNumberAndUnit reports whether two words of a sentence look like "1 s" or "(4.1 MiB)".
func isNumberAndUnit(number, unit string) bool {
	endsWithDigit := strings.TrimRight(number, "0123456789") != number
	units := []string{"µs", "ms", "s", "min", "h", "B", "KiB", "MiB", "GiB", "TiB"}
	return endsWithDigit && slices.Contains(units, strings.TrimRight(unit, ",.;:)"))
}

// isFlagAndValue reports whether two words of a sentence look like "--rev 170", "--data-dir DIR" or "-o json".
func isFlagAndValue(flag, value string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyz"
	name := strings.TrimLeft(flag, "-")
	if name == flag || name == "" || strings.Trim(name, letters+"-3") != "" || value == "" || value[0] == '-' || value[0] == '(' {
		return false
	}
	return len(name) == 1 || strings.Trim(value, letters+",.;:)") != ""
}

// Advice writes a next step below what it is about (see package hint). label comes before its
// first line. Sentences are broken between words. A command has lines of its own, so that it
// can be copied (see [Command]).
func Advice(w io.Writer, label, text string) { Message(w, Strong, label, text) }

// Message is [Advice] with a label in this tone.
func Message(w io.Writer, tone Tone, label, text string) {
	begin := len(label) - len(strings.TrimLeft(label, " "))
	margin := strings.Repeat(" ", begin)
	for line := range strings.SplitSeq(text, "\n") {
		switch {
		case !hint.IsCommand(line):
			Lead(w, begin+len(hint.Indent), tone, label, line)
		case label != margin: // no explanation comes before the command
			Lead(w, begin, tone, strings.TrimRight(label, " "), "")
			fallthrough
		default:
			Command(w, margin+Printable(line))
		}
		label = margin
	}
}
