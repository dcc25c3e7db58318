package health_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// problemsIn returns the verdict and the problems of a report, without those that depend on the load of the machine.
func problemsIn(t *testing.T, report string) string {
	t.Helper()
	var r struct {
		Verdict  string
		Problems []struct{ Severity, Member, Check, Code string }
	}
	if err := json.Unmarshal([]byte(report), &r); err != nil {
		t.Fatalf("%v: %s", err, report)
	}
	found := r.Verdict
	for _, p := range r.Problems {
		if p.Check != "metrics" && p.Check != "reads" {
			found += fmt.Sprintf(", %s %s %s", p.Severity, p.Member, p.Code)
		}
	}
	return found
}

const plainMember = "--name=n1 --data-dir=/var/lib/etcd --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379" +
	" --listen-peer-urls=http://127.0.0.1:2380 --initial-advertise-peer-urls=http://127.0.0.1:2380"

const etcdManifest = "/etc/kubernetes/manifests/etcd.yaml"

// plainPod starts etcd as its manifest says.
func (n *node) plainPod(flags string) *exec.Cmd {
	n.write(etcdManifest, "metadata: {name: etcd}\n"+pod("etcd", flags))
	server := n.etcd(flags)
	n.await(0, lenient, "1 of 1")
	return server
}

func TestHealthAndTopGiveTheSameProblems(t *testing.T) {
	onNode(t, reference.Etcd37, func(n *node) {
		server := n.plainPod(plainMember)
		n.write("/etc/etcdkit/config.yaml", "repositories: {main: {url: /backups/}}\n")
		for range 3 {
			n.want(0, "put key value")
		}
		n.want(0, "snapshot save @main")
		n.kill(server)
		n.must(os.RemoveAll("/var/lib/etcd"))
		n.plainPod(plainMember)
		n.write(etcdManifest+".bak", n.read(etcdManifest))
		n.write(etcdManifest, n.read(etcdManifest)+"    - --unsafe-no-fsync\n")

		const want = "degraded, warning n1 second-manifest, warning  data-lost, info n1 no-fsync"
		for _, line := range []string{"health -o json --command-timeout 1m", "top -o json --count 1 --command-timeout 1m"} {
			if _, out, errs := n.etcdkit(line); problemsIn(t, out) != want {
				t.Errorf("%s: got %q, want %q\n%s%s", line, problemsIn(t, out), want, out, errs)
			}
		}
		n.await(0, lenient+" --wait 1ms --strict", "HEALTHY", "!.bak")
	})
}

func TestWhatShouldRunIsComparedWithWhatRuns(t *testing.T) {
	onNode(t, reference.Etcd37, func(n *node) {
		const quiet = "!warning"
		age := func() {
			for _, name := range []string{etcdManifest, filepath.Dir(etcdManifest)} {
				n.must(os.Chtimes(name, time.Time{}, time.Now().Add(-time.Hour)))
			}
		}
		n.write("/etc/kubernetes/manifests/kube-apiserver.yaml", pod("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379"))
		server := n.plainPod(plainMember + " --initial-cluster-token=a")
		n.write(etcdManifest, pod("etcd", plainMember+" --initial-cluster-token=$(TOKEN)"))
		age()
		n.await(0, lenient, quiet)
		n.write(etcdManifest, pod("etcd", plainMember+" --initial-cluster-token=hunter2 --quota-backend-bytes=9"))
		n.await(0, lenient, quiet) // the kubelet still has time
		age()
		n.want(0, lenient, "these flags differ: --initial-cluster-token, --quota-backend-bytes", "!hunter2")
		n.write(etcdManifest, pod("etcd", plainMember))

		logAt := func(at time.Time) {
			n.write("/var/log/pods/kube-system_kube-apiserver-n1_0a/kube-apiserver/0.log", at.UTC().Format(time.RFC3339Nano)+` stderr F E0102 cacher.go:1] `+
				`failed to list *core.Secret: unable to transform key "/registry/secrets/a/b": no matching key was found for the provided AES transformer`+"\n")
		}
		logAt(time.Now().Add(time.Minute))
		n.want(0, lenient, "cannot decrypt Secrets", "etcdkit secrets scan")
		logAt(time.Now().Add(-time.Hour))
		n.await(0, lenient, quiet)

		n.write("/etc/systemd/system/kubelet.service", "[Service]\nExecStart=/usr/bin/kubelet\n")
		n.must(os.MkdirAll("/run/systemd/system", 0o755))
		n.write("/var/lib/kubelet/config.yaml", "containerRuntimeEndpoint: unix:///run/containerd.sock\n")
		n.want(0, lenient, "no container runtime", "systemctl start containerd")
		n.kill(server)
		n.want(4, lenient, "refused; the kubelet has no container runtime", "systemctl start containerd")
		socket, err := net.Listen("unix", "/run/containerd.sock")
		n.must(err)
		defer socket.Close()
		n.want(4, lenient, "etcd is stopped", "!container runtime")
	})
}

func TestOnlyARestoreMakesAnOldAPIServerAProblem(t *testing.T) {
	onNode(t, reference.Etcd37, func(n *node) {
		n.must(os.Symlink("etcd", "/bin/kube-apiserver")) // any process of that name will do
		api := exec.Command("/bin/kube-apiserver", "--data-dir=/api", "--listen-client-urls=http://127.0.0.1:1", "--advertise-client-urls=http://127.0.0.1:1", "--listen-peer-urls=http://127.0.0.1:2")
		n.must(os.Symlink("etcd", "/bin/kube-scheduler"))
		n.write("/etc/kubernetes/manifests/kube-scheduler.yaml", pod("kube-scheduler", "--leader-elect=false"))
		scheduler := exec.Command("/bin/kube-scheduler", "--data-dir=/scheduler", "--listen-client-urls=http://127.0.0.1:3", "--advertise-client-urls=http://127.0.0.1:3", "--listen-peer-urls=http://127.0.0.1:4")
		n.must(scheduler.Start())
		n.must(api.Start())
		server := n.plainPod(plainMember)
		n.want(0, "snapshot save /s.db")
		etcdtest.Until(t, "a later time than the start", func(context.Context) bool {
			started, _ := machine.ProcessOf(machine.Local, api.Process.Pid).Start()
			return time.Since(started) > time.Second
		})
		restart := func(restore bool) {
			n.kill(server)
			n.must(os.RemoveAll("/var/lib/etcd"))
			if restore {
				n.want(0, "snapshot restore /s.db --data-dir /var/lib/etcd --name n1 --initial-cluster n1=http://127.0.0.1:2380 --initial-advertise-peer-urls http://127.0.0.1:2380")
			}
			server = n.plainPod(plainMember)
		}
		restart(false)
		n.want(0, lenient, "!before the restore")
		restart(true)
		n.want(0, lenient, "DEGRADED", "the API server has run since before the restore")
		n.kill(api)
		n.want(0, lenient, "DEGRADED", "the scheduler has run since before the restore")
		n.kill(scheduler)
		n.want(0, lenient, "!before the restore")
	})
}

// dropConnections makes a port drop all new connections, as a firewall does: its queue is full, and nobody empties it.
func (n *node) dropConnections(port int) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	n.must(err)
	n.must(syscall.Bind(fd, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{10, 0, 0, 1}}))
	n.must(syscall.Listen(fd, 0))
	first, err := net.Dial("tcp", fmt.Sprint("10.0.0.1:", port))
	n.must(err)
	n.t.Cleanup(func() { _ = first.Close() })
}

func TestAClosedPeerPortCountsOnlyOnANode(t *testing.T) {
	onNode(t, reference.Etcd37, func(n *node) {
		n.plainPod(plainMember + " --initial-advertise-peer-urls=http://10.0.0.1:2390")
		n.want(0, lenient, "!a firewall seems") // the port refuses connections
		n.dropConnections(2390)
		n.want(0, lenient, "DEGRADED", "a firewall seems to block its peer URL http://10.0.0.1:2390", "allow TCP port 2390")
		n.await(0, lenient+" --discover none --endpoints 127.0.0.1:2379", "HEALTHY: ", "!firewall")
	})
}

// The finding is a real timeout of the large request, between small ones that succeed.
func TestLongLargeAnswersThatGetLost(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	member := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Members[0]
	path := faultproxy.NewTCP(t, strings.TrimPrefix(member.Endpoint, "http://"))
	path.Set(faultproxy.Faults{ToClient: faultproxy.Flow{StallAfter: 4000}})
	const line = "health --sample 1ms --reads 1 --max-latency 1m --command-timeout 5s --endpoints "
	if _, out, _ := clitest.Kit(t, strings.Fields(line+path.Addr())...); !hasAll(out, []string{"DEGRADED", "MTU"}) {
		t.Errorf("no warning of the MTU:\n%s", out)
	}
	if _, out, _ := clitest.Kit(t, strings.Fields(line+member.Endpoint+" --metrics-urls http://"+path.Addr())...); !hasAll(out, []string{"1 of 1", "not checked", "!MTU"}) {
		t.Errorf("a separate port of the metrics counts:\n%s", out)
	}
}

func TestAQuotaThatFillsASecondTime(t *testing.T) {
	t.Parallel()
	p := patientOf(t, etcdtest.ServerOptions{Flags: smallQuota()})
	for range 2 {
		p.fill(2)
		p.finds("--sample 1ms --command-timeout 1m", "NOSPACE is active", "the history", "--auto-compaction-retention", "!live keys fill")
		p.run(0, "etcdkit alarm recover --yes", "--auto-compaction-retention")
	}
}

func TestAFloodOfObjectsLeadsToItsWriter(t *testing.T) {
	t.Parallel()
	p := patientOf(t, etcdtest.ServerOptions{Flags: smallQuota()})
	for i := 0; ; i++ {
		_, err := p.client.Put(clitest.Bounded(t), fmt.Sprint("/registry/configmaps/shop/report-", i), strings.Repeat("x", 20_000))
		if etcd.Is(err, rpctypes.ErrNoSpace) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	steps := []string{"etcdkit kube du --by manager", "deleting a namespace or scaling does not"}
	p.finds("--sample 1ms --command-timeout 1m", append(steps, "live keys fill the quota")...)
}
