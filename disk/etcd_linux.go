package disk

import (
	"cmp"
	"errors"
	"fmt"
	iofs "io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
)

// processScan is a look at the processes and the listeners of this machine. It opens no connection.
type processScan struct {
	sight
	root iofs.FS
	fs   Filesystem
	// listeners are the ports of etcd that no known process listens on, by the name of the socket.
	listeners map[string]uint16
}

// inspectProcesses finds the running etcds whose data is on fs, including programs that embed one.
// Processes that this user cannot inspect are judged by their name and command line.
func inspectProcesses(root iofs.FS, fs Filesystem) sight {
	s := processScan{root: root, fs: fs, listeners: map[string]uint16{}}
	for _, socket := range machine.Sockets(root) {
		if port := socket.Local.Port(); socket.IsListening && (port == 2379 || port == 2380) {
			s.listeners[socket.Name] = port
		}
	}
	for _, p := range machine.Processes(root) { // without them, only the folder can show an etcd
		s.inspectProcess(p)
	}
	if len(s.listeners) > 0 {
		s.signs = append(s.signs, fmt.Sprintf("a process that cannot be inspected listens on etcd's port %d", slices.Min(slices.Collect(maps.Values(s.listeners)))))
	}
	if s.unseen > 0 && os.Geteuid() == 0 { // no other user expects to see all processes
		s.signs = append(s.signs, fmt.Sprintf("even root cannot inspect %s, as under AppArmor or without the capability SYS_PTRACE", output.Count(s.unseen, "other process")))
	}
	return s.sight
}

// inspectProcess looks for etcd's data in one process.
func (s *processScan) inspectProcess(p machine.Process) {
	n := Neighbour{PID: p.PID, Args: p.Args()}
	isEtcd := (n.Args != nil && filepath.Base(n.Args[0]) == "etcd") || p.Name() == "etcd"
	isKernels := n.Args == nil && p.Name() != "" // a thread of the kernel, or a process that has ended
	var err error
	n.Data, err = s.openData(p)
	if n.Data == "" && isEtcd {
		n.Data = flaggedData(s.fs, n)
	}
	denied := errors.Is(err, os.ErrPermission) && !isKernels && !s.hasEnded(p)
	switch {
	case n.Data != "":
		s.found = append(s.found, n)
	case denied && isEtcd && !storesElsewhere(s.fs, p, n):
		s.signs = append(s.signs, fmt.Sprintf("process %d is an etcd whose files cannot be inspected", p.PID))
	}
	if denied && n.Data == "" {
		s.unseen++
	}
	if denied && isEtcd { // the listeners are probably its own, and it has been judged
		clear(s.listeners)
	}
}

// hasEnded reports whether a process is gone. The kernel denies access to one that ends while its files are read.
func (s *processScan) hasEnded(p machine.Process) bool {
	_, err := iofs.Stat(s.root, p.Dir)
	return errors.Is(err, os.ErrNotExist)
}

// openData returns a file of etcd's data that a process has open on the filesystem, and forgets the
// listeners of the process. The error says that not all of its files could be seen.
func (s *processScan) openData(p machine.Process) (data string, denied error) {
	fds, err := iofs.ReadDir(s.root, p.Dir+"/fd")
	if err != nil {
		return "", err
	}
	for _, fd := range fds {
		path, err := iofs.ReadLink(s.root, p.Dir+"/fd/"+fd.Name())
		if errors.Is(err, os.ErrPermission) {
			denied = err
		}
		delete(s.listeners, path)
		if data != "" || !isData(path) {
			continue
		}
		if n, err := strconv.Atoi(fd.Name()); err == nil && onFilesystem(s.fs, p, n) {
			data = path
		}
	}
	return data, denied
}

// isData reports whether a file name is that of etcd's database or log.
func isData(path string) bool {
	return strings.HasSuffix(path, "/member/snap/db") ||
		(strings.HasSuffix(path, ".wal") && filepath.Base(filepath.Dir(path)) == "wal" && !strings.Contains(path, "/"+scratchPrefix))
}

func onFilesystem(fs Filesystem, p machine.Process, fd int) bool {
	if m, ok := mountOf(p, fd); ok {
		return m.Device == fs.id
	}
	return deviceOf(filepath.Join("/", p.Dir, "fd", strconv.Itoa(fd))) == fs.id
}

// deviceOf returns the device number of a file's filesystem in the format of mountinfo, or "" if it is
// unknown.
func deviceOf(path string) string {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil {
		return ""
	}
	return strconv.FormatUint(uint64(unix.Major(uint64(st.Dev))), 10) + ":" + strconv.FormatUint(uint64(unix.Minor(uint64(st.Dev))), 10) // uint32 on mips
}

// flaggedData returns the data directory on an etcd's command line, if it is
// on fs.
func flaggedData(fs Filesystem, n Neighbour) string {
	for _, name := range []string{"data-dir", "wal-dir"} {
		if dir := n.Flag(name); filepath.IsAbs(dir) && deviceOf(dir) == fs.id && fs.id != "" {
			return dir
		}
	}
	return ""
}

// storesElsewhere reports whether the folders on an etcd's command line are on other filesystems
// than fs. It asks the mounts of that process, which every user may read, because it may run in a container.
func storesElsewhere(fs Filesystem, p machine.Process, n Neighbour) bool {
	mounts := p.Mounts() // without it, no device is found
	isElsewhere := func(dir string) bool {
		on := machine.MountOf(mounts, dir)
		return filepath.IsAbs(dir) && on.Device != "" && on.Device != fs.id
	}
	data := n.Flag("data-dir")
	return isElsewhere(data) && isElsewhere(cmp.Or(n.Flag("wal-dir"), data))
}
