package commands_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/internal/testing/pty"
)

func TestALongWaitSaysWhatItIsFor(t *testing.T) {
	t.Parallel()
	hung, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = hung.Close() })
	file := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, "contexts: {a: {endpoints: [%q]}}", hung.Addr()), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct{ line, want string }{
		"save":   {"snapshot save " + file + ".db", "waiting for"},
		"kube":   {"kube get pods", "waiting for"},
		"fleet":  {"health --all-contexts --config " + file, "waiting for all clusters"},
		"decode": {"kube decode", "standard input"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			pty.Start(t, 80, program(t, "etcdkit", hung.Addr().String(), tc.line)).Wait(tc.want)
		})
	}
}
