package machinetest

import (
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/machine"
)

// Forbid makes a path of a machine unreadable for the goroutine of the test, also if that is root.
func Forbid(t testing.TB, root machine.Root, path string) {
	t.Helper()
	must(t, os.Chmod(root.Path(path), 0))
	runtime.LockOSThread() // capabilities belong to a thread
	header := &unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var before [2]unix.CapUserData
	must(t, unix.Capget(header, &before[0]))
	fewer := before
	fewer[0].Effective &^= 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_DAC_READ_SEARCH
	must(t, unix.Capset(header, &fewer[0]))
	t.Cleanup(func() {
		must(t, unix.Capset(header, &before[0]))
		runtime.UnlockOSThread()
		must(t, os.Chmod(root.Path(path), 0o700))
	})
}
