package thisnode

import (
	"cmp"
	"crypto/x509"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// hosts returns the DNS names and the IP addresses of the certificate.
func (l leaf) hosts() []string {
	hosts := slices.Clone(l.DNSNames)
	for _, ip := range l.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

// reissue returns the step that issues the certificate again for some hosts, with the same key, subject and usages.
//
// openssl signs only requests, and before version 3 it copies no extensions, so the command lists them. It overwrites
// the file in place, which keeps its owner, its mode and the links to it, and only after everything else has worked.
func (l leaf) reissue(why string, hosts []string) hint.Step {
	dir, file := path.Split(l.path)
	short := func(name string) string { return strings.TrimPrefix(name, dir) }
	request, issued := file+".csr", file+".new"
	days := max(365, int(l.NotAfter.Sub(l.NotBefore)/day))
	commands := []string{
		hint.ShellLine("cd", path.Clean(dir)),
		keepCopy(file, file+".until-"+l.NotAfter.UTC().Format(time.DateOnly)),
		hint.ShellLine("openssl", "x509", "-x509toreq", "-in", file, "-signkey", short(l.key), "-out", request),
		hint.ShellLine(append([]string{"printf", `%s\n`}, l.extensions(hosts)...)...) + " | " +
			hint.ShellLine("openssl", "x509", "-req", "-in", request, "-extfile", "/dev/stdin", "-days", strconv.Itoa(days),
				"-CA", cmp.Or(short(l.ca), "CA_CERT"), "-CAkey", cmp.Or(short(l.caKey), "CA_KEY"), "-CAcreateserial", "-out", issued),
	}
	if l.hasChain {
		commands = append(commands, hint.ShellLine("sed", "1,/-END CERTIFICATE-/d", file)+" >>"+hint.ShellLine(issued))
	}
	if l.key == l.path {
		commands = slices.Insert(commands, 0, "umask 077")
		commands = append(commands, hint.ShellLine("openssl", "pkey", "-in", file)+" >>"+hint.ShellLine(issued))
	}
	commands = append(commands, hint.ShellLine("cp", issued, file), hint.ShellLine("rm", request, issued))
	switch issuer := shown(l.Issuer.String()); {
	case l.ca == "":
		why += "; CA_CERT and CA_KEY are the full paths of its CA (" + issuer + ") and of the CA's key"
	case l.caKey == "":
		why += "; CA_KEY is the full path of the key of its CA (" + issuer + ")"
	}
	return hint.Step{Why: why, Command: "(" + strings.Join(commands, " && ") + ")"}
}

// keepCopy returns a command that copies a file once, so that a repeated renewal keeps the original.
func keepCopy(file, to string) string {
	return "(" + hint.ShellLine("test", "-e", to) + " || " + hint.ShellLine("cp", "-p", file, to) + ")"
}

// extensions returns the names and usages in the format of x509v3_config(5).
func (l leaf) extensions(hosts []string) []string {
	var names, usages, extendedUsages []string
	for _, host := range hosts {
		if net.ParseIP(host) != nil {
			names = append(names, "IP:"+host)
		} else {
			names = append(names, "DNS:"+host)
		}
	}
	for _, uri := range l.URIs {
		names = append(names, "URI:"+uri.String())
	}
	for _, address := range l.EmailAddresses {
		names = append(names, "email:"+address)
	}
	for bit, name := range []string{"digitalSignature", "nonRepudiation", "keyEncipherment", "dataEncipherment", "keyAgreement"} {
		if l.KeyUsage&(1<<bit) != 0 {
			usages = append(usages, name)
		}
	}
	forTLS := map[x509.ExtKeyUsage]string{
		x509.ExtKeyUsageAny: "anyExtendedKeyUsage", x509.ExtKeyUsageServerAuth: "serverAuth", x509.ExtKeyUsageClientAuth: "clientAuth",
	}
	for _, usage := range l.ExtKeyUsage {
		if name, ok := forTLS[usage]; ok {
			extendedUsages = append(extendedUsages, name)
		}
	}
	line := func(name string, values []string) []string {
		if values == nil {
			return nil
		}
		return []string{name + "=" + strings.Join(values, ",")}
	}
	return slices.Concat(line("subjectAltName", names), line("keyUsage", usages), line("extendedKeyUsage", extendedUsages))
}
