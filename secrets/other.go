package secrets

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/server/v3/etcdserver/api/snap/snappb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// scanOthers scans the files below a data directory that the member does not use:
// an old member that a restore moved aside, copies of the database, and old logs.
// Other files are searched for records byte by byte, and listed in the report.
// Files that were scanned as part of another place are skipped one by one,
// because any file can be in the folder of the log.
func (d *dataDir) scanOthers(ctx context.Context, s *databaseScan, dir string) error {
	o := &otherScan{databaseScan: s, root: dir}
	o.walker = walker{visit: o.scanFile, skip: o.skip, note: func(path, reason string) { o.addNotScanned(path, reason, false) }}
	before := s.report.DamageCount
	if err := o.walk(ctx, d, dir); err != nil {
		return err
	}
	reason := ""
	switch {
	case o.failed != "":
		reason = o.failed
	case s.report.DamageCount > before:
		reason = "some files are damaged"
	case d.opts.Prefixes == nil:
		reason = d.extra.Incomplete()
	}
	s.tally.addPlace(Other, reason == "", o.bytes, reason)
	return nil
}

// otherScan is a scan of the files that a member does not use.
type otherScan struct {
	*databaseScan
	walker
	root   string
	bytes  int64
	failed string // the first reason why the place is incomplete
}

// skip records a file that cannot be scanned, which makes the place incomplete.
func (o *otherScan) skip(path, reason string) {
	o.addNotScanned(path, reason, false)
	if o.failed == "" {
		o.failed = fmt.Sprintf("%s: %s", o.relative(path), reason)
	}
}

// addNotScanned adds a file to the report that is neither a database nor a log.
func (o *otherScan) addNotScanned(path, reason string, searched bool) {
	o.report.NotScanned = append(o.report.NotScanned, NotScanned{File: o.relative(path), Reason: reason, Searched: searched})
}

// relative returns a path relative to the data directory.
func (o *otherScan) relative(path string) string {
	if rel, err := filepath.Rel(o.root, path); err == nil {
		return rel
	}
	return path
}

// causeText returns an error without its path, which messages show separately.
func causeText(err error) string {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return pathErr.Err.Error()
	}
	return err.Error()
}

// scanFile scans a file as a log or a database, or searches its bytes.
func (o *otherScan) scanFile(ctx context.Context, path string, info fs.FileInfo) error {
	if info.Size() == 0 || (filepath.Base(filepath.Dir(path)) == "snap" && isReceived(info.Name()) && o.wants(WAL) && o.isInMember(path)) {
		return nil
	}
	if isSegment(path) {
		log := o.logReader(ctx, Other, o.relative(path))
		err := log.file(ctx, path)
		o.bytes += log.bytes
		return o.fileError(ctx, path, err)
	}
	size, err := o.scanExtra(ctx, path, Other, o.relative(path))
	o.bytes += size
	if errors.Is(err, errNoMark) {
		if !strings.HasSuffix(path, ".snap") && !isPrepared(path) { // such files are normal in a data directory
			o.addNotScanned(path, "neither a database nor a WAL", true)
		}
		return nil
	}
	return o.fileError(ctx, path, err)
}

// isPrepared reports whether a file is a log segment that etcd has prepared,
// which contains only zeroes.
func isPrepared(path string) bool {
	if !strings.HasSuffix(path, ".tmp") {
		return false
	}
	f, size, err := openRegular(path)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) // etcd has renamed it to a segment
	}
	defer f.Close()
	var zeros int64
	err = windows(f, size, func(data []byte, from, limit int) error {
		zeros += int64(bytes.Count(data[from:limit], []byte{0}))
		return nil
	})
	return err == nil && zeros == size
}

// isRaftSnapshot reports whether a file is one in which etcd keeps its members. The name alone
// does not tell, because backups are called so too.
func isRaftSnapshot(path string, f io.ReaderAt, size int64) bool {
	const largest = 64 << 20
	if !strings.HasSuffix(path, ".snap") || size > largest {
		return false
	}
	var stored snappb.Snapshot
	raw, err := io.ReadAll(io.NewSectionReader(f, 0, size))
	if err != nil || proto.Unmarshal(raw, &stored) != nil {
		return false
	}
	return len(stored.GetData()) > 0 && stored.GetCrc() == crc32.Checksum(stored.GetData(), crc32.MakeTable(crc32.Castagnoli))
}

// scanExtra scans a database that is not in use and counts its versions in one
// place. If the file is not a valid database, its bytes are searched.
func (s *databaseScan) scanExtra(ctx context.Context, path string, place Place, file string) (size int64, err error) {
	f, size, err := openRegular(path)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	opts := s.opts
	opts.Places, opts.Progress, opts.Opener, opts.mayBeEmpty = nil, nil, nil, true
	opts.Known = union(opts.Known, s.scope.prefixes)
	other, err := scanFile(ctx, OSFile{f}, opts)
	switch {
	case ctx.Err() != nil, errors.Is(err, fs.ErrNotExist):
		return size, err
	case err != nil && size > 0 && (!errors.Is(err, mvccdb.ErrPacked) || isRaftSnapshot(path, f, size)) && !hasMark(f):
		if err := s.searchBytes(ctx, f, size, place, file); err != nil {
			return size, err // what was not read may hold anything
		}
		if isRandom(f, size) {
			return size, errRandom
		}
		return size, errNoMark
	case err != nil:
		return size, errors.Join(err, s.searchBytes(ctx, f, size, place, file))
	}
	s.tally.merge(place, other.tally, file)
	s.report.OtherPrefixes = union(s.report.OtherPrefixes, other.report.OtherPrefixes)
	for _, p := range other.report.Places {
		if !p.Read {
			return size, fmt.Errorf("%w: %s", ErrIncomplete, p.Reason)
		}
	}
	return size, nil
}

var (
	// errNoMark means that a file is neither a database nor compressed.
	errNoMark = errors.New("not a database")
	// errRandom means that a search of a file's bytes proves nothing.
	errRandom = errors.New("it may be compressed or encrypted")
)

// isRandom reports whether the middle of a file looks random, like compressed and
// encrypted data.
func isRandom(f io.ReaderAt, size int64) bool {
	const sample, random = 4096, 7.8 // bytes; bits of entropy per byte
	b := make([]byte, sample)
	if n, _ := f.ReadAt(b, max(0, (size-sample)/2)); n < sample {
		return false
	}
	var counts [256]float64
	for _, c := range b {
		counts[c]++
	}
	entropy := 0.0
	for _, n := range counts {
		if n > 0 {
			entropy -= n / sample * math.Log2(n/sample)
		}
	}
	return entropy > random
}

// hasMark reports whether a file has the mark of a database's meta page, even if
// the page is damaged.
func hasMark(f io.ReaderAt) bool {
	mark := make([]byte, 4)
	for _, page := range []int64{0, 1 << 10, 1 << 11, 1 << 12, 1 << 13, 1 << 14, 1 << 15, 1 << 16} {
		if n, _ := f.ReadAt(mark, page+pageHeader); n == len(mark) && binary.NativeEndian.Uint32(mark) == 0xed0cdaed {
			return true
		}
	}
	return false
}

// judgeRecord judges a record that was found by its bytes. The first result
// identifies the version. It is nil if the record is outside the scope or its
// state is unclear.
func (s *databaseScan) judgeRecord(ctx context.Context, data []byte, rec foundRecord, file string) ([]byte, version) {
	etcdKey := rec.key.of(data)
	k, ok := s.scope.match(etcdKey)
	if !ok {
		return nil, version{}
	}
	v, ok := s.judge.value(ctx, k, stored{
		etcdKey: etcdKey, value: rec.value.of(data), complete: rec.value.to <= len(data),
		create: rec.create, mod: rec.mod, file: file,
	})
	if !ok || (!rec.intact && v.class.State == Unknown) {
		return nil, version{}
	}
	return binary.BigEndian.AppendUint64(slices.Clip(etcdKey), uint64(rec.mod)), v
}

// searchBytes searches a file byte by byte for database records, for writes in a
// log, and for Secrets in clear text.
func (s *databaseScan) searchBytes(ctx context.Context, f io.ReaderAt, size int64, place Place, file string) error {
	seen := mvccdb.NewKeys()
	add := func(what []byte, v version) {
		if _, known := seen.Set(seen.ID(binary.BigEndian.AppendUint32(slices.Clip(what), v.class.number)), 0); !known {
			s.tally.add(place, v)
		}
	}
	return windows(f, size, func(data []byte, from, limit int) error {
		judged := make(map[int]bool) // by the offset of the value
		for _, dir := range s.scope.dirs {
			for at := range occurrences(data, dir, from, limit) {
				rec, ok := recordAt(data, at)
				if !ok {
					rec, ok = putAt(data, at)
				}
				if !ok {
					continue
				}
				judged[rec.value.from] = true
				what, v := s.judgeRecord(ctx, data, rec, file)
				if what != nil {
					add(what, v)
				}
			}
		}
		for _, mark := range secretMarks() {
			for at := range occurrences(data, []byte(mark), from, limit) {
				if what, v := s.judgeOrphan(data[at:], mark, file); !judged[at] && what != nil {
					add(what, v)
				}
			}
		}
		return ctx.Err()
	})
}

// wants reports whether a place is scanned.
func (o *otherScan) wants(p Place) bool { return o.opts.wants(p) }

func (o *otherScan) fileError(ctx context.Context, path string, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		o.skip(path, causeText(err))
	}
	return nil
}
