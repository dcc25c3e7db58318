package porttest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/internal/machine"
)

// Listening returns the TCP addresses at which a process listens.
func Listening(t testing.TB, pid int) (addresses []string) {
	t.Helper()
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	if len(files) == 0 {
		t.Fatalf("cannot see the files of process %d", pid)
	}
	for i, file := range files {
		files[i], _ = os.Readlink(file) // it may have been closed
	}
	for _, socket := range machine.Sockets(machine.Local) {
		if socket.IsListening && slices.Contains(files, socket.Name) {
			addresses = append(addresses, socket.Local.String())
		}
	}
	return addresses
}
