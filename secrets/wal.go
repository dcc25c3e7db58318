package secrets

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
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
	maxTxn     = 16 // maximum depth of nested transactions
	tailWindow = 1 << 20
	lookBack   = 16      // bytes of the tag and the length before a key
	maxSegment = 1 << 30 // maximum number of unreadable bytes to search; segments of etcd have 64 MiB
)

// read reads every segment in the log's folder. It reports unreadable segments as
// damage, and ignores segments that a running member removes meanwhile, and other
// files.
func (w *walLog) read(dir string) error {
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
		err := w.file(path)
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

// file reads a segment.
func (w *walLog) file(path string) (err error) {
	f, size, err := openRegular(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	w.bytes += size
	return w.segment(OSFile{f}, size, filepath.Base(path))
}

// windows calls search with the bytes of a file, one piece at a time. search
// handles what begins in data[from:limit]; the bytes around that are context.
func windows(f io.ReaderAt, size int64, search func(data []byte, from, limit int) error) error {
	buf := make([]byte, lookBack+tailWindow+lookAhead)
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
