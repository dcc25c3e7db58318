package health_test

import (
	"crypto/x509"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded/issuer"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func (n *node) read(name string) string {
	text, err := os.ReadFile(name)
	n.must(err)
	return string(text)
}

func TestHealthChecksWhatTheAPIServerNeeds(t *testing.T) {
	onNode(t, reference.Etcd37, func(n *node) {
		const pki, manifest = "/etc/kubernetes/pki", "/etc/kubernetes/manifests/kube-apiserver.yaml"
		const ca, cert, key = pki + "/etcd/ca.crt", pki + "/apiserver-etcd-client.crt", pki + "/apiserver-etcd-client.key"
		const flags = "--etcd-certfile=" + cert + " --etcd-keyfile=" + key + " --etcd-servers=https://127.0.0.1:"
		const remote = lenient + " --endpoints https://10.0.0.1:2379 --cacert " + ca + " --cert " + cert + " --key " + key
		staticPods(pki, "/var/lib/etcd")(n)
		n.write(pki+"/etcd/ca.key", n.read("/ca.key")) // kubeadm needs it for a renewal
		n.write(manifest, pod("kube-apiserver", flags+"2379"))
		n.await(3, lenient, cert+" is missing")
		n.issue(cert, key, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })
		n.want(3, lenient, "UNHEALTHY", cert, "expired on", "kubeadm certs renew")
		n.issue(cert, key, func(c *x509.Certificate) { c.NotAfter = time.Now().AddDate(0, 0, 9) })
		n.await(0, lenient, "DEGRADED", cert, "expires in")
		n.await(0, lenient+" --strict --cert-expiry 1d", "!"+cert)
		n.newCA(strings.TrimSuffix(cert, ".crt"))
		n.want(3, lenient, "is not signed by "+ca)
		n.issue(cert, "/other.key", nil)
		n.want(3, lenient, "are not a certificate and its key")
		n.issue(cert, key, nil)
		n.write(manifest, pod("kube-apiserver", flags+"2378"))
		n.want(3, lenient, "looks for etcd at https://127.0.0.1:2378")
		n.write(manifest, pod("kube-apiserver", flags+"2379"))
		n.want(3, remote+" --strict --cert-expiry 400d", "the CA "+ca)

		old := template("etcd-ca")
		old.IsCA, old.BasicConstraintsValid, old.NotAfter = true, true, time.Now().Add(-time.Minute)
		n.must(new(issuer.CA).Issue(old, "/old.crt", "/old.key"))
		n.write(ca, n.read("/old.crt")+n.read("/ca.crt"))
		n.await(0, lenient+" --strict", "!the CA")
		n.write(ca, n.read("/old.crt"))
		n.want(4, lenient+" --cert-expiry 400d", "the CA "+ca, "does not help", "!kubeadm certs renew", "!set --cacert", "!renew it")
	})
}

func TestHealthSaysWhyEtcdIsDown(t *testing.T) {
	onNode(t, reference.Etcd37, func(n *node) {
		const flags = "--name=a --data-dir=/data --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379" +
			" --initial-advertise-peer-urls=http://localhost:2380"
		const synced = "ETCD_UNSAFE_NO_FSYNC=false"
		n.write("/etc/etcd/etcd.yml", "a: [")
		n.want(4, lenient, "correct this first", "!check --endpoints")
		n.must(os.Remove("/etc/etcd/etcd.yml"))

		n.write("/etc/systemd/system/etcd.service", "User=etcd\nExecStart=/bin/etcd --experimental-memory-mlock "+flags)
		n.must(os.Mkdir("/data", 0o700))
		n.must(syscall.Mount("none", "/data", "tmpfs", 0, "size=1g,mode=700"))
		_ = n.etcd(flags+" --initial-cluster-state=existing --initial-cluster=a=http://localhost:2380,b=http://127.0.0.1:9", synced).Wait()
		n.read("/data/member/snap/db")
		n.want(4, lenient, "has stored nothing", "etcdkit node start --force", "!damaged")
		n.write("/etc/passwd", "etcd:x:99:99::/:\n")
		n.want(4, lenient, "chown -R etcd: /data", "!--force") // the member may have lost its data
		n.must(os.Remove("/etc/passwd"))

		server := n.etcd(flags, synced)
		n.await(0, lenient+" --strict")
		n.want(3, lenient+" --upgrade-to 3.7", "NOT READY", "with --memory-mlock", "!cannot be seen")
		n.want(3, lenient+" --upgrade-to v3.7.1", "with --memory-mlock")
		n.want(2, lenient+" --upgrade-to 3.70", "invalid --upgrade-to")
		n.want(3, lenient+" --upgrade-to 3.7 --endpoints 127.0.0.1:2379", "with --memory-mlock")
		if _, out := n.run(lenient + " --upgrade-to 3.7 --discover none"); !strings.Contains(out, "flags cannot be seen") {
			t.Error(out)
		}
		n.must(syscall.Mount("none", "/data", "", syscall.MS_REMOUNT, "size=150m"))
		n.want(3, lenient, "the disk of /data is full")
		n.must(syscall.Mount("none", "/data", "", syscall.MS_REMOUNT, "size=1g"))

		const segment = "/data/member/wal/0000000000000000-0000000000000000.wal"
		early := n.read(segment)
		n.want(0, "put key value")
		n.must(server.Process.Signal(syscall.SIGTERM))
		_ = server.Wait()
		n.want(4, lenient, "etcd is stopped", "etcdkit node start", "!--endpoints")
		n.write("/etc/passwd", "etcd:x:99:99::/:\n")
		n.want(4, lenient, "chown -R etcd: /data")
		n.must(os.Remove("/etc/passwd"))
		n.write(segment, early)
		n.want(4, lenient, "ahead of the WAL", "!etcdkit node start")
		n.must(os.Remove(segment))
		n.want(4, lenient, "no WAL", "!etcdkit node start")
	})
}

func TestScanSeesWhatTheAPIServerCannotRead(t *testing.T) {
	onNode(t, reference.Etcd37, func(n *node) {
		staticPods("/etc/kubernetes/pki", "/var/lib/etcd")(n)
		n.await(0, `put /registry/secrets/shop/a {"apiVersion":"v1","kind":"Secret"}`)
		n.want(3, "secrets scan", "extraVolumes", "!cannot read", "only Secrets were checked")
		const provider = `{"aescbc":{"keys":[{"name":"k","secret":"MDEyMzQ1Njc4OWFiY2RlZg=="}]}}`
		n.write("/enc.json", strings.Replace(identityFirst, `{"identity":{}}`, provider, 1))
		n.want(3, "secrets scan --encryption-config /enc.json", "left): - add `identity: {}`")
		n.write("/enc.json", strings.Replace(identityFirst, `{"identity"`, provider+`,{"identity"`, 1))
		n.want(3, "secrets scan --encryption-config /enc.json", "left): - check that every API server", "- only then rewrite")
		// It is {"kind":"Secret"} under that key.
		const sealed = "aaaaaaaaaaaaaaaa\x49\x4d\xf5\x5a\xb6\x08\xc9\xf1\xde\xd2\x73\xc4\x7b\xae\x64\xb9\xeb\xd2\xd0\x17\x44\x67\xd2\xf1\x64\xc1\xb6\xa6\x47\x95\x54\xa8"
		n.want(0, "put --yes /registry/secrets/shop/a k8s:enc:aescbc:v1:k:"+sealed)
		n.want(3, "secrets scan", "has no --encryption-provider-config")
		n.write("/etc/kubernetes/manifests/kube-apiserver.yaml", pod("kube-apiserver", "--etcd-servers=https://127.0.0.1:2379 --encryption-provider-config=/enc.json"))
		n.want(0, "secrets scan", "!next steps")
	})
}
