package dbfile

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/pkg/v3/crc"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/files/regular"
)

// frameHeader is the size in bytes of the field before each record that
// contains the length of the record. Records begin at multiples of this size.
const frameHeader = 8

// LogDamage means that a write-ahead log is damaged before its end.
type LogDamage struct {
	File   string
	Offset int64
	What   string
}

func (e *LogDamage) Error() string {
	return fmt.Sprintf("the write-ahead log is damaged at byte %d of %s: %s", e.Offset, e.File, e.What)
}

// segmentFiles returns the paths of the files of a write-ahead log, oldest first.
func segmentFiles(dir string) ([]string, error) {
	names, err := regular.WithEnding(dir, ".wal")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("%s contains no write-ahead log: %w", dir, fs.ErrNotExist)
	}
	return names, nil
}

// refusePipes returns an error if a segment is not a regular file. etcd's
// packages open the segments by their paths, and would wait forever at a pipe.
func refusePipes(dir string) error {
	names, _ := segmentFiles(dir) // the caller reads the log next, and returns the error
	for _, name := range names {
		f, err := regular.Open(name)
		if errors.Is(err, regular.ErrNotRegular) {
			return err
		}
		if err == nil {
			_ = f.Close() // nothing was written
		}
	}
	return nil
}

// walker reads the records of a write-ahead log in order, without storing them.
type walker struct {
	files []*os.File
	begun int // number of segments that the decoder has begun to read
	dec   wal.Decoder
}

func openWalker(dir string) (w *walker, err error) {
	names, err := segmentFiles(dir)
	if err != nil {
		return nil, err
	}
	w = &walker{}
	var readers []fileutil.FileReader
	for _, name := range names {
		f, err := regular.Open(name)
		if err != nil {
			return nil, errors.Join(err, w.close())
		}
		w.files = append(w.files, f)
		readers = append(readers, fileutil.NewFileReader(f))
	}
	w.dec = wal.NewDecoder(readers...)
	return w, nil
}

func (w *walker) close() error {
	var errs []error
	for _, f := range w.files {
		errs = append(errs, f.Close())
	}
	return errors.Join(errs...)
}

// walk calls visit with every record. torn means that the last record is
// incomplete. If the log is damaged, the error is a *LogDamage.
func (w *walker) walk(ctx context.Context, visit func(*walpb.Record) error) (torn bool, err error) {
	rec := &walpb.Record{}
	for n := 0; ; n++ {
		if n%1024 == 0 && ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		switch err := decodeRecord(w.dec, rec); {
		case errors.Is(err, io.EOF):
			return false, w.checkZeros(w.dec.LastOffset())
		case errors.Is(err, io.ErrUnexpectedEOF):
			return true, w.checkTorn()
		case err != nil:
			return false, w.damage(err)
		}
		if rec.GetType() == wal.CrcType { // the first record of every segment
			w.begun++
			if last := w.dec.LastCRC(); last != 0 && rec.GetCrc() != last {
				return false, w.damage(errors.New("the segment does not continue the previous one: their checksums differ"))
			}
			w.dec.UpdateCRC(rec.GetCrc())
		}
		if err := visit(rec); err != nil {
			return false, err
		}
	}
}

// decodeRecord decodes the next record. It returns a panic of the decoder, which
// damaged bytes can cause, as an error.
func decodeRecord(dec wal.Decoder, rec *walpb.Record) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("cannot decode the record: %v", p)
		}
	}()
	return dec.Decode(rec)
}

// damage returns err as a *LogDamage with the position of the decoder.
func (w *walker) damage(err error) error {
	at := min(max(w.begun, 1), len(w.files)) - 1
	return &LogDamage{File: w.files[at].Name(), Offset: w.dec.LastOffset(), What: err.Error()}
}

func (w *walker) last() *os.File { return w.files[len(w.files)-1] }

// checkZeros returns an error if the last segment contains data after its last
// record. etcd writes records without gaps to a file of zeros, so the gap
// contained records.
func (w *walker) checkZeros(from int64) error {
	at, err := firstNonZero(w.last(), from)
	if err != nil || at < 0 {
		return err
	}
	return &LogDamage{File: w.last().Name(), Offset: from, What: fmt.Sprintf("the record is missing, but more data follows at byte %d", at)}
}

// checkTorn returns an error if records follow an incomplete record. etcd would
// cut the log at this record, and lose the following ones.
func (w *walker) checkTorn() error {
	at := w.dec.LastOffset()
	f := w.last()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	var header [frameHeader]byte
	if _, err := f.ReadAt(header[:], at); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if size, pad := frameSize(header[:]); at+frameHeader+size+pad <= info.Size() {
		return w.checkZeros(at + frameHeader + size + pad)
	}
	follows, err := recordsFollow(f, at+frameHeader, info.Size())
	if err != nil || !follows {
		return err
	}
	return &LogDamage{File: f.Name(), Offset: at, What: "the length of a record is wrong, and complete records follow"}
}

// frameSize decodes the length and the padding of a record, in bytes.
func frameSize(header []byte) (size, pad int64) {
	n := binary.LittleEndian.Uint64(header)
	size = int64(n &^ (0xff << 56))
	if n>>63 == 1 {
		pad = int64(n >> 56 & 7)
	}
	return size, pad
}

// firstNonZero returns the offset of the first byte after from that is not 0,
// or -1.
func firstNonZero(f *os.File, from int64) (int64, error) {
	buf := make([]byte, 1<<20)
	for {
		n, err := f.ReadAt(buf, from)
		if i := slices.IndexFunc(buf[:n], func(b byte) bool { return b != 0 }); i >= 0 {
			return from + int64(i), nil
		}
		if errors.Is(err, io.EOF) {
			return -1, nil
		}
		if err != nil {
			return 0, fmt.Errorf("read the write-ahead log: %w", err)
		}
		from += int64(n)
	}
}

// recordsFollow reports whether there are two consecutive complete records
// anywhere after from. The checksum of the second one proves both.
func recordsFollow(f *os.File, from, size int64) (bool, error) {
	buf := make([]byte, max(0, size-from)) // the file can end inside the length of a record
	if _, err := f.ReadAt(buf, from); err != nil && !errors.Is(err, io.EOF) {
		return false, fmt.Errorf("read the write-ahead log: %w", err)
	}
	var first, second walpb.Record
	for at := 0; at+frameHeader < len(buf); at += frameHeader {
		next, ok := recordAt(buf, at, &first)
		if !ok {
			continue
		}
		if _, ok := recordAt(buf, next, &second); !ok {
			continue
		}
		sum := crc.New(first.GetCrc(), crc32.MakeTable(crc32.Castagnoli))
		_, _ = sum.Write(second.GetData())
		if second.GetType() != wal.CrcType && sum.Sum32() == second.GetCrc() {
			return true, nil
		}
	}
	return false, nil
}

// recordAt decodes a record at an offset, and returns the offset of the next
// one. ok is false if there is no record.
func recordAt(buf []byte, at int, rec *walpb.Record) (next int, ok bool) {
	if at+frameHeader > len(buf) {
		return 0, false
	}
	size, pad := frameSize(buf[at:])
	begin := at + frameHeader
	if size == 0 || size+pad > int64(len(buf)-begin) || buf[begin] != 0x08 { // the tag of a record's type
		return 0, false
	}
	rec.Reset()
	if proto.Unmarshal(buf[begin:begin+int(size)], rec) != nil {
		return 0, false
	}
	return begin + int(size+pad), true
}
