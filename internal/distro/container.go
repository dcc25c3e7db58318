package distro

import (
	"path"
	"slices"
	"strings"
)

// mount is a folder or a file of a container.
type mount struct {
	at     string // in the container
	source string // on the node; "" if it is no path of the node, like a named volume

	isEmptyDir bool // it is deleted with its pod
}

// mounts say where the paths of a container are on the node. They are nil for a program that sees the files of the node.
type mounts []mount

// onNode returns where a path of the program is on the node, and whether that is known.
func (all mounts) onNode(name string) (onNode string, isKnown bool) {
	if all == nil {
		return name, true
	}
	var innermost mount
	for _, m := range all {
		m.at = strings.TrimSuffix(m.at, "/")
		if strings.HasPrefix(name+"/", m.at+"/") && len(m.at) >= len(innermost.at) {
			innermost = m
		}
	}
	if !path.IsAbs(innermost.source) {
		return name, false
	}
	return path.Join(innermost.source, name[len(innermost.at):]), true
}

// keyUnmapped is the key of Settings for a path that decides where the data is, and whose place on the node is
// unknown. No flag has a space in its name.
const keyUnmapped = "unmapped path"

// moveToNode replaces the paths of a container with those of the node. Another file than the data may be part of
// the image, so its path stays if no mount has it.
func (s Settings) moveToNode(m mounts) {
	for _, flag := range []string{"wal-dir", "data-dir", "config-file"} {
		if _, isKnown := m.onNode(s[flag]); s[flag] != "" && !isKnown {
			s[keyUnmapped] = "--" + flag + "=" + s[flag]
			delete(s, flag)
		}
	}
	s.movePaths(func(name string) string {
		name, _ = m.onNode(name)
		return name
	})
}

// containerRun is a command that runs a container. Source: docker-run(1) and podman-run(1).
type containerRun struct {
	mounts        mounts
	variables     []string // NAME=value, or NAME for one that is passed on
	variableFiles []string
	command       []string // what follows the image
}

// parseContainerRun returns nil unless a command calls a container runtime. Of a runtime with other options than
// Docker's, it returns no mounts, so all paths are unknown.
func parseContainerRun(command []string) *containerRun {
	likeDocker := []string{"docker", "podman", "nerdctl"}
	runtimes := append([]string{"ctr", "rkt", "systemd-nspawn", "docker-compose", "podman-compose"}, likeDocker...)
	at := slices.IndexFunc(command, func(word string) bool { return slices.Contains(runtimes, path.Base(word)) })
	if at < 0 || slices.ContainsFunc(command[:at], func(word string) bool { return strings.HasPrefix(word, "--") }) {
		return nil // after a flag of etcd, such a word is a value
	}
	run := &containerRun{mounts: mounts{}, command: command[at+1:]}
	verb := slices.Index(command, "run")
	if verb > at && slices.Contains(likeDocker, path.Base(command[at])) {
		run.parseOptions(command[verb+1:])
	}
	return run
}

// parseOptions reads the words after "run". The first one that is neither an option nor its value is the image.
func (r *containerRun) parseOptions(words []string) {
	switches := strings.Fields("--rm --rmi -d --detach -i --interactive -t --tty -it -P --publish-all --init --privileged --read-only --replace --no-healthcheck")
	for len(words) > 1 && strings.HasPrefix(words[0], "-") {
		option, value, isInline := strings.Cut(words[0], "=")
		words = words[1:]
		mayHaveValue := !isInline && !slices.Contains(switches, option)
		if mayHaveValue && !strings.HasPrefix(words[0], "-") {
			value = words[0]
			words = words[1:]
		}
		r.apply(option, value)
	}
	r.command = words
}

func (r *containerRun) apply(option, value string) {
	switch option {
	case "-e", "--env":
		r.variables = append(r.variables, value)
	case "--env-file":
		r.variableFiles = append(r.variableFiles, value)
	case "--tmpfs":
		at, _, _ := strings.Cut(value, ":")
		r.mounts = append(r.mounts, mount{at: at})
	case "-v", "--volume": // [SOURCE:]TARGET[:OPTIONS]
		parts := strings.Split(value, ":")
		if len(parts) == 1 {
			parts = []string{"", value}
		}
		r.mounts = append(r.mounts, mount{at: parts[1], source: parts[0]})
	case "--mount":
		var m mount
		for field := range strings.SplitSeq(value, ",") {
			switch key, text, _ := strings.Cut(field, "="); key {
			case "source", "src":
				m.source = text
			case "target", "destination", "dst":
				m.at = text
			}
		}
		r.mounts = append(r.mounts, m)
	}
}
