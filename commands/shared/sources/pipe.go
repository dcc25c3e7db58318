package sources

import (
	"context"
	"os"
	"time"
)

// OpenUntil opens a file that may be a pipe. When ctx is done, it stops waiting for
// a writer, and reads from the file fail.
func OpenUntil(ctx context.Context, name string) (f *os.File, stop func() bool, err error) {
	type opened struct {
		f   *os.File
		err error
	}
	done := make(chan opened, 1)
	go func() {
		f, err := os.Open(name) //nolint:forbidigo // a pipe is what it opens
		done <- opened{f, err}
	}()
	select {
	case <-ctx.Done():
		return nil, nil, context.Cause(ctx)
	case o := <-done:
		if o.err != nil {
			return nil, nil, o.err
		}
		return o.f, context.AfterFunc(ctx, func() { _ = o.f.SetReadDeadline(time.Unix(1, 0)) }), nil
	}
}
