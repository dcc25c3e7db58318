//go:build nodes

package nodes_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/thisnode"
)

// expired returns PEM data whose first certificate ended an hour ago. ca is the path of its issuer, without the ending.
func (m *machine) expired(text []byte, ca string) []byte {
	issuer, err := tls.LoadX509KeyPair(m.path(ca+".crt"), m.path(ca+".key"))
	must(m.t, err)
	block, rest := pem.Decode(text)
	c, err := x509.ParseCertificate(block.Bytes)
	must(m.t, err)
	c.NotBefore, c.NotAfter = time.Now().AddDate(-1, 0, 0), time.Now().Add(-time.Hour)
	block.Bytes, err = x509.CreateCertificate(rand.Reader, c, issuer.Leaf, c.PublicKey, issuer.PrivateKey)
	must(m.t, err)
	return append(pem.EncodeToMemory(block), rest...)
}

// expire ends the certificates in the PEM and kubeconfig files that match a pattern of the shell.
func (m *machine) expire(ca, pattern string) {
	embedded := regexp.MustCompile(`client-certificate-data: (\S+)`)
	for file := range strings.FieldsSeq(m.run("realpath " + pattern)) {
		text, err := os.ReadFile(m.path(file))
		must(m.t, err)
		found := embedded.FindStringSubmatch(string(text))
		if found == nil {
			m.write(file, string(m.expired(text, ca)))
			continue
		}
		old, err := base64.StdEncoding.DecodeString(found[1])
		must(m.t, err)
		m.write(file, strings.Replace(string(text), found[1], base64.StdEncoding.EncodeToString(m.expired(old, ca)), 1))
	}
}

const kubeadmPKI = "/etc/kubernetes/pki/"

// expireControlPlane ends all certificates that kubeadm issues for a year.
func (m *machine) expireControlPlane() {
	m.expire(kubeadmPKI+"ca", "/etc/kubernetes/{*admin,controller-manager,scheduler}.conf "+kubeadmPKI+"apiserver{,-kubelet-client}.crt")
	m.expire(kubeadmPKI+"front-proxy-ca", kubeadmPKI+"front-proxy-client.crt")
	m.expire(kubeadmPKI+"etcd/ca", kubeadmPKI+"{apiserver-etcd-client,etcd/{server,peer,healthcheck-client}}.crt")
}

// The cluster has run for a year, so only the kubelets have renewed their certificates.
func TestExpiredCertificates(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	s.addSchedulers()
	o := s.operator(s.mark())
	for _, n := range s.nodes {
		n.expireControlPlane()
	}
	// Unlike etcd and the API server, a scheduler loads its certificate only when it starts.
	for _, n := range s.nodes[:2] {
		old := n.await("pidof kube-scheduler")
		n.run("kill " + old)
		n.await("pidof kube-scheduler | grep -vw " + old)
	}
	s.cp1.wantExit(refused, "etcdkit node rejoin --yes", "kubeadm certs renew")
	o.follow()
}

// singleNode makes cp4 a cluster of its own, without a control-plane endpoint.
func singleNode(t *testing.T) (*machine, *operator) {
	bootNew(t, "cp4")
	m := &machine{t: t, name: "cp4"}
	must(t, os.CopyFS(m.path("/root/kubeadm"), os.DirFS("testdata/kubeadm")))
	m.run(`sed -i -E '/^(certificateKey|patches|controlPlaneEndpoint):/d' kubeadm/init.yaml
		kubeadm init --config kubeadm/init.yaml --skip-token-print; kubectl apply -f kubeadm/shop.yaml`)
	s := &site{t: t, cp1: m, nodes: []*machine{m}}
	return m, s.operator(s.mark())
}

// The machine has been off for a year, so not even its kubelet starts.
func TestExpiredCertificatesAfterAShutdown(t *testing.T) {
	beforeARelease(t)
	m, o := singleNode(t)
	m.expireControlPlane()
	m.expire(kubeadmPKI+"ca", "/var/lib/kubelet/pki/kubelet-client-current.pem")
	m.reboot()
	o.follow()
}

const (
	newKey = "openssl req -config /dev/null -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
	// ownCertificates gives a member two certificates with its name in their paths. The key of the CA is not beside them.
	ownCertificates = `mkdir /etc/etcd; cd /etc/etcd; cp /root/ca.crt .
		for side in '' PEER_; do
			file=$PWD/$side$(hostname); file=${file,,}
			` + newKey + ` -subj /CN=$(hostname) -keyout $file.key | openssl x509 -req -CA ca.crt -CAkey /root/ca.key -out $file.crt \
				-extfile <(echo subjectAltName=IP:127.0.0.1,IP:$(hostname -i); echo extendedKeyUsage=serverAuth,clientAuth)
			printf "ETCD_$side%s\n" CERT_FILE=$file.crt KEY_FILE=$file.key TRUSTED_CA_FILE=$PWD/ca.crt CLIENT_CERT_AUTH=true >>/etc/default/etcd
		done
		chown etcd: *; chmod 600 *`
)

func TestExpiredCertificatesOfAnOwnCA(t *testing.T) {
	beforeARelease(t)
	bootNew(t, "m1", "m2", "m3")
	members := []*machine{{t: t, name: "m1"}, {t: t, name: "m2"}, {t: t, name: "m3"}}
	members[0].run(newKey + " -x509 -days 3650 -subj /CN=own-ca -addext basicConstraints=critical,CA:TRUE -keyout ca.key -out ca.crt")
	members[0].await("scp ca.* m2:; scp ca.* m3:")
	for i, m := range members {
		m.write("/etc/default/etcd", strings.ReplaceAll(fmt.Sprintf(settingsOfEtcd, fmt.Sprintf("10.99.0.%d", 21+i)), "http:", "https:"))
		m.run(ownCertificates)
		m.run("install -d -m 700 -o etcd -g etcd /var/lib/etcd; systemctl enable --now --no-block etcd")
	}
	for _, m := range members {
		m.await("etcdkit put before saved")
	}
	o := newOperator(t, members...)
	for _, m := range members {
		m.expire("/root/ca", "/etc/etcd/*"+m.name+".crt")
	}
	members[2].reboot() // the other two keep their connections
	o.values["CA_KEY"], o.facts[thisnode.HasOtherMembers] = "/root/ca.key", true
	o.follow()
	t.Run("new address", func(t *testing.T) {
		var all []*machine
		for _, m := range members {
			all = append(all, &machine{t: t, name: m.name})
		}
		all[2].moveToSpareAddress()
		all[2].run("systemctl restart --no-block etcd")
		o := newOperator(t, all...)
		o.values["CA_KEY"] = "/root/ca.key"
		o.follow()
	})
	members[2].run("etcdkit get before", "saved")
}

// moveToSpareAddress gives the machine the address of cp5, which the load balancer knows.
func (m *machine) moveToSpareAddress() {
	m.run(`ip -4 addr flush dev eth0; ip addr add 10.99.0.15/24 dev eth0; ip route replace default via 10.99.0.1
		sed -i "s/.* $(hostname)$/10.99.0.15 $(hostname)/" /etc/hosts`)
}

// wantNoTraceOf checks that no setting of the control plane has an address, and that the API server is trusted at the new one.
func (m *machine) wantNoTraceOf(address string) {
	m.t.Helper()
	m.wantExit(1, "grep -rlwF "+address+" /etc/kubernetes")
	state := m.run("etcdkit member list; kubectl --server https://10.99.0.15:6443 get configmaps -A -o yaml", "https://10.99.0.15:2380")
	if strings.Contains(state, address) {
		m.t.Errorf("the member list or a ConfigMap still has %s", address)
	}
}

func TestNewAddressOfOneNode(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	s.addSchedulers()
	o := s.operator(s.mark())
	s.cp2.moveToSpareAddress()
	s.cp2.run("kill -KILL $(pidof etcd kube-apiserver); systemctl restart kubelet") // a reboot would restore the address
	o.follow()
	s.cp2.wantNoTraceOf("10.99.0.12")
	rig(t, "off", "cp1", "cp2", "cp3") // the next test needs the first state
}

// Without a control-plane endpoint, the address is in all kubeconfig files. It changes while etcd runs.
func TestNewAddressOfASingleNode(t *testing.T) {
	beforeARelease(t)
	m, o := singleNode(t)
	m.moveToSpareAddress()
	o.follow()
	m.wantNoTraceOf("10.99.0.14")
}
