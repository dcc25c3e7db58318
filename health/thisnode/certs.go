package thisnode

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Certificate is what the judgement needs of a certificate.
type Certificate struct {
	Subject, Issuer string
	NotAfter        time.Time // in UTC
}

func summary(c *x509.Certificate) Certificate {
	return Certificate{c.Subject.String(), c.Issuer.String(), c.NotAfter.UTC()}
}

// certificateFile is a certificate that the control plane needs.
type certificateFile struct {
	Certificate
	role role
	path string
	key  string // of a CA that has signed itself and is alone in its file, if the key is beside it
}

func parseCertificates(text []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		}
	}
	return all
}

func certificatesIn(root fs.FS, file string) []*x509.Certificate {
	text, _ := readEnd(root, file) // then nothing is known
	return parseCertificates(text)
}

// readCertificates returns those that no handshake has shown: the CAs in use, and then the others.
func readCertificates(root fs.FS, k Known) (all []certificateFile) {
	member, api := k.Node.EtcdFlags, k.Node.APIFlags
	used := slices.Clone(k.Presented)
	var leaves []certificateFile
	for _, file := range []certificateFile{
		{role: roleAPIClient, path: api["etcd-certfile"]},
		{role: roleServer, path: member["cert-file"]},
		{role: rolePeer, path: member["peer-cert-file"]},
		{role: rolePeerClient, path: member["peer-client-cert-file"]},
	} {
		for i, c := range certificatesIn(root, file.path) {
			file.Certificate = summary(c)
			if i == 0 && !slices.Contains(used, file.Certificate) {
				leaves = append(leaves, file)
			}
			used = append(used, file.Certificate)
		}
	}
	addCAs := func(file string, bundle []*x509.Certificate) {
		for _, c := range issuersIn(bundle, used) {
			ca := certificateFile{Certificate: c, role: roleCA, path: file}
			if len(bundle) == 1 && c.Subject == c.Issuer {
				ca.key = keyBeside(root, file)
			}
			if !slices.Contains(all, ca) {
				all = append(all, ca)
			}
		}
	}
	for _, file := range []string{member["trusted-ca-file"], member["peer-trusted-ca-file"], api["etcd-cafile"]} {
		addCAs(file, certificatesIn(root, file))
	}
	if text, err := regular.ReadFile(k.CAFile, maxFileBytes); err == nil {
		addCAs(k.CAFile, parseCertificates(text))
	}
	return append(all, leaves...)
}

// issuersIn returns the CAs of a bundle on which certificates depend. Of several with one name, the one that
// lasts longest counts, because a bundle keeps the old CA during a rotation.
func issuersIn(bundle []*x509.Certificate, used []Certificate) (issuers []Certificate) {
	if len(bundle) == 1 && len(used) > 0 { // a server may send the CAs in between
		return []Certificate{summary(bundle[0])}
	}
	byName := map[string]Certificate{}
	for _, c := range bundle {
		if ca := summary(c); ca.NotAfter.After(byName[ca.Subject].NotAfter) {
			byName[ca.Subject] = ca
		}
	}
	for _, c := range used {
		for ca, ok := byName[c.Issuer]; ok && !slices.Contains(issuers, ca); ca, ok = byName[ca.Issuer] {
			issuers = append(issuers, ca)
		}
	}
	return issuers
}

// apiFault returns why the member of this node cannot accept the certificate of the API server, apart from its age.
func apiFault(ctx context.Context, root fs.FS, n distro.Node) string {
	certFile, keyFile := n.APIFlags["etcd-certfile"], n.APIFlags["etcd-keyfile"]
	var pair [][]byte
	for _, file := range []string{certFile, keyFile} {
		text, err := readEnd(root, file)
		// A container may see only some files of its node.
		if errors.Is(err, fs.ErrNotExist) && path.IsAbs(file) && n.APIServer.Manager != distro.Unmanaged && refuses(ctx, n.APIAddress) {
			return file + " is missing"
		}
		if err != nil {
			return ""
		}
		pair = append(pair, text)
	}
	if _, err := tls.X509KeyPair(pair[0], pair[1]); err != nil {
		return certFile + " and " + keyFile + " are not a certificate and its key"
	}
	caFile := n.EtcdFlags["trusted-ca-file"]
	trusted := certificatesIn(root, caFile)
	if trusted != nil && slices.Contains(apiEndpoints(n), n.LocalURL) && !isSignedBy(parseCertificates(pair[0]), trusted) {
		return certFile + " is not signed by " + caFile
	}
	return ""
}

// isSignedBy reports whether a certificate of a chain is one of some CAs, or is signed by one.
func isSignedBy(chain, trusted []*x509.Certificate) bool {
	return slices.ContainsFunc(chain, func(c *x509.Certificate) bool {
		return slices.ContainsFunc(trusted, func(ca *x509.Certificate) bool { return c.Equal(ca) || c.CheckSignatureFrom(ca) == nil })
	})
}

func (f Facts) hasExpiredCA() bool {
	return slices.ContainsFunc(f.certificates, func(c certificateFile) bool { return c.role == roleCA && f.Now.After(c.NotAfter) })
}

// replaceAPICertificate returns the step for apiFault. kubeadm renews only a certificate that exists under its own name,
// and needs the key of a CA that is still valid.
func (f Facts) replaceAPICertificate() hint.Steps {
	isOfKubeadm := func(l leaf) bool { return l.role == roleAPIClient && path.Base(l.path) == "apiserver-etcd-client.crt" }
	if f.Node.Name == distro.Kubeadm && f.clientCAKey != "" && !f.hasExpiredCA() && slices.ContainsFunc(f.leaves, isOfKubeadm) {
		return hint.Steps{{Where: hint.On(hint.ThisNode), Why: "issue it again; the API server needs no restart", Command: "kubeadm certs renew apiserver-etcd-client"}}
	}
	return hint.Prose("give --etcd-certfile and --etcd-keyfile of the API server a certificate from etcd's CA, and its key")
}

const day = 24 * time.Hour

// expiry judges the certificates. renewCA is the next step for the first CA that has expired.
func (f Facts) expiry() (all []problem.Problem, renewCA hint.Steps) {
	for _, c := range f.certificates {
		left := c.NotAfter.Sub(f.Now)
		next := renewCA
		switch {
		case c.role == roleCA:
			next = f.renewCA(c)
		case renewCA == nil:
			next = f.renewal()
		}
		what, date := describeCertificate(c.role, c.path, c.Subject), c.NotAfter.Format(time.DateOnly)
		switch {
		case left <= 0:
			all = append(all, certificateProblem(problem.Critical, next, what+" expired on "+date))
			if c.role == roleCA && renewCA == nil {
				renewCA = next
			}
		case left < f.CertExpiry:
			evidence := fmt.Sprintf("%s expires in %s, on %s", what, output.Count(int(left/day), "day"), date)
			found := certificateProblem(problem.Warning, next, evidence)
			found.ExpiresIn = left
			all = append(all, found)
		}
	}
	return all, renewCA
}

func describeCertificate(r role, file, subject string) string {
	return fmt.Sprintf("%s %s (%s)", r, file, output.Printable(subject))
}

func certificateProblem(s problem.Severity, steps hint.Steps, evidence string) problem.Problem {
	return problem.New(s, problem.CertificateFileExpires, evidence, "").WithSteps(steps...)
}

func (f Facts) renewCA(ca certificateFile) hint.Steps {
	const lead = "renewing the other certificates does not help: "
	if f.Node.Advice.OwnsMembers { // it may keep a copy, and refuse a changed file
		return hint.Prose(lead + "rotate the CA as the manual of " + f.Node.Name + " says")
	}
	extend := hint.Step{Why: lead + "issue the CA again with the same key and name, so that they stay valid"}
	if ca.key != "" {
		old := ca.path + ".until-" + ca.NotAfter.Format(time.DateOnly)
		extend.Command = keepCopy(ca.path, old) + " && " +
			hint.ShellLine("openssl", "x509", "-in", old, "-signkey", ca.key, "-days", "3650", "-out", ca.path)
	}
	return hint.Steps{extend, {Why: "copy it to all members and clients; restart etcd and the API server on one node at a time, and check again"}}
}
