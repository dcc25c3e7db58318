package distro

import (
	"cmp"
	"io/fs"
	"net"
	"path"
	"slices"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/staticpod"
)

// StoppedManifests has the manifests of the static pods that are stopped.
const StoppedManifests = "/etc/kubernetes/stopped-manifests"

// defaultName is the name of a member without --name.
const defaultName = "default"

// Manager is what starts a program.
type Manager int

// The managers that the node commands can instruct.
const (
	Unmanaged Manager = iota
	Kubelet
	Systemd
)

// Service is how a node runs etcd or the API server.
type Service struct {
	Manager Manager
	Program string
	User    string // of a unit; "" means root
}

// Manifest returns the manifest of a static pod that runs.
func (s Service) Manifest() string { return manifests + "/" + s.Program + ".yaml" }

// StoppedManifest returns the manifest of a static pod that is stopped.
func (s Service) StoppedManifest() string { return StoppedManifests + "/" + s.Program + ".yaml" }

// Unit returns the name of a service of systemd.
func (s Service) Unit() string { return s.Program + ".service" }

// The drop-ins that etcdkit writes. Their names make systemd read them last.
const (
	stopDropIn     = "zz-etcdkit-stop.conf"
	settingsDropIn = "zz-etcdkit-settings.conf"
)

// StopFile returns the drop-in that keeps a unit stopped.
func (s Service) StopFile() string { return unitFolder + "/" + s.Unit() + ".d/" + stopDropIn }

// PIDs returns the processes of a service of the node below root. One with another address is not among them.
func (n Node) PIDs(root fs.FS, s Service) (pids []int) {
	for _, p := range (&host{root: root}).running() {
		if p.program == s.Program && n.owns(p) {
			pids = append(pids, p.PID)
		}
	}
	return pids
}

// owns reports whether a process has the address of this node's etcd or API server.
func (n Node) owns(p process) bool {
	if p.program != programEtcd {
		return apiAddress(p.flags) == n.APIAddress
	}
	peerURLs := slices.Concat(n.PeerURLs, n.EtcdFlags.list(flagPeerURLs)) // the flag may be outdated
	return slices.ContainsFunc(p.flags.peerURLs(), func(u string) bool { return slices.Contains(peerURLs, u) })
}

// KubeletOf returns what starts the kubelet of the node below root.
func KubeletOf(root fs.FS) Service {
	s := Service{Program: "kubelet"}
	if (&host{root: root}).unitFiles(s.Unit()) != nil {
		s.Manager = Systemd
	}
	return s
}

// Copies returns the other manifests of the same static pod, such as etcd.yaml.bak. The kubelet reads
// every file whose name does not begin with a dot.
func (s Service) Copies(root fs.FS) (files []string) {
	type identity struct{ Name, Namespace string }
	h := &host{root: root}
	podIn := func(file string) identity {
		raw, _ := h.read(file) // the kubelet skips an unreadable or invalid file too
		p, _ := staticpod.Parse(raw)
		return identity{p.Metadata.Name, p.Metadata.Namespace}
	}
	own := cmp.Or(podIn(s.Manifest()), podIn(s.StoppedManifest()), podIn(h.movedManifest(s)))
	if own.Name == "" {
		return nil
	}
	entries, _ := fs.ReadDir(root, inRoot(manifests)) // without the folder, there is no copy
	for _, entry := range entries {
		if file := path.Join(manifests, entry.Name()); entry.Name()[0] != '.' && file != s.Manifest() && podIn(file) == own {
			files = append(files, file)
		}
	}
	return files
}

// MemoryLimit returns the limit in the manifest or the unit of etcd, as it is written there, or "".
func (n Node) MemoryLimit(root fs.FS) string {
	h := &host{root: root}
	if n.Etcd.Manager == Systemd {
		return h.readUnit(programEtcd).memoryLimit
	}
	for _, file := range h.existing(h.podFiles(programEtcd)) {
		raw, _ := h.read(file)       // an unreadable manifest has no container
		p, _ := staticpod.Parse(raw) // discovery reports an invalid one
		if c, exists := p.Container(programEtcd); exists {
			return c.Resources.Limits["memory"]
		}
	}
	return ""
}

// Obstacle is why the node commands cannot operate an etcd of a kind that they know.
type Obstacle struct {
	Why  string     // "" if there is none
	Next hint.Steps // remove it
}

// Operable reports whether the node commands can stop, start and configure the member of this node.
func (n Node) Operable() bool {
	return n.Etcd.Manager != Unmanaged && path.IsAbs(n.DataDir) && len(n.PeerURLs) > 0
}

// etcdService returns what starts the node's member, and adds the settings of its unit to member, which
// can be nil. servers are the endpoints of the node's API server.
func (h *host) etcdService(d description, member Settings, servers []string) (Service, Settings) {
	pod := Service{Manager: Kubelet, Program: programEtcd}
	if slices.Contains(d.etcd, pod.Manifest()) && h.existing(h.podFiles(programEtcd)) != nil {
		return pod, member
	}
	u := h.readUnit(programEtcd)
	ofUnit := h.etcdOf(u)
	if member != nil {
		servers = member.clientURLs()
	}
	if ofUnit != nil && ofUnit.clientURLs() == nil {
		if !u.callsEtcd() || h.hasOtherDefaultEtcd(ofUnit, member, servers) {
			return Service{}, member
		}
		ofUnit["listen-client-urls"] = defaultClientURL
	}
	if ofUnit == nil || (servers != nil && !ofUnit.listensAt(servers)) {
		return Service{}, member
	}
	for name, value := range member {
		ofUnit[name] = cmp.Or(ofUnit[name], value)
	}
	if u.callsEtcd() {
		ofUnit[flagListenPeerURLs] = cmp.Or(ofUnit[flagListenPeerURLs], defaultPeerURL)
	}
	return Service{Manager: Systemd, Program: programEtcd, User: u.user}, ofUnit
}

// hasOtherDefaultEtcd reports whether the default endpoint is that of another etcd than the one of a unit without
// client URLs. A package installs such a unit, also where it is never used. member and servers can be nil.
func (h *host) hasOtherDefaultEtcd(ofUnit, member Settings, servers []string) bool {
	if member != nil {
		return member["data-dir"] != ofUnit["data-dir"]
	}
	usesTLS := slices.ContainsFunc(servers, func(server string) bool { return parseURL(server).Scheme == "https" })
	return usesTLS || h.hasDefaultListener()
}

// obstacle returns what keeps the node commands from the etcd of a node.
func (h *host) obstacle(d description, n Node) Obstacle {
	isUsuallyAPod := slices.Contains(d.etcd, Service{Program: programEtcd}.Manifest()) && d.cas != nil
	switch unmapped := n.EtcdFlags[keyUnmapped]; {
	case n.NoVolume.Dir != "":
		return Obstacle{n.NoVolume.String(), append(hint.Steps{SaveBeforeRestart()}.If("etcd answers"), n.NoVolume.Correction)}
	case unmapped != "":
		return Obstacle{
			"etcd runs in a container, and it is unknown where its " + unmapped + " is on this node",
			hint.Steps{{Why: "mount that path from a directory of the node, or work without the node commands"}},
		}
	case isUsuallyAPod && n.Etcd.Manager == Unmanaged && n.LocalURL != "":
		return h.missingManifest(d, n)
	}
	return Obstacle{}
}

// apiService returns what starts the node's API server, and the flags of its unit if api is nil.
func (h *host) apiService(api Settings) (Service, Settings) {
	if h.existing(h.podFiles(programAPIServer)) != nil {
		return Service{Manager: Kubelet, Program: programAPIServer}, api
	}
	u := h.readUnit(programAPIServer)
	if u.command == nil {
		return Service{}, api
	}
	if api == nil {
		api = parseFlags(u.command)
	}
	return Service{Manager: Systemd, Program: programAPIServer}, api
}

// applyMembership applies the flags that say who the member is, and whom it joins.
func applyMembership(n *Node, member Settings) {
	if member == nil {
		return
	}
	n.MemberName, n.InitialCluster = cmp.Or(member["name"], defaultName), member[FlagCluster]
	n.PeerURLs = member.list(flagPeerURLs)
	if n.Etcd.Manager == Systemd && member[flagListenPeerURLs] != "" {
		n.PeerURLs = member.peerURLs()
	}
	n.PeerTLS = etcd.TLS{
		CACert: member["peer-trusted-ca-file"],
		Cert:   cmp.Or(member["peer-client-cert-file"], member["peer-cert-file"]),
		Key:    cmp.Or(member["peer-client-key-file"], member["peer-key-file"]),
	}
	n.PeerTLS.InsecureSkipVerify = n.PeerTLS.Cert == "" && member.IsOn("peer-auto-tls") // as etcd does
	n.ForcesNewCluster = member.IsOn("force-new-cluster")
	if dir := member["wal-dir"]; dir != "" && path.Clean(dir) != path.Join(n.DataDir, "member/wal") {
		n.WALDir = path.Clean(dir)
	}
}

// apiAddress returns the host and port at which this node reaches its own API server.
func apiAddress(api Settings) string {
	listen := net.JoinHostPort(cmp.Or(api["bind-address"], "0.0.0.0"), cmp.Or(api["secure-port"], "6443"))
	return parseURL(dialable("https://" + listen)).Host
}
