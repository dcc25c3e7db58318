package etcd

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// CheckFiles returns an error if a certificate file cannot be read or used.
func (c Config) CheckFiles() error {
	if err := c.readable(); err != nil { // first, because the client would block on a pipe
		return err
	}
	if _, err := c.Client(); err != nil {
		return c.explainFiles(err)
	}
	return nil
}

// readable returns an error if a certificate file cannot be read, is too large, is not a
// regular file, or has no valid certificates. The client accepts a file without any.
func (c Config) readable() error {
	for _, f := range []struct {
		flag, path   string
		certificates bool
	}{{"--cacert", c.TLS.CACert, true}, {"--cert", c.TLS.Cert, true}, {"--key", c.TLS.Key, false}} {
		if f.path == "" {
			continue
		}
		content, err := regular.ReadFile(f.path, maxCAFile)
		if err != nil {
			return hint.With(fmt.Errorf("%s: %w", f.flag, err), "check the path and the permissions of the %s file", f.flag)
		}
		if !f.certificates {
			continue
		}
		if err := checkCertificates(text.Trimmed(content)); err != nil {
			return hint.With(fmt.Errorf("%s %s: %w", f.flag, f.path, err), "use a PEM file with certificates")
		}
	}
	return nil
}

// explainFiles explains why the certificate files cannot be used.
func (c Config) explainFiles(err error) error {
	if err := c.readable(); err != nil {
		return err
	}
	if (c.TLS.Cert == "") != (c.TLS.Key == "") {
		return hint.With(errors.New("the client certificate is incomplete"), "--cert and --key must be set together")
	}
	return hint.With(fmt.Errorf("load TLS files: %w", err), "check that --cacert, --cert and --key are PEM files and that the key matches the certificate")
}

// checkCertificates returns an error if PEM data has no certificates, or a damaged one.
func checkCertificates(content []byte) error {
	found := false
	for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" { // a certificate may stand beside its key
			continue
		}
		found = true
		if _, err := x509.ParseCertificate(block.Bytes); err != nil {
			return err
		}
	}
	if !found {
		return errors.New("it contains no certificate")
	}
	return nil
}

// hasUntidyFiles reports whether a file has PEM blocks that the client library would skip,
// for example behind a byte order mark.
func (t TLS) hasUntidyFiles() bool {
	count := func(content []byte) (n int) {
		for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
			n++
		}
		return n
	}
	return slices.ContainsFunc([]string{t.CACert, t.Cert, t.Key}, func(path string) bool {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // a pipe can be opened only once
			return false
		}
		content, err := regular.ReadFile(path, maxCAFile)
		return err == nil && count(text.Trimmed(content)) > count(content)
	})
}

// tidyConfig returns what the client library would make of the files if they were tidy.
func (t TLS) tidyConfig() (*tls.Config, error) {
	read := func(path string) ([]byte, error) {
		content, err := regular.ReadFile(path, maxCAFile)
		return text.Trimmed(content), err
	}
	cfg := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: t.ServerName, InsecureSkipVerify: t.InsecureSkipVerify}
	if t.CACert != "" {
		content, err := read(t.CACert)
		if err != nil {
			return nil, err
		}
		cfg.RootCAs = x509.NewCertPool()
		cfg.RootCAs.AppendCertsFromPEM(content)
	}
	if t.Cert == "" && t.Key == "" {
		return cfg, nil
	}
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { // for each handshake, because certificates are renewed
		cert, certErr := read(t.Cert)
		key, keyErr := read(t.Key)
		pair, err := tls.X509KeyPair(cert, key)
		return &pair, cmp.Or(certErr, keyErr, err)
	}
	_, err := cfg.GetClientCertificate(nil)
	return cfg, err
}

// SharesCA reports whether both trust one certificate, or neither names a CA.
func (t TLS) SharesCA(other TLS) bool {
	certificates := func(path string) (all []string) {
		content, _ := regular.ReadFile(path, maxCAFile) // a connection reports the error
		for block, rest := pem.Decode(text.Trimmed(content)); block != nil; block, rest = pem.Decode(rest) {
			all = append(all, string(block.Bytes))
		}
		return all
	}
	if t.CACert == other.CACert {
		return true
	}
	trusted := certificates(other.CACert)
	return slices.ContainsFunc(certificates(t.CACert), func(c string) bool { return slices.Contains(trusted, c) })
}
