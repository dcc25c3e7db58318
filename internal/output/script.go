package output

import (
	"io"
	"strings"
)

// Script writes commands and comments for a shell. On a narrow [Screen], it continues long lines
// like [Command]. It never breaks a value, so the commands also work if they are indented later.
func Script(w io.Writer, text string) {
	room := roomOf(w)
	if room > 0 {
		text = strings.ReplaceAll(text, " \\\n  ", " ")
	}
	for line := range strings.SplitSeq(text, "\n") {
		for part := range strings.SplitSeq(continueCommand(line, room), "\n") {
			Commands(w, continueComment(part, room))
		}
	}
}

// continueComment breaks a comment between words. It returns any other line as it is.
func continueComment(line string, room int) string {
	const least = 20 // columns before a break
	if room <= least || len(line) <= room || !strings.HasPrefix(line, "#") {
		return line
	}
	end := strings.LastIndex(line[:room], " ")
	if end < least {
		return line
	}
	return line[:end] + "\n" + continueComment("#    "+line[end:], room)
}
