package settings

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// The values of --discover that are not names of layouts.
const (
	discoverAuto = distro.Auto
	discoverNone = "none"
)

// discover connects to the etcd that it finds in the node's files, unless a setting says where
// to connect. Both are mixed only on request, because that could send the credentials of one
// cluster to another.
func (f *Flags) discover(env *cli.Env, c *etcd.Config) error {
	if f.Discover == discoverNone {
		return nil
	}
	onlyCertificates := f.wantsLocalCertificates()
	if isDirected := f.addressOrigin().Source != FromDefault || f.HasCertificates(); isDirected && !onlyCertificates {
		if f.namesLayout() && f.Typed("context") && f.ContextInUse() != "" {
			return cli.Usage(hint.With(fmt.Errorf("--discover %s selects the etcd of this node, but --context %s selects a cluster too", f.Discover, f.context), "omit one of the two"))
		}
		return nil
	}
	found, err := distro.Find(f.Root, f.Discover)
	isNamed := f.Discover != discoverAuto && f.Discover != ""
	if kine, isKine := errors.AsType[*distro.Kine](err); isKine && !onlyCertificates {
		f.Kine, found, err = kine, f.nodeOf(kine), nil
	}
	switch {
	case errors.Is(err, distro.ErrNothingFound) && !isNamed:
		return nil
	case err != nil && !isNamed, f.ToleratesFiles && errors.Is(err, distro.ErrMissingFile):
		f.discoveryErr = err
		if f.outer == nil { // otherwise the outer command has printed it
			fmt.Fprintf(env.Err, "etcdkit: warning: %v; trying %s without certificates\n", err, c.Endpoints[0])
		}
		return nil
	case errors.Is(err, fs.ErrPermission):
		return cli.Usage(hint.Replace(err, useSudo))
	case err != nil:
		return cli.Usage(hint.With(err, "use --discover auto to search for all layouts, or set --endpoints"))
	}
	f.Discovered = found
	c.TLS.CACert, c.TLS.Cert, c.TLS.Key = found.TLS.CACert, found.TLS.Cert, found.TLS.Key
	if onlyCertificates {
		return nil
	}
	c.Endpoints = slices.Clone(found.Endpoints)
	if f.outer == nil {
		f.Discovery = fmt.Sprintf("found %s on this node: %s", found.Title(), found.Endpoints[0])
	}
	return nil
}

// wantsLocalCertificates reports whether the command line has both --discover NAME and the
// endpoints of another member, and no setting names certificates.
func (f *Flags) wantsLocalCertificates() bool {
	return f.namesLayout() && f.Typed("endpoints") && f.onlyEndpointsSet()
}

// onlyEndpointsSet reports whether a flag or a variable sets the endpoints, without a context or certificates from any source.
func (f *Flags) onlyEndpointsSet() bool {
	return f.origins["endpoints"].Source != FromDefault && !f.HasCertificates() && f.context == ""
}

// HasCertificates reports whether a flag, a variable or a context sets a file for TLS.
func (c *ConnectionSettings) HasCertificates() bool {
	return cmp.Or(c.origins["cacert"], c.origins["cert"], c.origins["key"]).Source != FromDefault
}

// useSudo is the next step if discovery may not read the files of the node.
const useSudo = "only root can read the certificates of this node: run the command with sudo"

// ReachNext returns what to try first if no member could be reached, and the cause may be the
// lack of this node's certificates. Otherwise it returns "". Call Connection first.
func (f *Flags) ReachNext() string {
	if errors.Is(f.discoveryErr, fs.ErrPermission) {
		return useSudo
	}
	if next := hint.Of(f.discoveryErr); next != "" {
		return f.discoveryErr.Error() + "; " + next
	}
	if f.discoveryErr != nil {
		return "set --endpoints, or correct this first: " + f.discoveryErr.Error()
	}
	if f.Discover != discoverAuto || !f.onlyEndpointsSet() || schemeOf(f.Conn.Endpoints[0]) == "http" {
		return ""
	}
	found, err := distro.Find(f.Root, "")
	flags := "--discover " + found.Name
	if variable := f.Variable("endpoints"); variable != "" { // only typed endpoints get the certificates
		flags += ` --endpoints "$` + variable + `"`
	} else if namesOtherEndpoints(f.inputs.Variables["endpoints"], slices.Concat(f.Conn.Endpoints, found.ClientURLs())) {
		flags = strings.Join(append([]string{flags}, f.argsAgainstLoginOfShell()...), " ")
	}
	switch {
	case errors.Is(err, fs.ErrPermission):
		return "to use the certificates of this node, run the command with sudo and " + flags
	case err == nil && found.TLS.Cert != "":
		return "to use the certificates of this node, add " + flags
	}
	return ""
}

// HasDiscoveredEndpoints reports whether discovery has chosen the whole connection. Call Connection first.
func (f *Flags) HasDiscoveredEndpoints() bool {
	return f.addressOrigin().Source == FromDefault && f.Discovered.Name != ""
}

// DefaultEndpoint reports whether neither a setting nor discovery selected an endpoint.
// Call Connection first.
func (f *Flags) DefaultEndpoint() bool {
	return f.addressOrigin().Source == FromDefault && f.Discovered.Name == ""
}

// NodeAt returns the etcd of this node if dataDir is its data directory, and otherwise the zero Node.
func (f *Flags) NodeAt(dataDir string) distro.Node {
	found := f.Node()
	if found.DataDir == "" {
		found.DataDir = f.Root.Path(distro.UsualDataDir(f.Root, found.Name))
	}
	if found.DataDir == "" || !isSameFolder(dataDir, found.DataDir) {
		return distro.Node{}
	}
	return found
}

// isSameFolder reports whether path is the absolute folder dir, which need not exist, or another way to it.
func isSameFolder(path, dir string) bool {
	if abs, err := filepath.Abs(path); err == nil && abs == filepath.Clean(dir) {
		return true
	}
	one, err := os.Stat(path)
	other, otherErr := os.Stat(dir)
	return err == nil && otherErr == nil && os.SameFile(one, other)
}

// Node returns the etcd of this node, whatever the connection settings are, or the zero value.
func (f *Flags) Node() distro.Node {
	if f.Discover == discoverNone {
		return distro.Node{}
	}
	found, err := distro.Find(f.Root, f.Discover)
	if err != nil {
		return distro.Node{}
	}
	return found
}

// FindNode is Node for a command that works with a cluster, which may also be kine. The error says why an etcd that is
// there cannot be used.
func (f *Flags) FindNode() (distro.Node, error) {
	if f.Discover == discoverNone {
		return distro.Node{}, nil
	}
	found, err := distro.Find(f.Root, f.Discover)
	if kine, isKine := errors.AsType[*distro.Kine](err); isKine {
		return f.nodeOf(kine), nil
	}
	if errors.Is(err, distro.ErrNothingFound) || errors.Is(err, distro.ErrOtherStore) {
		return distro.Node{}, nil
	}
	if err != nil {
		return distro.Node{}, err
	}
	return found, nil
}

// nodeOf returns the node of kine, with the socket at which this process reaches it.
func (f *Flags) nodeOf(kine *distro.Kine) distro.Node {
	found := kine.Node.On(f.Root)
	scheme, socket, _ := strings.Cut(found.Endpoints[0], "://")
	found.Endpoints = []string{scheme + "://" + f.Root.Path(socket)}
	return found
}
