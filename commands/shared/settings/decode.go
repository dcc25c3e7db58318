package settings

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// parse fills in the file. It returns an error with the line for anything that it
// does not understand.
func (f *File) parse(raw []byte) error {
	document, err := text.ParseYAML(raw)
	switch {
	case err != nil:
		return err
	case document.Next > 0:
		return withLine(document.Next, errors.New("the file contains a second YAML document; only one is allowed"))
	case document.Root == nil: // comments alone
		return nil
	}
	if err := f.decode(document.Root); err != nil {
		return err
	}
	f.Current = f.contextName(f.Current)
	return nil
}

func (f *File) decode(root *yaml.Node) error {
	fields, err := settingsIn(root, "the file")
	if err != nil {
		return err
	}
	for _, field := range fields {
		switch strings.ToLower(field.name) {
		case "context":
			f.Current, err = nonEmptyScalar(field.value, "context")
		case "contexts":
			err = f.decodeContexts(field.value)
		case "repositories":
			err = f.decodeRepositories(field.value)
		default:
			keys := []string{"context", "contexts", "repositories"}
			err = hint.With(withLine(field.line(), fmt.Errorf("unknown key %q", field.name)), "%s",
				hint.Suggestion(field.name, keys, "known keys: context, contexts, repositories"))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *File) decodeContexts(node *yaml.Node) error {
	if isNull(node) {
		return nil
	}
	contexts, err := mapping(node, "contexts")
	if err != nil {
		return err
	}
	for _, c := range contexts {
		if strings.TrimSpace(c.name) == "" {
			return withLine(c.line(), errors.New("a context has an empty name"))
		}
		settings, err := settingsIn(c.value, "context "+c.name)
		if err != nil {
			return err
		}
		context := Context{}
		for _, s := range settings {
			context[strings.ToLower(s.name)], err = setting(s.value, "context "+c.name+": "+s.name)
			if err != nil {
				return err
			}
		}
		if err := f.checkContext(c.name, context); err != nil {
			return err
		}
		if !context.namesCluster() {
			return hint.With(withLine(c.line(), fmt.Errorf("context %s has no endpoints", c.name)), "add a line such as: endpoints: [https://10.0.0.1:2379]")
		}
		f.Contexts[c.name] = context
	}
	return nil
}

func (f *File) decodeRepositories(node *yaml.Node) error {
	if isNull(node) {
		return nil
	}
	repositories, err := mapping(node, "repositories")
	if err != nil {
		return err
	}
	for _, r := range repositories {
		name := "repository " + r.name
		settings, err := settingsIn(r.value, name)
		if err != nil {
			return err
		}
		repository := Repository{Settings: map[string]FileSetting{}, Line: r.line()}
		for _, s := range settings {
			if own := map[string]*string{"url": &repository.URL, "context": &repository.Context}[strings.ToLower(s.name)]; own != nil {
				*own, err = nonEmptyScalar(s.value, name+": "+strings.ToLower(s.name))
				if err != nil {
					return err
				}
				continue
			}
			flags := repositoryFlags()
			flag, ok := flags[nameIn(flags, s.name)]
			if !ok {
				return unknownRepositoryKey(name, s)
			}
			repository.Settings[flag], err = setting(s.value, name+": "+s.name)
			if err != nil {
				return err
			}
		}
		if repository.URL == "" {
			return withLine(repository.Line, fmt.Errorf("%s has no url", name))
		}
		f.Repositories[r.name] = repository
	}
	return nil
}

// field is an entry of a mapping.
type field struct {
	name  string
	value *yaml.Node
}

func (f field) line() int { return f.value.Line }

// settingsIn is mapping for keys whose letter case does not matter.
func settingsIn(node *yaml.Node, what string) ([]field, error) {
	fields, err := mapping(node, what)
	seen := map[string]string{}
	for _, f := range fields {
		if other, ok := seen[strings.ToLower(f.name)]; ok {
			return nil, withLine(f.line(), fmt.Errorf("%s: %q and %q are the same key", what, other, f.name))
		}
		seen[strings.ToLower(f.name)] = f.name
	}
	return fields, err
}

// mapping returns the entries of a mapping in the order of the file.
func mapping(node *yaml.Node, what string) ([]field, error) {
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	if node.Kind != yaml.MappingNode {
		return nil, withLine(node.Line, fmt.Errorf("%s: want a mapping of names to values, got %s", what, kindOf(node)))
	}
	entries := map[string]yaml.Node{}
	if err := node.Decode(&entries); err != nil { // merges <<
		return nil, yamlError(err)
	}
	var fields []field
	for name, value := range entries {
		if value.Kind == yaml.AliasNode {
			value = *value.Alias
		}
		fields = append(fields, field{name, &value})
	}
	slices.SortStableFunc(fields, func(a, b field) int {
		return cmp.Or(cmp.Compare(a.line(), b.line()), cmp.Compare(a.value.Column, b.value.Column), strings.Compare(a.name, b.name))
	})
	return fields, nil
}

// setting returns a value, or a list of values.
func setting(node *yaml.Node, what string) (FileSetting, error) {
	if node.Kind != yaml.SequenceNode {
		value, err := nonEmptyScalar(node, what)
		return FileSetting{Values: []string{value}, Line: node.Line}, err
	}
	s := FileSetting{List: true, Line: node.Line}
	for _, item := range node.Content {
		value, err := nonEmptyScalar(item, what)
		if err != nil {
			return s, err
		}
		s.Values = append(s.Values, value)
	}
	if len(s.Values) == 0 {
		return s, withLine(node.Line, fmt.Errorf("%s is an empty list", what))
	}
	return s, nil
}

// nonEmptyScalar returns a value that is not empty.
func nonEmptyScalar(node *yaml.Node, what string) (string, error) {
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	switch {
	case node.Kind != yaml.ScalarNode:
		return "", withLine(node.Line, fmt.Errorf("%s: want one value, got %s", what, kindOf(node)))
	case isNull(node), strings.TrimSpace(node.Value) == "":
		return "", withLine(node.Line, fmt.Errorf("%s has no value", what))
	}
	return node.Value, nil
}

func isNull(node *yaml.Node) bool { return node.Kind == yaml.ScalarNode && node.Tag == "!!null" }

func kindOf(node *yaml.Node) string {
	switch {
	case isNull(node):
		return "nothing"
	case node.Kind == yaml.SequenceNode:
		return "a list"
	case node.Kind == yaml.MappingNode:
		return "a mapping"
	}
	return "a single value"
}

// withLine adds the line of the file to an error.
func withLine(line int, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("line %d: %w", line, err)
}

// yamlError returns an error of the YAML library as a single line. The library's
// errors contain line numbers but no values.
func yamlError(err error) error {
	if types, ok := errors.AsType[*yaml.TypeError](err); ok {
		return errors.New(strings.Join(types.Errors, "; "))
	}
	return errors.New(strings.TrimPrefix(err.Error(), "yaml: "))
}
