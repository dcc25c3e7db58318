package cli

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/internal/sleep"
)

// awaitForeground waits while another job owns the terminal. The kernel stops a background job that reads from the
// terminal or changes its settings, and a stopped job cannot handle the signal that should end it.
func awaitForeground(ctx context.Context, inBackground func() bool) error {
	for inBackground() { // fg sends no signal to a job that is running
		if err := sleep.For(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// foregroundReader reads from a terminal only while this process is the foreground job.
type foregroundReader struct{ file *os.File }

func (r foregroundReader) Read(p []byte) (int, error) {
	background := func() bool { return inBackground(r.file) }
	for awaitInput(r.file); background(); awaitInput(r.file) { // a blocked read would resume in the background
		_ = awaitForeground(context.Background(), background)
	}
	return r.file.Read(p)
}

// setAgainAfterStop calls set whenever the process has continued and owns the terminal again, because the shell
// changes the settings while a process is stopped. set is not called after done has returned.
func setAgainAfterStop(f *os.File, set func()) (done func()) {
	continued := make(chan os.Signal, 1)
	notifyContinued(continued)
	ctx, cancel := context.WithCancel(context.Background())
	var setting sync.WaitGroup
	setting.Go(func() {
		for range continued {
			if awaitForeground(ctx, func() bool { return inBackground(f) }) == nil {
				set()
			}
		}
	})
	return func() {
		signal.Stop(continued)
		close(continued)
		cancel()
		setting.Wait()
	}
}
