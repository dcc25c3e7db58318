package secrets

import (
	"bytes"
	"compress/gzip"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/kube"
)

// gitlabToken returns an invented token. It is assembled here, because a scanner
// of repositories would report the complete string.
func gitlabToken() string { return "glpat" + "-" + "aB3dE6gH9jK2mN5pQ8sT" }

// made returns an invented token with n letters and digits after prefix.
func made(prefix string, n int) string { return prefix + strings.Repeat("aB3dE6gH9j", n)[:n] }

// privateKey returns a real private key, because the rules parse it.
func privateKey(t *testing.T) string {
	t.Helper()
	seed := sha256.Sum256([]byte(t.Name()))
	der, err := x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(seed[:]))
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

// release returns content as Helm stores it: compressed with gzip and encoded in
// base64.
func release(t *testing.T, content string) string {
	t.Helper()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if _, err := w.Write([]byte(content)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(packed.Bytes())
}

func TestDetect(t *testing.T) {
	values := `{"name":"web","config":{"token":"` + gitlabToken() + `"},"manifest":"kind: Deployment"}`
	for name, tc := range map[string]struct {
		object, value string
		want          string
	}{
		"no credential":                        {"app", "k8s\x00 a ConfigMap with color=blue", ""},
		"a token":                              {"app", "k8s\x00 token=" + gitlabToken() + "\n", "gitlab-token"},
		"a token in JSON":                      {"app", `{"kind":"Pod","env":[{"value":"` + gitlabToken() + `"}]}`, "gitlab-token"},
		"a classic GitHub token":               {"app", "k8s\x00(" + made("ghp_", 36), "github-token"},
		"a fine-grained GitHub token":          {"app", made(made("github_pat_", 22)+"_", 59), "github-token"},
		"a GitHub token that is too short":     {"app", made("ghp_", 35) + "\n", ""},
		"a Stripe key":                         {"app", `{"key":"` + made("sk_live_", 24) + `"}`, "stripe-key"},
		"a Stripe webhook secret":              {"app", made("whsec_", 32), "stripe-key"},
		"a name similar to a Stripe key":       {"app", "task_test_results_of_yesterday_evening", ""},
		"a private key":                        {"app", "k8s\x00 tls.key\n" + privateKey(t), "private-key"},
		"two kinds, in the order of the rules": {"app", gitlabToken() + "\n" + privateKey(t), "private-key,gitlab-token"},
		"a certificate":                        {"ca", "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----", ""},
		"a Helm release":                       {"sh.helm.release.v1.web.v3", "k8s\x00 release " + release(t, values) + "\x1a\x00", "gitlab-token"},
		"a Helm release in JSON": {
			"sh.helm.release.v1.web.v3",
			`{"kind":"Secret","data":{"release":"` + base64.StdEncoding.EncodeToString([]byte(release(t, values))) + `"}}`, "gitlab-token",
		},
		"compressed data outside a Helm release":   {"app", "k8s\x00" + release(t, values), ""},
		"a truncated Helm release":                 {"sh.helm.release.v1.web.v3", release(t, values)[:40], ""},
		"a Helm release without valid gzip data":   {"sh.helm.release.v1.web.v3", "H4sInot gzip", ""},
		"a Helm release without content":           {"sh.helm.release.v1.web.v3", "k8s\x00", ""},
		"a Helm release with only the first bytes": {"sh.helm.release.v1.web.v3", "H4sI", ""},
	} {
		t.Run(name, func(t *testing.T) {
			if got := detect(rules(), tc.object, []byte(tc.value)); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

// gzip compresses up to a thousand to one, so the unpacked size is limited.
func TestUnpackedReleasesAreLimited(t *testing.T) {
	bomb := release(t, strings.Repeat("\x00", 4*maxRelease))
	if got := len(decompressValue([]byte(bomb))); got != maxRelease {
		t.Errorf("unpacked to %d bytes, want %d", got, maxRelease)
	}
}

func TestIsSearched(t *testing.T) {
	for name, tc := range map[string]struct {
		gr     kube.GroupResource
		object string
		want   bool
	}{
		"a ConfigMap":                {kube.GroupResource{Resource: "configmaps"}, "app", true},
		"a custom resource":          {kube.GroupResource{Group: "example.com", Resource: "things"}, "x", true},
		"a Secret":                   {kube.GroupResource{Resource: "secrets"}, "token", false},
		"a Helm release in a Secret": {kube.GroupResource{Resource: "secrets"}, "sh.helm.release.v1.a.v1", true},
		"a Lease":                    {kube.GroupResource{Group: "coordination.k8s.io", Resource: "leases"}, "node", false},
	} {
		t.Run(name, func(t *testing.T) {
			if got := isSearched(tc.gr, tc.object); got != tc.want {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add([]byte("k8s\x00H4sIAAAAAAAA"))
	f.Add([]byte("SDRzSUFBQUFBQUFB"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if got := len(decompressValue(data)); got > maxRelease {
			t.Errorf("unpacked to %d bytes", got)
		}
	})
}
