package etcd

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/etcdkit/etcdkit/internal/files/regular"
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
		if err := checkCertificates(content); err != nil {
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
