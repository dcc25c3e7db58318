package health_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded/issuer"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/tempdir"
)

// node is a machine of its own: an empty root folder with /proc and upstream's etcd, and a network
// with only loopback and the addresses 10.0.0.1 to 10.0.0.4.
type node struct {
	t  *testing.T
	ca issuer.CA
}

// onNode runs the test again in new namespaces, and calls test there.
func onNode(t *testing.T, server reference.Program, test func(*node)) {
	const variable = "ETCDKIT_TEST_NODE"
	if root := os.Getenv(variable); root != "" {
		test(enterNode(t, root, os.Getenv(variable+"_ETCD")))
		if !t.Failed() {
			os.Exit(0) // the folders that the test binary would clean up are out of reach
		}
		return
	}
	t.Parallel()
	need.Networks(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, "-test.run", "^"+strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^")+"$")
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + tempdir.New(t), variable + "=" + t.TempDir(), variable + "_ETCD=" + reference.Path(t, server)}
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		need.Granted(t, need.Namespaces, err)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func enterNode(t *testing.T, root, server string) *node {
	n := &node{t: t}
	ip := exec.Command("ip", "-batch", "-")
	ip.Stdin = strings.NewReader("link set lo up\naddr add 10.0.0.1/32 dev lo\naddr add 10.0.0.2/32 dev lo\naddr add 10.0.0.3/32 dev lo\naddr add 10.0.0.4/32 dev lo\n")
	n.must(ip.Run())
	n.must(syscall.Mount("none", root, "tmpfs", 0, "mode=755"))
	for inside, outside := range map[string]string{"/bin/etcd": server, "/dev/null": "/dev/null"} {
		n.write(root+inside, "")
		n.must(syscall.Mount(outside, root+inside, "", syscall.MS_BIND, ""))
	}
	n.must(os.Mkdir(root+"/disk", 0o755)) // the rest is in memory
	n.must(syscall.Mount(os.TempDir(), root+"/disk", "", syscall.MS_BIND, ""))
	n.must(os.Mkdir(root+"/proc", 0o755))
	n.must(syscall.Mount("proc", root+"/proc", "proc", 0, ""))
	n.must(syscall.Chroot(root))
	n.must(os.Chdir("/"))
	n.must(os.MkdirAll(os.TempDir(), 0o700))
	n.write("/etc/hosts", "127.0.0.1 localhost\n")
	n.ca = n.newCA("/ca")
	return n
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) write(name, text string) {
	n.must(os.MkdirAll(filepath.Dir(name), 0o755))
	n.must(os.WriteFile(name, []byte(text), 0o600))
}

func template(name string) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0), KeyUsage: x509.KeyUsageDigitalSignature,
	}
}

func (n *node) newCA(name string) (ca issuer.CA) {
	cert := template("etcd-ca")
	cert.IsCA, cert.BasicConstraintsValid, cert.KeyUsage = true, true, x509.KeyUsageCertSign
	n.must(ca.Issue(cert, name+".crt", name+".key"))
	return ca
}

// issue writes a certificate for all addresses of the node, after change has changed it.
func (n *node) issue(certFile, keyFile string, change func(*x509.Certificate)) {
	cert := template(filepath.Base(certFile))
	cert.DNSNames, cert.ExtKeyUsage = []string{"localhost"}, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	cert.IPAddresses = []net.IP{{127, 0, 0, 1}, {10, 0, 0, 1}, {10, 0, 0, 2}, {10, 0, 0, 3}}
	if change != nil {
		change(cert)
	}
	n.must(os.MkdirAll(filepath.Dir(certFile), 0o755))
	n.must(n.ca.Issue(cert, certFile, keyFile))
}

// certificates writes the CA, and a pair for each name without .crt and .key.
func (n *node) certificates(caFile string, pairs ...string) {
	ca, err := os.ReadFile("/ca.crt")
	n.must(err)
	n.write(caFile, string(ca))
	for _, pair := range pairs {
		n.issue(pair+".crt", pair+".key", nil)
	}
}

// tlsFlags returns the flags of a member that requires certificates from clients and peers.
func tlsFlags(ca, server, peer string) string {
	return " --client-cert-auth=true --trusted-ca-file=" + ca + " --cert-file=" + server + ".crt --key-file=" + server + ".key" +
		" --peer-client-cert-auth=true --peer-trusted-ca-file=" + ca + " --peer-cert-file=" + peer + ".crt --peer-key-file=" + peer + ".key"
}

// etcd starts a server, which ends with the node.
func (n *node) etcd(flags string, environ ...string) *exec.Cmd {
	cmd := exec.Command("/bin/etcd", strings.Fields(flags)...)
	cmd.Env = append([]string{"ETCD_UNSAFE_NO_FSYNC=true"}, environ...)
	n.must(cmd.Start())
	return cmd
}

func (n *node) kill(server *exec.Cmd) {
	n.must(server.Process.Kill())
	_ = server.Wait()
}

// run runs a command line without any settings, and returns both streams with single spaces.
func (n *node) run(line string) (code int, out string) {
	code, stdout, stderr := n.etcdkit(line)
	return code, strings.Join(strings.Fields(stdout+" "+stderr), " ")
}

func (n *node) etcdkit(line string) (code int, stdout, stderr string) {
	var out, errs clitest.LockedBuffer
	args := strings.Fields("etcdkit " + line)
	env := clitest.NewEnv(n.t, args, &out, &errs)
	env.Machine = machine.Local // enterNode has changed the root directory of this process
	return commands.Main(n.t.Context(), args, env), out.String(), errs.String()
}

// want runs a command once. Its output must contain the texts, except those that begin with "!".
func (n *node) want(code int, line string, texts ...string) {
	n.t.Helper()
	if got, out := n.run(line); got != code || !hasAll(out, texts) {
		n.t.Fatalf("%s: exit %d, want %d and %q:\n%s", line, got, code, texts, out)
	}
}

// await repeats a command until its result is that of want.
func (n *node) await(code int, line string, texts ...string) {
	n.t.Helper()
	for deadline := time.Now().Add(90 * time.Second); time.Now().Before(deadline); time.Sleep(200 * time.Millisecond) {
		if got, out := n.run(line); got == code && hasAll(out, texts) {
			return
		}
	}
	n.want(code, line, texts...)
}
