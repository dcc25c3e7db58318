package distro

import (
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/staticpod"
)

// kubeletTime is how long a kubelet can take to replace a static pod: it reads the manifests every 20 seconds, and
// gives the old pod 30 seconds to end. The rest is for a busy node, and for pulling an image.
const kubeletTime = 2 * time.Minute

// UnappliedFlags returns the names of the flags in which the running etcd differs from its manifest, if the kubelet
// has had time to apply that. It compares only literal values, and returns none of them, because they can be secret.
func (n Node) UnappliedFlags(root fs.FS, now time.Time) (names []string) {
	if n.Etcd.Manager != Kubelet {
		return nil
	}
	for _, file := range []string{n.Etcd.Manifest(), manifests} { // a file that was moved keeps its time, and its folder does not
		if info, err := fs.Stat(root, inRoot(file)); err != nil || now.Sub(info.ModTime()) < kubeletTime {
			return nil
		}
	}
	wanted := (&host{root: root}).literalFlags(n.Etcd)
	p, runs := n.ObservedProcess(root, n.Etcd)
	if wanted == nil || !runs {
		return nil
	}
	args := p.Args()
	if args == nil { // it has just ended
		return nil
	}
	used := parseFlags(args)
	all := maps.Clone(used)
	maps.Copy(all, wanted)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		differs := wanted.IsFlag(name) != used.IsFlag(name) || wanted[name] != used[name]
		if all.IsFlag(name) && differs && !strings.Contains(wanted[name], "$") { // the kubelet replaces $(NAME)
			names = append(names, "--"+name)
		}
	}
	return names
}

// literalFlags returns the flags of a static pod as its container gets them, or nil if a shell or a wrapper stands between.
func (h *host) literalFlags(s Service) Settings {
	raw, _ := h.read(s.Manifest()) // an unreadable manifest has no container
	p, _ := staticpod.Parse(raw)   // discovery reports an invalid one
	for _, c := range p.Spec.Containers {
		if len(c.Command) > 0 && path.Base(c.Command[0]) == s.Program {
			return parseFlags(c.Words())
		}
	}
	return nil
}

// MoveCopies returns the step that takes the copies of a manifest from the kubelet. It overwrites no earlier copy.
func MoveCopies(copies []string) hint.Step {
	return hint.Step{
		Why:     "check that the manifest has the settings that you want, and move each copy away",
		Command: hint.ShellLine(slices.Concat([]string{"mv", "--backup=numbered"}, copies, []string{kubernetesFolder + "/"})...),
	}
}

// RuntimeSocket returns the socket of the container runtime that the settings of kubeadm's kubelet name, or "".
func RuntimeSocket(root fs.FS) string {
	h := &host{root: root}
	setting := regexp.MustCompile(`(?m)(?:--container-runtime-endpoint=|^containerRuntimeEndpoint: *"?)unix://(/[^\s"']+)`)
	// A flag overrides the configuration, and a later flag an earlier one.
	for _, file := range []string{"/etc/default/kubelet", "/etc/sysconfig/kubelet", "/var/lib/kubelet/kubeadm-flags.env", "/var/lib/kubelet/config.yaml"} {
		if found := setting.FindStringSubmatch(h.line(file)); found != nil {
			return found[1]
		}
	}
	return ""
}
