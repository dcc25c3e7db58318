package secrets_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

const (
	ownKey     = "aescbc: {keys: [{name: k, secret: AAECAwQFBgcICQoLDA0ODw==}]}"
	exampleKey = "c2VjcmV0IGlzIHNlY3VyZQ=="
)

// wantScan scans with some rules. A text that begins with "!" must not appear.
func wantScan(t *testing.T, s *clitest.Session, rules, flags string, code int, texts ...string) {
	t.Helper()
	config := fileWith(t, strings.TrimSuffix(clearConfig, "- resources: [secrets]\n")+rules)
	got := s.Run(append([]string{"secrets", "scan", "--encryption-config", config}, strings.Fields(flags)...)...)
	out := strings.Join(strings.Fields(got.Out+got.Err), " ")
	for _, text := range texts {
		if absent, isNegated := strings.CutPrefix(text, "!"); got.Code != code || strings.Contains(out, absent) == isNegated {
			t.Errorf("want exit code %d and %q, got %+v", code, text, got)
		}
	}
}

func rule(resources string, providers ...string) string {
	return "- resources: [" + resources + "]\n  providers:\n  - " + strings.Join(providers, "\n  - ") + "\n"
}

func TestNoRewriteIsAdvisedThatWouldDecrypt(t *testing.T) {
	t.Parallel()
	const identity, rewrite, clearWrites = "identity: {}", "kubectl patch", "new writes are stored in clear text"
	newKey := strings.Replace(ownKey, "name: k,", "name: new,", 1)
	s := clitest.NewSession(t)
	s.Put("/registry/secrets/shop/db", encryptedWith("k"))
	s.Put("/registry/namespaces/shop", `{"apiVersion":"v1","kind":"Namespace"}`)
	wantScan(t, s, rule("secrets", newKey, ownKey), "", 0, "OK", rewrite)
	wantScan(t, s, rule("secrets", identity, ownKey), "", 3, "BAD: identity is the first provider for secrets", clearWrites,
		"check that every API server has the key", "only then move the encrypting provider", "!"+rewrite, "!OK")
	wantScan(t, s, rule("secrets", identity), "", 3, "back to the configuration", clearWrites, "!"+rewrite)
	wantScan(t, s, rule("configmaps", ownKey), "", 3, clearWrites, "!"+rewrite)
	wantScan(t, s, rule("namespaces", identity)+rule("secrets", newKey, ownKey), "", 0, rewrite, "!"+clearWrites)

	s.Put("/registry/secrets/shop/new", `{"apiVersion":"v1","kind":"Secret"}`)
	wantScan(t, s, rule("secrets", identity, ownKey), "", 3, clearWrites, "scan again", "!"+rewrite)
	wantScan(t, s, rule("secrets", ownKey, identity), "", 3, rewrite, "!"+clearWrites)
}

func TestIdentityAsTheFirstProviderFailsBeforeTheNextWrite(t *testing.T) {
	t.Parallel()
	const bad = "BAD: identity is the first provider for secrets"
	clearFirst, metrics := rule("secrets", "identity: {}", ownKey), filepath.Join(t.TempDir(), "scan.prom")
	s := clitest.NewSession(t)
	s.Put("/registry/namespaces/shop", `{"apiVersion":"v1","kind":"Namespace"}`)
	s.Put("/registry/configmaps/shop/app", clitest.ConfigMap)
	wantScan(t, s, clearFirst, "", 3, bad, "only then move the encrypting provider")

	s.Put("/registry/secrets/shop/db", encryptedWith("k"))
	wantScan(t, s, clearFirst, "--metrics-file "+metrics, 3, bad)
	if got, err := os.ReadFile(metrics); err != nil || !strings.Contains(string(got), "etcdkit_secrets_hits 1\n") {
		t.Errorf("the alert would not fire: %v\n%s", err, got)
	}
	wantScan(t, s, clearFirst, "-o json", 3, `"ok":false`)
	wantScan(t, s, clearFirst, "--fail-on plain-as-configured@live", 3, bad)
	wantScan(t, s, clearFirst, "--fail-on plain,unknown", 0, "new writes are stored in clear text")
}

func TestWeaknessesOfTheConfigurationFailOnlyOnRequest(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	s.Put("/registry/secrets/shop/db", encryptedWith("k"))
	s.Put("/registry/namespaces/shop", `{"apiVersion":"v1","kind":"Namespace"}`)
	weak := "aesgcm: {keys: [{name: copied, secret: " + exampleKey + "}]}"
	const both, example, cis = "--fail-on example-key,weak-provider", `key "copied" of aesgcm is an example`, "CIS benchmark"
	wantScan(t, s, rule("secrets", ownKey), both, 0, "OK", "!example", "!"+cis)
	wantScan(t, s, rule("secrets", weak, ownKey), "", 0, "OK", example, cis, "!"+exampleKey, "!secret is secure")
	wantScan(t, s, rule("secrets", weak, ownKey), "--fail-on weak-provider", 3, "BAD: new writes use aesgcm")
	wantScan(t, s, rule("secrets", ownKey, weak), "--fail-on weak-provider", 0, "OK", example, "!"+cis)
	wantScan(t, s, rule("secrets", ownKey, weak), both+" -o json", 3, `"condition":"example-key"`, `"ok":false`)
	wantScan(t, s, rule("secrets", ownKey), "--fail-on example-key@live", 2, "takes no place")
	if got := s.Run("secrets", "scan", "--fail-on", "example-key"); got.Code != 2 {
		t.Errorf("a condition that cannot be checked is accepted: %+v", got)
	}
	if got := s.Run("secrets", "scan", "--fail-on", "stale"); got.Code != 4 || !strings.Contains(got.Out+got.Err, "--fail-on stale checked nothing") {
		t.Errorf("a condition that cannot be checked does not exit 4 with the reason: %+v", got)
	}
	wantScan(t, s, rule("secrets", weak, ownKey), "", 0, "(4 left): - replace the example key", "- only then rewrite all secrets")
}

func TestTheResourcesOfOpenShiftsOwnAPIServersAreChecked(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	s.Put("/kubernetes.io/secrets/shop/db", encryptedWith("k"))
	s.Put("/kubernetes.io/namespaces/shop", `{"apiVersion":"v1","kind":"Namespace"}`)
	s.Put("/openshift.io/routes/shop/web", encryptedWith("another"))
	rules := rule("secrets, configmaps", ownKey)
	wantScan(t, s, rules, "", 0, "OK", "routes.route.openshift.io live encrypted", "!lacks", "!clear text")
	s.Put("/openshift.io/oauth/accesstokens/sha256~a", `{"apiVersion":"oauth.openshift.io/v1","kind":"OAuthAccessToken"}`)
	wantScan(t, s, rules, "", 3, "oauthaccesstokens.oauth.openshift.io live plain", "oc patch apiserver")
}
