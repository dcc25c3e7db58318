package health_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

const withCerts = " --cacert /ca.crt --cert /good.crt --key /good.key"

// The first node of kubeadm names only itself in --initial-cluster. Without its data, it begins a cluster with the same ID.
func TestLongAReplacementStartsItsOwnCluster(t *testing.T) {
	need.SecondTier(t)
	onNode(t, reference.Etcd37, func(n *node) {
		const alone, atSecond = " --strict-reconfig-check=false --initial-cluster=n1=https://10.0.0.1:2380", withCerts + " --endpoints https://10.0.0.2:2379"
		n.issue("/good.crt", "/good.key", nil)
		first := n.etcd(member(1, "/good") + alone)
		n.await(0, "member add n2 --learner --peer-urls https://10.0.0.2:2380 --endpoints https://10.0.0.1:2379"+withCerts)
		n.etcd(member(2, "/good") + alone + ",n2=https://10.0.0.2:2380 --initial-cluster-state=existing")
		n.await(0, "member promote n2 --wait --endpoints https://10.0.0.1:2379"+withCerts)
		n.await(0, "member remove n1 --yes"+atSecond)
		n.kill(first)
		n.must(os.RemoveAll("/tmp/1"))

		n.write("/etc/default/etcd", "ETCD_NAME=n1\nETCD_LISTEN_CLIENT_URLS=https://10.0.0.1:2379\nETCD_INITIAL_ADVERTISE_PEER_URLS=https://10.0.0.1:2380\n"+
			"ETCD_TRUSTED_CA_FILE=/ca.crt\nETCD_CLIENT_CERT_AUTH=true\nETCD_CERT_FILE=/good.crt\nETCD_KEY_FILE=/good.key\n"+
			"ETCD_PEER_TRUSTED_CA_FILE=/ca.crt\nETCD_PEER_CERT_FILE=/good.crt\nETCD_PEER_KEY_FILE=/good.key\n")
		first = n.etcd(member(1, "/good") + alone)
		const onFirst = impatient + " --discover default"
		n.await(0, onFirst, "HEALTHY: ", "1 of 1")
		// Here, all addresses belong to one host, so the connections of n2 do not come from its own.
		call, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IP{10, 0, 0, 2}}}).Dial("tcp", "10.0.0.1:2380")
		n.must(err)
		defer call.Close()
		n.want(0, onFirst, "HEALTHY: ") // n2 does not list this node

		n.await(0, "member add n1 --learner --peer-urls https://10.0.0.1:2380"+atSecond)
		n.await(3, impatient+atSecond, "ANOTHER CLUSTER answers at https://10.0.0.1:2380", "the same ID", "!never started")
		n.await(3, impatient+atSecond+" --resolve 10.0.0.1:2380=127.0.0.1:1", "ANOTHER CLUSTER answers at https://10.0.0.1:2379")
		call, err = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IP{10, 0, 0, 2}}}).Dial("tcp", "10.0.0.1:2380")
		n.must(err)
		defer call.Close()
		n.await(3, onFirst, "this etcd is alone, but ANOTHER CLUSTER at https://10.0.0.2:2380 still lists this node",
			"its revision is 1, and this node's is 1", "next: if the cluster of n2 has the right data: - save the cluster of n1")

		n.kill(first)
		n.must(os.RemoveAll("/tmp/1"))
		n.etcd(member(1, "/good") + alone + ",n2=https://10.0.0.2:2380 --initial-cluster-state=existing")
		n.want(0, impatient+atSecond+" --wait 1m", "HEALTHY: ", "!ANOTHER")
	})
}

func TestLongAWaitingMemberNamesItsPeers(t *testing.T) {
	need.SecondTier(t)
	for _, server := range []reference.Program{reference.Etcd35, reference.Etcd37} {
		t.Run(server.Version(), func(t *testing.T) {
			onNode(t, server, func(n *node) {
				const check = impatient + " --command-timeout 1s --endpoints 127.0.0.1:2379"
				flags := func(i, host int) string {
					return fmt.Sprintf("--name=n%d --data-dir=/tmp/%[1]d --listen-client-urls=http://127.0.0.%[1]d:2379 --advertise-client-urls=http://127.0.0.%[1]d:2379"+
						" --listen-peer-urls=http://10.0.0.%d:2380 --initial-advertise-peer-urls=http://10.0.0.%[2]d:2380", i, host) + strings.ReplaceAll(three, "https", "http")
				}
				first := n.etcd(flags(1, 1))
				n.await(4, check, "waits for its peers", "no answer at http://10.0.0.2:2380, http://10.0.0.3:2380", "!moved")
				second := n.etcd(flags(2, 2) + " --initial-cluster-token=other")
				n.await(4, check, "no answer at http://10.0.0.3:2380; ANOTHER CLUSTER answers at http://10.0.0.2:2380")
				n.kill(second)
				n.must(first.Process.Signal(syscall.SIGSTOP))
				n.want(4, check, "!waits for its peers")
				n.kill(first)
				n.etcd(flags(1, 4))
				n.await(4, check, "it listens at http://10.0.0.4:2380", "if the members have moved")
			})
		})
	}
}

func TestLongAStoppedPodBehindAServiceDegrades(t *testing.T) {
	need.SecondTier(t)
	onNode(t, reference.Etcd37, func(n *node) {
		const check = atFirst + " --resolve localhost:9=10.0.0.1:2379"
		n.issue("/good.crt", "/good.key", nil)
		pod := func(i int) string {
			return member(i, "/good") + fmt.Sprintf(" --advertise-client-urls=https://localhost:9,https://10.0.0.%d:2379", i)
		}
		n.etcd(pod(1))
		n.etcd(pod(2))
		third := n.etcd(pod(3))
		n.want(0, check+" --wait 1m", "HEALTHY: ", "3 of 3")
		n.kill(third)
		for _, more := range []string{"", " --endpoints https://10.0.0.3:2379", " --endpoints https://10.0.0.3:2379,https://localhost:9"} {
			n.await(0, check+more, "DEGRADED", "n3: no answer at https://10.0.0.3:2379", "start etcd")
		}
	})
}

// At the usual ports, the peer port of the last member adds who is missing.
func TestLongALostQuorumBehindAPasswordGetsTheUsualSteps(t *testing.T) {
	need.SecondTier(t)
	onNode(t, reference.Etcd37, func(n *node) {
		var servers []*exec.Cmd
		for i := 1; i <= 3; i++ {
			servers = append(servers, n.etcd(fmt.Sprintf("--name=n%d --data-dir=/tmp/%[1]d --bcrypt-cost=4 --listen-client-urls=http://10.0.0.%[1]d:2379 --advertise-client-urls=http://10.0.0.%[1]d:2379"+
				" --listen-peer-urls=http://10.0.0.%[1]d:2380 --initial-advertise-peer-urls=http://10.0.0.%[1]d:2380", i)+strings.ReplaceAll(three, "https", "http")))
		}
		const all = " --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379"
		n.await(0, "user add root:pw"+all)
		n.want(0, "auth enable --yes"+all)
		n.kill(servers[1])
		n.kill(servers[2])
		n.await(3, impatient+all+" --user root:pw", "UNHEALTHY: quorum is lost", "etcd runs on 1 of 3 voters", "next: on n2, n3, start etcd", "!--endpoints is correct")
	})
}
