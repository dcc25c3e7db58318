package thisnode

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net"
	"os"
	"os/exec"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded/issuer"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// nodeWithPeerCertificate returns a member at 127.0.0.2 whose certificate has passed through change.
func nodeWithPeerCertificate(t *testing.T, change func(*x509.Certificate)) distro.Node {
	prefix := t.TempDir() + "/the team's "
	base := x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().Add(time.Hour)}
	authority, peer := base, base
	authority.Subject.CommonName, authority.IsCA, authority.BasicConstraintsValid = "ca", true, true
	peer.Subject = pkix.Name{CommonName: "m1", Organization: []string{"Shop, Inc."}}
	peer.DNSNames, peer.IPAddresses = []string{"*.etcd.test"}, []net.IP{net.IPv6loopback, {127, 0, 0, 2}}
	peer.KeyUsage = x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment
	peer.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	change(&peer)
	flags := distro.Settings{"peer-trusted-ca-file": prefix + "ca.pem", "peer-cert-file": prefix + "m1.pem", "peer-key-file": prefix + "m1-key.pem"}
	var ca issuer.CA
	if err := ca.Issue(&authority, flags["peer-trusted-ca-file"], prefix+"ca-key.pem"); err != nil {
		t.Fatal(err)
	}
	if err := ca.Issue(&peer, flags["peer-cert-file"], flags["peer-key-file"]); err != nil {
		t.Fatal(err)
	}
	return distro.Node{EtcdFlags: flags, PeerURLs: []string{"https://127.0.0.2:2380"}}
}

func expire(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }

func dropAddress(c *x509.Certificate) { c.IPAddresses = c.IPAddresses[:1] }

func TestOnlyACertificateThatMustFailIsUnusable(t *testing.T) {
	t.Parallel()
	const own = "https://127.0.0.2:2380"
	beginIn := func(d time.Duration) func(*x509.Certificate) {
		return func(c *x509.Certificate) { c.NotBefore = time.Now().Add(d) }
	}
	for name, tc := range map[string]struct {
		change     func(*x509.Certificate)
		later      time.Duration
		urls, want string
	}{
		"it expires soon":         {beginIn(0), 0, own, ""},
		"it has expired":          {expire, 0, own, "m1.pem expired on"},
		"it is not in use":        {expire, 0, "http://127.0.0.2:2380", ""},
		"its CA has expired":      {expire, day, own, "ca.pem (CN=ca) expired on"},
		"it begins in a moment":   {beginIn(10 * time.Second), 0, own, ""},
		"the clock is wrong":      {beginIn(0), -day, own, "is not valid before"},
		"it lacks the address":    {dropAddress, 0, own, "is not valid for 127.0.0.2"},
		"it fits one of two URLs": {dropAddress, 0, own + " https://m1.etcd.test:2380", ""},
	} {
		n := nodeWithPeerCertificate(t, tc.change)
		n.PeerURLs = strings.Fields(tc.urls)
		faults, _ := unusableCertificates(t.Context(), os.DirFS("/"), n, time.Now().Add(tc.later))
		if got := strings.Join(faults, "; "); !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestTheAdvisedCertificateKeepsItsNamesAndUsages(t *testing.T) {
	t.Parallel()
	need.Program(t, "openssl")
	root := os.DirFS("/")
	identity := func(n distro.Node) x509.Certificate {
		c := readLeaves(root, n)[0]
		return x509.Certificate{Subject: c.Subject, DNSNames: c.DNSNames, IPAddresses: c.IPAddresses, KeyUsage: c.KeyUsage, ExtKeyUsage: c.ExtKeyUsage}
	}
	want := identity(nodeWithPeerCertificate(t, expire))
	for name, tc := range map[string]struct {
		change   func(*x509.Certificate)
		appended string // the flag of a file that follows the certificate
		chain    int
	}{
		"expired":             {expire, "", 1},
		"without the address": {dropAddress, "", 1},
		"with its chain":      {expire, "peer-trusted-ca-file", 2},
		"with its key":        {expire, "peer-key-file", 1},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithPeerCertificate(t, tc.change)
			file, old := n.EtcdFlags["peer-cert-file"], readLeaves(root, n)[0]
			text, _ := readEnd(root, file)
			more, _ := readEnd(root, n.EtcdFlags[tc.appended])
			if err := os.WriteFile(file, append(text, more...), 0o600); err != nil {
				t.Fatal(err)
			}
			if tc.appended == "peer-key-file" {
				n.EtcdFlags[tc.appended] = file
			}
			_, repair := unusableCertificates(t.Context(), root, n, time.Now())
			pastedTwice := repair.Script() + "\n" + repair.Script()
			if out, err := exec.Command("sh", "-ec", pastedTwice).CombinedOutput(); err != nil {
				t.Fatalf("%s\n%v\n%s", repair, err, out)
			}
			if faults, _ := unusableCertificates(t.Context(), root, n, time.Now()); faults != nil || !reflect.DeepEqual(identity(n), want) {
				t.Errorf("the certificate has other names or usages, or the faults %q, after:\n%s", faults, repair)
			}
			if pair, err := tls.LoadX509KeyPair(file, n.EtcdFlags["peer-key-file"]); err != nil || len(pair.Certificate) != tc.chain {
				t.Errorf("the chain has the length %d, want %d: %v", len(pair.Certificate), tc.chain, err)
			}
			if kept := certificatesIn(root, file+".until-"+old.NotAfter.Format(time.DateOnly)); kept == nil || !kept[0].Equal(old.Certificate) {
				t.Error("the old certificate was not kept")
			}
		})
	}
}

func TestAllCopiedCertificatesAreNamedAndRepaired(t *testing.T) {
	t.Parallel()
	need.Program(t, "openssl")
	root := os.DirFS("/")
	n, server := nodeWithPeerCertificate(t, dropAddress), nodeWithPeerCertificate(t, dropAddress).EtcdFlags
	n.EtcdFlags["cert-file"], n.EtcdFlags["key-file"], n.EtcdFlags["trusted-ca-file"] = server["peer-cert-file"], server["peer-key-file"], server["peer-trusted-ca-file"]
	n.Name, n.LocalURL, n.EtcdFlags["advertise-client-urls"] = distro.Kubeadm, "https://[::1]:2379", "https://127.0.0.2:2379"
	judge := func(n distro.Node) []problem.Problem {
		return Facts{Node: n, State: Answers, HasPeers: true, leaves: readLeaves(root, n)}.foreignCertificates()
	}
	follow := func(steps hint.Steps) {
		if out, err := exec.Command("sh", "-ec", steps.Script()).CombinedOutput(); err != nil {
			t.Fatalf("%s\n%v\n%s", steps, err, out)
		}
	}
	found := judge(n)
	if len(found) != 1 || strings.Count(found[0].Evidence, "is not valid for 127.0.0.2") != 2 {
		t.Fatalf("want both certificates in %+v", found)
	}
	steps := found[0].Advice.Usual.Steps
	follow(steps[2:])
	if found := judge(n); len(found) != 1 || strings.Contains(found[0].Evidence, "peer certificate") {
		t.Errorf("want only the server certificate in %+v", found)
	}
	if faults, _ := unusableCertificates(t.Context(), root, n, time.Now()); faults != nil {
		t.Errorf("a start does not need the advertised address: %q", faults)
	}
	other := n
	other.Name = "systemd"
	if found := judge(other); found != nil {
		t.Errorf("without kubeadm, all clients may be on this node: %+v", found)
	}
	follow(steps[:2])
	if found := judge(n); found != nil {
		t.Errorf("after the repair: %+v", found)
	}
}
