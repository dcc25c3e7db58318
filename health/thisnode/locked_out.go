package thisnode

import (
	"cmp"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// JudgeLockout returns a way in without a password, if authentication refuses the caller or the API server of the node.
// With --client-cert-auth, etcd takes the common name of a certificate as the user, and the user root always exists.
func JudgeLockout(f Facts) []problem.Problem {
	m := f.Member
	refusesNode := f.ShowsNodeCertificate && m.Reads != nil && m.Reads.Denied // a user of one's own may lack a role on purpose
	refusesCaller := m.LoginFailed || (m.Reachable && m.Status == nil) || refusesNode
	flags := f.Node.EtcdFlags
	if (!refusesCaller && f.lockout == nil) || !flags.IsOn("client-cert-auth") || flags["trusted-ca-file"] == "" {
		return nil
	}
	const cert, key = "etcd-root.crt", "etcd-root.key"
	why := "issue a certificate for root that is valid for a day"
	if f.clientCAKey == "" {
		why += "; CA_KEY is the full path of the key of that CA"
	}
	request := hint.ShellLine("openssl", "req", "-new", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=root", "-keyout", key)
	sign := hint.ShellLine("openssl", "x509", "-req", "-days", "1", "-CA", flags["trusted-ca-file"], "-CAkey", cmp.Or(f.clientCAKey, "CA_KEY"), "-CAcreateserial", "-out", cert)
	login := []string{"etcdkit", "--endpoints", f.Node.LocalURL, "--cacert", cmp.Or(f.Node.TLS.CACert, "CA_CERT"), "--cert", cert, "--key", key}
	steps := hint.Steps{
		{If: "you do not have the password of root", Why: why, Command: "(umask 077 && " + request + " | " + sign + ")"},
		{Why: "set a new password with it", Command: hint.ShellLine(append(login, "user", "passwd", "root")...)},
		{Why: "delete the certificate", Command: hint.ShellLine("rm", cert, key)},
	}
	return advise(problem.Info, problem.LockedOut, steps, "authentication is enabled, and etcd also accepts a client certificate for the user root")
}
