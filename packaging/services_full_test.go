//go:build full && linux

package packaging_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// jobs starts each service as an operator does, and prints the exit codes. The first check
// of the age fails, because there is no backup yet.
const jobs = `#!/bin/sh
run() { systemctl start "etcdkit-$1" 2>/dev/null; echo "$1: $(systemctl show -P ExecMainStatus "etcdkit-$1")"; }
await() { timeout 90 sh -c "until [ -e $1 ]; do sleep 0.1; done" || echo "$1 is missing"; }
run age
await /alerted
etcdkit snapshot init >>/log 2>&1
mkdir -p /var/cache/etcdkit/verify/left
for job in backup verify age health scan archive; do run $job; done
await /var/lib/etcdkit/archive.prom
systemctl stop etcdkit-archive
systemctl show -P Result etcdkit-archive
ls /var/cache/etcdkit/verify
`

const wantJobs = `age: 4
backup: 0
verify: 0
age: 0
health: 0
scan: 0
archive: 0
success
`

// newNode returns a folder with the files of a control-plane node that kubeadm made, with
// etcdkit and its units.
func newNode(t *testing.T, alertURL string) string {
	t.Helper()
	root := t.TempDir()
	write := func(path, content string) {
		t.Helper()
		path = filepath.Join(root, path)
		fail(t, os.MkdirAll(filepath.Dir(path), 0o755))
		fail(t, os.WriteFile(path, []byte(content), 0o700))
	}
	ca := certs.NewCA(t)
	etcd, client := etcdtest.StartServers(t, etcdtest.ServerOptions{CA: ca, ClientCerts: true}), ca.Client(t, "healthcheck")
	_, err := etcdtest.ClientTLS(t, ca, []certs.Pair{client}, etcd.Endpoints()...).Put(t.Context(), "/registry/secrets/shop/token", "k8s:enc:aescbc:v1:key1:not really encrypted, 32 bytes..")
	fail(t, err)
	const pki, units = "etc/kubernetes/pki/etcd/", "etc/systemd/system/"
	write(pki+"ca.crt", read(t, ca.File))
	write(pki+"healthcheck-client.crt", read(t, client.CertFile))
	write(pki+"healthcheck-client.key", read(t, client.KeyFile))
	// Some distributions give the key to a user etcd. Then root reads it only with a capability.
	fail(t, os.Chown(filepath.Join(root, pki, "healthcheck-client.key"), 1234, 1234))
	write("etc/kubernetes/manifests/etcd.yaml", "spec: {containers: [{name: etcd, command: [etcd, --listen-client-urls="+etcd.Endpoints()[0]+"]}]}\n")

	self, err := os.Executable()
	fail(t, err)
	write("usr/local/bin/etcdkit", read(t, self))
	write("etc/etcdkit/config.yaml", "repositories: {main: {url: /var/backups/etcd/}}\n")
	write("root/.config/etcdkit/config.yaml", "the services must not read this file")
	write("etc/etcdkit/backup.env", "ALERT_URL="+alertURL+"\n")
	write("etc/etcdkit/on-failure", read(t, "systemd/on-failure.example"))
	fail(t, os.CopyFS(filepath.Join(root, units), os.DirFS("systemd")))
	write(units+"etcdkit-.service.d/log.conf", "[Service]\nStandardOutput=append:/log\nStandardError=append:/log\n")
	for _, name := range []string{"sysinit", "basic", "shutdown", "network-online"} {
		write(units+name+".target", "[Unit]\n")
	}
	write("jobs", jobs)
	write(units+"test.service", "[Unit]\nSuccessAction=exit-force\nFailureAction=exit-force\n[Service]\nType=oneshot\nExecStart=/jobs\nStandardOutput=file:/result\n")
	for _, dir := range []string{"home", "root", "var/backups", "var/tmp"} {
		fail(t, os.MkdirAll(filepath.Join(root, dir), 0o755))
	}
	return root
}

// The sandbox of the services must allow all that they do.
func TestTheServicesWorkInTheirSandbox(t *testing.T) {
	t.Parallel()
	need.Root(t)
	for _, path := range []string{"/lib/systemd/systemd", "/usr/bin/unshare", "/usr/bin/curl"} {
		if _, err := os.Stat(path); err != nil {
			t.Skipf("needs %s", path)
		}
	}
	alerts, root := make(chan string, 10), ""
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body)
		alerts <- string(text)
		_ = os.WriteFile(filepath.Join(root, "alerted"), nil, 0o600)
	}))
	t.Cleanup(server.Close)
	root = newNode(t, server.URL)

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	boot := exec.CommandContext(ctx, "testdata/boot-systemd", root)
	boot.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	if out, err := boot.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if got := read(t, filepath.Join(root, "result")); got != wantJobs {
		t.Errorf("the jobs ended with\n%s\nwant\n%s\n%s", got, wantJobs, read(t, filepath.Join(root, "log")))
	}
	select {
	case text := <-alerts:
		if !strings.HasPrefix(text, "etcdkit-age.service failed on ") {
			t.Errorf("the alert says %q", text)
		}
	default:
		t.Error("the failed service caused no alert")
	}
	// The node exporter runs as another user.
	for _, name := range []string{"", "backup.prom", "age.prom", "health.prom", "secrets.prom", "archive.prom"} {
		info, err := os.Stat(filepath.Join(root, "var/lib/etcdkit", name))
		if err != nil || info.Mode().Perm()&0o004 == 0 {
			t.Errorf("other users cannot read the metrics: %v, %v", info, err)
		}
	}
}
