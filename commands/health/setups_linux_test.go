package health_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

const (
	briefCheck   = "health --sample 1ms --max-latency 1m"
	allEndpoints = " --endpoints http://10.0.0.1:2379,http://10.0.0.2:2379,http://10.0.0.3:2379"
)

// memberWithoutTLS returns the flags of a member without TLS, and without its cluster.
func memberWithoutTLS(i int) string {
	return fmt.Sprintf("--name=n%d --data-dir=/tmp/%[1]d --bcrypt-cost=4 --listen-client-urls=http://10.0.0.%[1]d:2379 --advertise-client-urls=http://10.0.0.%[1]d:2379"+
		" --listen-peer-urls=http://10.0.0.%[1]d:2380 --initial-advertise-peer-urls=http://10.0.0.%[1]d:2380", i)
}

// The login takes longer than a connection may, and than health waits before it connects again.
func TestLongASlowLoginIsSentOnce(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	endpoint := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0]
	etcdtest.EnableAuth(t, etcdtest.Client(t, endpoint), "pw")
	var canceled atomic.Int32
	slow := faultproxy.StartGRPC(t, endpoint, faultproxy.GRPCHooks{Before: func(ctx context.Context, call faultproxy.Call) error {
		if strings.HasSuffix(call.Method, "/Authenticate") && sleep.For(ctx, 5*time.Second) != nil {
			canceled.Add(1)
		}
		return ctx.Err()
	}})
	code, out, errs := clitest.Kit(t, strings.Fields(briefCheck+" --user root:pw --dial-timeout 1s --command-timeout 20s --endpoints "+slow)...)
	if code != 0 || canceled.Load() > 0 {
		t.Errorf("exit code %d, and %d canceled logins:\n%s%s", code, canceled.Load(), out, errs)
	}
}

func TestCommandsOnANodeHaveTheLoginOfItsBackups(t *testing.T) {
	onNode(t, reference.Etcd37, func(n *node) {
		n.write("/etc/default/etcd", strings.Join(variables(memberWithoutTLS(1)), "\n"))
		n.etcd(memberWithoutTLS(1))
		n.await(0, "user add root:pw")
		n.want(0, "auth enable --yes")
		n.write("/pw", "pw")
		n.write("/c.yaml", "contexts: {job: {endpoints: 'http://10.0.0.1:2379', user: root, password-file: /pw}}\nrepositories: {main: {url: /backups/, context: job}}")
		n.want(0, briefCheck+" --config /c.yaml", "HEALTHY: ")
		n.want(0, "user list --config /c.yaml", "root")
		n.want(1, "user list --config /c.yaml --endpoints 10.0.0.1:2379", "add --context job")
		n.want(4, briefCheck+" --config /c.yaml --endpoints 10.0.0.1:2379", "add --context job")
	})
}

func TestAllMembersAsEndpointsShowASplit(t *testing.T) {
	onNode(t, reference.Etcd37, func(n *node) {
		cluster := strings.ReplaceAll(three, "https", "http")
		first := n.etcd(memberWithoutTLS(1) + cluster)
		n.etcd(memberWithoutTLS(2) + cluster)
		n.etcd(memberWithoutTLS(3) + cluster)
		n.await(0, briefCheck+allEndpoints, "HEALTHY: ")
		n.kill(first)
		n.must(os.RemoveAll("/tmp/1"))
		n.etcd(memberWithoutTLS(1))
		n.await(3, briefCheck+allEndpoints, "n1: ANOTHER CLUSTER answers at http://10.0.0.1:2380")
		n.await(3, briefCheck+allEndpoints+" --only-endpoints", "ANOTHER CLUSTER")
		n.want(2, "defrag-all --yes"+allEndpoints, "more than one cluster")

		n.write("/etc/default/etcd", strings.Join(variables(memberWithoutTLS(1)), "\n"))
		n.await(3, briefCheck+allEndpoints, "ANOTHER CLUSTER answers at http://10.0.0.2:2379")
	})
}

func TestDeletedCertificatesAreNoWrongUsage(t *testing.T) {
	onNode(t, reference.Etcd37, func(n *node) {
		const pki = "/etc/kubernetes/pki/etcd/"
		const files = " --endpoints https://10.0.0.1:2379 --cacert " + pki + "ca.crt --cert " + pki + "client.crt --key " + pki + "client.key"
		flags := urls(2379) + " --data-dir=/tmp/1" + tlsFlags(pki+"ca.crt", pki+"server", pki+"server")
		n.certificates(pki+"ca.crt", pki+"server", pki+"client")
		n.write("/etc/kubernetes/manifests/etcd.yaml", pod("etcd", flags))
		n.etcd(flags)
		n.await(0, "put a 1"+files)
		n.must(os.Remove(pki + "client.key"))
		n.want(4, briefCheck+files, "client.key: no such file")
		n.must(os.RemoveAll(pki))
		for _, selection := range []string{files, " --discover kubeadm"} {
			n.want(4, briefCheck+selection, "ca.crt, which the flags of etcd name, is missing; do not restart etcd")
			n.want(2, "get a"+selection, "ca.crt")
		}
	})
}
