package health_test

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// lenient is a health check that a busy machine passes.
const lenient = "health --sample 1ms --max-latency 1m --max-fsync 1m --max-commit 1m"

// impatient is a check of the second tier, where members may stay silent until the timeout.
const impatient = "health --sample 1ms --max-latency 1m --command-timeout 3s"

// urls returns the flags of a member at 10.0.0.1 that also listens on loopback.
func urls(port int) string {
	return fmt.Sprintf(" --name=n1 --listen-client-urls=https://127.0.0.1:%[1]d,https://10.0.0.1:%[1]d --advertise-client-urls=https://10.0.0.1:%[1]d"+
		" --listen-peer-urls=https://10.0.0.1:2380 --initial-advertise-peer-urls=https://10.0.0.1:2380", port)
}

// pod returns the manifest of a static pod.
func pod(program, flags string) string {
	return "spec:\n  containers:\n  - name: " + program + "\n    command:\n    - " + strings.Join(strings.Fields(program+" "+flags), "\n    - ") + "\n"
}

// variables returns flags as the variables of etcd.
func variables(flags string) (all []string) {
	for flag := range strings.FieldsSeq(flags) {
		name, value, _ := strings.Cut(strings.TrimPrefix(flag, "--"), "=")
		all = append(all, "ETCD_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))+"="+value)
	}
	return all
}

// configFile returns flags as the YAML file of etcd.
func configFile(flags, ca, server, peer string) string {
	text := ""
	for flag := range strings.FieldsSeq(flags) {
		text += strings.Replace(strings.TrimPrefix(flag, "--"), "=", ": ", 1) + "\n"
	}
	for section, pair := range map[string]string{"client": server, "peer": peer} {
		text += fmt.Sprintf("%s-transport-security: {cert-file: %[2]s.crt, key-file: %[2]s.key, trusted-ca-file: %s, client-cert-auth: true}\n", section, pair, ca)
	}
	return text
}

const identityFirst = `{"kind":"EncryptionConfiguration","apiVersion":"apiserver.config.k8s.io/v1","resources":[{"resources":["secrets"],"providers":[{"identity":{}}]}]}`

func staticPods(certs, dataDir string) func(*node) {
	return func(n *node) {
		n.certificates(certs+"/etcd/ca.crt", certs+"/etcd/server", certs+"/etcd/peer", certs+"/etcd/healthcheck-client")
		flags := urls(2379) + " --data-dir=" + dataDir + " --listen-metrics-urls=http://127.0.0.1:2381" + tlsFlags(certs+"/etcd/ca.crt", certs+"/etcd/server", certs+"/etcd/peer")
		n.write("/etc/kubernetes/manifests/etcd.yaml", pod("etcd", flags))
		n.write("/etc/kubernetes/manifests/kube-apiserver.yaml", pod("kube-apiserver", "--etcd-servers=https://127.0.0.1:2379"))
		n.etcd(flags)
	}
}

// rancher starts the first server of k3s or RKE2.
func rancher(program, more string) func(*node) {
	return func(n *node) {
		server := "/var/lib/rancher/" + program + "/server"
		certs := server + "/tls/etcd/"
		n.certificates(certs+"server-ca.crt", certs+"server-client", certs+"peer-server-client", certs+"client")
		n.write(server+"/cred/encryption-config.json", identityFirst)
		n.write(server+"/db/etcd/config", configFile(urls(2379)+more+" --data-dir="+server+"/db/etcd --listen-client-http-urls=https://127.0.0.1:2382 --listen-metrics-urls=http://127.0.0.1:2381",
			certs+"server-ca.crt", certs+"server-client", certs+"peer-server-client"))
		n.etcd("--config-file=" + server + "/db/etcd/config")
	}
}

const alone = " --initial-cluster=n1=https://10.0.0.1:2380"

// k0s starts a controller. Only the first one has 127.0.0.1 to itself, as every node would.
func k0s(n *node, i int, more string) *exec.Cmd {
	const pki = "/var/lib/k0s/pki"
	dir := "/var/lib/k0s/etcd"
	if i == 1 {
		n.certificates(pki+"/etcd/ca.crt", pki+"/etcd/server", pki+"/etcd/peer", pki+"/apiserver-etcd-client")
	} else {
		dir = fmt.Sprint("/other/", i)
	}
	return n.etcd(fmt.Sprintf("--name=n%[1]d --data-dir=%[2]s --listen-client-urls=https://127.0.0.%[1]d:2379 --advertise-client-urls=https://127.0.0.1:2379"+
		" --listen-peer-urls=https://10.0.0.%[1]d:2380 --initial-advertise-peer-urls=https://10.0.0.%[1]d:2380", i, dir) + more + tlsFlags(pki+"/etcd/ca.crt", pki+"/etcd/server", pki+"/etcd/peer"))
}

// Each distribution gets a real etcd with its flags, ports and files. The commands get no settings.
func TestEachDistributionWorksWithoutSettings(t *testing.T) {
	for name, tc := range map[string]struct {
		start   func(*node)
		prefix  string // of Kubernetes, if not /registry
		encrypt string // in the advice of the scan
		replace string // in the steps that replace a member
		restore string // the data directory, and a step of a restore to it
		second  string // endpoint of the cluster for events
	}{
		"kubeadm":  {start: staticPods("/etc/kubernetes/pki", "/var/lib/etcd"), encrypt: "--encryption-provider-config", restore: "/var/lib/etcd: etcdkit node restore /backups/"},
		"minikube": {start: staticPods("/var/lib/minikube/certs", "/var/lib/minikube/etcd")},
		"k3s":      {start: rancher("k3s", alone), encrypt: "k3s secrets-encrypt enable", replace: "second, empty cluster", restore: "/var/lib/rancher/k3s/server/db/etcd: --cluster-reset --etcd-s3=false"},
		"rke2":     {start: rancher("rke2", alone), encrypt: "rke2 secrets-encrypt enable", replace: "rke2-killall.sh"},
		"k0s":      {start: func(n *node) { k0s(n, 1, "") }, replace: "k0s etcd leave", restore: "/var/lib/k0s/etcd: k0s start"},
		"kubespray": {second: "https://127.0.0.1:2383", start: func(n *node) {
			const ssl = "/etc/ssl/etcd/ssl/"
			n.certificates(ssl+"ca.pem", ssl+"member-n1")
			n.issue(ssl+"admin-n1.pem", ssl+"admin-n1-key.pem", nil)
			environ := variables(urls(2379) + " --data-dir=/var/lib/etcd" + tlsFlags(ssl+"ca.pem", ssl+"member-n1", ssl+"member-n1"))
			n.write("/etc/etcd.env", strings.Join(environ, "\n")+"\nETCDCTL_ENDPOINTS=https://127.0.0.1:2379\nETCDCTL_CACERT="+ssl+"ca.pem\nETCDCTL_CERT="+ssl+"admin-n1.pem\nETCDCTL_KEY="+ssl+"admin-n1-key.pem\n")
			n.write("/etc/etcd-events.env", strings.Join(variables(urls(2383)), "\n"))
			n.write("/etc/kubernetes/manifests/kube-apiserver.yaml", pod("kube-apiserver", "--etcd-servers=https://10.0.0.3:2379,https://10.0.0.1:2379"))
			n.etcd("", environ...)
		}},
		"kops": {encrypt: "kops create secret encryptionconfig", replace: "kops delete instance", second: "https://127.0.0.1:4002", start: func(n *node) {
			const dir = "/srv/kubernetes/kube-apiserver/"
			n.certificates(dir+"etcd-ca.crt", dir+"etcd-client", "/mnt/main/pki/server")
			n.write("/etc/kubernetes/manifests/kube-apiserver.manifest", pod("kube-apiserver", "--etcd-servers=https://127.0.0.1:4001 --etcd-servers-overrides=/events#https://127.0.0.1:4002"))
			n.etcd("", variables(urls(4001)+" --data-dir=/mnt/main/data/token"+tlsFlags(dir+"etcd-ca.crt", "/mnt/main/pki/server", "/mnt/main/pki/server"))...)
			events, err := net.Listen("tcp", "127.0.0.1:4002") // the API server needs its second etcd, too
			n.must(err)
			n.t.Cleanup(func() { _ = events.Close() })
		}},
		"openshift": {prefix: "/kubernetes.io", encrypt: "oc patch apiserver", replace: "oc get machines", restore: "/var/lib/etcd: cluster-restore.sh", start: func(n *node) {
			const dir = "/etc/kubernetes/static-pod-resources/etcd-certs/"
			ca, pair := dir+"configmaps/etcd-all-bundles/server-ca-bundle.crt", dir+"secrets/etcd-all-certs/etcd-"
			n.certificates(ca, pair+"serving-n1", pair+"peer-n1")
			n.etcd(urls(2379) + " --data-dir=/var/lib/etcd --listen-client-http-urls=https://0.0.0.0:2381 --listen-metrics-urls=https://0.0.0.0:9978" + tlsFlags(ca, pair+"serving-n1", pair+"peer-n1"))
		}},
		"talos": {encrypt: "talosctl", replace: "talosctl -n OTHER etcd remove-member", start: func(n *node) {
			const dir = "/system/secrets/etcd/"
			n.certificates(dir+"ca.crt", dir+"server", dir+"peer", dir+"admin")
			n.write("/system/secrets/kubernetes/kube-apiserver/encryptionconfig.yaml", identityFirst)
			n.etcd(urls(2379) + " --data-dir=/var/lib/etcd --listen-client-http-urls=https://0.0.0.0:2383" + tlsFlags(dir+"ca.crt", dir+"server", dir+"peer"))
		}},
		"k8s-snap": {replace: "k8s remove-node", start: func(n *node) {
			const pki = "/etc/kubernetes/pki/"
			n.certificates(pki+"etcd/ca.crt", pki+"etcd/server", pki+"etcd/peer", pki+"apiserver-etcd-client")
			flags := urls(2379) + " --data-dir=/var/snap/k8s/common/var/lib/etcd/data" + tlsFlags(pki+"etcd/ca.crt", pki+"etcd/server", pki+"etcd/peer")
			n.write("/var/snap/k8s/common/args/etcd", strings.NewReplacer(" ", "\"\n", "=", `="`).Replace(flags[1:]+" "))
			n.etcd(flags)
		}},
		"microk8s": {start: func(n *node) {
			const data = "/var/snap/microk8s/current"
			n.certificates(data+"/certs/ca.crt", data+"/certs/server")
			args := "--data-dir=${SNAP_COMMON}/var/run/etcd\n--advertise-client-urls=https://${DEFAULT_INTERFACE_IP_ADDR}:12379\n--listen-client-urls=https://0.0.0.0:12379\n" +
				"--client-cert-auth\n--trusted-ca-file=${SNAP_DATA}/certs/ca.crt\n--cert-file=${SNAP_DATA}/certs/server.crt\n--key-file=${SNAP_DATA}/certs/server.key\n"
			n.write(data+"/args/etcd", args)
			n.etcd(strings.NewReplacer("${SNAP_COMMON}", "/var/snap/microk8s/common", "${SNAP_DATA}", data, "${DEFAULT_INTERFACE_IP_ADDR}", "10.0.0.1").Replace(args))
		}},
		"default": {start: func(n *node) { // the certificate of the server is not for clients, and not for loopback
			n.certificates("/etc/etcd/ca.crt", "/etc/etcd/peer")
			n.issue("/etc/etcd/server.crt", "/etc/etcd/server.key", func(c *x509.Certificate) {
				c.ExtKeyUsage, c.IPAddresses, c.DNSNames = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, []net.IP{{10, 0, 0, 1}}, nil
			})
			environ := variables(urls(2379) + " --data-dir=/var/lib/etcd/default" + tlsFlags("/etc/etcd/ca.crt", "/etc/etcd/server", "/etc/etcd/peer"))
			n.write("/etc/default/etcd", strings.Join(environ, "\n"))
			n.etcd("", environ...)
			n.await(4, "health --endpoints https://10.0.0.1:2379 --cacert /etc/etcd/ca.crt --cert /etc/etcd/server.crt --key /etc/etcd/server.key", "lacks clientAuth", "!expired")
		}},
		"etcd.yml": {start: func(n *node) {
			n.certificates("/etc/etcd/ca.crt", "/etc/etcd/member")
			n.write("/etc/etcd/etcd.conf.yml", configFile(urls(2379)+alone+" --data-dir=/var/lib/etcd", "/etc/etcd/ca.crt", "/etc/etcd/member", "/etc/etcd/member"))
			n.etcd("--config-file=/etc/etcd/etcd.conf.yml")
		}},
		"running": {start: func(n *node) {
			n.certificates("/opt/db/ca.crt", "/opt/db/member")
			n.etcd(urls(7001) + " --data-dir=opt/db/data" + tlsFlags("/opt/db/ca.crt", "/opt/db/member", "/opt/db/member"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			onNode(t, reference.Etcd37, func(n *node) {
				tc.start(n)
				prefix, second := cmp.Or(tc.prefix, "/registry"), cmp.Or(tc.second, "!second etcd")
				n.await(0, "put --yes "+prefix+`/namespaces/default {"apiVersion":"v1","kind":"Namespace"}`)
				n.want(0, "put --yes "+prefix+`/secrets/default/s {"apiVersion":"v1","kind":"Secret"}`)
				n.want(0, lenient+" --require metrics,certs", "HEALTHY: ", "!UNHEALTHY", second)
				n.want(0, lenient+" -o wide", "found "+strings.Replace(name, "default", "a packaged etcd", 1))
				n.want(0, "defrag-all --dry-run --all -o json", `"enough"`)
				n.want(0, "snapshot save /backups/", second)
				if _, out := n.run("secrets scan"); !hasAll(out, []string{"default/s", tc.encrypt}) || (strings.HasSuffix(tc.encrypt, "enable") && strings.Contains(out, "provider to the first place")) {
					t.Errorf("the scan does not find the Secret, or lacks %q:\n%s", tc.encrypt, out)
				}
				if dir, step, ok := strings.Cut(tc.restore, ": "); ok {
					n.want(0, "snapshot restore /backups/latest --dry-run --data-dir "+dir, step, "!restore /backups/latest", "!--initial-cluster-state")
				}
				if tc.replace != "" {
					n.want(5, "node rejoin --yes", tc.replace, "have quorum without it", "nothing was changed")
					n.want(5, "node stop --yes", "nothing was changed")
					n.want(5, "node restore /backups/latest --yes", "nothing was changed", "etcdkit snapshot restore")
					n.want(5, "member replace n1 --name n2 --peer-urls https://10.0.0.2:2380", tc.replace, "have quorum without it", "!--initial-cluster")
				}
			})
		})
	}
}

const three = " --initial-cluster=n1=https://10.0.0.1:2380,n2=https://10.0.0.2:2380,n3=https://10.0.0.3:2380"

// fill writes history until the quota is used up.
func (n *node) fill() {
	for range 200 {
		if code, out := n.run("put /fill " + strings.Repeat("x", 100_000)); code != 0 && strings.Contains(out, "space") {
			return
		}
	}
	n.t.Fatal("the quota is never used up")
}

// With etcd 3.5, the quota is only in the metrics, which each server of k3s keeps to itself.
func TestLongK3sWithMetricsOnlyOnEachNode(t *testing.T) {
	need.SecondTier(t)
	onNode(t, reference.Etcd35, func(n *node) {
		const quota, certs = " --quota-backend-bytes=2000000", "/var/lib/rancher/k3s/server/tls/etcd/"
		rancher("k3s", three+quota)(n)
		for _, i := range []int{2, 3} {
			n.etcd(strings.ReplaceAll("--name=n# --data-dir=/other/# --listen-client-urls=https://10.0.0.#:2379 --advertise-client-urls=https://10.0.0.#:2379 --listen-peer-urls=https://10.0.0.#:2380"+
				" --initial-advertise-peer-urls=https://10.0.0.#:2380 --listen-client-http-urls=https://127.0.0.#:2382 --listen-metrics-urls=http://127.0.0.#:2381", "#", fmt.Sprint(i)) +
				three + quota + tlsFlags(certs+"server-ca.crt", certs+"server-client", certs+"peer-server-client"))
		}
		n.await(0, impatient, "HEALTHY: ", "3 of 3 voters alive", "assumed to be that of n1")

		n.want(0, "put /bootstrap/abc keys")
		n.want(0, "put --yes /registry/namespaces/default {}")
		n.want(0, "put --yes /registry/configmaps/default/c {}")
		for _, line := range []string{"del /bootstrap/abc", "del --prefix /bootstrap", "put /bootstrap/abc x"} {
			n.want(5, line, "certificates and encryption keys")
		}
		n.want(0, "put /bootstrapped x")

		n.fill()
		n.await(3, impatient, "NOSPACE", "--auto-compaction-retention")
		n.want(0, "alarm recover --yes", "--auto-compaction-retention", "!member remove")
	})
}

// Only the local member of k0s can be asked.
func TestLongK0sWithThreeControllers(t *testing.T) {
	need.SecondTier(t)
	onNode(t, reference.Etcd37, func(n *node) {
		const flags = three + " --quota-backend-bytes=2000000"
		k0s(n, 1, flags)
		k0s(n, 2, flags)
		third := k0s(n, 3, flags)
		n.await(0, impatient, "HEALTHY: ", "!UNHEALTHY", "3 of 3 voters alive (2 seen only through n1)", "on its node")
		n.want(0, "defrag-all --all", "repeat this on the other nodes", "!member remove")
		n.want(0, "member remove n2 --dry-run")

		n.must(third.Process.Signal(syscall.SIGSTOP))
		n.await(0, impatient, "DEGRADED", "n3: ", "tolerates 0")
		n.want(5, "defrag-all --all", "no member can be taken out of service")
		n.want(5, "member remove n2 --yes --command-timeout 3s", "would lose quorum")
		n.must(third.Process.Signal(syscall.SIGCONT))
		n.await(0, impatient, "3 of 3 voters alive")

		n.fill()
		const elsewhere = " --cacert /ca.crt --cert /var/lib/k0s/pki/etcd/peer.crt --key /var/lib/k0s/pki/etcd/peer.key --endpoints https://127.0.0.1:2379 --resolve 127.0.0.1:2379=127.0.0."
		for _, on := range []string{"", elsewhere + "2:2379", elsewhere + "3:2379"} {
			if code, out := n.run("alarm recover --yes" + on); (code != 0 && !strings.Contains(out, "on its own node")) || strings.Contains(out, "member remove") {
				t.Fatalf("exit %d: %s", code, out)
			}
		}
		n.want(0, "put after recovery")
	})
}

// member returns the flags of a member with a host of its own.
func member(i int, peerCert string) string {
	return strings.ReplaceAll("--name=n# --data-dir=/tmp/# --listen-client-urls=https://10.0.0.#:2379 --advertise-client-urls=https://10.0.0.#:2379"+
		" --listen-peer-urls=https://10.0.0.#:2380 --initial-advertise-peer-urls=https://10.0.0.#:2380", "#", fmt.Sprint(i)) + three + tlsFlags("/ca.crt", "/good", peerCert)
}

const atFirst = impatient + " --endpoints https://10.0.0.1:2379 --cacert /ca.crt --cert /good.crt --key /good.key"

func TestLongHealthNamesAWrongPeerCertificate(t *testing.T) {
	need.SecondTier(t)
	for want, change := range map[string]func(*node, *x509.Certificate){
		"is for another host": func(_ *node, c *x509.Certificate) { c.IPAddresses = []net.IP{{10, 0, 0, 9}} },
		"lacks the usage":     func(_ *node, c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[1:] },
		"is from another CA":  func(n *node, _ *x509.Certificate) { n.ca = n.newCA("/other") },
	} {
		t.Run(want, func(t *testing.T) {
			onNode(t, reference.Etcd37, func(n *node) {
				n.issue("/good.crt", "/good.key", nil)
				n.issue("/bad.crt", "/bad.key", func(c *x509.Certificate) { change(n, c) })
				n.etcd(member(1, "/good"))
				n.etcd(member(2, "/good"))
				third := n.etcd(member(3, "/good"))
				n.await(0, atFirst, "HEALTHY: ", "3 of 3", "!peer")
				n.kill(third)
				n.etcd(member(3, "/bad"))
				texts := []string{"DEGRADED", "n3: the peer certificate at https://10.0.0.3:2380 " + want, "!resume", "!n1: the peer", "!member replace"}
				if want != "lacks the usage" { // without serverAuth, it still connects to the others
					texts = append(texts, "serves no clients, although its peers answer", "!other members first")
				}
				n.await(0, atFirst, texts...)
			})
		})
	}
}

// A member that starts without the others returns no member list, so its peer URL comes from the node.
func TestLongALoneMemberWaitsForItsPeers(t *testing.T) {
	need.SecondTier(t)
	onNode(t, reference.Etcd35, func(n *node) {
		rancher("k3s", three)(n)
		n.await(4, impatient, "waits for its peers since its start", "on n2, n3, start etcd", "systemctl start k3s", "!resume")
	})
}

func TestLongHealthNamesAnOutdatedPeerURL(t *testing.T) {
	need.SecondTier(t)
	onNode(t, reference.Etcd37, func(n *node) {
		n.issue("/good.crt", "/good.key", nil)
		n.etcd(member(1, "/good"))
		n.etcd(member(2, "/good"))
		third := n.etcd(member(3, "/good"))
		n.await(0, atFirst, "HEALTHY: ", "3 of 3")
		n.want(0, atFirst+" --resolve 10.0.0.3:2380=127.0.0.1:1", "HEALTHY: ", "!member update") // hidden only from this host

		n.kill(third)
		n.issue("/good.crt", "/good.key", func(c *x509.Certificate) { c.IPAddresses = append(c.IPAddresses, net.IP{10, 0, 0, 4}) })
		n.etcd(strings.ReplaceAll(member(3, "/good"), "10.0.0.3", "10.0.0.4"))
		n.want(0, n.firstStep(0, atFirst, "DEGRADED", "its peer URL https://10.0.0.3:2380 does not answer", "member update", "--peer-urls https://10.0.0.4:2380"))
		n.await(0, atFirst, "HEALTHY: ", "3 of 3", "!member update")
	})
}

func TestLongV2KeysAreNamed(t *testing.T) {
	need.SecondTier(t)
	onNode(t, reference.Etcd35, func(n *node) {
		server := n.etcd("--data-dir=/tmp/d --enable-v2 --snapshot-count=5")
		n.await(0, impatient+" --upgrade-to 3.6", "READY", "!v2")
		for i := range 12 {
			n.v2("PUT", fmt.Sprint("/service/n", i))
		}
		n.v2("DELETE", "/service/n0")
		n.want(3, impatient+" --upgrade-to 3.6", "NOT READY", "keys of the v2 API")
		n.kill(server)
		n.want(0, "snapshot restore /tmp/d --data-dir /tmp/new", "11 keys of the v2 API", "bumped by")
		n.etcd("--data-dir=/tmp/d")
		n.await(0, impatient+" --upgrade-to 3.6", "v2 API were not checked")
	})
}

func (n *node) v2(method, key string) {
	req, err := http.NewRequest(method, "http://127.0.0.1:2379/v2/keys"+key+"?value=x", nil)
	n.must(err)
	resp, err := http.DefaultClient.Do(req)
	n.must(err)
	n.must(resp.Body.Close())
}
