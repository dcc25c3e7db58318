package secrets

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
)

// walPut is a write in the write-ahead log. Its slices are valid only during the
// call that receives it.
type walPut struct {
	index      uint64 // of the entry; 0 if it was found outside a valid record
	key, value []byte
	complete   bool // value includes the end
}

// walLog reads the write-ahead log of a member that may be running. It reads the
// valid records of each segment, and searches the rest for writes that a crash or
// a repair left.
type walLog struct {
	dirs   [][]byte // prefixes of the keys to search for
	put    func(walPut) error
	damage func(string)

	bytes int64
}

const (
	tailWindow = 1 << 20
	lookBack   = 16 // bytes of the tag and the length before a key
)

// read reads every segment in the log's folder. It reports unreadable segments as
// damage, and ignores segments that a running member removes meanwhile, and other
// files.
func (w *walLog) read(ctx context.Context, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("read write-ahead log: %w", err)
	}
	segments := 0
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if info, err := os.Stat(path); !isSegment(path) || (err == nil && !info.Mode().IsRegular()) {
			continue
		}
		segments++
		err := w.file(ctx, path)
		if _, failed := errors.AsType[*fs.PathError](err); failed && !errors.Is(err, fs.ErrNotExist) {
			w.damage(err.Error())
		} else if err != nil && !failed {
			return fmt.Errorf("read write-ahead log: %w", err)
		}
	}
	if segments == 0 {
		return fmt.Errorf("read write-ahead log: no segments in %s", dir)
	}
	return nil
}

// isSegment reports whether a file has the name of a log segment.
func isSegment(name string) bool {
	return strings.HasSuffix(name, ".wal") || strings.HasSuffix(name, ".wal.broken")
}

// file reads a segment. Replaced entries count too, because their bytes are on the disk.
func (w *walLog) file(ctx context.Context, path string) (err error) {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	w.bytes += info.Size()
	log, err := readSettled(ctx, path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	for i := range log.Entries {
		if err := w.entry(&log.Entries[i]); err != nil {
			return err
		}
	}
	for _, span := range log.Unread {
		if !span.Unfinished { // the search finds all that was written of such a record
			w.damage(fmt.Sprintf("%s: the %d bytes from offset %d are malformed or have a wrong checksum", filepath.Base(path), span.Size(), span.Offset))
		}
		if err := windows(span, span.Size(), w.search); err != nil {
			return err
		}
	}
	return nil
}

// readSettled reads a segment again until its last damage stays in its place, because a
// running member may have been writing there, or shortening the file.
func readSettled(ctx context.Context, path string) (*wal.Log, error) {
	before := int64(-1)
	for try := 1; ; try++ {
		log, err := wal.ReadFile(ctx, path)
		if errors.Is(err, io.EOF) && try < maxTries {
			continue
		}
		if err != nil || len(log.Unread) == 0 || try == maxTries {
			return log, err
		}
		last := log.Unread[len(log.Unread)-1]
		if last.Offset == before {
			return log, nil
		}
		before = last.Offset
		if err := log.Close(); err != nil {
			return nil, err
		}
	}
}

// entry finds the writes of an entry. If it cannot be decoded, its bytes are searched.
func (w *walLog) entry(e *wal.Entry) error {
	loaded, err := e.Load()
	if err != nil {
		return err
	}
	request, err := wal.Decode(loaded)
	if err != nil {
		return w.search(loaded.GetData(), 0, len(loaded.GetData()))
	}
	for _, write := range request.Writes() {
		if len(write.Key) == 0 || len(write.Put.GetValue()) == 0 {
			continue
		}
		if err := w.put(walPut{index: e.Index, key: write.Key, value: write.Put.GetValue(), complete: true}); err != nil {
			return err
		}
	}
	return nil
}

// windows calls search with the bytes of a file, one piece at a time. search
// handles what begins in data[from:limit]; the bytes around that are context.
func windows(f io.ReaderAt, size int64, search func(data []byte, from, limit int) error) error {
	buf := make([]byte, min(size, lookBack+tailWindow+lookAhead))
	for at := int64(0); at < size; at += tailWindow {
		start := max(at-lookBack, 0)
		n, err := f.ReadAt(buf[:min(int64(len(buf)), size-start)], start)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		from := min(int(at-start), n)
		if err := search(buf[:n], from, min(n, from+tailWindow)); err != nil {
			return err
		}
	}
	return nil
}

// search finds the writes whose keys begin in data[from:limit].
func (w *walLog) search(data []byte, from, limit int) error {
	for _, dir := range w.dirs {
		for at := range occurrences(data, dir, from, limit) {
			rec, ok := putAt(data, at)
			if !ok {
				continue
			}
			p := walPut{key: rec.key.of(data), value: rec.value.of(data), complete: rec.value.to <= len(data)}
			if err := w.put(p); err != nil {
				return err
			}
		}
	}
	return nil
}

// putAt parses the write whose key begins at offset at.
func putAt(data []byte, at int) (foundRecord, bool) {
	n := keyLength(data[:at])
	if n == 0 || at+n > len(data) {
		return foundRecord{}, false
	}
	rest := data[at+n:]
	num, typ, tag := protowire.ConsumeTag(rest)
	if tag < 0 || num != 2 || typ != protowire.BytesType {
		return foundRecord{}, false
	}
	size, m := protowire.ConsumeVarint(rest[tag:])
	if m < 0 || size == 0 {
		return foundRecord{}, false
	}
	from := at + n + tag + m
	return foundRecord{key: span{at, at + n}, value: span{from, from + int(min(size, math.MaxInt32))}, intact: true}, true
}
