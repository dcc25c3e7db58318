// Package kubeadm rebuilds a control-plane node of kubeadm on a new machine, from the files and the keys of a backup.
//
// The machine gets the old manifests with its own name and address, so nothing is lost that was added by hand. kubeadm
// issues its certificates and sets up its kubelet. Source: cmd/kubeadm/app in Kubernetes 1.34.
package kubeadm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"path"
	"slices"
	"strings"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/machine"
)

const (
	home      = "/etc/kubernetes"
	manifests = home + "/manifests"
)

// ErrOtherKind means that a backup is not one of kubeadm with its own etcd.
var ErrOtherKind = errors.New("the backup is not from a kubeadm node with its own etcd")

// Backup is what a backup has of a control plane.
type Backup struct {
	Files []bundle.File
	Keys  keyspace.Source
	// ToJSON decodes a stored object that is not encrypted.
	ToJSON func(key string, value []byte) ([]byte, error)
}

// Host is what differs between the nodes of a cluster. kubeadm chooses what is empty.
type Host struct {
	Name      string `json:"name"`
	Address   string `json:"address"`
	CRISocket string `json:"criSocket"`
}

// Options describe the new machine.
type Options struct {
	Host
	IgnoredChecks []string // of kubeadm's preflight

	Root    machine.Root
	Scratch string // folder for temporary files
	Program Program
}

// ControlPlane is the node of a backup, fitted to this machine.
type ControlPlane struct {
	// Missing says what the control plane needs, and neither the backup nor the machine has.
	Missing []string
	// Edits says for each manifest how it differs from that of kubeadm.
	Edits    []string
	Warnings []string
	// HasEncryptedSecrets means that the rebuild must end with CheckSecrets.
	HasEncryptedSecrets bool

	opts   Options
	files  map[string]bundle.File // by absolute path
	pods   map[string]*pod
	config config
}

// Prepare checks a backup against this machine, and changes nothing.
func Prepare(ctx context.Context, b Backup, opts Options) (*ControlPlane, error) {
	c := &ControlPlane{opts: opts, files: map[string]bundle.File{}, pods: map[string]*pod{}}
	for _, f := range b.Files {
		c.files["/"+f.Name] = f
	}
	if err := c.readPods(); err != nil {
		return nil, err
	}
	if err := c.readKeys(ctx, b); err != nil {
		return nil, err
	}
	if err := c.checkFiles(); err != nil {
		return nil, err
	}
	plain, err := c.plainPods(ctx)
	if err != nil {
		return nil, err
	}
	return c, c.movePods(plain)
}

// readPods parses the manifests of the backup. The node may have been stopped when it took the backup.
func (c *ControlPlane) readPods() (err error) {
	for _, name := range components() {
		f, found := c.files[manifestOf(name)]
		if !found {
			f, found = c.files[path.Join(distro.StoppedManifests, name+".yaml")]
		}
		if found {
			c.pods[name], err = parsePod(name, f.Content)
		} else if name == etcdPod || name == apiServer {
			err = fmt.Errorf("%w: it lacks %s", ErrOtherKind, manifestOf(name))
		}
		if err != nil {
			return err
		}
	}
	for _, file := range slices.Sorted(maps.Keys(c.files)) {
		name := strings.TrimSuffix(path.Base(file), ".yaml")
		if path.Dir(file) == manifests && c.pods[name] == nil && !strings.HasPrefix(name, ".") && !c.exists(file) {
			c.warn("the static pod %s is not restored; if the control plane needs it, take it from snapshot restore --files-to, adapt it, and put it there first", file)
		}
	}
	return nil
}

func manifestOf(component string) string { return path.Join(manifests, component+".yaml") }

// movePods gives the manifests the name and the address that those of kubeadm have.
func (c *ControlPlane) movePods(plain map[string]*pod) error {
	from, to := c.pods[apiServer].address(), plain[apiServer].address()
	if strings.Contains(from, ":") != strings.Contains(to, ":") {
		return hint.With(fmt.Errorf("the old node had the address %s, and %s is of another IP version", from, to), "choose an address with --advertise-address")
	}
	c.opts.Address = to
	for _, name := range components() {
		m := move{from, to, map[string]string{}}
		usual, err := plain[name].moved(m) // the extra arguments in the configuration can have the old address
		if err != nil {
			return err
		}
		if name == etcdPod {
			for _, flag := range bootstrapFlags() {
				m.flags[flag] = usual.flag(flag)
			}
		}
		c.pods[name], err = cmp.Or(c.pods[name], usual).moved(m)
		if err != nil {
			return err
		}
		if edits := c.pods[name].edits(usual); edits != nil {
			c.Edits = append(c.Edits, name+": "+strings.Join(edits, ", "))
		}
	}
	switch endpoint := c.config.Endpoint; {
	case endpoint != "":
		c.warn("the control-plane endpoint %s must lead to this machine, %s, and to no other cluster: kubeadm and the kubelet write through it", endpoint, c.apiAddress())
	case from != to:
		c.warn("the cluster has no control-plane endpoint, so kube-proxy and the kubelets of the workers still connect to %s; "+
			"give this machine that address, or change it in the ConfigMap kube-proxy and in each kubelet.conf", from)
	}
	return nil
}

func (c *ControlPlane) warn(format string, args ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...))
}

// Host returns the settings of this node, with the address that kubeadm has chosen.
func (c *ControlPlane) Host() Host { return c.opts.Host }

// Node returns what discovery will find on this machine after the rebuild.
func (c *ControlPlane) Node() (distro.Node, error) {
	future := fstest.MapFS{}
	for name, p := range c.pods {
		future[manifestOf(name)[1:]] = &fstest.MapFile{Data: p.raw}
	}
	for _, name := range []string{"ca.crt", "healthcheck-client.crt", "healthcheck-client.key"} {
		future[path.Join(c.config.CertificatesDir, "etcd", name)[1:]] = &fstest.MapFile{}
	}
	n, err := distro.Discover(future, "kubeadm")
	if err != nil || !n.Operable() {
		return n, fmt.Errorf("%w: its manifest of etcd lacks the data directory, the peer URL or kubeadm's certificates", ErrOtherKind)
	}
	return n.On(c.opts.Root), nil
}

// apiAddress returns the host and the port of this node's API server.
func (c *ControlPlane) apiAddress() string { return net.JoinHostPort(c.opts.Address, c.apiPort()) }

func (c *ControlPlane) apiPort() string { return cmp.Or(c.pods[apiServer].flag("secure-port"), "6443") }

// Manifests returns the manifests of this node by their programs.
func (c *ControlPlane) Manifests() map[string][]byte {
	all := map[string][]byte{}
	for name, p := range c.pods {
		all[name] = p.raw
	}
	return all
}

// Trace returns a file that shows that a machine is a node of a cluster already, or "".
func Trace(root fs.FS) string {
	files := []string{home + "/kubelet.conf", home + "/admin.conf"}
	for _, name := range components() {
		files = append(files, manifestOf(name))
	}
	for _, file := range files {
		if _, err := fs.Stat(root, file[1:]); err == nil {
			return file
		}
	}
	return ""
}
