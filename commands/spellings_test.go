package commands_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

// kubernetesSnapshot returns the absolute path of a snapshot with Kubernetes objects.
func kubernetesSnapshot(t *testing.T) string {
	t.Helper()
	path, err := filepath.Abs("../test/support/snapshottest/testdata/kubernetes.db")
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// runWithSnapshot runs a line in which FILE stands for a path. No cluster answers.
func runWithSnapshot(t *testing.T, line, path string) (code int, stdout, stderr string) {
	t.Helper()
	args := []string{"etcdkit", "--endpoints", "127.0.0.1:1"}
	for word := range strings.FieldsSeq(line) {
		args = append(args, strings.Replace(word, "FILE", path, 1))
	}
	return clitest.Run(t, args...)
}

func TestBothSpellingsGiveTheSameResult(t *testing.T) {
	t.Parallel()
	const key = " /registry/namespaces/payments"
	for other, documented := range map[string]string{
		"db info --from FILE":                    "db info FILE",
		"db du --from FILE":                      "db du FILE",
		"db keys --from=FILE":                    "db keys FILE",
		"db get" + key + " --from FILE":          "db get FILE" + key,
		"db history --from FILE" + key:           "db history FILE" + key,
		"secrets scan --from FILE":               "secrets scan FILE",
		"kube du FILE":                           "kube du --from FILE",
		"kube api-resources FILE":                "kube api-resources --from FILE",
		"kube get FILE ns -o name":               "kube get ns -o name --from FILE",
		"kube get ns payments FILE -o yaml":      "kube get ns payments --from FILE -o yaml",
		"kube get FILE" + key + " -o yaml":       "kube get" + key + " --from FILE -o yaml",
		"snapshot restore --from FILE --dry-run": "snapshot restore FILE --dry-run",
	} {
		t.Run(other, func(t *testing.T) {
			t.Parallel()
			wantCode, wantOut, wantErr := runWithSnapshot(t, documented, kubernetesSnapshot(t))
			code, stdout, stderr := runWithSnapshot(t, other, kubernetesSnapshot(t))
			if wantOut == "" {
				t.Fatalf("%s has no result: %s", documented, wantErr)
			}
			if code != wantCode || stdout != wantOut {
				t.Errorf("exit code %d, want %d, or the results differ:\n%s", code, wantCode, stderr)
			}
		})
	}
}

func TestASecondOrEmptySourceIsRefused(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"db du FILE --from FILE", "kube du FILE --from FILE", "kube du FILE FILE", "db du --from=", "secrets scan --from="} {
		if code, _, stderr := runWithSnapshot(t, line, kubernetesSnapshot(t)); code != 2 {
			t.Errorf("%s: exit code %d, want 2\n%s", line, code, stderr)
		}
	}
}

func TestAFileDoesNotTakeThePlaceOfAnObject(t *testing.T) {
	snapshot, err := os.ReadFile(kubernetesSnapshot(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	for _, name := range []string{"app.db", "ns"} {
		if err := os.WriteFile(name, snapshot, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for line, readsFile := range map[string]bool{
		"kube get app.db ns":          true,
		"kube get ns ./app.db":        true,
		"kube extract ./out ./app.db": true,
		"kube get cm app.db":          false,
		"kube get ns payments":        false,
		"kube extract ./other":        false,
	} {
		_, _, stderr := runWithSnapshot(t, line, "")
		if asksCluster := strings.Contains(stderr, "connection refused"); asksCluster == readsFile {
			t.Errorf("%s: asks the cluster: %t\n%s", line, asksCluster, stderr)
		}
	}
}

func TestUpstreamsProgramsGetNoNewSpellings(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"etcdctl del a -y", "etcdctl member add a --dry-run", "etcdutl snapshot restore a --dry-run", "etcdutl snapshot status --from a"} {
		if _, _, stderr := clitest.Run(t, append(strings.Fields(line), "--endpoints", "127.0.0.1:1")...); !strings.Contains(stderr, "Error: unknown ") || strings.Contains(stderr, "flag: --endpoints") {
			t.Errorf("%s: %s", line, stderr)
		}
	}
}
