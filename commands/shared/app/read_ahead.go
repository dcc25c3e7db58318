package app

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/internal/output"
)

const (
	// rangeMark is set by PrintsRange.
	rangeMark = "etcdkit_prints_range"
	// outputPatience is how long the output may hold up a read, in all, before the command reads ahead.
	outputPatience = 2 * time.Second
	// maxReadAhead is the most output that waits in memory, in bytes.
	maxReadAhead = 256 << 20
)

// PrintsRange declares that the command prints a range of a cluster while it reads it. It then reads ahead of a
// slow reader of its output, because a compaction would end the read.
func (m Marks) PrintsRange() Marks {
	m[rangeMark] = "true"
	return m
}

// readingAhead runs the body of cmd, and returns when all its output is written.
func (a *App) readingAhead(ctx context.Context, cmd *cobra.Command, body func() error) error {
	if cmd.Annotations[rangeMark] == "" {
		return body()
	}
	saveMemory := sync.OnceFunc(a.SaveMemory)
	spool := output.NewSpool(ctx, a.Out, a.Err, outputPatience, func(bytes int) bool {
		if bytes > maxReadAhead/8 { // or as much garbage would pile up
			saveMemory()
		}
		return bytes <= maxReadAhead && a.mayLoseRevision.Load()
	})
	a.Out, a.Err = spool.Out, spool.Err
	err := body()
	if failed := spool.Close(); failed != nil && !errors.Is(err, failed) {
		err = failed // the output ends before the point that err is about
	}
	return Unread(err)
}
