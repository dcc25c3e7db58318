package distro

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/machine"
)

// ErrNothingFound means that no description fits the node.
var ErrNothingFound = errors.New("no etcd found on this node")

// ErrOtherStore means that a distribution is installed, but does not use etcd.
var ErrOtherStore = errors.New("the cluster keeps its data in another store than etcd")

// ErrMissingFile means that the node has an etcd, but lacks a certificate or a key with which to reach it.
var ErrMissingFile = errors.New("is missing")

// description is all that is known about a distribution. The flags of the node's etcd and API
// server override its defaults.
type description struct {
	// A distribution is recognised by its client certificates, or else by the settings of its etcd.
	cas     []string // the first one that exists is used
	clients []pair
	// sign must exist too, if another distribution has the same certificates.
	sign string
	// otherStore exists if the distribution uses something else than etcd.
	otherStore string
	// kine is set if the distribution keeps its data in kine, unless it has a member of etcd.
	kine *Kine
	// external is the etcd on other machines that the distribution uses, unless it has a member of its own.
	external *externalEtcd

	// etcd and apiServer are files with the flags of these programs. The first one that exists is
	// used, and otherwise the running process.
	etcd, apiServer []string
	// otherEtcds are files with the flags of further clusters.
	otherEtcds []string
	// hasServices means that the kubelet or systemd starts etcd, and no program of the distribution.
	hasServices bool
	// writeManifest is the command that writes the manifest of etcd anew, or "".
	writeManifest string

	defaults Node // Files may name paths that do not exist
}

// distribution is a name for --discover, with its description.
type distribution struct {
	name     string
	describe func(*host) description
}

// distributions returns the known distributions. Specific ones come before those whose files
// others have too.
func distributions() []distribution {
	return []distribution{
		{"k3s", k3s},
		{"rke2", rke2},
		{"k0s", k0s},
		{"openshift", openshift},
		{"talos", talos},
		{"kops", kops},
		{"k8s-snap", k8sSnap},
		{"microk8s", microk8s},
		{Minikube, minikube},
		{Kubeadm, kubeadm},
		{"kubespray", kubespray},
		{"etcd.conf", packaged("/etc/etcd/etcd.conf", "/etc/etcd/etcd.env")},
		{packageDefaults, packaged("/etc/default/etcd", "/etc/sysconfig/etcd")},
		{"etcd.yml", packaged("/etc/etcd/etcd.conf.yml", "/etc/etcd/etcd.conf.yaml", "/etc/etcd/etcd.yml", "/etc/etcd/etcd.yaml", "/etc/etcd/conf.yml")},
		{running, unknown},
	}
}

// The names of these distributions.
const (
	Kubeadm  = "kubeadm"
	Minikube = "minikube"
)

// packageDefaults is the name of an etcd whose settings are in /etc/default.
const packageDefaults = "default"

// Title returns what was found, for a sentence.
func (n Node) Title() string {
	switch n.Name {
	case packageDefaults:
		return "a packaged etcd"
	case running:
		return "running etcd"
	}
	return n.Name
}

// running is the name of an etcd that only the flags of its process, its unit or its API server describe.
const running = "running"

// Names returns the names that Discover knows.
func Names() []string {
	var names []string
	for _, d := range distributions() {
		names = append(names, d.name)
	}
	return names
}

// AdviceOf returns the advice of a distribution with its default folders. It is empty for an unknown name.
func AdviceOf(name string) Advice {
	for _, d := range distributions() {
		if d.name == name {
			return d.describe(&host{root: embed.FS{}}).defaults.Advice // a node without files
		}
	}
	return Advice{}
}

// Auto is the name under which Find looks for any distribution.
const Auto = "auto"

// Find is Discover for the machine on which this process runs.
func Find(root machine.Root, name string) (Node, error) {
	if name == Auto {
		name = ""
	}
	n, err := Discover(root, name)
	return n.On(root), err
}

// Discover looks for an etcd in the files below root: that of the distribution called name, or of
// any if name is empty. The error is ErrNothingFound if there is none, and another one if there is
// an etcd whose files cannot be used.
func Discover(root fs.FS, name string) (Node, error) {
	if name != "" && !slices.Contains(Names(), name) {
		return Node{}, fmt.Errorf("discover etcd: unknown layout %q; known: %s", name, strings.Join(Names(), ", "))
	}
	h, missing := &host{root: root}, ErrNothingFound
	for _, d := range distributions() {
		if name != "" && name != d.name {
			continue
		}
		node, err := h.find(d.describe(h), d.name == running)
		if errors.Is(err, fs.ErrNotExist) && (name == Kubeadm || name == Minikube) { // only their certificates tell them apart
			if _, ofPod := h.find(unknown(h), true); errors.Is(ofPod, ErrMissingFile) {
				err = ofPod
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if kine, isKine := errors.AsType[*Kine](err); isKine {
			kine.Node.Name = d.name
		}
		if err != nil {
			err = fmt.Errorf("discover etcd: %s: %w", d.name, err)
		}
		switch {
		case errors.Is(err, ErrOtherStore):
			missing = err // an etcd may run beside it
		case name == "" && d.name == running && h.isDefaultTaken(node):
		default:
			node.Name = d.name
			return node, err
		}
	}
	return Node{}, missing
}

// find returns the node if the description fits, and otherwise fs.ErrNotExist. With anyProcess, a
// running etcd or API server is enough.
func (h *host) find(d description, anyProcess bool) (Node, error) {
	n := d.defaults
	if d.sign != "" && !h.exists(d.sign) {
		return Node{}, fs.ErrNotExist
	}
	if !h.exists(path.Join(n.DataDir, "member")) && h.hasStoreWithoutMember(d) {
		return h.findWithoutMember(d)
	}
	var err error
	hasCerts := len(d.cas) > 0
	if hasCerts {
		n.TLS, err = h.firstTLS(d.cas, d.clients)
		if err != nil {
			return n, err
		}
	}
	member, err := h.firstSettings(d.etcd, programEtcd)
	needsFile := !hasCerts && !anyProcess // otherwise it only refines
	if err != nil && (needsFile || !errors.Is(err, fs.ErrPermission)) {
		return n, err
	}
	if needsFile && member.clientURLs() == nil {
		return Node{}, fs.ErrNotExist // also a package's file in which everything is commented out
	}
	api, err := h.firstSettings(d.apiServer, programAPIServer)
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return n, err
	}
	if api == nil {
		api = h.runningAPIServer()
	}
	if d.hasServices {
		n.APIServer, api = h.apiService(api)
	}
	if member == nil {
		member = h.runningEtcd(append(api.list("etcd-servers"), n.LocalURL))
	}
	if d.hasServices {
		n.Etcd, member = h.etcdService(d, member, api.list("etcd-servers"))
	}
	n.EtcdFlags, n.APIFlags, n.SettingsFiles = member, api, h.existing(d.etcd)
	if n.Etcd.Manager == Systemd {
		u := h.readUnit(programEtcd)
		n.Journal, n.SettingsFiles = n.Etcd.Unit(), h.existing(slices.Concat(n.SettingsFiles, []string{u.configFile()}, u.variableFiles, u.files))
	}
	h.applyEtcd(&n, member)
	applyAPIServer(&n, api, member != nil)
	n.NoVolume = h.noVolume(n)
	n.Obstacle = h.obstacle(d, n)
	if n.Operable() || n.LacksManifest() {
		n.Advice.Stop, n.Advice.Start = "etcdkit node stop", "etcdkit node start"
	}
	if len(n.Endpoints) == 0 {
		return Node{}, fs.ErrNotExist
	}
	if !hasCerts {
		n.TLS, err = h.listedTLS(member, api)
		if err != nil {
			return n, err
		}
	}
	h.addOthers(&n, d.otherEtcds)
	for _, s := range []Service{n.Etcd, n.APIServer} {
		if s.Manager == Systemd {
			n.Files = slices.Concat(n.Files, n.SettingsFiles, h.readUnit(s.Program).allFiles())
		}
	}
	if isPackaged := n.Etcd.Manager == Systemd || needsFile; isPackaged {
		n.Files = slices.Concat(n.Files, keyFiles(member))
	}
	if n.APIServer.Manager == Systemd {
		n.Files = slices.Concat(n.Files, apiServerFiles(api, h.readUnit(programAPIServer).command))
	}
	n.Files = h.existing(append(n.Files, n.EncryptionConfig))
	return n, nil
}

// keyFiles returns the certificates, keys and revocation lists that the settings of a member name.
func keyFiles(member Settings) (files []string) {
	for _, flag := range []string{
		"trusted-ca-file", "cert-file", "key-file", "client-cert-file", "client-key-file", "client-crl-file",
		"peer-trusted-ca-file", "peer-cert-file", "peer-key-file", "peer-client-cert-file", "peer-client-key-file", "peer-crl-file",
		"etcdctl-cacert", "etcdctl-cert", "etcdctl-key", "etcdctl-ca-file", "etcdctl-cert-file", "etcdctl-key-file",
	} {
		files = append(files, member[flag])
	}
	for _, option := range member.list("auth-token") { // jwt,pub-key=FILE,priv-key=FILE
		if name, file, _ := strings.Cut(option, "="); name == "pub-key" || name == "priv-key" {
			files = append(files, file)
		}
	}
	return slices.DeleteFunc(files, func(file string) bool { return !path.IsAbs(file) })
}

// applyEtcd applies the flags of the node's member, which can be nil.
func (h *host) applyEtcd(n *Node, member Settings) {
	if !h.exists(n.DataDir) {
		n.DataDir = ""
	}
	if !h.exists(n.EncryptionConfig) {
		n.EncryptionConfig = ""
	}
	n.DataDir = cmp.Or(member["data-dir"], n.DataDir)
	if member[keyUnmapped] != "" {
		n.DataDir = "" // a folder of the node with the same path says nothing about this member
	}
	n.LocalURL = cmp.Or(h.clientURL(member), n.LocalURL)
	applyMembership(n, member)
	if pages := slices.Concat(member.list("listen-metrics-urls"), member.list("listen-client-http-urls")); pages != nil {
		n.MetricsURLs = nil
		for _, page := range pages {
			n.MetricsURLs = append(n.MetricsURLs, dialable(page))
		}
	}
	n.Endpoints = member.list("etcdctl-endpoints") // variables for etcdctl describe clients
	if n.Endpoints == nil && n.LocalURL != "" {
		n.Endpoints = []string{n.LocalURL}
	}
}

// applyAPIServer applies the flags of the node's API server, which can be nil. They also name the
// endpoints, unless the member on this node does.
func applyAPIServer(n *Node, api Settings, hasMember bool) {
	n.APIAddress = apiAddress(api)
	if file := api["encryption-provider-config"]; file != "" {
		if n.EncryptionConfig != "" && n.EncryptionConfig != file { // the distribution does not own this one
			n.Advice.Encrypt, n.Advice.Rewrite = nil, nil
		}
		n.EncryptionConfig = file
	}
	if prefix := api["etcd-prefix"]; prefix != "" {
		n.KeyPrefixes = []string{path.Join("/", prefix)} // as the API server does
	}
	if overrides := api.list("etcd-servers-overrides"); overrides != nil { // GROUP/RESOURCE#URL;URL
		n.Others = nil
		for _, override := range overrides {
			_, servers, _ := strings.Cut(override, "#")
			first, _, _ := strings.Cut(servers, ";")
			n.Others = append(n.Others, first)
		}
	}
	servers := api.list("etcd-servers")
	if hasMember || servers == nil || strings.HasPrefix(servers[0], "unix") { // a socket leads to kine or dqlite
		return
	}
	n.Endpoints = servers
	if i := slices.IndexFunc(servers, isLoopback); i >= 0 {
		n.LocalURL = servers[i]
		return
	}
	n.LocalURL, n.DataDir, n.MetricsURLs, n.Advice = "", "", nil, Advice{} // other nodes run etcd, in their own way
}

// addOthers adds the further clusters whose flags are in files, and removes repetitions.
func (h *host) addOthers(n *Node, files []string) {
	others := n.Others
	if other, _ := h.firstSettings(files, programEtcd); other != nil { // an unreadable file must not hide the main cluster
		others = []string{h.clientURL(other)}
	}
	n.Others = nil
	for _, other := range others {
		if other != "" && !slices.Contains(n.Endpoints, other) && !slices.Contains(n.Others, other) {
			n.Others = append(n.Others, other)
		}
	}
}

// IsOnlyAProcess reports whether no file describes the etcd of the node.
func (n Node) IsOnlyAProcess() bool {
	return n.Name == running && n.Etcd.Manager == Unmanaged && n.APIServer.Manager == Unmanaged
}
