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

// ErrSettings means that the settings of etcd cannot be changed as needed.
var ErrSettings = errors.New("cannot change the settings of etcd")

// WithFlags returns the new content of each file that must change to give the node's etcd these flags. A file may not
// exist yet. It writes nothing, and returns an error unless the new files have the wanted effect, also after a reboot.
//
// FlagCluster must list n.PeerURLs. etcd compares it with the URLs that it advertises, so they are set, too.
func (n Node) WithFlags(root fs.FS, flags map[string]string) (map[string][]byte, error) {
	h := &host{root: root, edited: map[string][]byte{}}
	if members := flags[FlagCluster]; members != "" {
		current := h.settingsOf(n.Etcd)
		if err := n.checkJoining(current, members); err != nil {
			return nil, err
		}
		if !slices.Equal(current.list(flagPeerURLs), n.PeerURLs) {
			flags = maps.Clone(flags)
			flags[flagPeerURLs] = strings.Join(n.PeerURLs, ",")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		if err := h.ensureFlag(n.Etcd, name, flags[name]); err != nil {
			return nil, hint.With(fmt.Errorf("%w: set --%s: %w", ErrSettings, name, err),
				"set %s by hand, and run the command again", hint.ShellLine("--"+name+"="+flags[name]))
		}
	}
	return h.edited, nil
}

// checkJoining returns an error if etcd could not join the members of an --initial-cluster with its other settings.
func (n Node) checkJoining(current Settings, members string) error {
	where := ""
	if len(n.SettingsFiles) > 0 {
		where = " in " + strings.Join(n.SettingsFiles, " or ")
	}
	var discovery []string
	for _, name := range []string{"discovery", "discovery-srv", "discovery-endpoints", "discovery-token"} {
		if current[name] != "" {
			discovery = append(discovery, current.Spelling(name, name))
		}
	}
	if names := strings.Join(discovery, " and "); names != "" {
		return hint.With(fmt.Errorf("%w: etcd does not start with --%s beside %s", ErrSettings, FlagCluster, names),
			"remove %s%s, and run the command again; a member needs discovery only for its first start", names, where)
	}
	if hasOtherHosts(members) && !slices.ContainsFunc(n.PeerURLs, func(u string) bool { return !isLoopback(u) }) {
		return hint.With(fmt.Errorf("%w: the other members cannot reach its peer URL %s", ErrSettings, strings.Join(n.PeerURLs, ",")),
			"set --%s and --listen-peer-urls to the address of this node%s, and run the command again", flagPeerURLs, where)
	}
	return nil
}

// ensureFlag sets a flag unless it has the value, and checks the result.
func (h *host) ensureFlag(s Service, name, value string) error {
	if h.settingsOf(s)[name] == value {
		return nil
	}
	if err := h.setFlag(s, name, value); err != nil {
		return err
	}
	if h.settingsOf(s)[name] != value {
		return errors.New("the settings have an unknown form")
	}
	for _, file := range slices.Sorted(maps.Keys(h.edited)) {
		if isVolatile(file) {
			return fmt.Errorf("it stands in %s, which a reboot deletes", file)
		}
	}
	return nil
}

func isVolatile(file string) bool {
	return strings.HasPrefix(file, "/run/") || strings.HasPrefix(file, "/var/run/")
}

// settingsOf returns the flags with which etcd will start, or nil.
func (h *host) settingsOf(s Service) Settings {
	if s.Manager == Systemd {
		return h.etcdOf(h.readUnit(programEtcd))
	}
	flags, _ := h.firstSettings(h.podFiles(programEtcd), programEtcd) // setFlag reports the error
	return flags
}

func (h *host) setFlag(s Service, name, value string) error {
	if !regexp.MustCompile(`^[\w.,:/=@+\[\]-]+$`).MatchString(value) { // other members choose their names
		return errors.New("the value has characters that need quoting")
	}
	setKey := func(file *yaml.Node) { *child(file, name) = *scalar(value) }
	if s.Manager == Systemd {
		u := h.readUnit(programEtcd)
		if file := u.configFile(); file != "" {
			return h.editYAML(file, setKey)
		}
		return h.setInUnit(u, name, value)
	}
	places := h.podFiles(programEtcd)
	manifest := places[max(0, slices.IndexFunc(places, h.exists))]
	flags, _, err := h.readSettings(manifest, programEtcd)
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
	file, line := u.placeFor(variable + "=" + value)
	raw, err := h.read(file)
	if errors.Is(err, fs.ErrNotExist) {
		raw = []byte("# Written by etcdkit. With these settings, an empty data directory starts no second cluster.")
	} else if err != nil {
		return err
	}
	h.edited[file] = []byte(strings.TrimSuffix(string(raw), "\n") + "\n" + line + "\n")
	return nil
}

// placeFor returns the file to which a new variable is added, and its line there. The file must outlast a reboot and an
// upgrade of etcd's package, so it can be a new drop-in.
func (u unit) placeFor(assignment string) (file, line string) {
	for _, file := range slices.Backward(u.variableFiles) {
		if !isVolatile(file) {
			return file, assignment
		}
	}
	file = u.files[len(u.files)-1]
	if !strings.HasPrefix(file, unitFolder+"/") {
		file = unitFolder + "/" + Service{Program: programEtcd}.Unit() + ".d/" + settingsDropIn
	}
	return file, "[Service]\nEnvironment=" + assignment
}

// setInPod changes a setting of the container etcd where it stands, or adds a flag.
func setInPod(pod *yaml.Node, name, value string) {
	for _, c := range child(child(pod, "spec"), "containers").Content {
		if child(c, "name").Value != programEtcd {
			continue
		}
		var last *yaml.Node
		found := false
		for i := 0; i+1 < len(c.Content); i += 2 {
			switch c.Content[i].Value {
			case "command", "args":
				last = c.Content[i+1]
				found = replaceFlag(last.Content, name, value) || found
			case "env":
				found = replaceVariable(c.Content[i+1].Content, variableOf(name), value) || found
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

func replaceVariable(variables []*yaml.Node, name, value string) (found bool) {
	for _, variable := range variables {
		if child(variable, "name").Value == name {
			variable.Content = []*yaml.Node{scalar("name"), scalar(name), scalar("value"), scalar(value)}
			found = true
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
