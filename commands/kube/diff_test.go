package kube_test

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// The file has PLAINTEXT-MARKER or HIDDEN-MARKER in each value of a Secret, and in some
// other objects.
func TestKubeDiff(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		args     string
		code     int
		out, err string
	}{
		"equal":               {"", 0, "", "no differences; events, leases, status"},
		"an empty summary":    {"--summary --all", 0, "", "no differences\n"},
		"one object":          {"--rev 200 --resource configmap/app,deploy/web", 3, "added    configmaps/team-a/app\n", ": 2 objects added"},
		"changes":             {"--rev 200 --encryption-config " + clitest.MixedConfig, 3, "added    secrets/", "the sources differ: "},
		"only the patch":      {"--rev 200 --patch --resource secrets --encryption-config " + clitest.MixedConfig, 3, "--- /dev/null\n+++ b/secrets/", "the sources differ: "},
		"removed":             {"--to-rev 200 --resource secret -n team-a --encryption-config " + clitest.MixedConfig, 3, "removed  secrets/team-a/", ""},
		"a summary":           {"--rev 200 --summary --encryption-config " + clitest.MixedConfig, 3, "RESOURCE", ""},
		"in JSON":             {"--rev 200 --patch -o json --resource secrets --encryption-config " + clitest.MixedConfig, 3, `"change":"added","resource":"secrets"`, ""},
		"without the keys":    {"--rev 200 --patch --resource secrets", 4, "# added    secrets/", "encrypted by "},
		"an unknown resource": {"--resource nothing", 2, "", `unknown resource "nothing"`},
		"an equal object":     {"--resource configmap/app -n team-a", 0, "", "no differences"},
		"a missing object":    {"--resource configmap/app,deploy/wbe", 2, "", "deploy/wbe does not exist in A or B"},
		"one of two missing":  {"--rev 200 --resource configmap/app,deploy/wbe", 2, "added    configmaps/team-a/app\n", "deploy/wbe does not exist in A or B"},
		"an empty name":       {"--resource deploy/", 2, "", `invalid object "deploy/": want RESOURCE or RESOURCE/NAME`},
		"another prefix":      {"--etcd-prefix /other", 4, "", "no Kubernetes objects found"},
		"an equal namespace":  {"-n team-a", 0, "", "no differences"},
		"a missing namespace": {"-n team-x", 2, "", `namespace "team-x" does not exist in A or B`},
		"an empty namespace":  {"--namespace=", 2, "", "the value is empty"},
		"exclusive flags":     {"--patch --summary", 2, "", "--patch cannot be used with --summary"},
		"a future revision":   {"--rev 2000", 2, "", "the revision does not exist yet"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, out, errs := clitest.KubeRun(t, "", append([]string{"diff", clitest.MixedKeyspace, clitest.MixedKeyspace}, strings.Fields(tc.args)...)...)
			if code != tc.code || !strings.Contains(out, tc.out) || !strings.Contains(errs, tc.err) || strings.Contains(out+errs, "-MARKER") || (code == 0 && out != "") {
				t.Errorf("exit code %d, want %d, with %q and %q;\n%.3000s\n%.1000s", code, tc.code, tc.out, tc.err, out, errs)
			}
		})
	}
	if code, _, errs := clitest.KubeRun(t, "", "diff", clitest.MixedKeyspace, "nothing-here"); code != 4 {
		t.Errorf("a missing file: exit code %d, want 4: %s", code, errs)
	}
}

// Between the revisions, team-a/plain-1 and plain-2 were written again with the same
// content: first as plain text, then encrypted.
func TestKubeDiffComparesTheContentOfEncryptedObjects(t *testing.T) {
	t.Parallel()
	args := []string{"diff", clitest.MixedKeyspace, clitest.MixedKeyspace, "--rev", "250", "--resource", "secrets"}
	if code, out, errs := clitest.KubeRun(t, "", append(args, "--encryption-config", clitest.MixedConfig)...); code != 3 || !strings.Contains(out, "removed  secrets/team-a/plain-12\n") || strings.Contains(out, "plain-1\n") {
		t.Errorf("with the keys: exit code %d\n%s%s", code, out, errs)
	}
	if code, out, errs := clitest.KubeRun(t, "", args...); code != 4 || !strings.Contains(out, "unknown  secrets/team-a/plain-1\n") || !strings.Contains(errs, "encrypted by aescbc with key key1") {
		t.Errorf("without the keys: exit code %d\n%s%s", code, out, errs)
	}
}

// The morning after a deletion, the newest backups no longer have the namespace.
func TestDiffNamesTheNewestBackupWithTheNamespace(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	endpoint, repo := cluster.Endpoints()[0], t.TempDir()+"/"
	put := func(key, value string) {
		t.Helper()
		if _, err := client.Put(t.Context(), "/registry/"+key, value); err != nil {
			t.Fatal(err)
		}
	}
	save := func() string {
		t.Helper()
		code, out, errs := clitest.Run(t, "etcdkit", "snapshot", "save", repo, "--endpoints", endpoint, "-w", "json")
		name := regexp.MustCompile(`"name": ?"([^"]+)"`).FindStringSubmatch(out)
		if code != 0 || name == nil {
			t.Fatalf("save: exit code %d\n%s%s", code, out, errs)
		}
		return name[1]
	}
	put("namespaces/default", `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"default"}}`)
	save()
	put("namespaces/shop", `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"shop"}}`)
	put("configmaps/shop/app", `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"app","namespace":"shop"}}`)
	save()
	put("configmaps/default/a", `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a","namespace":"default"}}`)
	want := save()
	for _, key := range []string{"/registry/configmaps/shop/app", "/registry/namespaces/shop"} {
		if _, err := client.Delete(t.Context(), key); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 3 {
		put("configmaps/default/a", fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a","namespace":"default"},"data":{"n":"%d"}}`, i))
		save()
	}
	code, _, errs := clitest.Run(t, "etcdkit", "--endpoints", endpoint, "kube", "diff", repo, "live", "-n", "shop", "--etcd-prefix", "/registry")
	command := regexp.MustCompile(`(?m)^ *etcdkit (--endpoints=\S+ kube diff .*` + want + ` live)$`).FindStringSubmatch(errs)
	if code != 2 || command == nil {
		t.Fatalf("exit code %d, want 2 and a command with %s\n%s", code, want, errs)
	}
	args := append([]string{"etcdkit"}, strings.Fields(command[1]+" --etcd-prefix /registry")...)
	if code, out, errs := clitest.Run(t, args...); code != 3 || !strings.Contains(out, "configmaps/shop/app") {
		t.Errorf("%s: exit code %d\n%s%s", args, code, out, errs)
	}
}

func TestADifferenceHasNoErrorLabelOnATerminal(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"etcdkit db diff", "etcdkit kube diff --resource configmap/app"} {
		var errs strings.Builder
		args := append(strings.Fields(line), clitest.MixedKeyspace, clitest.MixedKeyspace, "--rev", "200")
		env := clitest.NewEnv(t, args, io.Discard, &errs)
		env.Live = true
		if code := commands.Main(t.Context(), args, env); code != 3 || !strings.Contains(errs.String(), "differ") || strings.Contains(errs.String(), "error") {
			t.Errorf("%s: exit code %d: %s", line, code, errs.String())
		}
	}
}
