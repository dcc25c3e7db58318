package ports_test

import (
	"net"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded/ports"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// A drill with --scratch must work in a container that has no folder for temporary files.
func TestAPortNeedsNoTemporaryFolder(t *testing.T) {
	need.FirstTier(t)
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	port, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	defer port.Release()
	l, err := net.Listen("tcp", port.Addr())
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
}
