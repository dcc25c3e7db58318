package output

import (
	"io"
	"strings"

	"github.com/clipperhouse/displaywidth"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// Command writes one line for a shell. On a narrow [Screen], it continues the command on further
// lines after a backslash, so that a shell reads the same arguments when they are pasted.
func Command(w io.Writer, line string) { Commands(w, continueCommand(line, roomOf(w))) }

// continueCommand breaks a command between its arguments.
func continueCommand(line string, room int) string {
	const continued = ` \`
	command := strings.TrimLeft(line, " ")
	if room == 0 || displaywidth.String(line) <= room || !canContinue(command) {
		return line
	}
	margin := line[:len(line)-len(command)]
	parts := flagsWithValues(hint.Words(command), room-len(margin+"  "+continued))
	lines := []string{margin + parts[0]}
	for _, part := range parts[1:] {
		if last := &lines[len(lines)-1]; displaywidth.String(*last+" "+part+continued) <= room {
			*last += " " + part
		} else {
			indent := margin + "  "
			if over := displaywidth.String(indent+part+continued) - room; over > 0 && over <= len("  ") { // a smaller indent keeps the word in one line
				indent = indent[over:]
			}
			lines = append(lines, indent+part)
		}
	}
	return strings.Join(lines, continued+"\n")
}

// SplitWords returns the lines of a command for a full screen, which cannot let the terminal wrap them. It splits a line that
// is too wide so that a shell still reads the same arguments.
func SplitWords(command string, width int) (lines []string) {
	const longestEnd = `'\`
	var quote rune // that is open
	for line := range strings.SplitSeq(command, "\n") {
		part, escaped, fits := "", false, displaywidth.String(line) <= width
		for at, r := range line {
			full := displaywidth.String(part+string(r)+longestEnd) > width && len(part) > 1
			if !fits && !escaped && full && displaywidth.String(part+line[at:]) > width {
				if quote == '\'' { // in which a backslash has no effect
					lines, part = append(lines, part+longestEnd), "'"
				} else {
					lines, part = append(lines, part+`\`), ""
				}
			}
			part += string(r)
			switch {
			case escaped || (r == '\\' && quote != '\''):
				escaped = !escaped
			case r == quote:
				quote = 0
			case quote == 0 && (r == '\'' || r == '"'):
				quote = r
			}
		}
		lines = append(lines, part)
	}
	return lines
}

// canContinue reports whether text is certainly a command, because messages also indent lists.
// It must have no comment or substitution, in which backslashes and quotes follow other rules.
func canContinue(text string) bool {
	switch program, _, _ := strings.Cut(text, " "); program {
	case "etcdkit", "etcd", "kubectl", "sudo":
		return !strings.ContainsAny(text, "#`\n") && !strings.Contains(text, "$(") && !strings.Contains(text, "$'")
	}
	return false
}

// flagsWithValues joins each flag and its value, if both fit the width.
func flagsWithValues(words []string, width int) []string {
	parts := []string{words[0]}
	for i, word := range words[1:] {
		if pair := words[i] + " " + word; strings.HasPrefix(pair, "-") && !strings.HasPrefix(word, "-") && displaywidth.String(pair) <= width {
			parts[len(parts)-1] = pair
		} else {
			parts = append(parts, word)
		}
	}
	return parts
}
