package stream

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// ErrIncomplete means that a snapshot is incomplete or damaged.
var ErrIncomplete = errors.New("invalid snapshot")

// Checked is a reader that checks the SHA-256 at the end of a snapshot. It ends with io.EOF
// only if the SHA-256 is correct, so that no caller accepts a damaged snapshot.
type Checked struct {
	*dbfile.TrailerHash
	src io.Reader
	Sum string // SHA-256 of all bytes, set at the end
	Err error

	// Check decides whether the snapshot is complete. NewChecked sets it to CheckTrailer.
	Check func(dbfile.Hashes) error

	Examiner *mvccdb.Examiner // nil if the stream is not examined
	// Accept checks the result of the examiner. If it returns an error, reading ends with
	// this error instead of io.EOF, so that the snapshot is not stored.
	Accept func(*mvccdb.Streamed) error
}

// NewChecked returns a reader of src that checks the SHA-256 at its end.
func NewChecked(src io.Reader) *Checked {
	return &Checked{TrailerHash: dbfile.NewTrailerHash(), src: src, Check: CheckTrailer}
}

func (c *Checked) Read(p []byte) (int, error) {
	if c.Err != nil {
		return 0, c.Err
	}
	n, err := c.src.Read(p)
	c.Add(p[:n])
	if c.Examiner != nil {
		_, _ = c.Examiner.Write(p[:n]) // never fails
	}
	if err == io.EOF { //nolint:errorlint // only the bare EOF is an end
		err = c.end()
	}
	c.Err = err
	return n, err
}

// Close stops an unfinished examination.
func (c *Checked) Close() {
	if c.Examiner != nil {
		c.Examiner.Close()
	}
}

func (c *Checked) end() error {
	hashes := c.Finish()
	if err := c.Check(hashes); err != nil {
		return err
	}
	if c.Examiner != nil {
		found, err := c.Examiner.Finish(context.Background()) //nolint:forbidigo // io.Reader has no context, and the rest is short
		if err == nil {
			err = c.Accept(found)
		}
		if err != nil {
			return err
		}
	}
	c.Sum = hex.EncodeToString(hashes.FileSHA256[:])
	return io.EOF
}

// CheckTrailer returns an error unless a snapshot ends with the SHA-256 of its database.
func CheckTrailer(h dbfile.Hashes) error {
	switch {
	case h.FileSize == 0:
		return fmt.Errorf("%w: the file is empty", ErrIncomplete)
	case h.Trailer == nil:
		return fmt.Errorf("%w: it ends after %d bytes without a SHA-256", ErrIncomplete, h.FileSize)
	case !bytes.Equal(h.DatabaseSHA256[:], h.Trailer):
		return fmt.Errorf("%w: its SHA-256 is %x…, but the one at its end is %x…", ErrIncomplete, h.DatabaseSHA256[:6], h.Trailer[:6])
	}
	return nil
}
