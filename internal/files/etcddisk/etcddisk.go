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

	"github.com/etcdkit/etcdkit/internal/files/freespace"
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
	answers map[string]freespace.User // by directory
}

// EtcdOn returns the user of the running etcd that has its WAL or its database on the filesystem of a directory. That is
// root only if each such etcd is known to run as root.
func (f *Finder) EtcdOn(dir string) freespace.User {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.asked) > validFor {
		f.answers = map[string]freespace.User{}
	}
	if _, isKnown := f.answers[dir]; !isKnown {
		f.answers[dir] = f.search(dir)
		f.asked = time.Now()
	}
	return f.answers[dir]
}

func (f *Finder) search(dir string) freespace.User {
	text, _ := fs.ReadFile(f.Root, "proc/locks") // without it, no etcd is found
	locks := wholeFileLocks(string(text))
	if len(locks) == 0 {
		return freespace.Nobody
	}
	files := f.identify(locks)
	mounts := machine.Self(f.Root).Mounts()
	target := filesystemOf(dir, mounts)
	hasWAL := func(on filesystem) bool { return countOn(locks, on) >= walLocks }
	if hasWAL(target) {
		return freespace.Ordinary
	}
	if data, wal := f.NodeDirs(); data != "" && hasWAL(filesystemOf(wal, mounts)) {
		files[freespace.Ordinary] = append(files[freespace.Ordinary], data, wal)
	}
	for _, user := range []freespace.User{freespace.Ordinary, freespace.Root} {
		if slices.ContainsFunc(files[user], func(file string) bool { return filesystemOf(file, mounts).sharesSpace(target) }) {
			return user
		}
	}
	return freespace.Nobody
}

// identify removes the locks of all processes that this user can inspect, because other programs take such locks, too.
// It returns paths to the WAL and to the database of each etcd among them, by its user.
func (f *Finder) identify(locks map[lock]bool) map[freespace.User][]string {
	files := map[freespace.User][]string{}
	for _, p := range machine.Processes(f.Root) {
		fds, _ := fs.ReadDir(f.Root, p.Dir+"/fd") // the locks of a hidden process remain
		var wals, databases []string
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
				wals = append(wals, path)
			case strings.HasSuffix(name, "/snap/db"):
				databases = append(databases, path)
			}
		}
		if len(wals) > 0 {
			user := userOf(p)
			files[user] = slices.Concat(files[user], wals, databases)
		}
	}
	return files
}

// userOf returns the user of a process. The root of a user namespace is an ordinary user of the disk.
func userOf(p machine.Process) freespace.User {
	if strings.Contains(p.Text("status"), "\nUid:\t0\t0\t0\t0\n") && strings.HasPrefix(strings.Join(strings.Fields(p.Text("uid_map")), " "), "0 0 ") {
		return freespace.Root
	}
	return freespace.Ordinary
}

func countOn(locks map[lock]bool, on filesystem) (n int) {
	for l := range locks {
		if slices.Contains(on.devices, l.device) {
			n++
		}
	}
	return n
}
