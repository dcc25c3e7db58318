package kube_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// writeHistory writes five versions of a Secret, the last one after a compaction, and deletes it. It calls save after the
// second and the fifth version.
func writeHistory(t *testing.T, client *clientv3.Client, save func()) {
	t.Helper()
	const key = "/registry/secrets/payments/db"
	revision := int64(0)
	write := func(n int) {
		t.Helper()
		value := fmt.Sprintf(`{"apiVersion":"v1","kind":"Secret","metadata":{"name":"db","namespace":"payments","managedFields":[`+
			`{"manager":"writer-%d","operation":"Update","time":"2026-01-01T00:00:0%dZ"}]},"stringData":{"password":"MARKER-%d"}}`, n, n, n)
		resp, err := client.Txn(t.Context()).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).Then(clientv3.OpPut(key, value)).Commit()
		if err != nil || !resp.Succeeded {
			t.Fatal(resp, err)
		}
		revision = resp.Header.Revision
	}
	write(1)
	write(2)
	save()
	write(3)
	write(4)
	if _, err := client.Compact(t.Context(), revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	write(5)
	save()
	if _, err := client.Delete(t.Context(), key); err != nil {
		t.Fatal(err)
	}
}

// The history of one object, from everywhere: some revisions are only in the live cluster,
// some only in a backup, and some only in the log.
func TestKubeHistory(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: []string{"--backend-batch-interval=1ms"}, WALBeside: true})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	endpoints, repo := strings.Join(cluster.Endpoints(), ","), filepath.Join(t.TempDir(), "repo")+"/"
	save := func() {
		t.Helper()
		if code, _, errs := clitest.Run(t, "etcdkit", "--endpoints", endpoints, "snapshot", "save", repo); code != 0 {
			t.Fatal(errs)
		}
	}
	writeHistory(t, client, save)
	for name, tc := range map[string]struct {
		from string
		want []string // in this order
	}{
		"live":           {"", []string{"writer-4", "3 earlier revisions missing", "writer-5", "stringData.password", "deleted"}},
		"repository":     {repo, []string{"created", "writer-1", "writer-2", "writer-4", "1 earlier revision missing", "writer-5"}},
		"data directory": {cluster.Members[0].DataDir, []string{"created", "writer-1", "writer-2", "request", "writer-3", "writer-4", "writer-5", "deleted"}},
	} {
		for _, format := range []string{"simple", "table", "json", "simple --diff"} {
			t.Run(name+" as "+format, func(t *testing.T) {
				args := []string{"etcdkit", "--endpoints", endpoints, "kube", "history", "secret/db", "-n", "payments", "--etcd-prefix", "/registry"}
				if tc.from != "" {
					args = append(args, "--from", tc.from)
				}
				if name == "data directory" {
					args = append(args, "--wal-dir", cluster.Members[0].WALDir)
				}
				code, out, errs := clitest.Run(t, append(append(args, "-w"), strings.Fields(format)...)...)
				rest, found := out, true
				for _, text := range tc.want {
					if format != "json" && found {
						_, rest, found = strings.Cut(rest, text)
					}
				}
				if code != 0 || !found || !strings.Contains(out, "writer-5") || strings.Contains(out+errs, "MARKER") {
					t.Errorf("exit code %d, want %q in\n%s%s", code, tc.want, out, errs)
				}
			})
		}
	}
	for _, args := range []string{"secret db -n payments", "/registry/secrets/payments/db"} {
		if code, out, errs := clitest.Run(t, append([]string{"etcdkit", "--endpoints", endpoints, "kube", "history", "--etcd-prefix", "/registry"}, strings.Fields(args)...)...); code != 0 || !strings.Contains(out, "writer-5") {
			t.Errorf("%s: exit code %d\n%s%s", args, code, out, errs)
		}
	}
	if code, _, errs := clitest.Run(t, "etcdkit", "--endpoints", endpoints, "kube", "history", "secrets"); code != 2 || !strings.Contains(errs, "want one object") {
		t.Errorf("no name: exit code %d: %s", code, errs)
	}
	if code, _, errs := clitest.Run(t, "etcdkit", "--endpoints", endpoints, "kube", "history", "secret", "db", "--etcd-prefix", "/registry", "--rev", "1000"); code != 2 {
		t.Errorf("a future revision: exit code %d, want 2: %s", code, errs)
	}
	for _, from := range []string{"", repo, clitest.MixedKeyspace} {
		args := []string{"etcdkit", "--endpoints", endpoints, "kube", "history", "secret", "db", "--wal-dir", "x"}
		if from != "" {
			args = append(args, "--from", from)
		}
		if code, _, errs := clitest.Run(t, args...); code != 2 || !strings.Contains(errs, "--wal-dir requires a data directory") {
			t.Errorf("--wal-dir and the source %q: exit code %d, want 2: %s", from, code, errs)
		}
	}
	if code, _, errs := clitest.Run(t, "etcdkit", "--endpoints", endpoints, "kube", "history", "secret", "other", "--etcd-prefix", "/registry"); code != 1 || !strings.Contains(errs, "secrets/other was not found in namespace default") {
		t.Errorf("an object that never existed: exit code %d: %s", code, errs)
	}
}

// The old and the new value of a field are shown only if neither needs masking.
func TestKubeHistoryShowsValuesExceptSecrets(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	s.PutSecret("a", "web")
	s.PutSecret("a", "db")
	for format, want := range map[string]string{"simple": "metadata.labels.app: web -> db", "wide": "stringData.password (values hidden)", "json": `"old":"web","new":"db"`} {
		got := s.Run("kube", "history", "secret/a", "--etcd-prefix", "/registry", "-o", format)
		if got.Code != 0 || !strings.Contains(got.Out, want) || strings.Contains(got.Out, "MARKER") {
			t.Errorf("%s: got %+v, want %q", format, got, want)
		}
	}
}
