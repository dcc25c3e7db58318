package distro

import (
	"cmp"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// unitFolder has the units and drop-ins of the administrator.
const unitFolder = "/etc/systemd/system"

// unit is a service of systemd, with its drop-ins and its files of variables. Source: systemd.unit(5),
// systemd.service(5) and systemd.exec(5).
type unit struct {
	files         []string // the unit, then its drop-ins
	variableFiles []string // those that exist
	variables     map[string]string
	command       []string
	user, workDir string
}

// readUnit returns the service of a program. It is empty if there is none.
func (h *host) readUnit(program string) unit {
	u := unit{files: h.unitFiles(program + ".service"), variables: map[string]string{}}
	hostname := strings.TrimSpace(h.text("/proc/sys/kernel/hostname"))
	specifiers := strings.NewReplacer("%p", program, "%N", program, "%H", hostname, "%S", "/var/lib", "%%", "%")
	var start string
	for _, file := range u.files {
		for name, value := range h.assignments(file) {
			value = specifiers.Replace(value)
			switch name {
			case "ExecStart":
				start = value
			case "User":
				u.user = value
			case "WorkingDirectory":
				u.workDir = strings.TrimPrefix(value, "-")
			case "Environment":
				u.setVariables(value)
			case "EnvironmentFile":
				u.variableFiles = h.existing(append(u.variableFiles, strings.TrimPrefix(value, "-")))
				if value == "" {
					u.variableFiles = nil
				}
			}
		}
	}
	for _, file := range u.variableFiles { // they override Environment=
		for name, value := range h.assignments(file) {
			u.variables[name] = strings.Trim(value, `"'`)
		}
	}
	u.command = words(os.Expand(strings.ReplaceAll(start, `\"`, ""), func(name string) string { return u.variables[name] }))
	return u
}

// unitFiles returns the file of a unit and its drop-ins, in the order in which systemd applies them.
func (h *host) unitFiles(name string) (files []string) {
	dropIns := map[string]string{}
	for _, dir := range []string{"/lib/systemd/system", "/usr/lib/systemd/system", "/usr/local/lib/systemd/system", "/run/systemd/system", unitFolder} {
		if h.exists(dir + "/" + name) {
			files = []string{dir + "/" + name}
		}
		for _, file := range h.glob(dir + "/" + name + ".d/*.conf") {
			dropIns[path.Base(file)] = file
		}
	}
	if files == nil {
		return nil
	}
	for _, base := range slices.Sorted(maps.Keys(dropIns)) {
		files = append(files, dropIns[base])
	}
	return files
}

// assignments returns the lines NAME=value of a file. A backslash continues a line.
func (h *host) assignments(file string) func(func(name, value string) bool) {
	raw, _ := h.read(file) // a masked unit has none
	text := regexp.MustCompile(`(?m)^[ \t]*[#;].*\n?`).ReplaceAllString(strings.TrimPrefix(string(raw), "\ufeff"), "")
	text = regexp.MustCompile(`\\\r?\n`).ReplaceAllString(text, " ")
	return func(yield func(name, value string) bool) {
		for line := range strings.Lines(text) {
			name, value, ok := strings.Cut(line, "=")
			if ok && !yield(strings.TrimSpace(name), strings.TrimSpace(value)) {
				return
			}
		}
	}
}

// setVariables applies a line Environment=.
func (u *unit) setVariables(line string) {
	if line == "" {
		clear(u.variables)
	}
	for _, word := range regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\S)+`).FindAllString(line, -1) {
		name, value, _ := strings.Cut(strings.NewReplacer(`"`, "", "'", "").Replace(word), "=")
		u.variables[name] = value
	}
}

// flags returns the settings of the unit's etcd, without those of a configuration file.
func (u unit) flags() Settings {
	var lines []string
	for name, value := range u.variables {
		lines = append(lines, name+"="+value)
	}
	all := parseVariables(lines)
	maps.Copy(all, parseFlags(u.command))
	return all
}

// etcdOf returns the settings of a unit's etcd, or nil if they name no client URL.
func (h *host) etcdOf(u unit) Settings {
	all := u.flags()
	if file := all["config-file"]; file != "" { // etcd then ignores all other flags
		all, _ = h.readYAML(file)
	}
	if all.clientURLs() == nil {
		return nil
	}
	all["data-dir"] = cmp.Or(all["data-dir"], cmp.Or(all["name"], defaultName)+".etcd")
	all.movePaths(func(name string) string {
		if path.IsAbs(name) {
			return name
		}
		return path.Join("/", u.workDir, name)
	})
	return all
}

// shownFlags returns the flags of the unit's command for a printed step, without the omitted ones
// and without those that can contain a secret.
func (u unit) shownFlags(omitted ...string) (shown []string) {
	secret := regexp.MustCompile(`(?i)^-+(t|vpn-auth|datastore-endpoint|etcd-s3[\w-]*)(=|$)|(token|secret|password|key)=|://[^/]*@`)
	for i, flag := range u.command {
		if !strings.HasPrefix(flag, "-") {
			continue
		}
		name, _, inline := strings.Cut(strings.TrimLeft(flag, "-"), "=")
		if !inline && i+1 < len(u.command) && !strings.HasPrefix(u.command[i+1], "-") {
			flag += "=" + u.command[i+1]
		}
		if !slices.Contains(omitted, name) && !secret.MatchString(flag) {
			shown = append(shown, flag)
		}
	}
	return shown
}
