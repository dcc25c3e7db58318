package cli

import (
	"context"
	"os"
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
