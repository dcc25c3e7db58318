package distro

import (
	"cmp"
	"io/fs"
	"net"
	"path"
	"slices"

	"github.com/etcdkit/etcdkit/internal/etcd"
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

// StopFile returns the drop-in that keeps a unit stopped.
func (s Service) StopFile() string { return unitFolder + "/" + s.Unit() + ".d/zz-etcdkit-stop.conf" }

// HasProcess reports whether the program runs on the node below root.
func (s Service) HasProcess(root fs.FS) bool {
	return slices.ContainsFunc((&host{root: root}).running(), func(p process) bool { return p.program == s.Program })
}

// podFiles returns where the manifest of a static pod can be.
func podFiles(program string) []string {
	s := Service{Program: program}
	return []string{s.Manifest(), s.StoppedManifest()}
}

// Operable reports whether the node commands can stop, start and configure the member of this node.
func (n Node) Operable() bool {
	return n.Etcd.Manager != Unmanaged && path.IsAbs(n.DataDir) && len(n.PeerURLs) > 0
}

// etcdService returns what starts the node's member, and adds the settings of its unit to member, which
// can be nil. servers are the endpoints of the node's API server.
func (h *host) etcdService(d description, member settings, servers []string) (Service, settings) {
	pod := Service{Manager: Kubelet, Program: programEtcd}
	if slices.Contains(d.etcd, pod.Manifest()) && h.existing(podFiles(programEtcd)) != nil {
		return pod, member
	}
	u := h.readUnit(programEtcd)
	ofUnit := h.etcdOf(u)
	if member != nil {
		servers = member.clientURLs()
	}
	if ofUnit == nil || (servers != nil && !ofUnit.listensAt(servers)) {
		return Service{}, member
	}
	for name, value := range member {
		ofUnit[name] = cmp.Or(ofUnit[name], value)
	}
	return Service{Manager: Systemd, Program: programEtcd, User: u.user}, ofUnit
}

// apiService returns what starts the node's API server, and the flags of its unit if api is nil.
func (h *host) apiService(api settings) (Service, settings) {
	if h.existing(podFiles(programAPIServer)) != nil {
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
func applyMembership(n *Node, member settings) {
	if member == nil {
		return
	}
	n.MemberName, n.InitialCluster = cmp.Or(member["name"], defaultName), member[FlagCluster]
	n.PeerURLs = member.list("initial-advertise-peer-urls")
	n.PeerTLS = etcd.TLS{
		CACert: member["peer-trusted-ca-file"],
		Cert:   cmp.Or(member["peer-client-cert-file"], member["peer-cert-file"]),
		Key:    cmp.Or(member["peer-client-key-file"], member["peer-key-file"]),
	}
	n.PeerTLS.InsecureSkipVerify = n.PeerTLS.Cert == "" && member.isOn("peer-auto-tls") // as etcd does
	n.ForcesNewCluster = member.isOn("force-new-cluster")
	if dir := member["wal-dir"]; dir != "" && path.Clean(dir) != path.Join(n.DataDir, "member/wal") {
		n.WALDir = path.Clean(dir)
	}
}

// apiAddress returns the host and port at which this node reaches its own API server.
func apiAddress(api settings) string {
	listen := net.JoinHostPort(cmp.Or(api["bind-address"], "0.0.0.0"), cmp.Or(api["secure-port"], "6443"))
	return parseURL(dialable("https://" + listen)).Host
}
