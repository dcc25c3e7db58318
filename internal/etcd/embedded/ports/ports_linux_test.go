package ports

import (
	"context"
	"net"
	"os/exec"
	"sync"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestAReservedPortIsFreeWhileProgramsStart(t *testing.T) {
	need.FirstTier(t)
	ctx, stop := context.WithCancel(t.Context())
	var starters sync.WaitGroup
	defer starters.Wait()
	defer stop()
	for range 4 {
		starters.Go(func() {
			for ctx.Err() == nil {
				_ = exec.CommandContext(ctx, "true").Run() // only its start matters
			}
		})
	}
	for range 500 {
		port, err := Reserve()
		if err != nil {
			t.Fatal(err)
		}
		defer port.Release() // so that no port comes twice
		listener, err := net.Listen("tcp", port.Addr())
		if err != nil {
			t.Fatal(err)
		}
		_ = listener.Close()
	}
}
