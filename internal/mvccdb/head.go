package mvccdb

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"math"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// ReadHead reads the meta pages of a stream, so that data without them is refused before the rest is read. size is that of
// the stream in bytes, 0 if unknown. It returns the result of DB.Extent, or the error of Open.
//
// whole always returns all bytes of r. If r cannot be read, extent is 0, and only whole returns that error.
func ReadHead(r io.Reader, size int64) (whole io.Reader, extent int64, err error) {
	const endless = math.MaxInt64 &^ (TrailerUnit - 1)
	h := &head{rest: r}
	db, err := Open(h, cmp.Or(size, endless))
	if err != nil && h.err == io.EOF { //nolint:errorlint // only the bare EOF is an end
		db, err = Open(h, int64(h.read.Len()))
	}
	whole = io.MultiReader(&h.read, h)
	switch {
	case h.err != nil && h.err != io.EOF: //nolint:errorlint // likewise
		return whole, 0, nil
	case errors.Is(err, ErrDamaged):
		return whole, 0, hint.With(err, "copy or download the file again, or use another backup")
	case err != nil:
		return whole, 0, err
	}
	return whole, db.Extent(), nil
}

// maxSystemPage ends the search for the second meta page of a stream. etcd uses the page size of its system, which is never larger.
const maxSystemPage = 256 << 10

// head keeps as much of the beginning of a stream as ReadAt has needed.
type head struct {
	read bytes.Buffer
	rest io.Reader
	err  error // with which rest has ended
}

// Read reads the bytes that are not kept.
func (h *head) Read(b []byte) (n int, err error) {
	if h.err == nil {
		n, h.err = h.rest.Read(b)
	}
	return n, h.err
}

func (h *head) ReadAt(b []byte, offset int64) (int, error) {
	if offset > maxSystemPage {
		return 0, io.EOF
	}
	_, _ = io.CopyN(&h.read, h, offset+int64(len(b)-h.read.Len())) // h.err has the error
	return bytes.NewReader(h.read.Bytes()).ReadAt(b, offset)
}
