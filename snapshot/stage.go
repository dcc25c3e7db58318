package snapshot

import (
	"context"
	"fmt"
	"io"

	"golang.org/x/time/rate"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
)

// limitBurst is the number of bytes that can be sent at once under a rate limit.
const limitBurst = 256 << 10

// staged passes src to put, directly or through a temporary file. With a file, the stream
// from etcd ends before a slow upload does.
func (o SaveOptions) staged(ctx context.Context, src io.Reader, put func(context.Context, io.Reader) error) error {
	if o.Stage == "" {
		return put(ctx, o.limited(ctx, src))
	}
	file := &stream.Copy{Dir: o.Stage, Flag: "--stage"}
	defer file.Remove()
	if err := file.Fill(freespace.ForBackup(ctx), src); err != nil {
		return fmt.Errorf("write temporary copy in %s: %w", o.Stage, err)
	}
	return put(ctx, o.limited(ctx, io.NewSectionReader(file.File, 0, file.Size)))
}

// limited returns src with the rate limit of the upload.
func (o SaveOptions) limited(ctx context.Context, src io.Reader) io.Reader {
	if o.LimitUpload <= 0 {
		return src
	}
	return &limited{ctx: ctx, src: src, limit: rate.NewLimiter(rate.Limit(o.LimitUpload), limitBurst)}
}

// limited is a reader with a rate limit.
type limited struct {
	ctx   context.Context // of the caller that reads
	src   io.Reader
	limit *rate.Limiter
}

func (l *limited) Read(p []byte) (int, error) {
	n, err := l.src.Read(p[:min(len(p), limitBurst)])
	if waitErr := l.limit.WaitN(l.ctx, n); waitErr != nil && err == nil {
		err = context.Cause(l.ctx)
		if err == nil {
			err = waitErr
		}
	}
	return n, err
}
