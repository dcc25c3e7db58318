package distro

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/staticpod"
)

// The programs whose flags are read.
const (
	programEtcd      = "etcd"
	programAPIServer = "kube-apiserver"
)

// Settings are the flags of a program by their names, wherever they were written down. The
// variable ETCDCTL_NAME is "etcdctl-name". A flag or a variable has a second key, without a value,
// that says how it was written: "--data-dir" or "ETCD_DATA_DIR". The values can be secret.
type Settings map[string]string

// IsFlag reports whether a setting is on the command line.
func (s Settings) IsFlag(name string) bool {
	_, ok := s["--"+name]
	return ok
}

// Spelling returns NAME or NAME=VALUE in the form of the setting like: as a flag, a variable or a key of a file.
func (s Settings) Spelling(like, setting string) string {
	name, _, _ := strings.Cut(setting, "=")
	switch _, isVariable := s[variableOf(like)]; {
	case s.IsFlag(like):
		return "--" + setting
	case isVariable:
		return variableOf(name) + setting[len(name):]
	}
	return strings.Replace(setting, "=", ": ", 1)
}

// areFromFile reports whether the settings are those of a configuration file.
func (s Settings) areFromFile() bool {
	for name := range s {
		if strings.HasPrefix(name, "--") || strings.HasPrefix(name, "ETCD_") {
			return false
		}
	}
	return s["name"] != "" || s["advertise-client-urls"] != "" // an etcd without any settings has neither
}

func variableOf(flag string) string {
	return "ETCD_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// list returns the items of a flag that separates them with commas, or nil.
func (s Settings) list(name string) (items []string) {
	for item := range strings.SplitSeq(s[name], ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return items
}

// IsOn reports whether a flag that needs no value is set.
func (s Settings) IsOn(name string) bool {
	value, isSet := s[name]
	on, _ := strconv.ParseBool(cmp.Or(value, "true")) // etcd does not start with another value
	return isSet && on
}

// listensAt reports whether an etcd serves one of the endpoints.
func (s Settings) listensAt(endpoints []string) bool {
	return slices.ContainsFunc(s.clientURLs(), func(own string) bool {
		return slices.ContainsFunc(endpoints, func(e string) bool {
			return e == own || (isLoopback(e) && isLoopback(own) && portOf(e) == portOf(own))
		})
	})
}

// ClientURLs returns all known endpoints of the etcd of this node.
func (n Node) ClientURLs() []string { return slices.Concat(n.Endpoints, n.EtcdFlags.clientURLs()) }

// clientURLs returns where a client on the same node may reach an etcd, loopback first.
func (s Settings) clientURLs() []string {
	var loopback, others []string
	for _, listen := range s.list("listen-client-urls") {
		listen = dialable(listen)
		if isLoopback(listen) {
			loopback = append(loopback, listen)
		} else {
			others = append(others, listen)
		}
	}
	hasVariable := func(u string) bool { return strings.Contains(u, "$") } // a shell or the kubelet replaces it
	urls := slices.DeleteFunc(slices.Concat(loopback, s.list("advertise-client-urls"), others, s.list("etcdctl-endpoints")), hasVariable)
	if len(urls) == 0 {
		return nil
	}
	return urls
}

// movePaths replaces the value of each flag that names a file or a folder.
func (s Settings) movePaths(to func(string) string) {
	for name, value := range s {
		isPath := strings.HasSuffix(name, "file") || name == "data-dir" || name == "wal-dir" || name == "encryption-provider-config"
		if isPath && value != "" {
			s[name] = to(value)
		}
	}
}

// firstSettings returns the flags in the first file that exists, or nil.
func (h *host) firstSettings(files []string, program string) (Settings, error) {
	for _, name := range files {
		s, seen, err := h.readSettings(name, program)
		if err == nil && s["config-file"] != "" && program == programEtcd { // etcd then ignores all other flags
			s, err = h.readYAML(s["config-file"])
			s.moveToNode(seen)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return s, err
		}
	}
	return nil, nil
}

// readSettings reads a file in the format that its place implies. Only a pod has mounts.
func (h *host) readSettings(name, program string) (Settings, mounts, error) {
	dir, ext := path.Base(path.Dir(name)), path.Ext(name)
	isMovedPod := strings.HasPrefix(name, kubernetesFolder+"/") && path.Base(name) == program+".yaml"
	isPod := strings.HasSuffix(dir, "manifests") || isMovedPod
	if !isPod && (ext == ".yaml" || ext == ".yml" || path.Base(name) == "config") {
		s, err := h.readYAML(name)
		return s, nil, err
	}
	raw, err := h.read(name)
	switch {
	case err != nil:
		return nil, nil, err
	case isPod:
		s, seen, err := parsePod(raw, program)
		if err != nil {
			return nil, nil, fmt.Errorf("read %s: %w", name, err)
		}
		return s, seen, nil
	case dir == "args": // of a snap, in /var/snap/NAME/{current,common}
		snap := path.Dir(path.Dir(path.Dir(name)))
		expand := strings.NewReplacer("${SNAP_DATA}", snap+"/current", "${SNAP_COMMON}", snap+"/common")
		return parseFlags(words(expand.Replace(string(raw)))), nil, nil
	}
	return parseVariables(strings.Split(string(raw), "\n")), nil, nil
}

// readYAML reads a configuration file of etcd, k3s or RKE2, whose keys are the names of flags.
func (h *host) readYAML(name string) (Settings, error) {
	raw, err := h.read(name)
	if err != nil {
		return nil, err
	}
	var file map[string]any
	if yaml.Unmarshal(raw, &file) != nil { // the error can quote a token
		return nil, fmt.Errorf("read %s: invalid YAML", name)
	}
	s := Settings{keySource: name}
	add := func(prefix string, section any) {
		values, _ := section.(map[string]any)
		for key, value := range values {
			if text, ok := asFlag(value); ok {
				s[prefix+key] = text
			}
		}
	}
	add("", file)
	add("", file[clientSecurity])
	add("peer-", file[peerSecurity])
	add("discovery-", file["discovery-config"])
	return s, nil
}

// asFlag returns a value of a YAML file as a flag would have it. It returns false for a section.
func asFlag(value any) (string, bool) {
	switch value := value.(type) {
	case string, bool:
		return fmt.Sprint(value), true
	case float64:
		return strconv.FormatFloat(value, 'f', -1, 64), true
	case []any:
		var items []string
		for _, item := range value {
			if text, ok := asFlag(item); ok {
				items = append(items, text)
			}
		}
		return strings.Join(items, ","), items != nil
	}
	return "", false
}

// parsePod returns the flags of the container that is called program or runs it, with the paths of the node.
func parsePod(raw []byte, program string) (Settings, mounts, error) {
	p, err := staticpod.Parse(raw)
	if err != nil {
		return nil, nil, err
	}
	for _, c := range p.Spec.Containers {
		if !c.Runs(program) {
			continue
		}
		line := c.Words()
		if i := slices.Index(line, "-c"); i >= 0 && i+1 < len(line) { // a shell starts the program
			line = words(line[i+1])
		}
		s := Settings{}
		for _, v := range c.Env {
			if strings.HasPrefix(v.Name, "ETCD_") && !strings.Contains(v.Value, "$") { // the kubelet replaces $(NAME)
				maps.Copy(s, parseVariables([]string{v.Name + "=" + v.Value}))
			}
		}
		maps.Copy(s, parseFlags(line))
		s.moveToNode(mountsOf(p, c))
		return s, mountsOf(p, c), nil
	}
	return nil, nil, fmt.Errorf("no container runs %s: %w", program, fs.ErrNotExist)
}

func mountsOf(p staticpod.Pod, c staticpod.Container) (all mounts) {
	for _, m := range c.Mounts {
		all = append(all, mount{at: m.MountPath, source: p.Source(m), isEmptyDir: p.Volume(m.Name).EmptyDir != nil})
	}
	return all
}

// words splits command lines whose arguments contain no spaces. It drops quotes, comments and the
// backslashes that continue a line.
func words(text string) (all []string) {
	unquote := strings.NewReplacer(`"`, "", "'", "", `\`, " ")
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(strings.TrimSpace(line), "#") {
			all = append(all, strings.Fields(unquote.Replace(line))...)
		}
	}
	return all
}

// parseFlags reads --name=value and --name value, also with one dash. It skips other words.
func parseFlags(words []string) Settings {
	s := Settings{}
	for name, values := range staticpod.Flags(words) {
		s[name], s["--"+name] = values[len(values)-1], ""
	}
	return s
}

// parseVariables reads the variables of etcd and etcdctl from NAME=value lines, as systemd and shells do.
func parseVariables(lines []string) Settings {
	s := Settings{}
	for _, line := range lines {
		line = strings.TrimSpace(strings.TrimPrefix(line, "\ufeff"))
		name, value, ok := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		if name == "DAEMON_ARGS" { // Debian's service passes them to etcd
			maps.Copy(s, parseFlags(words(value)))
		}
		if !ok || !strings.HasPrefix(name, "ETCD") {
			continue
		}
		if len(value) >= 2 && (value[0] == '"' || value[0] == '\'') && value[len(value)-1] == value[0] {
			value = value[1 : len(value)-1]
		}
		s[strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, "ETCD_"), "_", "-"))], s[name] = value, ""
	}
	return s
}

// home returns the --data-dir of a distribution: from its unit, from the last file that sets it, or else usual.
func (h *host) home(usual string, u unit, files ...string) string {
	apply := func(s Settings) {
		if dir := cmp.Or(s["data-dir"], s["d"]); path.IsAbs(dir) {
			usual = path.Clean(dir)
		}
	}
	for _, name := range files {
		s, _ := h.readYAML(name) // without the file, the usual folder is the best guess
		apply(s)
	}
	apply(parseFlags(u.command))
	return usual
}

// homeFlag returns what the commands of a distribution need to find its folder.
func homeFlag(home, usual string) string {
	if home == usual {
		return ""
	}
	return " " + hint.ShellLine("--data-dir", home)
}
