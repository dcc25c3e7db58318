package distro

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"path"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// host reads the files and processes of a node. Its methods take absolute paths.
type host struct {
	root   fs.FS
	edited map[string][]byte // see Node.WithFlags

	processes    []process // see running
	listed       bool
	onlyObserves bool // see Node.ObservedProcess
}

// maxFileBytes bounds the files that discovery reads.
const maxFileBytes = 1 << 20

// inRoot returns an absolute path as package fs wants it.
func inRoot(name string) string { return strings.TrimPrefix(path.Clean("/"+name), "/") }

func (h *host) exists(name string) bool {
	_, err := fs.Stat(h.root, inRoot(name))
	return err == nil
}

// existing returns the paths that exist, except those inside another one.
func (h *host) existing(names []string) (kept []string) {
	for _, name := range names {
		contains := func(dir string) bool { return strings.HasPrefix(name+"/", dir+"/") }
		if h.exists(name) && !slices.ContainsFunc(kept, contains) {
			kept = append(kept, name)
		}
	}
	return kept
}

// glob returns the paths that match a pattern, in alphabetical order.
func (h *host) glob(pattern string) []string {
	names, _ := fs.Glob(h.root, inRoot(pattern)) // the patterns are constants
	for i, name := range names {
		names[i] = "/" + name
	}
	return names
}

// read returns the beginning of a regular file.
func (h *host) read(name string) ([]byte, error) {
	if raw, ok := h.edited[name]; ok {
		return raw, nil
	}
	if info, err := fs.Stat(h.root, inRoot(name)); err == nil && !info.Mode().IsRegular() { // a pipe would block
		return nil, fmt.Errorf("open %s: not a regular file: %w", name, fs.ErrNotExist)
	}
	f, err := h.root.Open(inRoot(name))
	if errors.Is(err, fs.ErrPermission) {
		return nil, hint.With(fmt.Errorf("open %s: %w", name, fs.ErrPermission), "run etcdkit as a user that can read this file, such as root, or set --endpoints and the certificates")
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxFileBytes))
}

// line returns a file of one line, or "".
func (h *host) line(name string) string {
	raw, _ := h.read(name)
	return strings.TrimSpace(string(raw))
}

// pair is a certificate and its key.
type pair struct{ cert, key string }

// pairs returns the files NAME.crt and NAME.key for each name.
func pairs(names ...string) []pair {
	all := make([]pair, len(names))
	for i, name := range names {
		all[i] = pair{name + ".crt", name + ".key"}
	}
	return all
}

// firstTLS returns the first CA and the first pair that exist. It returns an error if they cannot
// be read, for example a private key that only root can read.
func (h *host) firstTLS(cas []string, clients []pair) (etcd.TLS, error) {
	for _, ca := range cas {
		for _, client := range clients {
			found := etcd.TLS{CACert: ca, Cert: client.cert, Key: client.key}
			if _, err := h.checkReadable(found); !errors.Is(err, fs.ErrNotExist) {
				return found, err
			}
		}
	}
	return etcd.TLS{}, fs.ErrNotExist
}

// checkReadable returns the first file that cannot be read, with its error.
func (h *host) checkReadable(files etcd.TLS) (string, error) {
	for _, name := range []string{files.CACert, files.Cert, files.Key} {
		if name == "" {
			continue
		}
		if _, err := h.read(name); err != nil {
			return name, err
		}
	}
	return "", nil
}

// listedTLS returns the certificates that the flags name: those of clients if there are any,
// otherwise one of the member that a client may use.
func (h *host) listedTLS(member, api Settings) (etcd.TLS, error) {
	candidates := slices.DeleteFunc([]pair{
		{cmp.Or(member["etcdctl-cert"], member["etcdctl-cert-file"]), cmp.Or(member["etcdctl-key"], member["etcdctl-key-file"])},
		{member["cert-file"], member["key-file"]},
		{api["etcd-certfile"], api["etcd-keyfile"]},
	}, func(p pair) bool { return p.cert == "" })
	if len(candidates) > 0 && member["peer-cert-file"] != "" && member["peer-trusted-ca-file"] == member["trusted-ca-file"] {
		candidates = append(candidates, pair{member["peer-cert-file"], member["peer-key-file"]})
	}
	found := etcd.TLS{CACert: cmp.Or(member["etcdctl-cacert"], member["etcdctl-ca-file"], member["trusted-ca-file"], api["etcd-cafile"])}
	if len(candidates) > 0 {
		best := candidates[max(0, slices.IndexFunc(candidates, func(p pair) bool { return !h.isOnlyForServers(p.cert) }))]
		found.Cert, found.Key = best.cert, best.key
	}
	file, err := h.checkReadable(found)
	if errors.Is(err, fs.ErrNotExist) { // it must not count as "nothing found"
		err = hint.With(fmt.Errorf("%s, which the flags of etcd name, %w", file, ErrMissingFile),
			"do not restart etcd without it; put it back from a backup of this node, or copy the CA from another node and issue the certificates again")
	}
	return found, err
}

// certificate returns the first certificate in a file, or nil.
func (h *host) certificate(name string) *x509.Certificate {
	raw, _ := h.read(name) // a connection with this file reports the error
	block, _ := pem.Decode(raw)
	if block == nil {
		return nil
	}
	cert, _ := x509.ParseCertificate(block.Bytes)
	return cert
}

func (h *host) isOnlyForServers(name string) bool {
	cert := h.certificate(name)
	return cert != nil && !etcd.Permits(cert, x509.ExtKeyUsageClientAuth)
}

// clientURL returns the URL at which this node reaches a member: one on loopback if the
// certificate of the member permits that. It returns "" if the flags name none.
func (h *host) clientURL(member Settings) string {
	urls := member.clientURLs()
	if urls == nil {
		return ""
	}
	cert := h.certificate(member["cert-file"])
	fits := func(text string) bool {
		u := parseURL(text)
		return u.Scheme != "https" || cert == nil || cert.VerifyHostname(u.Hostname()) == nil
	}
	return urls[max(0, slices.IndexFunc(urls, fits))]
}

func isLoopback(text string) bool { return etcd.IsLoopback(parseURL(text).Hostname()) }

// dialable replaces the address for all interfaces in a listen URL with that of loopback.
func dialable(listen string) string {
	switch ip := net.ParseIP(parseURL(listen).Hostname()); {
	case !ip.IsUnspecified():
		return listen
	case ip.To4() == nil:
		return withHost(listen, "localhost") // the listener takes both families
	}
	return withHost(listen, "127.0.0.1")
}
