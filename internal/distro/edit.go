package distro

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// The flags that decide what etcd does with an empty data directory.
const (
	FlagCluster      = "initial-cluster"
	FlagClusterState = "initial-cluster-state"
)

// WithFlags returns the new content of each file that must change to give the node's etcd these
// flags. It writes nothing, and returns an error unless the new files have the wanted effect.
func (n Node) WithFlags(root fs.FS, flags map[string]string) (map[string][]byte, error) {
	h := &host{root: root, edited: map[string][]byte{}}
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		value := flags[name]
		if h.settingsOf(n.Etcd)[name] == value {
			continue
		}
		err := h.setFlag(n.Etcd, name, value)
		if err == nil && h.settingsOf(n.Etcd)[name] != value {
			err = errors.New("its settings have an unknown form")
		}
		if err != nil {
			return nil, hint.With(fmt.Errorf("set --%s of etcd: %w", name, err), "set %s by hand, and run the command again", hint.ShellLine("--"+name+"="+value))
		}
	}
	return h.edited, nil
}

// settingsOf returns the flags with which etcd will start, or nil.
func (h *host) settingsOf(s Service) Settings {
	if s.Manager == Systemd {
		return h.etcdOf(h.readUnit(programEtcd))
	}
	flags, _ := h.firstSettings(podFiles(programEtcd), programEtcd) // setFlag reports the error
	return flags
}

func (h *host) setFlag(s Service, name, value string) error {
	if !regexp.MustCompile(`^[\w.,:/=@+\[\]-]+$`).MatchString(value) { // other members choose their names
		return errors.New("the value has characters that need quoting")
	}
	setKey := func(file *yaml.Node) { *child(file, name) = *scalar(value) }
	if s.Manager == Systemd {
		u := h.readUnit(programEtcd)
		if file := u.flags()["config-file"]; file != "" {
			return h.editYAML(file, setKey)
		}
		return h.setInUnit(u, name, value)
	}
	manifest := s.Manifest()
	if !h.exists(manifest) {
		manifest = s.StoppedManifest()
	}
	flags, err := h.readSettings(manifest, programEtcd)
	if err != nil {
		return err
	}
	if file := flags["config-file"]; file != "" {
		return h.editYAML(file, setKey)
	}
	return h.editYAML(manifest, func(pod *yaml.Node) { setInPod(pod, name, value) })
}

// setInUnit changes a setting where it stands, because etcd refuses a flag beside its variable.
func (h *host) setInUnit(u unit, name, value string) error {
	variable := variableOf(name)
	setting := regexp.MustCompile(`(?m)^((?:[^#\n]*[\s"'=])?(?:--?` + name + `(?:=|[ \t]+)|` + variable + `[ \t]*=[ \t]*)\\?["']?)[^\s"'\\$][^\s"'\\]*`)
	found := false
	for _, file := range slices.Concat(u.files, u.variableFiles) {
		raw, err := h.read(file)
		if err != nil {
			return err
		}
		if setting.Match(raw) {
			h.edited[file], found = setting.ReplaceAll(raw, []byte("${1}"+value)), true
		}
	}
	if found {
		return nil
	}
	file, line := u.files[len(u.files)-1], "[Service]\nEnvironment="+variable+"="+value
	if len(u.variableFiles) > 0 {
		file, line = u.variableFiles[len(u.variableFiles)-1], variable+"="+value
	}
	raw, err := h.read(file)
	h.edited[file] = []byte(strings.TrimSuffix(string(raw), "\n") + "\n" + line + "\n")
	return err
}

// setInPod sets a flag of the container etcd.
func setInPod(pod *yaml.Node, name, value string) {
	for _, c := range child(child(pod, "spec"), "containers").Content {
		if child(c, "name").Value != programEtcd {
			continue
		}
		var last *yaml.Node
		found := false
		for i := 0; i+1 < len(c.Content); i += 2 {
			if key := c.Content[i].Value; key == "command" || key == "args" {
				last = c.Content[i+1]
				found = replaceFlag(last.Content, name, value) || found
			}
		}
		if last != nil && !found {
			last.Content = append(last.Content, scalar("--"+name+"="+value))
		}
	}
}

func replaceFlag(words []*yaml.Node, name, value string) (found bool) {
	for i, word := range words {
		switch {
		case strings.HasPrefix(word.Value, "--"+name+"="):
			word.Value, found = "--"+name+"="+value, true
		case word.Value == "--"+name && i+1 < len(words):
			words[i+1].Value, found = value, true
		}
	}
	return found
}

// editYAML changes a file, and keeps its comments and its order.
func (h *host) editYAML(file string, change func(root *yaml.Node)) error {
	raw, err := h.read(file)
	if err != nil {
		return err
	}
	var document yaml.Node
	if yaml.Unmarshal(raw, &document) != nil || len(document.Content) == 0 { // the error can quote a token
		return fmt.Errorf("read %s: invalid YAML", file)
	}
	change(document.Content[0])
	document.Content[0].Style = 0 // the kubelet takes a file that begins with a brace for JSON
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	err = errors.Join(encoder.Encode(&document), encoder.Close())
	h.edited[file] = text.Bytes()
	return err
}

// child returns the value of a key in a mapping. It adds a missing key.
func child(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	value := scalar("")
	mapping.Content = append(mapping.Content, scalar(key), value)
	return value
}

func scalar(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}
