package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// ErrChanged means that an object was replaced while it was being read.
var ErrChanged = errors.New("the object was replaced while it was being read")

const (
	// leastRate is the bytes per second that a download must reach while it keeps breaking, on average over Options.RetryFor.
	leastRate = 32 << 10
	// resumeWait is the pause after a connection that has brought less than leastRate bytes.
	resumeWait = 300 * time.Millisecond
)

// download is the body of an object. It resumes where its connection broke, but
// only if the object is still the same.
type download struct {
	*remote
	ctx  context.Context // belongs to the one download
	key  string
	size int64
	body io.ReadCloser
	// reopen returns the rest of the same object.
	reopen func(off int64) (io.ReadCloser, error)

	off      int64
	reopened int64 // the offset at which the body begins

	// A series of breaks ends when enough has arrived. Its time leaves out that in which the caller processes the data.
	isBreaking bool
	firstBreak int64 // its offset
	spent      time.Duration
}

func (d *download) Read(p []byte) (int, error) {
	for {
		start := time.Now()
		n, err := d.body.Read(p)
		d.off += int64(n)
		d.spent += time.Since(start)
		if err == nil || (d.off >= d.size && err == io.EOF) { // the bare EOF is the end
			return n, err
		}
		if n > 0 { // the next read returns the error
			return n, nil
		}
		if d.ctx.Err() != nil || d.off >= d.size {
			return 0, err
		}
		if err := d.checkProgress(err); err != nil {
			return 0, err
		}
		if d.opts.Retrying != nil {
			d.opts.Retrying(fmt.Errorf("read %s: %w, after %d bytes", d.URL()+d.key, err, d.off))
		}
		if err := d.resume(); err != nil {
			return 0, err
		}
	}
}

// checkProgress notes a break, and returns an error if too little has arrived for Options.RetryFor.
func (d *download) checkProgress(cause error) error {
	arrived := d.off - d.firstBreak
	if !d.isBreaking || float64(arrived) >= leastRate*d.opts.RetryFor.Seconds() {
		d.isBreaking, d.firstBreak, d.spent = true, d.off, 0
	}
	if d.spent <= d.opts.RetryFor {
		return nil
	}
	if errors.Is(cause, io.ErrUnexpectedEOF) || errors.Is(cause, io.EOF) {
		cause = ErrTruncated
	}
	return hint.With(fmt.Errorf("read %s: %w: the download kept breaking, and only %s arrived in %s",
		d.URL()+d.key, cause, output.Bytes(arrived), output.Duration(d.spent.Round(time.Second))),
		"check the network and the proxies between this machine and the store")
}

// resume asks for the rest of the object.
func (d *download) resume() error {
	defer func(start time.Time) { d.spent += time.Since(start) }(time.Now())
	_ = d.body.Close() // it is broken

	if d.spent > 0 && d.off-d.reopened < leastRate { // the first break of a series has no pause
		_ = sleep.For(d.ctx, resumeWait) // the request sees the end of ctx
	}
	d.body, d.reopened = http.NoBody, d.off
	body, err := d.reopen(d.off)
	if err == nil {
		d.body = body
	}
	return err
}

// errNoResume means that the store has ignored the range of a request.
var errNoResume = fmt.Errorf("%w: the store cannot resume the download", ErrTruncated)

// beginsAt reports whether the Content-Range of a response is what a request from an offset has asked for.
func beginsAt(contentRange string, off int64) bool {
	return off == 0 || strings.HasPrefix(contentRange, fmt.Sprintf("bytes %d-", off))
}

// Close implements io.Closer.
func (d *download) Close() error { return d.body.Close() }
