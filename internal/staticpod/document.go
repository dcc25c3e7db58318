package staticpod

import (
	"bytes"
	"errors"
	"slices"

	"go.yaml.in/yaml/v3"
)

// Document is a manifest, or another YAML file of a control plane, that keeps its comments and its order through an edit.
type Document struct {
	whole      yaml.Node
	Root       *yaml.Node
	hasChanged bool
}

// ParseDocument does not pass on the error of the parser, which can quote a token.
func ParseDocument(raw []byte) (*Document, error) {
	d := &Document{}
	if yaml.Unmarshal(raw, &d.whole) != nil || len(d.whole.Content) == 0 || d.whole.Content[0].Kind != yaml.MappingNode {
		return nil, errors.New("invalid YAML")
	}
	d.Root = d.whole.Content[0]
	return d, nil
}

// Set replaces a node with a string, unless it has that value.
func (d *Document) Set(n *yaml.Node, value string) {
	if n.Value != value {
		*n, d.hasChanged = *Text(value), true
	}
}

// Add appends an item to a list.
func (d *Document) Add(list, item *yaml.Node) {
	list.Content, d.hasChanged = append(list.Content, item), true
}

// HasChanged reports whether a method has changed the document.
func (d *Document) HasChanged() bool { return d.hasChanged }

// Bytes returns the text, with the indentation of kubeadm.
func (d *Document) Bytes() ([]byte, error) {
	d.Root.Style = 0 // the kubelet takes a file that begins with a brace for JSON
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	err := errors.Join(encoder.Encode(&d.whole), encoder.Close())
	return out.Bytes(), err
}

// Field returns the value below some keys, or an empty node.
func Field(n *yaml.Node, keys ...string) *yaml.Node {
	for _, key := range keys {
		value := &yaml.Node{}
		for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
			if n.Content[i].Value == key {
				value = n.Content[i+1]
			}
		}
		n = value
	}
	return n
}

// Named returns the last item of a list with a name, or an empty node.
func Named(list *yaml.Node, name string) *yaml.Node {
	for _, item := range slices.Backward(list.Content) {
		if Field(item, "name").Value == name {
			return item
		}
	}
	return &yaml.Node{}
}

// Ensure returns the value of a key. A missing, null or empty one becomes an empty node of a kind.
func Ensure(mapping *yaml.Node, key string, kind yaml.Kind) *yaml.Node {
	value := Field(mapping, key)
	if value.Kind == 0 {
		mapping.Content = append(mapping.Content, Text(key), value)
	}
	if value.Tag == "!!null" || (value.Value == "" && len(value.Content) == 0) {
		*value = yaml.Node{Kind: kind}
	}
	return value
}

// Text returns a string.
func Text(value string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value}
}

// Snippet parses a constant mapping.
func Snippet(source string) *yaml.Node {
	d, _ := ParseDocument([]byte(source)) // it is valid
	return d.Root
}
