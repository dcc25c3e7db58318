package distro

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/staticpod"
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
	setKey := func(d *staticpod.Document) { d.Set(staticpod.Ensure(d.Root, name, yaml.ScalarNode), value) }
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
	return h.editYAML(manifest, func(d *staticpod.Document) { d.SetFlag(programEtcd, name, variableOf(name), value) })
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

// editYAML changes a file, and keeps its comments and its order.
func (h *host) editYAML(file string, change func(*staticpod.Document)) error {
	raw, err := h.read(file)
	if err != nil {
		return err
	}
	d, err := staticpod.ParseDocument(raw)
	if err != nil {
		return fmt.Errorf("read %s: %w", file, err)
	}
	change(d)
	h.edited[file], err = d.Bytes()
	return err
}
