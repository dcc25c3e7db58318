package disk

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// survey is a look at the processes and the listeners of this machine. It opens no connection.
type survey struct {
	sight
	fs Filesystem
	// listeners are the ports of etcd that no known process listens on, by the name of the socket.
	listeners map[string]uint64
}

// inspectProcesses finds the running etcds whose data is on fs, including programs that embed one.
// Processes that this user cannot inspect are judged by their name and command line.
func inspectProcesses(fs Filesystem) sight {
	s := survey{fs: fs, listeners: etcdListeners()}
	processes, _ := os.ReadDir("/proc") // without it, only the folder can show an etcd
	for _, p := range processes {
		if pid, err := strconv.Atoi(p.Name()); err == nil {
			s.inspectProcess(pid)
		}
	}
	if len(s.listeners) > 0 {
		s.signs = append(s.signs, fmt.Sprintf("a process that cannot be inspected listens on etcd's port %d", slices.Min(slices.Collect(maps.Values(s.listeners)))))
	}
	return s.sight
}

// inspectProcess looks for etcd's data in one process.
func (s *survey) inspectProcess(pid int) {
	name := strconv.Itoa(pid)
	raw, cmdErr := os.ReadFile(filepath.Join("/proc", name, "cmdline"))
	comm, _ := os.ReadFile(filepath.Join("/proc", name, "comm")) // the process may have ended
	n := Neighbour{PID: pid, Args: strings.Split(string(bytes.TrimRight(raw, "\x00")), "\x00")}
	isEtcd := filepath.Base(n.Args[0]) == "etcd" || string(comm) == "etcd\n"
	isKernels := cmdErr == nil && len(raw) == 0 // a thread of the kernel, or a process that has ended
	var err error
	n.Data, err = s.openData(name)
	if n.Data == "" && isEtcd {
		n.Data = flaggedData(s.fs, n)
	}
	denied := errors.Is(err, os.ErrPermission) && !isKernels
	switch {
	case n.Data != "":
		s.found = append(s.found, n)
	case denied && isEtcd && !storesElsewhere(s.fs, n):
		s.signs = append(s.signs, fmt.Sprintf("process %d is an etcd whose files cannot be inspected", pid))
	}
	if denied && n.Data == "" {
		s.unseen++
	}
	if denied && isEtcd { // the listeners are probably its own, and it has been judged
		clear(s.listeners)
	}
}

// etcdListeners returns the sockets that listen on etcd's client and peer port.
func etcdListeners() map[string]uint64 {
	const listening = "0A"
	sockets := map[string]uint64{}
	for _, name := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, _ := os.ReadFile(name) // IPv6 may be off
		for line := range strings.Lines(string(table)) {
			columns := strings.Fields(line)
			if len(columns) < 10 || columns[3] != listening {
				continue
			}
			_, hex, _ := strings.Cut(columns[1], ":")
			if port, _ := strconv.ParseUint(hex, 16, 16); port == 2379 || port == 2380 {
				sockets["socket:["+columns[9]+"]"] = port
			}
		}
	}
	return sockets
}

// openData returns a file of etcd's data that a process has open on the filesystem, and forgets the
// listeners of the process. The error says that not all of its files could be seen.
func (s *survey) openData(pid string) (data string, denied error) {
	dir := filepath.Join("/proc", pid, "fd")
	fds, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	for _, fd := range fds {
		path, err := os.Readlink(filepath.Join(dir, fd.Name()))
		if errors.Is(err, os.ErrPermission) {
			denied = err
		}
		delete(s.listeners, path)
		if data != "" || !isData(path) {
			continue
		}
		if n, err := strconv.Atoi(fd.Name()); err == nil && onFilesystem(s.fs, pid, n) {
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

func onFilesystem(fs Filesystem, pid string, fd int) bool {
	if m, ok := mountOf(pid, fd); ok {
		return m.device == fs.id
	}
	return deviceOf(filepath.Join("/proc", pid, "fd", strconv.Itoa(fd))) == fs.id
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
func storesElsewhere(fs Filesystem, n Neighbour) bool {
	table, _ := os.ReadFile(fmt.Sprintf("/proc/%d/mountinfo", n.PID)) // without it, no device is found
	mounts := parseMounts(table)
	isElsewhere := func(dir string) bool {
		var on mount
		for _, m := range mounts {
			if len(m.point) >= len(on.point) && strings.HasPrefix(dir+"/", strings.TrimSuffix(m.point, "/")+"/") {
				on = m
			}
		}
		return filepath.IsAbs(dir) && on.device != "" && on.device != fs.id
	}
	data := n.Flag("data-dir")
	return isElsewhere(data) && isElsewhere(cmp.Or(n.Flag("wal-dir"), data))
}
