package thisnode

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// move is a change of the IP address of this node. In the zero value, there is none.
type move struct {
	from  string
	to    string   // "" if the node has no other address
	files []string // the settings that still have the old address
	// isInSettings means that etcd's settings have the new address, but its peer certificate does not.
	isInSettings bool
	// owner is the other member that has the address from. Then the node has not moved, and its settings are wrong.
	owner string
}

// isForeign reports whether a host is an IP address at which no program of this machine can listen.
func isForeign(ctx context.Context, host string) bool {
	if !net.ParseIP(host).IsGlobalUnicast() {
		return false
	}
	socket, err := new(net.ListenConfig).ListenPacket(ctx, "udp", net.JoinHostPort(host, "0"))
	if err == nil {
		_ = socket.Close() // nothing was sent
	}
	return errors.Is(err, syscall.EADDRNOTAVAIL)
}

// successorOf returns the address with which this machine now reaches the network of its old one, or else its only
// address of that IP version, or "".
func successorOf(ctx context.Context, old string) string {
	if socket, err := new(net.Dialer).DialContext(ctx, "udp", net.JoinHostPort(old, "2380")); err == nil { // it selects a route, and sends nothing
		defer socket.Close()
		return etcd.HostOf(socket.LocalAddr().String())
	}
	var candidates []string
	addresses, _ := net.InterfaceAddrs() // without them, there is no candidate
	for _, address := range addresses {
		if own, ok := address.(*net.IPNet); ok && own.IP.IsGlobalUnicast() && (own.IP.To4() == nil) == strings.Contains(old, ":") {
			candidates = append(candidates, own.IP.String())
		}
	}
	if len(candidates) != 1 {
		return ""
	}
	return candidates[0]
}

// findMove needs no message of etcd, which keeps running if the address changes after its start.
func (f Facts) findMove(ctx context.Context, root fs.FS) (m move) {
	if !f.Node.Operable() || f.Node.Name == distro.Minikube { // minikube writes its own settings and certificates
		return m
	}
	// An etcd in a container can answer at an address that its node does not have.
	if slices.ContainsFunc(f.Member.Peers, func(p cluster.Peer) bool { return p.Answers }) {
		return m
	}
	for url := range strings.SplitSeq(f.Node.EtcdFlags["listen-peer-urls"]+","+f.Node.EtcdFlags["listen-client-urls"], ",") {
		if host := etcd.HostOf(url); f.ownerOf(host) != "" && isForeign(ctx, host) {
			return move{from: host, owner: f.ownerOf(host)}
		}
	}
	for url := range strings.SplitSeq(f.Node.EtcdFlags["listen-peer-urls"], ",") {
		if host := etcd.HostOf(url); isForeign(ctx, host) {
			m = move{from: host, to: successorOf(ctx, host)}
		}
	}
	if m.from == "" {
		m = f.unfinishedMove(ctx)
	}
	if m.from == "" {
		return m
	}
	old := regexp.MustCompile(m.pattern())
	for _, file := range addressFiles(root, f.Node) {
		if text, _ := readEnd(root, file); old.Match(text) {
			m.files = append(m.files, file)
		}
	}
	return m
}

// ownerOf returns the other member that the member list has at a host, or "".
func (f Facts) ownerOf(host string) string {
	isThere := func(url string) bool { return etcd.HostOf(url) == host }
	for _, m := range f.Others {
		if slices.ContainsFunc(m.PeerURLs, isThere) && !slices.ContainsFunc(f.Member.PeerURLs, isThere) {
			return m.Label()
		}
	}
	return ""
}

// unfinishedMove finds the old address in the peer certificate. That is reliable only under kubeadm, whose members
// share no certificate.
func (f Facts) unfinishedMove(ctx context.Context) move {
	for _, l := range f.selectLeaves(func(l leaf) bool { return l.role == rolePeer && f.Node.Name == distro.Kubeadm }) {
		gone := slices.DeleteFunc(l.hosts(), func(host string) bool { return !isForeign(ctx, host) })
		// A certificate with another name may have been copied from another node.
		if host := f.missingHost(l); net.ParseIP(host).IsGlobalUnicast() && len(gone) == 1 && l.Subject.CommonName == f.Node.MemberName {
			return move{from: gone[0], to: host, isInSettings: true}
		}
	}
	return move{}
}

// addressFiles returns the settings that can contain the address of a node.
func addressFiles(root fs.FS, n distro.Node) []string {
	if n.APIServer.Manager != distro.Kubelet {
		return n.SettingsFiles
	}
	files := slices.Concat(n.SettingsFiles, []string{
		n.APIServer.Manifest(), n.APIServer.StoppedManifest(),
		distro.AdminKubeconfig, "/etc/kubernetes/super-admin.conf", "/etc/kubernetes/controller-manager.conf", "/etc/kubernetes/scheduler.conf",
		kubeletKubeconfig, "/var/lib/kubelet/kubeadm-flags.env", "/var/lib/kubelet/config.yaml", "/etc/default/kubelet", "/etc/sysconfig/kubelet",
	})
	for _, s := range distro.ControllersOf(root) {
		files = append(files, s.Manifest())
	}
	return files
}

// pattern matches the old address, both in Go and in GNU sed.
func (m move) pattern() string { return `\b` + regexp.QuoteMeta(m.from) + `\b` }

func (m move) substitution() string { return "s/" + m.pattern() + "/" + m.to + "/g" }

// edit returns the step that changes the address in some files.
func (m move) edit(files []string) hint.Steps {
	if len(files) == 0 {
		return nil
	}
	return hint.Steps{{Why: "put the new address into the settings", Command: hint.ShellLine(append([]string{"sed", "-i", "--follow-symlinks", m.substitution()}, files...)...)}}
}

// reloadKubelet returns the restart of the kubelet, if one of its files has the old address.
func (m move) reloadKubelet() hint.Steps {
	if !slices.ContainsFunc(m.files, func(file string) bool { return strings.Contains(file, "kubelet") }) {
		return nil
	}
	return hint.Steps{{Why: "restart the kubelet", Command: restartKubelet}}
}

// canGetAddressBack comes first, because a lost address is often only a fault of the network.
const canGetAddressBack hint.Condition = "the node can get its old address back"

func (f Facts) newAddress() []problem.Problem {
	m := f.move
	back := hint.Steps{{Why: "give it " + m.from + " again, and restart etcd", Command: f.restartAfterRepair()}}
	switch {
	case m.from == "":
		return nil
	case m.owner != "":
		return advise(problem.Critical, problem.NewAddress, f.edit("put the address of this node into the URLs at which etcd listens"),
			"etcd's settings make it listen at %s, which is the address of the member %s", m.from, m.owner)
	case m.isInSettings:
		return advise(problem.Critical, problem.NewAddress, f.completeMove(), "etcd's settings have the address %s, but its peer certificate is for %s", m.to, m.from)
	case m.to == "":
		return advise(problem.Critical, problem.NewAddress, back.If(canGetAddressBack).Or(hint.Step{
			Why: "give it a new address with a route to its peers, and print the steps for its settings and certificates", Command: "etcdkit health",
		}), "this node no longer has the address %s in etcd's settings", m.from)
	}
	return advise(problem.Critical, problem.NewAddress, back.If(canGetAddressBack).Or(f.completeMove()...), "etcd's settings have the address %s, but this node now has %s", m.from, m.to)
}

// completeMove begins with the stop, while the settings still identify the processes.
func (f Facts) completeMove() hint.Steps {
	n, m := f.Node, f.move
	var files []string
	for _, file := range m.files {
		for _, s := range []distro.Service{n.Etcd, n.APIServer} {
			if file == s.Manifest() {
				file = s.StoppedManifest()
			}
		}
		files = append(files, file)
	}
	stop := hint.Step{Where: hint.On(hint.ThisNode), Why: "stop etcd for the move to " + m.to, Command: n.Advice.Stop}
	steps := slices.Concat(hint.Steps{stop}, m.edit(files), f.reissueForMove(), m.reloadKubelet())
	start := hint.Step{Why: "start the node", Command: n.Advice.Start}
	switch update, isNeeded := f.updateMember(); {
	case !isNeeded:
		steps = append(steps, hint.Step{If: "the host name in the peer URL still resolves to " + hint.Condition(m.from), Why: "correct it in DNS or /etc/hosts"}, start)
	case f.HasQuorum && !f.Member.Life().Alive: // then health adds the endpoints of the other members to the command
		steps = append(steps, update, start)
	default:
		update.Why += "; this needs quorum, so most other members must be at their old addresses"
		steps = append(steps, start, update)
	}
	return append(steps, m.redirectClients()...)
}

// reissueForMove uses openssl also under kubeadm. "kubeadm certs renew" keeps the old address, and "kubeadm init phase
// certs" drops all additional names, unless it gets the configuration that is stored in the cluster.
func (f Facts) reissueForMove() (steps hint.Steps) {
	from, to := net.ParseIP(f.move.from).String(), f.move.to
	for _, l := range f.selectLeaves(func(l leaf) bool { return l.VerifyHostname(from) == nil && l.VerifyHostname(to) != nil }) {
		hosts := slices.DeleteFunc(l.hosts(), func(host string) bool { return host == from })
		steps = append(steps, l.reissue("issue "+string(l.role)+" for the new address", append(hosts, to)))
	}
	return steps
}

// updateMember returns the step that changes the member list. A peer URL with a host name needs none.
func (f Facts) updateMember() (step hint.Step, isNeeded bool) {
	old := strings.Join(f.Node.PeerURLs, ",")
	urls := regexp.MustCompile(f.move.pattern()).ReplaceAllLiteralString(old, f.move.to)
	member := f.Node.MemberName
	if f.Member.Listed {
		member = f.Member.IDHex
	}
	step = hint.Step{Why: "update the member list", Command: hint.ShellLine("etcdkit", "member", "update", member, "--peer-urls", urls)}
	return step, urls != old || f.move.isInSettings
}

// redirectClients returns the steps for those who connect to the node. Without a control-plane endpoint, kubeadm has
// written its address into the cluster, too.
func (m move) redirectClients() hint.Steps {
	others := hint.Step{If: "/etc/hosts, a DNS name, a load balancer or a client still has " + hint.Condition(m.from), Why: "change it there too"}
	if !slices.Contains(m.files, distro.AdminKubeconfig) {
		return hint.Steps{others}
	}
	const kubectl = "kubectl --kubeconfig " + distro.AdminKubeconfig
	replace := " --ignore-not-found -o yaml | " + hint.ShellLine("sed", m.substitution()) + " | " + kubectl + " replace -f -"
	return hint.Steps{
		{Why: "change the address for kube-proxy and kubeadm", Command: kubectl + " -n kube-system get configmap kube-proxy kubeadm-config" + replace},
		{Why: "change it for nodes that join later", Command: kubectl + " -n kube-public get configmap cluster-info" + replace},
		{If: "the cluster has workers", Why: "change it on each of them", Command: m.edit([]string{kubeletKubeconfig})[0].Command + " && " + restartKubelet},
		{Why: "restart kube-proxy", Command: kubectl + " -n kube-system delete pods -l k8s-app=kube-proxy --wait=false"},
		distro.CopyAdminKubeconfig(),
		others,
	}
}
