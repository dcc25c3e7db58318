package kube_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestAQuietExtractPrintsNothing(t *testing.T) {
	t.Parallel()
	if code, out, errs := clitest.KubeRun(t, "", "extract", t.TempDir()+"/out", "configmaps", "--from", clitest.MixedKeyspace, "-n", "team-a", "--quiet"); code != 0 || out+errs != "" {
		t.Errorf("exit code %d\n%s%s", code, out, errs)
	}
}

func TestKubeExtract(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		args []string
		code int
		out  string
		err  string
	}{
		"all objects":       {nil, 4, "wrote 1", "could not be written completely"},
		"a namespace":       {[]string{"-n", "team-a", "--clean"}, 4, "MISSING secrets/team-a/plain-3: it contains secrets", ""},
		"how to apply it":   {[]string{"-n", "team-a", "--clean"}, 4, "/00-cluster\n  kubectl wait --for=condition=Established", ""},
		"encrypted objects": {[]string{"-n", "payments", "--clean", "--include-secrets"}, 4, "sb-1: encrypted by secretbox with key sb-2026\n", ""},
		"how to get the rest": {
			[]string{"-n", "payments", "--clean"},
			4,
			"/out-complete --clean --from=" + clitest.MixedKeyspace + " --namespace=payments --encryption-config=FILE --include-secrets\n", "",
		},
		"decrypted objects":    {[]string{"-n", "payments", "--clean", "--include-secrets", "--encryption-config", clitest.MixedConfig}, 0, "/10-payments\n", ""},
		"as JSON":              {[]string{"configmaps/app", "-n", "team-a", "-o", "json"}, 0, `"written":1,"resources":{"configmaps":1}`, ""},
		"a resource and names": {[]string{"configmap", "app", "-n", "team-a", "-o", "json"}, 0, `"resources":{"configmaps":1}`, ""},
		"a category":           {[]string{"all", "-n", "team-a", "-o", "json"}, 0, `"deployments.apps":1`, ""},
		"two resources":        {[]string{"configmaps", "deploy", "-n", "team-a"}, 1, "", "separate them with commas: configmaps,deployments.apps"},
		"an unknown resource":  {[]string{"configmap-s"}, 2, "", `unknown resource "configmap-s"`},
		"a missing object":     {[]string{"configmaps/none"}, 1, "", `configmaps "none" not found`},
		"a missing namespace":  {[]string{"-n", "none"}, 1, "", `namespace "none" not found`},
		"an invalid selector":  {[]string{"-l", "a in b"}, 2, "", "selector"},
		"an empty name":        {[]string{"configmaps/"}, 2, "", "want RESOURCE or RESOURCE/NAME"},
		"an empty namespace":   {[]string{"--namespace="}, 2, "", "the value is empty"},
		"a future revision":    {[]string{"--rev", "100000"}, 2, "", "the revision does not exist yet"},
		"another prefix":       {[]string{"--etcd-prefix", "/other"}, 4, "", "no Kubernetes objects found"},
		"not a database":       {[]string{"--from", clitest.MixedConfig}, 3, "", "not an etcd database"},
		"a missing source":     {[]string{"--from", "nothing-here.db"}, 4, "", "no such file"},
		"volumes only":         {[]string{"--new-volumes"}, 2, "", "--new-volumes requires --clean"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(t.TempDir(), "out")
			code, out, errs := clitest.KubeRun(t, "", append([]string{"extract", dir, "--from", clitest.MixedKeyspace}, tc.args...)...)
			if code != tc.code || !strings.Contains(out, tc.out) || !strings.Contains(errs, tc.err) || strings.Contains(out+errs, "MARKER") {
				t.Errorf("exit code %d, want %d, with %q and %q;\n%s\n%s", code, tc.code, tc.out, tc.err, out, errs)
			}
			if strings.Contains(strings.Join(tc.args, " "), "--include-secrets") {
				return
			}
			for name, text := range filesBelow(t, dir) {
				if strings.Contains(name, "secrets-") || strings.Contains(text, "HIDDEN-MARKER") {
					t.Errorf("%s has a secret", name)
				}
			}
		})
	}
}

func TestKubeExtractNamesAMissingFolder(t *testing.T) {
	t.Parallel()
	code, _, errs := clitest.KubeRun(t, "", "extract", "configmap", "app", "--from", clitest.MixedKeyspace)
	if code != 2 || !strings.Contains(errs, "etcdkit kube extract DIR configmap app") {
		t.Errorf("exit code %d, want 2, with the directory as the first argument:\n%s", code, errs)
	}
}

// filesBelow returns the content of all files in a folder, which may not exist.
func filesBelow(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := make(map[string]string)
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		files[path] = string(text)
		return err
	})
	return files
}

func TestTheCommandsOfTheExtractGuideWork(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	clitest.Installed(t, dir)
	for name, source := range map[string]string{"backup.db": clitest.MixedKeyspace, "encryption-config.yaml": clitest.MixedConfig} {
		content, err := os.ReadFile(source)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), content, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	sh := &clitest.GuideShell{Dir: dir, Env: []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir}}
	sh.Run(t, "../../docs/inspect.md#recover-a-deleted-namespace")
	if len(filesBelow(t, filepath.Join(dir, "payments-files"))) == 0 {
		t.Error("the guide wrote no files")
	}
}
