package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// The values of --discover that are not names of layouts.
const (
	discoverAuto = "auto"
	discoverNone = "none"
)

// discover connects to the etcd that it finds in the node's files, unless a setting
// says where to connect. It never mixes both, because that could send the
// credentials of one cluster to another. It reports what it found, except with --quiet.
func (f *Flags) discover(env *cli.Env, c *etcd.Config) error {
	if f.Discover == discoverNone {
		return nil
	}
	if f.directed() {
		return f.refuseIgnoredDiscovery()
	}
	name := f.Discover
	if name == discoverAuto {
		name = ""
	}
	found, err := distro.Discover(f.root(), name)
	switch {
	case errors.Is(err, distro.ErrNothingFound) && name == "":
		return nil
	case err != nil && name == "":
		fmt.Fprintf(env.Err, "etcdkit: warning: %v; trying %s without certificates\n", err, c.Endpoints[0])
		return nil
	case err != nil:
		return cli.Usage(hint.With(err, "use --discover auto to search for all layouts, or set --endpoints"))
	}
	f.Found = found
	c.Endpoints = slices.Clone(found.Endpoints)
	c.TLS.CACert, c.TLS.Cert, c.TLS.Key = found.TLS.CACert, found.TLS.Cert, found.TLS.Key
	if f.Quiet {
		return nil
	}
	fmt.Fprintf(env.Err, "etcdkit: found %s on this node: %s", found.Name, found.Endpoints[0])
	if found.TLS.Cert != "" {
		fmt.Fprintf(env.Err, " with %s", found.TLS.Cert)
	}
	fmt.Fprintln(env.Err, " (use --discover none to ignore it)")
	return nil
}

// refuseIgnoredDiscovery returns an error if the user asks for the etcd of this node, but a setting
// outside the command line selects the cluster.
func (f *Flags) refuseIgnoredDiscovery() error {
	source := cmp.Or(f.sources["endpoints"], f.sources["discovery-srv"], sourceFlag)
	if f.sources["discover"] != sourceFlag || f.Discover == discoverAuto || source == sourceFlag {
		return nil
	}
	return cli.Usage(hint.With(fmt.Errorf("--discover %s selects the etcd of this node, but the %s selects a cluster too", f.Discover, source),
		"omit --discover, or use --config none and unset the connection variables"))
}

// DefaultEndpoint reports whether neither a setting nor discovery selected an endpoint.
// Call Connection first.
func (f *Flags) DefaultEndpoint() bool {
	return f.sources["endpoints"] == "" && f.DiscoverySRV == "" && f.Found.Name == ""
}

// directed reports whether a flag, a variable or a context sets the endpoints or
// the certificates.
func (f *Flags) directed() bool {
	if f.Context != "" {
		return true
	}
	for _, name := range []string{"endpoints", "cacert", "cert", "key", "discovery-srv"} {
		if f.sources[name] != "" {
			return true
		}
	}
	for _, source := range f.sources {
		if source == sourceFile { // the current context
			return true
		}
	}
	return false
}

func (f *Flags) root() fs.FS {
	if f.Root != nil {
		return f.Root
	}
	return os.DirFS("/")
}
