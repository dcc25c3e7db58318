package settings

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/srv"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Connection returns the connection settings, after SRV discovery, and with the
// password from a file or a prompt. It is for the native dialect; call Fill first.
func (f *Flags) Connection(env *cli.Env) (etcd.Config, error) {
	c := f.Conn
	for i, ep := range c.Endpoints {
		c.Endpoints[i] = strings.TrimSpace(ep)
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
	auth, err := f.auth(env)
	c.Auth = auth
	return c, err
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
		if f.InsecureDiscovery || !strings.HasPrefix(ep, "http://") {
			eps = append(eps, ep)
		}
	}
	if len(eps) == 0 {
		return nil, hint.With(fmt.Errorf("discover endpoints of %s: all endpoints are insecure (http://)", f.DiscoverySRV), "use --insecure-discovery to accept them")
	}
	return eps, nil
}

// auth returns the user and the password. Other users of the machine can see a
// password on the command line, so a file and a prompt work too.
func (f *Flags) auth(env *cli.Env) (etcd.Auth, error) {
	a := f.Conn.Auth
	switch {
	case f.outer != nil:
		return f.login, nil
	case a.Token != "":
		return etcd.Auth{Token: a.Token}, nil
	case a.User == "":
		return etcd.Auth{}, nil
	case f.PasswordFile == "-", f.PasswordFile == "/dev/stdin" && env.InTTY:
		password, err := env.ReadSecretLine("Password: ")
		if err != nil {
			return a, cli.Usage(fmt.Errorf("--password-file: read the password from standard input: %w", err))
		}
		a.Password = text.Password([]byte(password))
		return a, nil
	case f.PasswordFile != "":
		b, err := env.ReadFile(f.PasswordFile, cli.MaxSecretFile)
		if err != nil {
			return a, cli.Usage(fmt.Errorf("--password-file: %w", err))
		}
		a.Password = text.Password(b)
		return a, nil
	case a.Password != "":
		return a, nil
	}
	if user, password, ok := strings.Cut(a.User, ":"); ok {
		return etcd.Auth{User: user, Password: password}, nil
	}
	password, err := env.AskPassword("Password: ")
	if err != nil {
		return a, cli.Usage(hint.With(err, "set --password-file or the variable ETCDKIT_PASSWORD"))
	}
	a.Password = password
	return a, nil
}
