package text

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

const (
	// maxValues bounds a document whose aliases are expanded, because a few lines can stand for billions of values.
	maxValues = 1_000_000
	// maxEntries bounds a mapping. The YAML library compares each key with every other one.
	maxEntries = 10_000
)

// SyntaxError is a mistake in a YAML file. It quotes nothing from the file, which may contain secrets.
type SyntaxError struct {
	Line    int // 0 if it is unknown
	Problem string
}

func (e *SyntaxError) Error() string {
	if e.Line == 0 {
		return e.Problem
	}
	return fmt.Sprintf("line %d: %s", e.Line, e.Problem)
}

// Document is the first document of a YAML file.
type Document struct {
	Root *yaml.Node // nil if the file has only comments
	Next int        // line of a second document that is not empty, else 0
}

// ParseYAML parses YAML or JSON. Its error is a [*SyntaxError].
func ParseYAML(raw []byte) (Document, error) {
	raw = Decode(raw)
	if json.Valid(raw) { // the YAML library does not know all escapes of JSON
		root := newJSONParser(raw).value()
		return Document{Root: root}, checkSize(root)
	}
	raw = withoutBlanks(raw)
	decoder := yaml.NewDecoder(bytes.NewReader(raw))
	var first yaml.Node
	if err := decoder.Decode(&first); errors.Is(err, io.EOF) {
		return Document{}, nil
	} else if err != nil {
		return Document{}, explain(err, raw)
	}
	return Document{Root: first.Content[0], Next: nextDocument(decoder)}, checkSize(first.Content[0])
}

// withoutBlanks empties the lines that look empty. YAML refuses a tab in them.
func withoutBlanks(raw []byte) []byte {
	clean := make([]byte, 0, len(raw))
	for line := range bytes.Lines(raw) {
		if len(bytes.TrimSpace(line)) == 0 {
			line = []byte("\n")
		}
		clean = append(clean, line...)
	}
	return clean
}

// nextDocument returns the line of the next document that is not empty, or 0.
func nextDocument(decoder *yaml.Decoder) int {
	for {
		var next yaml.Node
		switch err := decoder.Decode(&next); {
		case errors.Is(err, io.EOF):
			return 0
		case err != nil:
			return max(1, explain(err, nil).Line)
		case next.Content[0].Tag != "!!null":
			return next.Line
		}
	}
}

// explain returns the cause of an error of the YAML library, which has no types for them.
func explain(err error, raw []byte) *SyntaxError {
	number := 0
	for line := range bytes.Lines(raw) {
		number++
		switch rest := bytes.TrimLeft(line, " -"); {
		case bytes.HasPrefix(rest, []byte("\t")):
			return &SyntaxError{number, "the line is indented with a tab; YAML allows only spaces"}
		case bytes.HasPrefix(rest, []byte("\u00a0")), bytes.Contains(rest, []byte(":\u00a0")):
			return &SyntaxError{number, "the line has a no-break space, as on web pages; YAML allows only plain spaces"}
		case bytes.HasPrefix(rest, []byte("```")):
			return &SyntaxError{number, "``` belongs to Markdown, not to YAML; remove the line"}
		}
	}
	found := regexp.MustCompile(`(?s)^(?:yaml: )?(?:line (\d+): )?(.*)`).FindStringSubmatch(err.Error())
	line, _ := strconv.Atoi(found[1])                 // 0 without one
	if strings.Contains(found[2], "unknown anchor") { // the library quotes the name, which may be a password
		return &SyntaxError{line, "a value that begins with * names an unknown anchor; put the value in quotes, or define the anchor before it"}
	}
	if strings.Contains(found[2], "expected alphabetic or numeric character") { // as for the cron expression */5 * * * *
		return &SyntaxError{line, "a value that begins with * or & needs quotes"}
	}
	if strings.Contains(found[2], "cannot start any token") { // as for @daily or @main
		return &SyntaxError{line, "not valid YAML: " + found[2] + "; indent with spaces, and put a value that begins with @ in quotes"}
	}
	return &SyntaxError{line, "not valid YAML: " + found[2]}
}

// checkSize returns an error if a document is too large with its aliases expanded, or repeats a key.
func checkSize(root *yaml.Node) error {
	_, err := sizes{}.of(root)
	return err
}

// sizes has the number of values in each node with an anchor whose end has been reached.
type sizes map[*yaml.Node]int

func (s sizes) of(n *yaml.Node) (size int, err error) {
	if n.Kind == yaml.AliasNode {
		if s[n.Alias] == 0 {
			return 0, &SyntaxError{n.Line, "an alias refers to a value that contains it"}
		}
		return s[n.Alias], nil
	}
	if err := checkKeys(n); err != nil {
		return 0, err
	}
	size = 1
	for _, child := range n.Content {
		inside, err := s.of(child)
		if err != nil {
			return 0, err
		}
		size += inside
		if size > maxValues {
			return 0, &SyntaxError{child.Line, "the file has more than 1,000,000 values if its aliases are expanded"}
		}
	}
	if n.Anchor != "" {
		s[n] = size
	}
	return size, nil
}

func checkKeys(n *yaml.Node) error {
	if n.Kind != yaml.MappingNode {
		return nil
	}
	if len(n.Content) > 2*maxEntries {
		return &SyntaxError{n.Line, "a mapping has more than 10,000 keys"}
	}
	lines := make(map[string]int, len(n.Content)/2)
	for i := 0; i < len(n.Content); i += 2 {
		key := n.Content[i]
		if first, repeated := lines[key.Value]; repeated {
			return &SyntaxError{key.Line, fmt.Sprintf("duplicate key, already defined at line %d", first)}
		}
		lines[key.Value] = key.Line
	}
	return nil
}
