package etcd_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// The error names the flag and the file that is at fault.
func TestTheDamagedCertificateFileIsNamed(t *testing.T) {
	t.Parallel()
	ca := certs.NewCA(t)
	client, dir := ca.Client(t, "root"), t.TempDir()
	write := func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	text := write("text", "not PEM")
	damaged := write("damaged", "-----BEGIN CERTIFICATE-----\nMAAA\n-----END CERTIFICATE-----\n")
	for name, tc := range map[string]struct {
		files etcd.TLS
		want  string
	}{
		"all good":          {etcd.TLS{CACert: ca.File, Cert: client.CertFile, Key: client.KeyFile}, ""},
		"the CA is text":    {etcd.TLS{CACert: text, Cert: client.CertFile, Key: client.KeyFile}, "--cacert " + text},
		"the CA is damaged": {etcd.TLS{CACert: damaged, Cert: client.CertFile, Key: client.KeyFile}, "--cacert " + damaged},
		"the certificate":   {etcd.TLS{CACert: ca.File, Cert: damaged, Key: client.KeyFile}, "--cert " + damaged},
		"swapped":           {etcd.TLS{CACert: ca.File, Cert: client.KeyFile, Key: client.CertFile}, "--cert " + client.KeyFile},
	} {
		c := config("https://127.0.0.1:1")
		c.TLS = tc.files
		if err := c.CheckFiles(); (err == nil) != (tc.want == "") || (err != nil && !strings.Contains(err.Error(), tc.want)) {
			t.Errorf("%s: got %v, want %q", name, err, tc.want)
		}
	}
}

func TestPastedCertificatesConnect(t *testing.T) {
	t.Parallel()
	ca := certs.NewCA(t)
	client := ca.Client(t, "root")
	pasted := func(path string) string {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return writeFile(t, []byte("\ufeff"+strings.ReplaceAll(string(content), "\n", " \r\n\r\n  ")))
	}
	c := config(etcdtest.Start(t, embedded.Options{Configure: etcdtest.TLS(t, ca, true)}).Endpoints()...)
	c.TLS.CACert, c.TLS.Cert, c.TLS.Key = pasted(ca.File), pasted(client.CertFile), pasted(client.KeyFile)
	if err := errors.Join(c.CheckFiles(), get(t, c)); err != nil {
		t.Error(err)
	}
	c.TLS.CACert = pasted(certs.NewCA(t).File)
	if err := get(t, c); err == nil {
		t.Error("a server of another authority is trusted")
	}
}

func TestASpaceInARejectedPasswordIsNamed(t *testing.T) {
	t.Parallel()
	c := etcd.Config{Auth: etcd.Auth{User: "u", Password: "secret "}}
	if next := hint.Of(etcd.Diagnose(t.Context(), c, rpctypes.ErrAuthFailed)); !strings.Contains(next, "ends with a space") {
		t.Errorf("the next step is %q", next)
	}
}
