package secrets_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func encryptedWith(key string) string {
	return "k8s:enc:aescbc:v1:" + key + ":" + strings.Repeat("\x01", 32)
}

// providersWith returns the line of a configuration that lists these keys.
func providersWith(names ...string) string {
	var keys []string
	for _, name := range names {
		keys = append(keys, "{name: "+name+", secret: AAECAwQFBgcICQoLDA0ODw==}")
	}
	return "  providers: [{aescbc: {keys: [" + strings.Join(keys, ", ") + "]}}, {identity: {}}]\n"
}

func TestAMissingKeyFailsOnlyForCurrentObjectsOfALiveCluster(t *testing.T) {
	t.Parallel()
	s, dir := clitest.NewSession(t), t.TempDir()
	backup, metrics := filepath.Join(dir, "backup.db"), filepath.Join(dir, "scan.prom")
	s.Put("/registry/secrets/shop/db", encryptedWith("old"))
	if got := s.Run("snapshot", "save", backup); got.Code != 0 {
		t.Fatalf("%+v", got)
	}
	want := func(code int, text, providers string, args ...string) {
		t.Helper()
		scan := []string{"secrets", "scan", "--metrics-file", metrics, "--encryption-config", fileWith(t, clearConfig+providers)}
		got := s.Run(append(scan, args...)...)
		written, err := os.ReadFile(metrics)
		alerts := strings.Contains(string(written), "\netcdkit_secrets_unopened 1\n")
		if err != nil || got.Code != code || alerts != (code == 3) || !strings.Contains(got.Out+got.Err, text) {
			t.Errorf("want exit code %d and %q, got %+v, %v\n%s", code, text, got, err, written)
		}
	}
	onlyNew := providersWith("new")
	want(0, `{"ok":true,`, providersWith("new", "old"), "-o", "json")
	want(3, `{"ok":false,`, onlyNew, "-o", "json")
	want(3, `shop/db  key "old" of aescbc is missing`, onlyNew, "--quiet")
	want(3, `add key "old"`, onlyNew+"- resources: [configmaps]\n"+providersWith("old"))
	want(0, `WARNING: the configuration lacks key "old"`, onlyNew, backup)
	want(0, `warning: the configuration lacks key "old"`, onlyNew, backup, "--quiet")

	s.Put("/registry/secrets/shop/db", encryptedWith("new"))
	want(0, "cannot decrypt 1 old revision", onlyNew, "--place", "live,history")
	s.Put("/tenant/secrets/shop/db", encryptedWith("theirs"))
	want(0, `WARNING: the configuration lacks key "theirs"`, onlyNew)
	want(3, "BAD", providersWith("theirs"))
}
