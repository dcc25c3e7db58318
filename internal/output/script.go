package output

import (
	"io"
	"strings"
)

// Script writes commands and comments for a shell. On a narrow [Screen], it continues long lines
// like [Command], and also inside lists and paths. A shell reads the same arguments.
func Script(w io.Writer, text string) {
	room := roomOf(w)
	if room > 0 {
		text = strings.ReplaceAll(text, " \\\n  ", " ")
	}
	for line := range strings.SplitSeq(text, "\n") {
		for part := range strings.SplitSeq(continueCommand(line, room), "\n") {
			Commands(w, continueWord(part, room))
		}
	}
}

// continueWord breaks a line after a comma or a slash. The rest of a command is not indented,
// because a space would end the word. A line with quotes stays whole.
func continueWord(line string, room int) string {
	const least = 20 // columns before a break
	if room <= least || len(line) <= room || strings.ContainsAny(line, `'"`) {
		return line
	}
	joint, after := "\\\n", ","
	margin := ""
	if strings.HasPrefix(line, "#") {
		joint, after, margin = "\n", " ", "#     "
	}
	end := strings.LastIndex(line[:room-1], after) + 1
	if end < least {
		end = strings.LastIndex(line[:room-1], "/") + 1
	}
	if end < least {
		return line
	}
	return line[:end] + joint + continueWord(margin+line[end:], room)
}
