package output

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"k8s.io/client-go/util/jsonpath"
)

// ParsePath parses a JSONPath template. The path of a single field needs no braces.
func ParsePath(template string) (*Path, error) {
	text := strings.TrimSpace(template)
	if text == "" {
		return nil, errors.New("the JSONPath is empty")
	}
	if strings.Contains(text, "{") {
		text = template // white space around the braces is part of the output
	} else {
		text = "{." + strings.TrimPrefix(text, ".") + "}"
	}
	var path *Path
	tree, err := jsonpath.Parse("path", text)
	if err == nil {
		err = checkKeywords(tree.Root, new(int))
	}
	if err == nil {
		path, err = newPath(text)
	}
	if err == nil {
		path.decimal, err = newPath(replaceInActions(text, `([<>=] *-?\d{1,15}) *\)`, "$1.0)"))
	}
	if err != nil {
		return nil, fmt.Errorf("invalid JSONPath %q: %w", template, err)
	}
	return path, nil
}

// checkKeywords finds the mistakes that package jsonpath reports only when it has a document.
func checkKeywords(node jsonpath.Node, openRanges *int) error {
	switch node := node.(type) {
	case *jsonpath.ListNode:
		for _, child := range node.Nodes {
			if err := checkKeywords(child, openRanges); err != nil {
				return err
			}
		}
	case *jsonpath.FilterNode:
		return errors.Join(checkKeywords(node.Left, openRanges), checkKeywords(node.Right, openRanges))
	case *jsonpath.IdentifierNode:
		switch {
		case node.Name == "range":
			*openRanges++
		case node.Name != "end":
			return fmt.Errorf("unknown word %q: a field begins with a dot, and a string has quotes", node.Name)
		case *openRanges == 0:
			return errors.New("{end} without {range}")
		default:
			*openRanges--
		}
	}
	return nil
}

// Selector is a writer that takes JSON objects and arrays, in any pieces. For each of them, it
// writes what Template selects.
type Selector struct {
	Out      io.Writer
	Template Template
	Newline  bool              // ends each selection with a line break, if it lacks one
	Failed   func(error) error // gets the error if Template does not fit a document, and returns that of Write

	document          bytes.Buffer
	depth             int
	inString, escaped bool
}

func (s *Selector) Write(p []byte) (int, error) {
	for i, c := range p {
		s.document.WriteByte(c)
		if !s.endsDocument(c) {
			continue
		}
		if err := s.print(); err != nil {
			return i, err
		}
	}
	return len(p), nil
}

// endsDocument takes the next byte and reports whether it closes the outermost bracket.
func (s *Selector) endsDocument(c byte) bool {
	switch {
	case s.escaped:
		s.escaped = false
	case s.inString:
		s.escaped, s.inString = c == '\\', c != '"'
	case c == '"':
		s.inString = true
	case c == '{', c == '[':
		s.depth++
	case c == '}', c == ']':
		s.depth--
		return s.depth == 0
	}
	return false
}

func (s *Selector) print() error {
	defer s.document.Reset()
	decoder := json.NewDecoder(&s.document)
	decoder.UseNumber()
	var document any
	var text bytes.Buffer
	err := decoder.Decode(&document)
	if err == nil {
		err = s.Template.Execute(&text, withExactNumbers(document))
	}
	if err != nil {
		return s.Failed(fmt.Errorf("the template does not fit the result: %w", err))
	}
	if s.Newline && text.Len() > 0 && !bytes.HasSuffix(text.Bytes(), []byte("\n")) {
		text.WriteByte('\n')
	}
	_, err = text.WriteTo(s.Out)
	return err
}

// withExactNumbers converts numbers to types that filters can compare. A float64 would round a 64-bit ID.
func withExactNumbers(value any) any {
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			value[name] = withExactNumbers(field)
		}
	case []any:
		for i, item := range value {
			value[i] = withExactNumbers(item)
		}
	case json.Number:
		if n, err := value.Int64(); err == nil {
			return n
		}
		if n, err := strconv.ParseUint(value.String(), 10, 64); err == nil {
			return n
		}
		if n, err := value.Float64(); err == nil {
			return n
		}
	}
	return value
}
