package distro

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/internal/machine"
)

// process is an etcd or an API server that runs on the node.
type process struct {
	machine.Process
	program string
	flags   Settings // with the paths of the node
}

// running returns the processes that serve the node. It reads /proc once.
func (h *host) running() []process {
	if h.listed {
		return h.processes
	}
	h.listed = true
	for _, p := range machine.Processes(h.root) {
		program := p.Name()
		if (program != programEtcd && program != programAPIServer) || !h.isService(p) {
			continue
		}
		if flags := h.flagsOf(p, program); flags != nil {
			h.processes = append(h.processes, process{p, program, flags})
		}
	}
	return h.processes
}

// firstHumanUID is the lowest ID that systems give to people.
const firstHumanUID = 1000

// isService reports whether a process belongs to the system and uses the network of this one.
// Anybody can start a program called etcd, and must not be able to redirect a backup with it.
func (h *host) isService(p machine.Process) bool {
	_, ids, _ := strings.Cut(p.Text("status"), "\nUid:\t")
	owner, _, _ := strings.Cut(ids, "\t")
	uid, err := strconv.Atoi(owner)
	ofSystem := (err == nil && uid < firstHumanUID) || strings.Contains(p.Text("cgroup"), "::/system.slice/etcd")
	network := p.Link("ns/net")
	if network == "" && h.onlyObserves {
		return ofSystem && p.SharesNetworkFiles(machine.Self(h.root))
	}
	return ofSystem && network != "" && network == machine.Self(h.root).Link("ns/net")
}

// ObservedProcess returns the only process of a service, for a check that reads its figures. Unlike PIDs, it needs no
// right to trace the process, which the scheduled jobs lack.
func (n Node) ObservedProcess(root fs.FS, s Service) (p machine.Process, found bool) {
	h := &host{root: root, onlyObserves: true}
	own := slices.DeleteFunc(h.running(), func(p process) bool { return p.program != s.Program })
	own = slices.DeleteFunc(own, func(p process) bool {
		// Without that right, the variables of etcd are unreadable, and a node without a manifest has no known peer URL.
		isUnit := n.Etcd.Manager == Systemd && strings.Contains(p.Text("cgroup"), "/"+s.Unit())
		servesNode := n.PeerURLs == nil && p.flags.listensAt([]string{n.LocalURL})
		return !n.owns(p) && !isUnit && !servesNode
	})
	if len(own) != 1 {
		return p, false
	}
	return own[0].Process, true
}

// flagsOf returns the flags of a process, or nil if it is a proxy or an experiment.
func (h *host) flagsOf(p machine.Process, program string) Settings {
	line := p.Args()
	if line == nil { // the process is just starting or ending, so its flags are unknown, and not the defaults
		return nil
	}
	args := line[1:]
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") { // grpc-proxy, gateway
		return nil
	}
	flags, onNode := parseFlags(args), func(name string) string { return h.onNode(p, name) }
	if program == programAPIServer {
		flags.movePaths(onNode)
		if isTemporary(flags["cert-dir"]) {
			return nil
		}
		return flags
	}
	all := parseVariables(strings.Split(p.Text("environ"), "\x00"))
	maps.Copy(all, flags)
	if file := all["config-file"]; file != "" {
		all, _ = h.readYAML(onNode(file))
		if all == nil {
			return nil
		}
	}
	all["data-dir"] = cmp.Or(all["data-dir"], cmp.Or(all["name"], defaultName)+".etcd")
	all["listen-client-urls"] = cmp.Or(all["listen-client-urls"], defaultClientURL)
	maps.DeleteFunc(all, func(name, _ string) bool { return strings.HasPrefix(name, "etcdctl-") }) // inherited, perhaps for another cluster
	all.movePaths(onNode)
	if isTemporary(all["data-dir"]) {
		return nil
	}
	if strings.HasPrefix(all["data-dir"], "/proc/") { // nobody could restore to it
		delete(all, "data-dir")
	}
	return all
}

// isTemporary reports whether a path is where tests and people keep throwaway servers.
func isTemporary(name string) bool {
	return slices.ContainsFunc([]string{"/tmp", "/var/tmp", "/dev/shm", "/home", "/root", os.TempDir()},
		func(dir string) bool { return strings.HasPrefix(name, dir+"/") })
}

// onNode returns where a path of a process is on the node. The process may run in a container.
func (h *host) onNode(p machine.Process, name string) string {
	if !path.IsAbs(name) {
		name = path.Join("/", p.Link("cwd"), name)
	}
	inside := "/" + p.Dir + "/root" + name
	seen, err := fs.Stat(h.root, inRoot(inside))
	if err != nil || isTemporary(name) {
		return name
	}
	for _, outside := range []string{name, strings.TrimPrefix(name, "/rootfs")} { // etcd-manager mounts the node there
		if info, err := fs.Stat(h.root, inRoot(outside)); err == nil && os.SameFile(seen, info) {
			return outside
		}
	}
	return inside
}

// runningAPIServer returns the flags of the only API server, or nil.
func (h *host) runningAPIServer() Settings {
	return h.only(func(p process) bool { return p.program == programAPIServer })
}

// runningEtcd returns the flags of the etcd that listens at one of the endpoints. Without an
// endpoint, it is the only etcd, or else the one on the default port. The result can be nil.
func (h *host) runningEtcd(endpoints []string) Settings {
	endpoints = slices.DeleteFunc(endpoints, func(e string) bool { return e == "" })
	if len(endpoints) == 0 {
		if flags := h.only(func(p process) bool { return p.program == programEtcd }); flags != nil {
			return flags
		}
		endpoints = []string{localEndpoint}
	}
	return h.only(func(p process) bool {
		return p.program == programEtcd && p.flags.listensAt(endpoints)
	})
}

// only returns the flags of the one process that matches, or nil if there are none or several.
func (h *host) only(matches func(process) bool) (flags Settings) {
	for _, p := range h.running() {
		if !matches(p) {
			continue
		}
		if flags != nil {
			return nil
		}
		flags = p.flags
	}
	return flags
}

// isDefaultTaken reports whether something else than the node's etcd listens on the default
// endpoint, such as a tunnel. Commands without settings then mean that one.
func (h *host) isDefaultTaken(n Node) bool {
	listensThere := func(p process) bool {
		return slices.ContainsFunc(p.flags.clientURLs(), func(u string) bool { return isLoopback(u) && portOf(u) == portOf(localEndpoint) })
	}
	if portOf(n.LocalURL) == portOf(localEndpoint) && (isLoopback(n.LocalURL) || h.only(listensThere) != nil) {
		return false
	}
	return h.hasDefaultListener()
}

// hasDefaultListener reports whether a program listens on port 2379 of loopback.
func (h *host) hasDefaultListener() bool {
	return slices.ContainsFunc(machine.Sockets(h.root), func(s machine.Socket) bool {
		return s.IsListening && (s.Local.String() == "127.0.0.1:2379" || (s.Local.Port() == 2379 && s.Local.Addr().IsUnspecified()))
	})
}
