// Package headroom tells how much memory this process can take without taking it from others.
package headroom

import (
	"io/fs"
	"path"
	"strconv"
	"strings"
)

// Memory returns the available bytes of the machine below root, or fewer if a cgroup of this process has fewer left.
// Only Linux tells them.
func Memory(root fs.FS) (available int64, isKnown bool) {
	kibibytes, isKnown := readNumber(root, "proc/meminfo", "MemAvailable:")
	available = kibibytes << 10
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // without it, there is no limit
	for line := range strings.Lines(string(groups)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controller, group, _ := strings.Cut(rest, ":")
		limitFile, usedField := "memory.max", "anon " // the page cache does not count, because the kernel frees it
		switch controller {
		case "": // version 2
		case "memory":
			limitFile, usedField = "memory.limit_in_bytes", "total_rss "
		default:
			continue
		}
		mount := path.Join("sys/fs/cgroup", controller)
		for dir := path.Join(mount, group); strings.HasPrefix(dir, mount); dir = path.Dir(dir) {
			if limit, isLimited := readNumber(root, path.Join(dir, limitFile), ""); isLimited {
				used, _ := readNumber(root, path.Join(dir, "memory.stat"), usedField)
				available = min(available, max(limit-used, 0))
			}
		}
	}
	return available, isKnown
}

// readNumber returns the number in the first line of a file that begins with label.
func readNumber(root fs.FS, name, label string) (n int64, found bool) {
	content, _ := fs.ReadFile(root, name) // a missing file has no number
	for line := range strings.Lines(string(content)) {
		if value, ok := strings.CutPrefix(line, label); ok {
			n, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 10, 64)
			return n, err == nil
		}
	}
	return 0, false
}
