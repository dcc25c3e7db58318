package apiserver

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

const (
	adminConf      = "/etc/kubernetes/admin.conf"
	superAdminConf = "/etc/kubernetes/super-admin.conf"
)

type files map[string]string

func (f files) read(name string) ([]byte, error) {
	text, exists := f[name]
	if !exists {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return []byte(text), nil
}

func issue(t testing.TB, user string) (certificate, key []byte) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: user}}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	key, _ = x509.MarshalPKCS8PrivateKey(private)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
}

func kubeconfigOf(t testing.TB, user string) string {
	certificate, key := issue(t, user)
	encode := base64.StdEncoding.EncodeToString
	return "users:\n- name: a\n  user:\n    client-certificate-data: " + encode(certificate) + "\n    client-key-data: " + encode(key) + "\n"
}

// serve answers with 200, or with the status for "USER PATH". The anonymous user has no name.
func serve(t *testing.T, statuses map[string]int) (address string) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user := ""
		if presented := r.TLS.PeerCertificates; len(presented) > 0 {
			user = presented[0].Subject.CommonName
		}
		status, fails := statuses[user+" "+r.URL.Path]
		if !fails {
			return
		}
		w.WriteHeader(status)
		if r.URL.Path == readyPath {
			fmt.Fprint(w, "[+]ping ok\n[-]informer-sync failed: reason withheld\nreadyz check failed\n")
		} else {
			fmt.Fprint(w, `{"message":"no matching prefix found"}`)
		}
	}))
	otherCA := x509.NewCertPool()
	certificate, _ := issue(t, "another authority")
	otherCA.AppendCertsFromPEM(certificate)
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert, ClientCAs: otherCA}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestCheck(t *testing.T) {
	t.Parallel()
	admin := files{adminConf: kubeconfigOf(t, "admin")}
	both := files{adminConf: admin[adminConf], superAdminConf: kubeconfigOf(t, "super")}
	certificate, key := issue(t, "admin")
	withFiles := files{
		adminConf: "current-context: c\ncontexts: [{name: c, context: {user: b}}]\n" +
			"users: [{name: a, user: {token: x}}, {name: b, user: {client-certificate: pki/a.crt, client-key: /a.key}}]",
		"/etc/kubernetes/pki/a.crt": string(certificate), "/a.key": string(key),
	}
	type statuses = map[string]int
	const works = "{true true false } <nil>"
	for name, tc := range map[string]struct {
		files    files
		statuses statuses
		want     string
	}{
		"works":                     {admin, statuses{" /readyz": 401}, works},
		"certificates in files":     {withFiles, nil, works},
		"has not loaded its roles":  {admin, statuses{"admin /readyz": 403}, "is not ready: 403"},
		"never gets ready":          {admin, statuses{"admin /readyz": 500, " /readyz": 403}, "is not ready: 500 Internal Server Error: it waits for informer-sync"},
		"cannot decrypt":            {admin, statuses{"admin /api/v1/secrets": 500}, "does not read Secrets: 500 Internal Server Error: no matching prefix found"},
		"the admin has no role":     {admin, statuses{"admin /api/v1/secrets": 403}, "{true false false the user in " + adminConf + " may not list Secrets} <nil>"},
		"another user has the role": {both, statuses{"admin /api/v1/secrets": 403}, works},
		"an expired certificate":    {admin, statuses{"admin /readyz": 401}, "{true false false it rejects the certificate in " + adminConf + "} <nil>"},
		"a token":                   {files{adminConf: "users: [{user: {token: hunter2}}]"}, nil, "has no client certificate with its key} <nil>"},
		"an invalid file":           {files{adminConf: "users: hunter2"}, nil, "is not a valid kubeconfig file} <nil>"},
		"no user, ready":            {nil, nil, "{true false false this node has no " + adminConf + "} <nil>"},
		"no user, not ready":        {nil, statuses{" /readyz": 500}, "is not ready: 500"},
		"no user, starting":         {nil, statuses{" /readyz": 403}, "{false false true this node"},
		"no anonymous requests":     {nil, statuses{" /readyz": 401}, "{false false false this node"},
	} {
		verdict, err := Check(t.Context(), serve(t, tc.statuses), tc.files.read)
		if got := fmt.Sprint(verdict, " ", err); !strings.Contains(got, tc.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

func TestALoadBalancerWithoutABackendIsNotAnAPIServer(t *testing.T) {
	t.Parallel()
	balancer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer balancer.Close()
	go func() {
		if conn, err := balancer.Accept(); err == nil {
			_ = conn.Close()
		}
	}()
	if _, answers := Probe(t.Context(), balancer.Addr().String(), ""); answers {
		t.Error("an open port counts as an API server")
	}
	for status, want := range map[int]bool{200: true, 401: true, 403: true, 500: true, 404: false, 502: false, 503: false} {
		if _, got := Probe(t.Context(), serve(t, map[string]int{" /readyz": status}), ""); got != want {
			t.Errorf("status %d: got %t", status, got)
		}
	}
}

type stored struct {
	keyspace.Source
	values map[string]string
}

func (s stored) Each(_ context.Context, r keyspace.Range, fn func(*keyspace.Record) error) (int64, error) {
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		if r.Contains([]byte(key)) {
			_ = fn(&keyspace.Record{Key: []byte(key), Value: []byte(s.values[key])})
		}
	}
	return 1, nil
}

func TestWhichSecretsAConfigurationCannotRead(t *testing.T) {
	t.Parallel()
	const plain, key, shop = `{"apiVersion":"v1","kind":"Secret"}`, "0123456789abcdef", "/registry/secrets/shop/"
	block, _ := aes.NewCipher([]byte(key))
	gcm, _ := cipher.NewGCM(block)
	encrypted := func(name, nonce string) string {
		return "k8s:enc:aesgcm:v1:key1:" + string(gcm.Seal([]byte(nonce), []byte(nonce), []byte(plain), []byte(shop+name)))
	}
	samples, err := Samples(t.Context(), stored{values: map[string]string{
		shop + "a": encrypted("a", "\x00a----------"), shop + "b": encrypted("b", "\x00b----------"), shop + "old": plain,
		shop + "unclear": encrypted("unclear", "c:\x00---------"), // its key could be key1:c, so it is a sample of its own
		shop + "kms":     "k8s:enc:kms:v1:vault:\x00\x04" + strings.Repeat("x", 100),
	}}, "/registry")
	if err != nil || len(samples) != 4 {
		t.Fatalf("%d samples, %v", len(samples), err)
	}
	aesgcm := func(name, secret string) string {
		return "{aesgcm: {keys: [{name: " + name + ", secret: " + base64.StdEncoding.EncodeToString([]byte(secret)) + "}]}}, "
	}
	const kms, identity = "{kms: {name: vault, endpoint: 'unix:///kms.sock'}}, ", "{identity: {}}"
	for name, tc := range map[string]struct{ resource, providers, want string }{
		"all keys":              {"secrets", aesgcm("key1", key) + kms + identity, ""},
		"no configuration":      {"", "", "aesgcm key1, kms:v1:vault"},
		"other resources":       {"configmaps", aesgcm("key1", key) + kms, "aesgcm key1, kms:v1:vault"},
		"another name":          {"secrets", aesgcm("key2", key) + kms + identity, "aesgcm key1"},
		"a new key of the name": {"secrets", aesgcm("key1", strings.ToUpper(key)) + kms + identity, "aesgcm key1"},
		"no identity":           {"secrets", aesgcm("key1", key) + kms, "identity"},
	} {
		var config *kube.EncryptionConfig
		if tc.resource != "" {
			config, err = kube.ParseEncryptionConfig([]byte("apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n" +
				"resources: [{resources: [" + tc.resource + "], providers: [" + tc.providers + "]}]"))
			if err != nil {
				t.Fatal(err)
			}
		}
		if got := Providers(Unreadable(t.Context(), config, samples)); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func FuzzKubeconfigAndAnswer(f *testing.F) {
	f.Add(kubeconfigOf(f, "admin"))
	f.Add("[-]etcd failed: \x1b[2J")
	f.Add(`{"message":"\u001b[2J"}`)
	f.Fuzz(func(t *testing.T, text string) {
		if user, err := ReadUser(adminConf, files{adminConf: text}.read); err == nil && user.Certificate.PrivateKey == nil {
			t.Error("a user has no key")
		}
		if strings.Contains((&statusError{Reason: reasonIn([]byte(text))}).Error(), "\x1b") {
			t.Error("an answer can control the terminal")
		}
	})
}
