package settings

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/srv"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Connection returns the connection settings, after SRV discovery, and with the
// password from a file or a prompt. It is for the native dialect; call Fill first.
func (f *Flags) Connection(env *cli.Env) (etcd.Config, error) {
	c := f.Conn
	if err := f.Unusable(); err != nil {
		return c, err
	}
	if err := f.discover(env, &c); err != nil {
		return c, err
	}
	resolve, err := etcd.ParseResolve(f.Resolve)
	if err != nil {
		return c, cli.Usage(err)
	}
	c.Resolve = resolve
	if (c.TLS.Cert == "") != (c.TLS.Key == "") {
		return c, cli.Usage(hint.With(errors.New("--cert and --key must be set together"), "set both flags or neither"))
	}
	if err := checkTLSFiles(c.TLS); err != nil {
		return c, cli.Usage(err)
	}
	if f.DiscoverySRV != "" {
		eps, err := f.discoverSRV()
		if err != nil {
			return c, err
		}
		c.Endpoints = eps
		if !f.InsecureDiscovery {
			c.TLS.ServerName = f.DiscoverySRV
		}
	}
	c.Auth, err = f.auth(env)
	if err == nil && c.Auth == (etcd.Auth{}) && f.HasDiscoveredEndpoints() {
		c.Auth = f.LoginOfBackups(env, f.Discovered)
	}
	return f.WithLogin(c, c.Auth), err
}

// Tolerates reports whether the command goes on after this error of a certificate file. Without an etcd on this machine,
// nothing would be left to check.
func (f *Flags) Tolerates(err error) bool {
	if isUnreadable := errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission); !f.ToleratesFiles || !isUnreadable {
		return false
	}
	node, unread := f.FindNode()
	return node.Name != "" || unread != nil
}

// checkTLSFiles returns an error if a file is not a regular file. The TLS library
// reads each file several times, and ignores signals while it blocks on a pipe.
func checkTLSFiles(t etcd.TLS) error {
	for _, f := range []struct{ flag, path string }{{"--cacert", t.CACert}, {"--cert", t.Cert}, {"--key", t.Key}} {
		if info, err := os.Stat(f.path); f.path != "" && err == nil && !info.Mode().IsRegular() {
			return hint.With(fmt.Errorf("%s: %s is not a regular file", f.flag, f.path), "save its content to a regular file that only you can read")
		}
	}
	return nil
}

func (f *Flags) discoverSRV() ([]string, error) {
	clients, err := srv.GetClient("etcd-client", f.DiscoverySRV, f.DiscoverySRVName)
	if err != nil {
		return nil, hint.With(fmt.Errorf("discover endpoints of %s: %w", f.DiscoverySRV, err), "the domain needs SRV records for _etcd-client._tcp or _etcd-client-ssl._tcp")
	}
	var eps []string
	for _, ep := range clients.Endpoints {
		if (f.InsecureDiscovery && !f.needsTLS) || !strings.HasPrefix(ep, "http://") {
			eps = append(eps, ep)
		}
	}
	if len(eps) == 0 {
		next := "use --insecure-discovery to accept them"
		if f.needsTLS {
			next = "the login of context " + f.context + " is sent only with TLS: omit --context"
		}
		return nil, hint.With(fmt.Errorf("discover endpoints of %s: all endpoints are insecure (http://)", f.DiscoverySRV), "%s", next)
	}
	return eps, nil
}
