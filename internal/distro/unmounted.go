package distro

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
)

const fstab = "/etc/fstab"

// BootMount is a filesystem that a node mounts at each boot. Source: fstab(5) and systemd.mount(5).
type BootMount struct {
	Point string // without links
	File  string // fstab, or a mount unit
	line  int    // in fstab, from 1
	bound string // the directory that a bind mount shows, or ""
}

// Unmounted is a filesystem that should be mounted, and is not. In the zero value, none is missing.
type Unmounted struct {
	BootMount
	// Mount mounts it, and renews the bind mounts that show a part of it.
	Mount string
}

func (u Unmounted) String() string {
	return output.Printable(fmt.Sprintf("%s names a disk for %s, but it is not mounted", u.File, u.Point))
}

// UnmountedAt returns the first filesystem that is missing on the way to a directory, which need not exist.
func UnmountedAt(root machine.Root, dir string) Unmounted {
	name, isOnNode := strings.CutPrefix(dir, root.Path("/"))
	mounted := machine.Self(root).Mounts()
	if !isOnNode || len(mounted) == 0 || hasForeignSettings(mounted) {
		return Unmounted{}
	}
	h := &host{root: root}
	return h.firstMissing(slices.Concat(h.fstabMounts(), h.unitMounts()), mounted, "/"+name)
}

// hasForeignSettings reports whether this is a container that was given files of its node, whose mounts it does not see.
func hasForeignSettings(mounted []machine.Mount) bool {
	settings := machine.MountOf(mounted, fstab)
	return settings.Root != "/" && settings.Device != machine.MountOf(mounted, "/").Device
}

func (h *host) firstMissing(wanted []BootMount, mounted []machine.Mount, dir string) Unmounted {
	dir = h.withoutLinks(dir)
	present := machine.MountOf(mounted, dir).Point
	slices.SortStableFunc(wanted, func(a, b BootMount) int { return len(a.Point) - len(b.Point) })
	for i, w := range wanted {
		if !machine.IsWithin(dir, w.Point) || len(w.Point) < len(present) { // an inner mount covers an outer one
			continue
		}
		isMounted := w.Point == present || w.Point == "/"
		var source Unmounted
		if w.bound != "" {
			source = h.firstMissing(slices.Delete(slices.Clone(wanted), i, i+1), mounted, w.bound+dir[len(w.Point):])
		}
		switch {
		case source.Point != "" && isMounted:
			return Unmounted{source.BootMount, hint.ShellLine("umount", w.Point) + " && " + source.Mount + " && " + w.mountCommand()}
		case source.Point != "":
			return Unmounted{source.BootMount, source.Mount + " && " + w.mountCommand()}
		case !isMounted:
			return Unmounted{w, w.mountCommand()}
		}
	}
	return Unmounted{}
}

func (m BootMount) mountCommand() string {
	if m.File == fstab {
		return hint.ShellLine("mount", m.Point)
	}
	return hint.ShellLine("systemctl", "start", path.Base(m.File))
}

// Forget returns the command after which the node no longer expects the filesystem.
func (m BootMount) Forget() string {
	if m.File == fstab {
		return fmt.Sprintf("sed -i '%ds/^/#/' %s && systemctl daemon-reload", m.line, fstab)
	}
	return hint.ShellLine("systemctl", "disable", path.Base(m.File))
}

func (h *host) fstabMounts() (all []BootMount) {
	raw, _ := h.read(fstab) // without it, nothing is expected
	for i, line := range strings.Split(strings.TrimPrefix(string(raw), "\ufeff"), "\n") {
		fields := append(strings.Fields(line), "", "", "", "")
		what, where, options := machine.Unescape(fields[0]), machine.Unescape(fields[1]), strings.Split(fields[3], ",")
		isAtBoot := fields[2] != "swap" && !slices.Contains(options, "noauto")
		if isAtBoot && !strings.HasPrefix(what, "#") && path.IsAbs(where) {
			all = append(all, BootMount{h.withoutLinks(where), fstab, i + 1, boundBy(what, options)})
		}
	}
	return all
}

// unitMounts returns the mount units that the administrator has enabled.
func (h *host) unitMounts() (all []BootMount) {
	for _, link := range slices.Concat(h.glob(unitFolder+"/*.wants/*.mount"), h.glob(unitFolder+"/*.requires/*.mount")) {
		files, settings := h.unitFiles(path.Base(link)), map[string]string{}
		for _, file := range files {
			maps.Insert(settings, h.assignments(file))
		}
		if where := settings["Where"]; path.IsAbs(where) {
			all = append(all, BootMount{h.withoutLinks(where), files[0], 0, boundBy(settings["What"], strings.Split(settings["Options"], ","))})
		}
	}
	return all
}

func boundBy(what string, options []string) string {
	if path.IsAbs(what) && (slices.Contains(options, "bind") || slices.Contains(options, "rbind")) {
		return what
	}
	return ""
}

// withoutLinks resolves an absolute path. Unlike filepath.EvalSymlinks, it follows a link into a disk that is not mounted.
func (h *host) withoutLinks(name string) string {
	const mostLinks = 40 // as in Linux
	resolved, rest := "/", strings.Split(name, "/")
	for links := 0; len(rest) > 0; {
		next := path.Join(resolved, rest[0])
		rest = rest[1:]
		target, err := fs.ReadLink(h.root, inRoot(next))
		if err != nil || links == mostLinks {
			resolved = next
			continue
		}
		if path.IsAbs(target) {
			resolved = "/"
		}
		links, rest = links+1, append(strings.Split(target, "/"), rest...)
	}
	return resolved
}
