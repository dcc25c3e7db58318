package health_test

import (
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// configure writes flags as the settings of a packaged etcd, so that this node is that of the member.
func (n *node) configure(flags string) {
	n.write("/etc/default/etcd", strings.Join(variables(flags), "\n"))
}

func TestClustersWithTheSameIDsAreSeparate(t *testing.T) {
	onNode(t, reference.Etcd37, func(n *node) {
		const both = " --endpoints 10.0.0.1:2379,10.0.0.2:2379"
		plain := func(i int) string {
			return fmt.Sprintf("--name=n%d --data-dir=/tmp/%[1]d --listen-client-urls=http://10.0.0.%[1]d:2379,http://10.0.0.%[1]d:3379"+
				" --advertise-client-urls=http://10.0.0.%[1]d:2379 --listen-peer-urls=http://10.0.0.%[1]d:2380", i)
		}
		var last *exec.Cmd
		for i := 1; i <= 2; i++ {
			last = n.etcd(plain(i) + " --initial-advertise-peer-urls=http://localhost:2380")
			n.await(0, fmt.Sprintf("put key %d --endpoints 10.0.0.%[1]d:2379", i))
		}
		for _, command := range []string{lenient, "put key both", "get key", "snapshot save /s.db", "defrag-all --all"} {
			n.await(2, command+both, "the same IDs", `10.0.0.2:2379 lists "n2"`)
		}
		n.await(2, lenient+both, " leader ", "!follower", "! ok ")
		n.want(0, "get key --print-value-only --endpoints 10.0.0.1:2379,10.0.0.1:3379", "1", "!both")
		n.await(0, lenient+" --endpoints 10.0.0.1:2379,10.0.0.1:3379", "HEALTHY: ", "1 of 1")

		const cluster = " --initial-cluster=n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380"
		n.configure(plain(1) + " --initial-advertise-peer-urls=http://10.0.0.1:2380" + cluster)
		n.await(0, lenient, "DEGRADED", "a cluster of its own", "http://10.0.0.2:2380")

		// These are the steps of reference/errors.md.
		n.want(0, "member update n1 --yes --peer-urls http://10.0.0.1:2380")
		n.await(0, lenient, "DEGRADED", "a cluster of its own", "another etcd with the same IDs", "!member update")
		n.kill(last)
		n.must(os.Rename("/tmp/2/member", "/tmp/old"))
		n.await(0, "member add n2 --peer-urls http://10.0.0.2:2380")
		n.etcd(plain(2) + " --initial-advertise-peer-urls=http://10.0.0.2:2380 --initial-cluster-state=existing" + cluster)
		n.await(0, "member promote n2 --wait")
		n.await(0, lenient+both, "HEALTHY: ", "2 of 2")
	})
}

func TestAMemberAdvertisesItsPeerPort(t *testing.T) {
	onNode(t, reference.Etcd37, func(n *node) {
		const flags = "--name=a --data-dir=/data --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://localhost:2380"
		n.configure(flags)
		n.etcd(flags)
		n.await(0, lenient, "DEGRADED", "advertises its peer URL http://localhost:2380 to clients")
	})
}

func TestAnAPIServerThatCannotUseEtcd(t *testing.T) {
	onNode(t, reference.Etcd37, func(n *node) {
		const pki, manifest, asRoot = "/etc/kubernetes/pki", "/etc/kubernetes/manifests/kube-apiserver.yaml", " --user root:pw"
		const flags = "--etcd-servers=https://127.0.0.1:2379 --etcd-cafile=" + pki + "/etcd/ca.crt --etcd-certfile=" + pki + "/api.crt --etcd-keyfile=" + pki + "/api.key"
		staticPods(pki, "/var/lib/etcd")(n)
		n.issue(pki+"/api.crt", pki+"/api.key", nil)
		n.write(manifest, pod("kube-apiserver", flags+" --etcd-servers-overrides=/events#https://127.0.0.1:4002"))
		n.await(0, lenient, "DEGRADED", "keeps events in a second etcd at https://127.0.0.1:4002")
		n.write(manifest, pod("kube-apiserver", flags))
		n.await(0, lenient+" --strict")

		n.want(0, "user add root:pw")
		n.want(5, "auth enable", "would lock the API server out", "etcdkit user add api.crt --no-password", "--force")
		n.want(5, "auth enable --endpoints https://localhost:2379 --cacert "+pki+"/etcd/ca.crt --cert "+pki+"/api.crt --key "+pki+"/api.key")
		n.want(0, "auth status", "false")
		n.want(0, "auth enable --force", "warning: etcd refuses the API server", "etcdkit user add api.crt --no-password")
		n.await(3, lenient, "UNHEALTHY", "the user api.crt of its certificate", "etcdkit user grant-role api.crt root")
		n.want(1, "snapshot save /s.db", "no user has the common name")
		for _, command := range []string{"user list", "auth disable", "user get root", "user add alice:pw", "get key"} {
			n.want(1, command, "no user has the common name", "You are locked out", "!etcdkit user")
		}
		n.want(3, lenient, "/CN=root", "user passwd root")

		n.want(0, "user add api.crt --no-password"+asRoot)
		n.await(3, lenient, "lacks a role")
		n.want(0, "user grant-role api.crt root"+asRoot)
		n.want(1, "user get alice"+asRoot, "list the users", "!common name")
		n.await(0, lenient+asRoot, "!refuses")
		n.want(0, "auth disable"+asRoot)
		n.want(0, "auth enable", "!refuses")

		n.want(0, "auth disable"+asRoot)
		n.want(0, "user revoke-role api.crt root")
		n.want(0, "role add api")
		n.want(0, "user grant-role api.crt api")
		n.want(0, "role grant-permission api read /registry/ --prefix")
		n.want(5, "auth enable", "may not read and write", "etcdkit user grant-role api.crt root", "!user add")
		n.want(0, "role grant-permission api readwrite /registry/ --prefix")
		n.want(0, "auth enable", "!refuses")

		n.want(0, "auth disable"+asRoot)
		n.write(manifest, pod("kube-apiserver", "--etcd-servers=https://127.0.0.1:2379"))
		n.want(5, "auth enable", "no user name")
		n.write(manifest, pod("kube-apiserver", "--etcd-servers=https://127.0.0.1:4002")) // another etcd
		n.want(0, "auth enable")
	})
}

// After the fault, the test takes the steps of maintenance.md.
func TestLongThePeersChangeFromHTTPToHTTPS(t *testing.T) {
	need.SecondTier(t)
	onNode(t, reference.Etcd37, func(n *node) {
		n.issue("/good.crt", "/good.key", nil)
		servers := map[int]*exec.Cmd{}
		restart := func(i int, scheme string) {
			if servers[i] != nil {
				n.kill(servers[i])
			}
			flags := member(i, "/good")
			for host := 1; host <= 3; host++ {
				flags = strings.ReplaceAll(flags, fmt.Sprintf("https://10.0.0.%d:2380", host), fmt.Sprintf("%s://10.0.0.%d:2380", scheme, host))
			}
			if i == 1 {
				n.configure(flags)
			}
			servers[i] = n.etcd(flags)
		}
		restartAll := func(scheme string) {
			for i, server := range servers {
				n.kill(server)
				delete(servers, i)
			}
			for i := 1; i <= 3; i++ {
				restart(i, scheme)
			}
		}
		restartAll("http")
		n.await(0, impatient, "HEALTHY: ", "3 of 3")
		restartAll("https")
		n.await(4, impatient, "its member list has http://10.0.0.1:2380, http://10.0.0.2:2380, http://10.0.0.3:2380", "!other members first", "!waits for")

		restartAll("http")
		n.await(0, impatient, "HEALTHY: ", "3 of 3")
		restart(1, "https")
		n.await(0, impatient, "DEGRADED", "with https, but the member list has http://10.0.0.1:2380", "--peer-urls https://10.0.0.1:2380")
		n.kill(servers[3]) // otherwise n2 could join through it
		delete(servers, 3)
		restart(2, "https")
		restart(3, "https")
		n.await(3, impatient, "quorum is lost", "etcd runs on n2 and n3", "that the member list has", "!--peer-urls", "!resume")

		restartAll("http")
		n.await(0, impatient, "HEALTHY: ", "3 of 3")
		for i := 1; i <= 3; i++ {
			n.await(0, fmt.Sprintf("member update n%d --yes --peer-urls https://10.0.0.%[1]d:2380", i))
			restart(i, "https")
			n.await(0, impatient+" --strict", "3 of 3")
		}
	})
}

// Here, a connection comes from the address to which it goes. So a certificate for only its member's address lacks the source.
func TestLongAPeerConnectsFromAnotherAddress(t *testing.T) {
	need.SecondTier(t)
	for _, server := range []reference.Program{reference.Etcd35, reference.Etcd37} {
		t.Run(server.Version(), func(t *testing.T) {
			onNode(t, server, func(n *node) {
				n.issue("/good.crt", "/good.key", nil)
				for i := 1; i <= 3; i++ {
					pair := fmt.Sprint("/peer", i)
					n.issue(pair+".crt", pair+".key", func(c *x509.Certificate) {
						c.IPAddresses = []net.IP{{10, 0, 0, byte(i)}}
						c.DNSNames = nil
					})
					flags := member(i, pair) + " --log-outputs=" + pair + ".log"
					if i == 1 {
						n.configure(flags)
					}
					n.etcd(flags)
				}
				n.await(4, impatient, "a peer certificate lacks an address", "not 10.0.0.1", "although its peers answer", "!other members first")
			})
		})
	}
}

func TestAllMembersHaveOneName(t *testing.T) {
	onNode(t, reference.Etcd37, func(n *node) {
		n.issue("/good.crt", "/good.key", nil)
		flags := strings.NewReplacer("n2=", "n1=", "n3=", "n1=").Replace(member(1, "/good")) + " --log-outputs=/etcd.log"
		n.configure(flags)
		_ = n.etcd(flags).Wait()
		n.want(4, lenient, "has the name n1 3 times", "a name of its own", "!does not fit the name")
	})
}
