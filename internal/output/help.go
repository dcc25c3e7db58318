package output

import (
	"fmt"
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
		examples = line != "" && (examples || lines[i-1] == "Examples:")
		switch {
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
	followsList := strings.HasPrefix(before, "  ") && strings.HasSuffix(title, ":")
	return before == "" || followsList
}

// helpLine writes a line that may begin with the name of a command or a flag.
func helpLine(w io.Writer, line string) {
	const flagIndent = 6 // of a flag without a short form
	words := strings.TrimLeft(line, " ")
	indent := len(line) - len(words)
	name, description, found := strings.Cut(words, "  ")
	alone := (strings.HasPrefix(words, "-") && !strings.HasPrefix(words, "- ")) || words == strings.ToUpper(words) // a long flag or variable
	if (!found && !alone) || indent == 0 || indent > flagIndent {
		Lead(w, indent, Neutral, "", line)
		return
	}
	end := indent + len(name)
	if !found {
		Lead(w, indent, Advised, line, "")
		return
	}
	Lead(w, len(line)-len(strings.TrimLeft(description, " ")), Advised, line[:end], line[end:])
}

// A Term is an indented name on a help page, such as a flag, with its description.
type Term struct{ Name, Text string }

// Terms lays out names and descriptions in two columns. The descriptions get about two thirds of the
// width or more, and a longer name gets a line of its own.
func Terms(terms []Term, width int) string {
	column := narrowest
	for _, t := range terms {
		if end := len(t.Name) + gap; end <= width*3/8 {
			column = max(column, end)
		}
	}
	var page strings.Builder
	for _, t := range terms {
		name := t.Name
		if len(name)+gap > column {
			fmt.Fprintln(&page, name)
			name = ""
		}
		for _, line := range Wrap(strings.Join(strings.Fields(t.Text), " "), width-column, width-column) {
			fmt.Fprintf(&page, "%-*s%s\n", column, name, line)
			name = ""
		}
	}
	return page.String()
}
