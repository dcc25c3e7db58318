package restore

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/etcdkit/etcdkit/internal/freespace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// ChangeLog contains the changes after a snapshot.
type ChangeLog interface {
	// Each calls change for each change after one revision up to another, in order. It
	// calls lease for the leases of their keys, with a time to live in seconds, or 0 if
	// that is unknown. It returns an error unless all changes are there.
	Each(ctx context.Context, after, upTo int64, change func(*mvccdb.Record) error, lease func(id, ttl int64) error) error
}

// logRange is the part of a log that a restore applies. A restore needs it twice: to find the
// changes that survive, and to write them. The first read keeps a copy in a temporary file if
// the disk has room for it, so that the log is downloaded, hashed and decoded only once.
type logRange struct {
	log         ChangeLog // nil if there are no changes
	after, upTo int64

	copy *os.File // nil if there is no complete copy
	room int64    // number of bytes by which the copy may still grow
	// reserved is the number of bytes that the snapshot will take on the same disk.
	reserved int64

	size int64           // of all changes, in bytes
	ttls map[int64]int64 // of leases, in seconds
	// digest is the XXH3 hash of all changes. It only has to distinguish logs: the reader of a log
	// detects damage.
	digest []byte
}

// Sizes in bytes.
const (
	changeHeader = 16        // the lengths of a key and a value, which precede them in the digest and in the copy
	changePiece  = 256 << 10 // hashed, written or read at once
)

// read calls fn with each change of the log, and sets c.ttls and c.digest.
func (c *logRange) read(ctx context.Context, fn func(*mvccdb.Record) error) error {
	if c.log == nil {
		return nil
	}
	sum, piece := xxh3.New(), []byte(nil)
	finishPiece := func() {
		_, _ = sum.Write(piece) // never fails
		c.size += int64(len(piece))
		c.addToCopy(piece)
		piece = piece[:0]
	}
	c.ttls = make(map[int64]int64)
	err := c.log.Each(ctx, c.after, c.upTo, func(r *mvccdb.Record) error {
		if piece = appendChange(piece, r.RawKey, r.RawValue); len(piece) >= changePiece {
			finishPiece()
		}
		return fn(r)
	}, func(id, ttl int64) error {
		if ttl > 0 {
			c.ttls[id] = ttl
		}
		return nil
	})
	finishPiece()
	c.digest = sum.Sum(nil)
	return err
}

func appendChange(b, key, value []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(len(key)))
	b = binary.BigEndian.AppendUint64(b, uint64(len(value)))
	return append(append(b, key...), value...)
}

// keepCopyIn makes read keep a copy of the log in a folder. A copy takes at most a third of the free
// space, because the database can grow by more than its size.
func (c *logRange) keepCopyIn(dir string) {
	if free, err := freespace.Of(dir); err == nil {
		c.room = (int64(free) - c.reserved - walSpace) / 3
	}
	c.copy, _ = os.OpenFile(filepath.Join(dir, "changes"), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600) // a restore also works without it
}

// addToCopy appends to the copy. It drops a copy that becomes too large or cannot be written.
func (c *logRange) addToCopy(p []byte) {
	if c.copy == nil {
		return
	}
	if c.room -= int64(len(p)); c.room < 0 {
		c.dropCopy()
	} else if _, err := c.copy.Write(p); err != nil {
		c.dropCopy()
	}
}

// dropCopy deletes the copy. If that fails, the copy is deleted with its temporary folder.
func (c *logRange) dropCopy() {
	if c.copy != nil {
		_ = errors.Join(c.copy.Close(), os.Remove(c.copy.Name()))
		c.copy = nil
	}
}

// readAgain calls fn with the key and the value of each change, as the key bucket stores them.
// It returns ErrChanged if they differ from those of the first read.
func (c *logRange) readAgain(ctx context.Context, fn func(key, value []byte) error) error {
	if c.copy != nil {
		return c.readCopy(ctx, fn)
	}
	second := logRange{log: c.log, after: c.after, upTo: c.upTo}
	err := second.read(ctx, func(r *mvccdb.Record) error { return fn(r.RawKey, r.RawValue) })
	if err == nil && !bytes.Equal(second.digest, c.digest) {
		return fmt.Errorf("the log: %w", ErrChanged)
	}
	return err
}

func (c *logRange) readCopy(ctx context.Context, fn func(key, value []byte) error) error {
	defer c.dropCopy()
	if _, err := c.copy.Seek(0, io.SeekStart); err != nil {
		return err
	}
	in, header := bufio.NewReaderSize(c.copy, changePiece), make([]byte, changeHeader)
	var data []byte
	for ctx.Err() == nil {
		if _, err := io.ReadFull(in, header); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read the copy of the log: %w", err)
		}
		key, value := int(binary.BigEndian.Uint64(header)), int(binary.BigEndian.Uint64(header[8:]))
		data = slices.Grow(data[:0], key+value)[:key+value]
		if _, err := io.ReadFull(in, data); err != nil {
			return fmt.Errorf("read the copy of the log: %w", err)
		}
		if err := fn(data[:key], data[key:]); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}
