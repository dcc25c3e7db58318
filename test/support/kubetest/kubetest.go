// Package kubetest runs a Kubernetes control plane for tests: an API server and a
// controller manager over an upstream etcd. There are no nodes, so no Pod ever runs.
//
// The programs are built once, which takes a quarter of an hour. Tests that use this
// package have the build tag full.
package kubetest

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// ControlPlane is a running control plane. It ends with its test.
type ControlPlane struct {
	Etcd *etcdtest.Servers

	dir     string
	address string // of the API server
	kubectl string
}

// token authenticates the administrator.
const token = "kubetest-token"

// Start starts a control plane and waits until the API server is ready. The flags are
// added to those of the API server.
func Start(t testing.TB, flags ...string) *ControlPlane {
	t.Helper()
	c := &ControlPlane{dir: t.TempDir(), kubectl: reference.Path(t, reference.Kubectl)}
	server, controllers := reference.Path(t, reference.KubeAPIServer), reference.Path(t, reference.KubeControllerManager)
	c.Etcd = etcdtest.StartServers(t, etcdtest.ServerOptions{})
	c.address = porttest.Reserve(t)
	c.writeFiles(t)
	host, port, err := net.SplitHostPort(c.address)
	if err != nil {
		t.Fatal(err)
	}
	args := []string{
		"--etcd-servers=" + strings.Join(c.Etcd.Endpoints(), ","), "--bind-address=" + host, "--secure-port=" + port,
		"--cert-dir=" + c.file("certs"), "--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-key-file=" + c.file("accounts.key"), "--service-account-signing-key-file=" + c.file("accounts.key"),
		"--service-cluster-ip-range=10.0.0.0/24", "--token-auth-file=" + c.file("tokens.csv"), "--authorization-mode=RBAC",
	}
	process.Start(t, process.Command{Path: server, Log: c.file("server.log"), Args: append(args, flags...)}).Await(c.isReady)
	process.Start(t, process.Command{Path: controllers, Log: c.file("controllers.log"), Args: []string{
		"--kubeconfig=" + c.file("kubeconfig"), "--secure-port=0", "--leader-elect=false", "--pvclaimbinder-sync-period=1s",
		"--service-account-private-key-file=" + c.file("accounts.key"), "--root-ca-file=" + c.file("certs/apiserver.crt"),
	}})
	return c
}

func (c *ControlPlane) file(name string) string { return filepath.Join(c.dir, name) }

// writeFiles writes the key that signs tokens, and the administrator's access.
func (c *ControlPlane) writeFiles(t testing.TB) {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{
		"accounts.key": string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})),
		"tokens.csv":   token + ",admin,admin,system:masters\n",
		"kubeconfig": `{"apiVersion":"v1","kind":"Config","current-context":"c","contexts":[{"name":"c","context":{"cluster":"c","user":"u"}}],
			"clusters":[{"name":"c","cluster":{"server":"https://` + c.address + `","insecure-skip-tls-verify":true}}],
			"users":[{"name":"u","user":{"token":"` + token + `"}}]}`,
	} {
		if err := os.WriteFile(c.file(name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// isReady reports whether the API server is ready.
func (c *ControlPlane) isReady(ctx context.Context) bool {
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true, // the certificate is made at the start
	}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+c.address+"/readyz", nil)
	if err != nil {
		return false
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := client.Do(req)
	if err != nil {
		return false
	}
	_ = resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// Snapshot returns a snapshot of etcd.
func (c *ControlPlane) Snapshot(t testing.TB) []byte {
	t.Helper()
	reader, err := etcdtest.Client(t, c.Etcd.Endpoints()...).Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	snapshot, err := io.ReadAll(reader)
	if err := errors.Join(err, reader.Close()); err != nil {
		t.Fatal(err)
	}
	return snapshot
}

// Shell runs a command line in which kubectl uses the control plane.
func (c *ControlPlane) Shell(ctx context.Context, line, input string) (string, error) {
	cmd := exec.CommandContext(ctx, "sh", "-c", line)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+c.file("kubeconfig"), "HOME="+c.dir, "PATH="+filepath.Dir(c.kubectl)+":"+os.Getenv("PATH"))
	cmd.Stdin = strings.NewReader(input)
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", line, err, out, errs.String())
	}
	return string(out), err
}

// Kubectl runs kubectl with arguments for a shell, and returns its output. It fails the
// test if kubectl fails.
func (c *ControlPlane) Kubectl(t testing.TB, args, input string) string {
	t.Helper()
	out, err := c.Shell(t.Context(), "kubectl "+args, input)
	if err != nil {
		t.Fatal(err)
	}
	return out
}
