package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/sleep"
)

// ErrChanged means that an object was replaced while it was being read.
var ErrChanged = errors.New("the object was replaced while it was being read")

// maxResumes limits how often the download of one object resumes after its
// connection broke.
const (
	maxResumes = 50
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

	off     int64
	resumes int
	since   time.Time // of the first break after which nothing came, zero if something did
}

func (d *download) Read(p []byte) (int, error) {
	for {
		n, err := d.body.Read(p)
		d.off += int64(n)
		if n > 0 {
			d.since = time.Time{}
		}
		if err == nil || (d.off >= d.size && err == io.EOF) { // the bare EOF is the end
			return n, err
		}
		if n > 0 { // the next read returns the error
			return n, nil
		}
		if !d.mayResume() {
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

// mayResume reports whether to resume after a break. It waits first if nothing
// arrived since the last break.
func (d *download) mayResume() bool {
	now := time.Now()
	if d.since.IsZero() {
		d.since = now
	} else {
		_ = sleep.For(d.ctx, resumeWait)
	}
	d.resumes++
	return d.ctx.Err() == nil && d.off < d.size && d.resumes <= maxResumes && now.Sub(d.since) <= d.opts.RetryFor
}

// resume asks for the rest of the object.
func (d *download) resume() error {
	_ = d.body.Close() // it is broken
	d.body = http.NoBody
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
