package secrets_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestEntriesAreReadAsTheirAuthorMeantThem(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	s.Put("/registry/secrets/shop/db", encryptedWith("k"))
	s.Put("/registry/namespaces/shop", encryptedWith("k"))
	s.Put("/registry/events/shop/e", `{"apiVersion":"v1","kind":"Event"}`)
	want := func(code int, text, rules string) {
		t.Helper()
		config := strings.TrimSuffix(clearConfig, "- resources: [secrets]\n") + rules
		got := s.Run("secrets", "scan", "--encryption-config", fileWith(t, config))
		if got.Code != code || !strings.Contains(got.Out+got.Err, text) {
			t.Errorf("want exit code %d and %q, got %+v", code, text, got)
		}
	}
	encrypts := func(list string) string { return "- resources: [" + list + "]\n" + providersWith("k") }
	exempts := func(list string) string { return "- resources: [" + list + "]\n  providers: [{identity: {}}]\n" }
	want(0, "exempts events", exempts("events")+encrypts("'*.*'"))
	want(3, "shop/e", strings.Replace(exempts("events"), "{}}]", "{}}, {aescbc: {keys: [{name: k, secret: AAECAwQFBgcICQoLDA0ODw==}]}}]", 1)+encrypts("'*.*'"))
	want(3, "is missing", exempts("namespaces")+encrypts("secrets"))
	want(0, `"pandas.example.com", which is not built in`, encrypts("secrets, pandas.example.com"))
	want(0, `the right spelling is "deployments.apps"`, encrypts("secrets, deployments"))

	s.Put("/registry/deployments/shop/web", `{"apiVersion":"apps/v1","kind":"Deployment"}`)
	s.Put("/registry/example.com/policies/shop/p", `{"apiVersion":"example.com/v1","kind":"Policy"}`)
	want(3, `the right spelling is "deployments.apps"`, encrypts("secrets, deployments"))
	want(3, `write "events" in place of "event"`, encrypts("secrets, event"))
	want(3, `the right spelling is "policies.example.com"`, encrypts("secrets, policy.example.com"))

	s.Put("/registry/secrets/shop/db", `{"apiVersion":"v1","kind":"Secret"}`)
	want(3, "shop/db", exempts("secrets"))
}

func TestTheLastStepDeletesBackupsThatStoredRulesKeep(t *testing.T) {
	t.Parallel()
	s, dir := clitest.NewSession(t), t.TempDir()
	s.Environ = []string{"ETCDKIT_CONFIG=" + fileWith(t, "repositories: {main: {url: '"+dir+"/', keepWithin: 24h}}")}
	do := func(code int, line string) string {
		t.Helper()
		got := s.Run(strings.Fields(line)[1:]...)
		if got.Code != code {
			t.Fatalf("%s: %+v", line, got)
		}
		return got.Out
	}
	s.Put("/registry/secrets/shop/db", `{"apiVersion":"v1","kind":"Secret"}`)
	do(0, "etcdkit snapshot save @main")
	s.Put("/registry/secrets/shop/db", encryptedWith("k"))
	steps := do(3, "etcdkit secrets scan --place live,history -o wide")
	for _, line := range regexp.MustCompile(`etcdkit (defrag-all|snapshot) .*`).FindAllString(steps, -1) {
		for command := range strings.SplitSeq(strings.Replace(line, "--dry-run", "", 1), " && ") {
			do(0, command)
		}
	}
	if left, _ := filepath.Glob(dir + "/*/*.db"); len(left) != 1 {
		t.Errorf("%q are left after:\n%s", left, steps)
	}
	do(0, "etcdkit secrets scan @main")
}

func TestTheStepsCleanTheRepositoryThatWasScanned(t *testing.T) {
	t.Parallel()
	s, other := clitest.NewSession(t), t.TempDir()+"/"
	s.Environ = []string{"ETCDKIT_CONFIG=" + fileWith(t, "repositories: {main: {url: '"+t.TempDir()+"/'}}")}
	s.Put("/registry/secrets/shop/db", `{"apiVersion":"v1","kind":"Secret"}`)
	s.Put("/registry/secrets/shop/db", encryptedWith("k"))
	s.Run("snapshot", "save", other)
	for _, source := range []string{other, other + "latest"} {
		steps := s.Run("secrets", "scan", source, "-o", "wide").Out
		if strings.Contains(steps, "@main") || !strings.Contains(steps, "snapshot save "+other+" ") || !strings.Contains(steps, "snapshot prune "+other) {
			t.Errorf("the scan of %s advises:\n%s", source, steps)
		}
	}
}
