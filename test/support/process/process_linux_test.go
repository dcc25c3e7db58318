package process_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/process"
)

// Go never ends the main thread, so a test must not get it.
func init() { runtime.LockOSThread() } //nolint:gochecknoinits // only init is sure to run on that thread

func TestAProcessOutlivesTheThreadThatCalledStart(t *testing.T) {
	need.FirstTier(t)
	sleep := process.Command{Path: "sleep", Args: []string{"600"}, Log: filepath.Join(t.TempDir(), "log")}
	var p *process.Process
	var thread int
	t.Run("start", func(*testing.T) {
		runtime.LockOSThread() // the thread ends with this goroutine
		p, thread = process.Start(t, sleep), syscall.Gettid()
	})
	p.Await(func(context.Context) bool {
		_, err := os.Stat(fmt.Sprint("/proc/self/task/", thread))
		return err != nil
	})
	p.Pause() // this fails the test if the process was killed
}
