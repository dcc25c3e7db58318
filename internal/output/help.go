package output

import (
	"io"
	"strings"
)

// HelpPage writes a help page, with strong headings, and with commands and flags in colour. It breaks long lines,
// except in examples, below the beginning of their text.
func HelpPage(w io.Writer, page string) error {
	out := &sticky{w: w}
	lines := strings.Split("\n"+strings.TrimSuffix(page, "\n")+"\n", "\n")
	examples := false
	for i := 1; i < len(lines)-1; i++ {
		line := lines[i]
		switch examples = line != "" && (examples || lines[i-1] == "Examples:"); {
		case examples:
			Commands(out, line)
		case isHeading(lines[i-1], line, lines[i+1]):
			Lead(out, 0, Strong, line, "")
		default:
			helpLine(out, line)
		}
	}
	return out.err
}

// isHeading reports whether a line is the title of a section, or of a group of flags.
func isHeading(before, line, after string) bool {
	title, indented := strings.CutPrefix(line, "  ")
	if title == "" || title[0] < 'A' || title[0] > 'Z' || strings.Contains(title, "  ") || !strings.HasPrefix(after, "  ") {
		return false
	}
	if indented {
		return strings.HasPrefix(strings.TrimSpace(after), "-")
	}
	return before == ""
}

// helpLine writes a line that may begin with the name of a command or a flag.
func helpLine(w io.Writer, line string) {
	const flagIndent = 6 // of a flag without a short form
	words := strings.TrimLeft(line, " ")
	indent := len(line) - len(words)
	name, description, found := strings.Cut(words, "  ")
	if !found || indent == 0 || indent > flagIndent {
		Lead(w, indent, Neutral, "", line)
		return
	}
	end := indent + len(name)
	Lead(w, len(line)-len(strings.TrimLeft(description, " ")), Advised, line[:end], line[end:])
}
