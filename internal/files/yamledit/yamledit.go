// Package yamledit changes entries of a YAML text, and leaves its other lines as they are. It edits
// line by line, because the YAML library drops blank lines and alignment.
package yamledit

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Document is a YAML text. It does not know every form of YAML: callers must check the result.
type Document struct {
	lines   []string
	newline string
}

// New returns the document of a text.
func New(text string) *Document {
	d := &Document{newline: "\n"}
	if strings.Contains(text, "\r\n") {
		d.newline = "\r\n"
	}
	for line := range strings.Lines(text) {
		d.lines = append(d.lines, strings.TrimRight(line, "\r\n"))
	}
	return d
}

func (d *Document) String() string { return strings.Join(d.lines, d.newline) + d.newline }

// A change gives an entry a new value or a new name. Without either, it removes the entry.
type change struct {
	value        *yaml.Node
	name         string
	withComments bool // also remove the comments directly above and inside the entry
}

// Set gives the entry at a path one value, and creates missing entries.
func (d *Document) Set(value string, path ...string) {
	d.change(change{value: scalarNode(value)}, path...)
}

// SetList is Set for a list.
func (d *Document) SetList(values []string, path ...string) {
	list := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
	for _, value := range values {
		list.Content = append(list.Content, scalarNode(value))
	}
	d.change(change{value: list}, path...)
}

// Rename gives the entry at a path another key.
func (d *Document) Rename(to string, path ...string) { d.change(change{name: to}, path...) }

// Remove removes the entry at a path.
func (d *Document) Remove(path ...string) { d.change(change{}, path...) }

// RemoveWithComments also removes the comments directly above and inside the entry.
func (d *Document) RemoveWithComments(path ...string) { d.change(change{withComments: true}, path...) }

// change applies c to the entry at path. For a new value, it creates missing entries.
func (d *Document) change(c change, path ...string) {
	var root yaml.Node
	text := strings.Join(d.lines, "\n")
	if yaml.Unmarshal([]byte(text), &root) != nil || strings.ContainsAny(text, "\r\u0085\u2028\u2029") { // YAML counts these as lines, too
		return
	}
	node, end, indent, step := &yaml.Node{}, len(d.lines), 0, 2
	if len(root.Content) > 0 {
		node = root.Content[0]
	}
	path = spelled(node, path)
	for ; ; path = path[1:] {
		i := indexOf(node, path[0])
		if i < 0 {
			d.insert(end, indent, step, path, c.value)
			return
		}
		key, value := node.Content[i], node.Content[i+1]
		switch {
		case len(path) == 1:
			d.changeEntry(c, key, value)
			return
		case len(value.Content) == 0: // null or {}
			d.replace(key, "")
		case value.Style == yaml.FlowStyle:
			changeNode(c, value, path[1:])
			d.replace(key, " "+inline(value))
			return
		default:
			step = max(1, value.Content[0].Column-key.Column)
		}
		node, end, indent = value, d.end(key, true), key.Column-1+step
	}
}

// insert adds the entries of path before the line at. A top-level value goes above the
// other entries and their comments.
func (d *Document) insert(at, indent, step int, path []string, value *yaml.Node) {
	if value == nil {
		return
	}
	if first := slices.IndexFunc(d.lines, regexp.MustCompile(`^\w+:`).MatchString); indent == 0 && len(path) == 1 && first >= 0 {
		at = cmp.Or(d.commentsAbove(first), first) // the comment that opens the file stays first
	}
	var lines []string
	for i, name := range path {
		lines = append(lines, strings.Repeat(" ", indent+i*step)+inline(scalarNode(name))+":")
	}
	lines[len(lines)-1] += " " + inline(value)
	d.lines = slices.Insert(d.lines, at, lines...)
}

func (d *Document) changeEntry(c change, key, value *yaml.Node) {
	at := key.Line - 1
	switch {
	case c.name != "":
		name := regexp.MustCompile(`^ *["']?` + regexp.QuoteMeta(key.Value) + `["']?`)
		d.lines[at] = name.ReplaceAllLiteralString(d.lines[at], indented(key)+inline(scalarNode(c.name)))
	case c.withComments:
		d.lines = slices.Delete(d.lines, d.commentsAbove(at), d.end(key, true))
	case c.value == nil:
		d.lines = slices.Delete(d.lines, at, d.end(key, false))
	case c.value.Kind == yaml.SequenceNode && value.Kind == yaml.SequenceNode && value.Style != yaml.FlowStyle:
		d.replaceItems(key, value, c.value)
	default:
		d.replace(key, " "+inline(c.value))
	}
}

// replace writes an entry on one line. The comments of its other lines move above it.
func (d *Document) replace(key *yaml.Node, text string) {
	at, end := key.Line-1, d.end(key, false)
	var lines []string
	for _, line := range d.lines[at+1 : end] {
		if comment := strings.TrimSpace(commentOf(line)); comment != "" {
			lines = append(lines, indented(key)+comment)
		}
	}
	lines = append(lines, indented(key)+inline(key)+":"+text+commentOf(d.lines[at]))
	d.lines = slices.Replace(d.lines, at, end, lines...)
}

// replaceItems changes a list that has one item on each line. An item that stays keeps its
// comments.
func (d *Document) replaceItems(key, old, list *yaml.Node) {
	written, from := map[string][]string{}, key.Line
	for _, item := range old.Content {
		written[item.Value], from = d.lines[from:item.Line], item.Line
	}
	dash := strings.Repeat(" ", indentOf(d.lines[from-1])) + "- "
	var lines []string
	for _, item := range list.Content {
		if written[item.Value] == nil {
			lines = append(lines, dash+inline(item))
		}
		lines = append(lines, written[item.Value]...)
	}
	d.lines = slices.Replace(d.lines, key.Line, from, lines...)
}

// end returns the index of the first line after an entry, or after its indented comments.
func (d *Document) end(key *yaml.Node, withComments bool) int {
	end := key.Line
	for i := key.Line; i < len(d.lines); i++ {
		text, depth := strings.TrimSpace(d.lines[i]), indentOf(d.lines[i])-(key.Column-1)
		switch {
		case text == "", text[0] == '#' && (depth <= 0 || !withComments):
		case depth > 0, depth == 0 && strings.ContainsAny(text[:1], "-]}"):
			end = i + 1
		default:
			return end
		}
	}
	return end
}

// commentsAbove returns the index of the first comment directly above a line.
func (d *Document) commentsAbove(at int) int {
	mark := strings.Repeat(" ", indentOf(d.lines[at])) + "#"
	for at > 0 && strings.HasPrefix(d.lines[at-1], mark) {
		at--
	}
	return at
}

// changeNode applies c below a mapping in braces.
func changeNode(c change, node *yaml.Node, path []string) {
	i := indexOf(node, path[0])
	if i < 0 {
		i = len(node.Content)
		node.Content = append(node.Content, scalarNode(path[0]), &yaml.Node{Kind: yaml.MappingNode})
	}
	switch {
	case len(path) > 1:
		changeNode(c, node.Content[i+1], path[1:])
	case c.name != "":
		node.Content[i] = scalarNode(c.name)
	case c.value != nil:
		node.Content[i+1] = c.value
	default:
		node.Content = slices.Delete(node.Content, i, i+2)
	}
}

// spelled returns a path with its keys in the letter case of the file. The second element is a name, which stays.
func spelled(node *yaml.Node, path []string) []string {
	path = slices.Clone(path)
	for depth := range path {
		for i := 0; i < len(node.Content) && depth != 1; i += 2 {
			if key := node.Content[i].Value; strings.EqualFold(key, path[depth]) {
				path[depth] = key
			}
		}
		i := indexOf(node, path[depth])
		if i < 0 {
			break
		}
		node = node.Content[i+1]
	}
	return path
}

// indexOf returns the place of a key in a mapping, or -1.
func indexOf(node *yaml.Node, key string) int {
	for i := 0; i+1 < len(node.Content); i += 2 {
		if node.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// inline returns a node as YAML on one line.
func inline(node *yaml.Node) string {
	var items []string
	for i, child := range node.Content {
		if node.Kind == yaml.MappingNode && i%2 == 1 {
			items[i/2] += ": " + inline(child)
		} else {
			items = append(items, inline(child))
		}
	}
	switch {
	case node.Kind == yaml.MappingNode:
		return "{" + strings.Join(items, ", ") + "}"
	case node.Kind == yaml.SequenceNode:
		return "[" + strings.Join(items, ", ") + "]"
	case regexp.MustCompile(`^[\w/]([\w/.:=@-]*[\w/])?$`).MatchString(node.Value) && !strings.EqualFold(node.Value, "null"):
		return node.Value
	}
	return strconv.Quote(node.Value)
}

// commentOf returns the comment at the end of a line, with the spaces before it.
func commentOf(line string) string {
	for _, token := range regexp.MustCompile(`"(\\.|[^"\\])*"|'[^']*'|(^|\s+)#.*`).FindAllString(line, -1) {
		if token[0] != '"' && token[0] != '\'' {
			return token
		}
	}
	return ""
}

func scalarNode(value string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: value} }

func indentOf(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }

// indented returns the spaces before a key.
func indented(key *yaml.Node) string { return strings.Repeat(" ", key.Column-1) }
