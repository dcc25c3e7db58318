package machine_test

import (
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/machine"
)

// These tests look at their own process and sockets, so that the kernel is the oracle.

func TestThisProcessIsFound(t *testing.T) {
	t.Parallel()
	all := machine.Processes(machine.Local)
	i := slices.IndexFunc(all, func(p machine.Process) bool { return p.PID == os.Getpid() })
	if i < 0 {
		t.Fatalf("it is not among %d processes", len(all))
	}
	dir, err := os.Getwd()
	here, _ := os.Stat(dir)
	there, _ := os.Stat(all[i].Link("cwd"))
	if p := all[i]; err != nil || !slices.Equal(p.Args(), os.Args) || p.Name() != "machine.test" || !os.SameFile(here, there) {
		t.Errorf("got %q with %q in %s: %v", p.Name(), p.Args(), p.Link("cwd"), err)
	}
	if start, ok := all[i].Start(); !ok || time.Since(start).Abs() > time.Hour {
		t.Errorf("it has started at %s, %t", start, ok)
	}
}

func TestAListenerAndItsCallerAreFound(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
		t.Run(address, func(t *testing.T) {
			listener, err := net.Listen("tcp", address)
			if err != nil {
				t.Skip("needs this protocol on loopback")
			}
			defer listener.Close()
			conn, err := net.Dial("tcp", listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			var listens, isCalled bool
			for range 10 { // the kernel can skip a line while other sockets come and go
				for _, s := range machine.Sockets(machine.Local) {
					if s.Local.String() == listener.Addr().String() {
						listens = listens || (s.IsListening && isOpenHere(s.Name))
						isCalled = isCalled || (!s.IsListening && s.Remote.String() == conn.LocalAddr().String())
					}
				}
			}
			if !listens || !isCalled {
				t.Errorf("found the listener: %t, and its caller: %t", listens, isCalled)
			}
		})
	}
}

func isOpenHere(socket string) bool {
	fds, _ := os.ReadDir("/proc/self/fd")
	return slices.ContainsFunc(fds, func(fd fs.DirEntry) bool {
		return machine.Self(machine.Local).Link(fmt.Sprint("fd/", fd.Name())) == socket
	})
}
