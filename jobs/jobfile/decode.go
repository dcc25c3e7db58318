package jobfile

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/viper"
	"go.yaml.in/yaml/v3"

	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// decoder gives viper each value as it is written, so that a cluster ID such as 0012e4 does not become a number.
type decoder struct {
	file *File // gets the mistakes and the shared settings
}

// Decoder implements viper.DecoderRegistry.
func (d decoder) Decoder(string) (viper.Decoder, error) { return d, nil }

// Decode implements viper.Decoder. Its errors quote no value, because that may be a ping URL.
func (d decoder) Decode(raw []byte, into map[string]any) error {
	document, err := text.ParseYAML(raw)
	switch {
	case err != nil || document.Root == nil:
		return err
	case document.Next != 0:
		return fmt.Errorf("line %d: a second YAML document begins; put all jobs into the first one", document.Next)
	}
	top, err := entriesOf(*document.Root, "the file")
	if err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(top)) {
		switch key {
		case keyJobs:
		case KeyChatURL:
			if values, err := valuesOf(key, resolved(top[key])); err == nil {
				d.file.shared[key] = values
			} else {
				d.file.sharedMistake = text.Fault(fmt.Errorf("%s: line %d: %w", d.file.Path, top[key].Line, err))
			}
		default:
			return hint.With(unknownKey(key), `all jobs belong below "jobs:", indented; only %s can be set for all of them`, KeyChatURL)
		}
	}
	jobs, err := entriesOf(top[keyJobs], keyJobs)
	decoded := map[string]any{}
	for name, job := range jobs {
		d.file.mistakes[name] = CheckName(name)
		if d.file.mistakes[name] == nil {
			decoded[name], d.file.mistakes[name] = decodeJob(job)
		}
	}
	into[keyJobs] = decoded
	return err
}

// decodeJob returns the valid settings of a job, and its first mistake.
func decodeJob(job yaml.Node) (map[string]any, error) {
	keys, mistake := entriesOf(job, "the job")
	flags, err := entriesOf(keys[keyFlags], keyFlags)
	mistake = cmp.Or(mistake, err)
	delete(keys, keyFlags)
	settings := map[string]any{}
	add := func(name string, node yaml.Node, nameErr error) {
		values, err := valuesOf(name, resolved(node))
		if err = cmp.Or(nameErr, err); err != nil {
			mistake = cmp.Or(mistake, fmt.Errorf("line %d: %w", node.Line, err))
			return
		}
		settings[name] = values
	}
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		add(name, keys[name], checkKey(name))
	}
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		add(name, flags[name], checkFlagName(name))
	}
	return settings, mistake
}

// unknownKey cuts the key at a colon or an equals sign: without a space after that, YAML takes the value for a part of the key.
func unknownKey(key string) error {
	if end := strings.IndexAny(key, ":= "); end >= 0 {
		key = key[:end+1] + "..."
	}
	return fmt.Errorf("unknown key %q", key)
}

func checkKey(name string) error {
	if isKey(name) {
		return nil
	}
	general := "a job has " + strings.Join(Keys(), ", ") + `; the flags of its command belong below "flags:"`
	return hint.With(unknownKey(name), "%s", hint.Suggestion(name, append(Keys(), keyFlags), general))
}

func checkFlagName(name string) error {
	switch {
	case isKey(name):
		return fmt.Errorf(`%s belongs beside "flags:", and not below it`, name)
	case !isName(name):
		return hint.With(unknownKey(name), "write a flag in lowercase and without the leading hyphens, such as keep-last: 3")
	}
	return nil
}

func resolved(node yaml.Node) yaml.Node {
	if node.Kind == yaml.AliasNode {
		return *node.Alias
	}
	return node
}

// entriesOf returns the entries of a mapping, also merged ones. A missing or empty value has none.
func entriesOf(node yaml.Node, what string) (entries map[string]yaml.Node, err error) {
	if !node.IsZero() && node.Decode(&entries) != nil {
		return nil, fmt.Errorf("line %d: %s must consist of entries such as NAME: VALUE", node.Line, what)
	}
	return entries, nil
}

// valuesOf returns the value of a setting, or the items of a flag that is a list.
func valuesOf(name string, node yaml.Node) (values []string, err error) {
	items := []*yaml.Node{&node}
	if node.Kind == yaml.SequenceNode && !isKey(name) {
		items = node.Content
	}
	for _, item := range items {
		value := resolved(*item)
		if value.Kind != yaml.ScalarNode {
			return nil, fmt.Errorf("%s: want a plain value, and not a list or a mapping", name)
		}
		if value.ShortTag() == "!!null" {
			value.Value = ""
		}
		values = append(values, strings.TrimSpace(value.Value))
	}
	if values == nil || slices.Contains(values, "") {
		return nil, fmt.Errorf("%s: the value is empty; set one, or delete the line", name)
	}
	return values, nil
}
