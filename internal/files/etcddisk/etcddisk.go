// Package etcddisk finds the filesystems that a running etcd uses. It needs no privileges, and also works in a
// container: etcd locks its WAL files, and /proc/locks shows such locks to everybody.
package etcddisk

import (
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/internal/machine"
)

const (
	// walLocks is the least number of locks that etcd holds: on its current WAL file, and on the next one.
	walLocks = 2
	// validFor is how long an answer is repeated. A stream asks for each MiB, and a search reads the files of all processes.
	validFor = 3 * time.Second
)

// Finder answers for one machine.
type Finder struct {
	Root machine.Root
	// NodeDirs returns the data directory and the WAL directory of the etcd of this node. Both are "" if there is none.
	NodeDirs func() (data, wal string)

	mu      sync.Mutex
	asked   time.Time
	answers map[string]bool // by directory
}

// IsUsed reports whether a running etcd has its WAL or its database on the filesystem of a directory.
func (f *Finder) IsUsed(dir string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.asked) > validFor {
		f.answers = map[string]bool{}
	}
	if _, isKnown := f.answers[dir]; !isKnown {
		f.answers[dir] = f.search(dir)
		f.asked = time.Now()
	}
	return f.answers[dir]
}

func (f *Finder) search(dir string) bool {
	text, _ := fs.ReadFile(f.Root, "proc/locks") // without it, no etcd is found
	locks := wholeFileLocks(string(text))
	if len(locks) == 0 {
		return false
	}
	files := f.identify(locks)
	mounts := machine.Self(f.Root).Mounts()
	target := filesystemOf(dir, mounts)
	hasWAL := func(on filesystem) bool { return countOn(locks, on) >= walLocks }
	if hasWAL(target) {
		return true
	}
	if data, wal := f.NodeDirs(); data != "" && hasWAL(filesystemOf(wal, mounts)) {
		files = append(files, data, wal)
	}
	return slices.ContainsFunc(files, func(file string) bool { return filesystemOf(file, mounts).sharesSpace(target) })
}

// identify removes the locks of all processes that this user can inspect, because other programs take such locks, too.
// It returns paths to the WAL and to the database of each etcd among them.
func (f *Finder) identify(locks map[lock]bool) (files []string) {
	for _, p := range machine.Processes(f.Root) {
		fds, _ := fs.ReadDir(f.Root, p.Dir+"/fd") // the locks of a hidden process remain
		var databases []string
		isEtcd := false
		for _, fd := range fds {
			name := p.Link("fd/" + fd.Name())
			if !strings.HasPrefix(name, "/") {
				continue
			}
			path := f.Root.Path("/" + p.Dir + "/fd/" + fd.Name())
			held := wholeFileLocks(p.Text("fdinfo/" + fd.Name()))
			maps.DeleteFunc(locks, func(l lock, _ bool) bool { return held[l] })
			switch {
			case len(held) > 0 && filepath.Ext(name) == ".wal":
				isEtcd, files = true, append(files, path)
			case strings.HasSuffix(name, "/snap/db"):
				databases = append(databases, path)
			}
		}
		if isEtcd {
			files = append(files, databases...)
		}
	}
	return files
}

func countOn(locks map[lock]bool, on filesystem) (n int) {
	for l := range locks {
		if slices.Contains(on.devices, l.device) {
			n++
		}
	}
	return n
}
