package staticpod

import (
	"strings"

	"go.yaml.in/yaml/v3"
)

// SetFlag changes a setting of a container where it stands, or adds a flag. variable is the environment variable of the
// same setting, or "".
func (d *Document) SetFlag(container, name, variable, value string) {
	c := Named(Field(d.Root, "spec", "containers"), container)
	var last *yaml.Node
	found := false
	for i := 0; i+1 < len(c.Content); i += 2 {
		switch c.Content[i].Value {
		case "command", "args":
			last = c.Content[i+1]
			found = d.replaceFlag(last.Content, name, value) || found
		case "env":
			found = (variable != "" && d.replaceVariable(c.Content[i+1].Content, variable, value)) || found
		}
	}
	if last != nil && !found {
		d.Add(last, Text("--"+name+"="+value))
	}
}

// replaceFlag keeps the quotes and the comment of each word.
func (d *Document) replaceFlag(words []*yaml.Node, name, value string) (found bool) {
	for i, word := range words {
		if !strings.HasPrefix(word.Value+"=", "--"+name+"=") {
			continue
		}
		text := "--" + name + "=" + value
		if _, _, n := firstFlag(valuesOf(words[i:])); n == 2 {
			word, text = words[i+1], value
		}
		d.hasChanged = d.hasChanged || word.Value != text
		word.Value, found = text, true
	}
	return found
}

func (d *Document) replaceVariable(variables []*yaml.Node, name, value string) (found bool) {
	for _, variable := range variables {
		if Field(variable, "name").Value == name {
			variable.Content = []*yaml.Node{Text("name"), Text(name), Text("value"), Text(value)}
			found, d.hasChanged = true, true
		}
	}
	return found
}

// RewriteFlags passes each flag of a container to change. If that sets it, the flag becomes one word with the new value, or
// is removed if that is "".
func (d *Document) RewriteFlags(container string, change func(name, old string) (value string, isSet bool)) {
	c := Named(Field(d.Root, "spec", "containers"), container)
	for _, list := range []*yaml.Node{Field(c, "command"), Field(c, "args")} {
		var kept []*yaml.Node
		for at, words := 0, valuesOf(list.Content); at < len(words); {
			name, old, n := firstFlag(words[at:])
			value, isSet := change(name, old)
			switch {
			case !isSet:
				kept = append(kept, list.Content[at:at+n]...)
			case value != "":
				list.Content[at].Value = "--" + name + "=" + value
				kept = append(kept, list.Content[at])
			}
			d.hasChanged = d.hasChanged || isSet
			at += n
		}
		list.Content = kept
	}
}

// RewriteValues passes each key with its text to change, at any depth, and sets the text that it returns.
func (d *Document) RewriteValues(change func(key, old string) string) { d.rewriteBelow(d.Root, change) }

func (d *Document) rewriteBelow(n *yaml.Node, change func(key, old string) string) {
	for i, child := range n.Content {
		d.rewriteBelow(child, change)
		if n.Kind == yaml.MappingNode && i%2 == 1 {
			value := change(n.Content[i-1].Value, child.Value)
			d.hasChanged = d.hasChanged || value != child.Value
			child.Value = value
		}
	}
}

// MountDirectory adds a volume that shows a directory of the node to a container, read-only and at the same path.
func (d *Document) MountDirectory(container, volume, dir string) {
	spec := Field(d.Root, "spec")
	c := Named(Field(spec, "containers"), container)
	d.Add(Ensure(c, "volumeMounts", yaml.SequenceNode), Snippet("mountPath: "+dir+"\nname: "+volume+"\nreadOnly: true"))
	d.Add(Ensure(spec, "volumes", yaml.SequenceNode), Snippet("hostPath:\n  path: "+dir+"\n  type: Directory\nname: "+volume))
}

func valuesOf(nodes []*yaml.Node) (values []string) {
	for _, n := range nodes {
		values = append(values, n.Value)
	}
	return values
}
