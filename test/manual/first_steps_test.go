package manual_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestWhatNewUsersType(t *testing.T) {
	t.Parallel()
	s, file := clitest.NewSession(t), filepath.Join(t.TempDir(), "bk")
	contexts := filepath.Join(t.TempDir(), "config.yaml")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.WriteFile(contexts, []byte("contexts: {a: {endpoints: [a:1]}, b: {endpoints: [b:1]}}"), 0o600)); err != nil {
		t.Fatal(err)
	}
	s.Put("a", "1")
	for _, tc := range []struct{ line, variable, input, want string }{
		{line: "lease grant 10m", want: "TTL(600s)"},
		{line: "lease grant 1d", want: "TTL(86400s)"},
		{line: "lease grant -- -5m", want: "invalid TTL"},
		{line: "get a --rev 99", want: "the current revision is 2"},
		{line: "txn", input: "mod(\"a\") > 0\n\n\n\n", want: "want double quotes"},
		{line: "del a", variable: "ETCDCTL_WRITE_OUT=tabel", want: "the variable ETCDCTL_WRITE_OUT sets this format"},
		{line: "del b", variable: "ETCDCTL_WRITE_OUT=table", want: "0\n"},
		{line: "del a --context a --context b --config " + contexts, want: "one context"},
		{line: "txn", input: "valu(a) = 1\n\n\n\n", want: "unknown target valu"},
		{line: "get a -o yaml", want: "kvs:\n- key: \"YQ==\"\n  create_revision: 2\n"},
		{line: "get a -o wide", want: "KEY  REVISION  CREATED  VERSION  SIZE  LEASE  VALUE\na    2         2        1        1 B   -      1\n"},
		{line: "he", want: "ambiguous: health, help"},
		{line: "snapshot verify " + file + "/", want: "omit the slash"},
	} {
		s.Environ, s.Stdin = strings.Fields(tc.variable), strings.NewReader(tc.input)
		if got := s.Run(strings.Fields(tc.line)...); !strings.Contains(got.Out+got.Err, tc.want) {
			t.Errorf("%s: got %+v, want %q", tc.line, got, tc.want)
		}
	}
}

func TestATableOfKeysHasNoUselessColumn(t *testing.T) {
	t.Parallel()
	s, long := clitest.NewSession(t), "begin"+strings.Repeat("-", 600)+"end"
	s.Put("long", long)
	s.Put("pod", "k8s\x00\x0a")
	for line, want := range map[string]string{
		"get long -o wide":             long,
		"get long -o table":            "begin---------------…----------------end",
		"get long -o wide --keys-only": "VERSION\n",
		"get pod -o wide":              "LEASE\n",
		"get pod -o wide --hex":        `\x6b\x38\x73\x00\x0a`,
		"get l --from-key -o wide":     "<Kubernetes object>",
	} {
		if got := s.Run(strings.Fields(line)...); !strings.Contains(got.Out, want) {
			t.Errorf("%s: got %+v, want %q", line, got, want)
		}
	}
}
