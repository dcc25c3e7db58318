package everycommand_test

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// A shell variable that is not set must not turn off what a flag protects.
func TestAnEmptyValueTurnsNoProtectionOff(t *testing.T) {
	t.Parallel()
	repo := t.TempDir() + "/"
	for _, flags := range [][]string{
		{"--encrypt-to", ""},
		{"--encrypt-to", "age1x,"},
		{"--trust", ""},
		{"--sign-with", ""},
		{"--lock-until", ""},
		{"--s3-sse", ""},
		{"--s3-endpoint", ""},
	} {
		code, shown := secretive(t, nil, append([]string{"snapshot", "save", repo, "--endpoints", "127.0.0.1:1"}, flags...)...)
		if code != 2 || !strings.Contains(shown, flags[0]) || !strings.Contains(shown, "empty") {
			t.Errorf("%q: exit code %d, want 2 and the flag\n%s", flags, code, shown)
		}
	}
}

// A metrics file that cannot be written keeps its old content, so the ping must report the failure.
func TestAPingAgreesWithTheExitCode(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	called := make(chan string, 1)
	monitor := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { called <- r.URL.Path }))
	defer monitor.Close()
	dir := t.TempDir()
	code, shown := secretive(t, nil, "snapshot", "save", filepath.Join(dir, "x.db"), "--endpoints", cluster.Endpoints()[0],
		"--metrics-file", filepath.Join(dir, "missing", "x.prom"), "--ping-url", monitor.URL+"/t0ken")
	path := "nothing"
	select {
	case path = <-called:
	default:
	}
	if code != 1 || path != "/t0ken/fail" {
		t.Errorf("exit code %d, called %s; want 1 and a failure\n%s", code, path, shown)
	}
}
