package wal

import (
	"bytes"
	"encoding/binary"
	"os"
	"slices"
)

// Sizes in the files of a log, in bytes.
const (
	frameSize   = 8          // of the length before each record; records begin at multiples of it
	headerSize  = 16         // at most, of the type, the checksum and the length of the data
	sectorSize  = 512        // a disk writes it whole or not at all
	segmentSize = 64_000_000 // etcd allocates it, and begins the next segment when it is reached
	largestData = 1 << 30    // far more than etcd accepts in a request
	windowSize  = 256 << 10
)

// segment is a file of a log.
type segment struct {
	file   *os.File
	size   int64
	end    int64 // only zeros follow
	second int64 // offset of the second record, which contains the IDs; 0 if unknown

	from   int64 // offset of the window
	window []byte
	err    error // the first one of a read
}

// bytes returns n bytes at an offset, or fewer at the end of the file or after an error. They are valid until the next call.
func (s *segment) bytes(at, n int64) []byte {
	n = min(n, s.size-at)
	if n <= 0 || s.err != nil {
		return nil
	}
	if at < s.from || at+n > s.from+int64(len(s.window)) {
		size := int(min(max(n, windowSize), s.size-at))
		s.from, s.window = at, slices.Grow(s.window[:0], size)[:size]
		if _, s.err = s.file.ReadAt(s.window, at); s.err != nil {
			return nil
		}
	}
	return s.window[at-s.from:][:n]
}

// findEnd sets s.end.
func (s *segment) findEnd() {
	zeros := make([]byte, windowSize)
	for s.end = s.size; s.end > 0 && s.err == nil; {
		from := max(0, s.end-windowSize)
		if b := s.bytes(from, s.end-from); !bytes.Equal(b, zeros[:len(b)]) {
			s.end = from + int64(len(bytes.TrimRight(b, "\x00")))
			return
		}
		s.end = from
	}
}

// record is what the bytes at an offset say if they are a record.
type record struct {
	kind       int64
	sum        uint32 // of the data of this record and all earlier ones
	data, size int64  // offset and size of the data
	frameEnd   int64  // where the record ends according to the length before it, with padding
	wellFormed bool   // the tags are right, and both lengths agree
}

// end returns where the record ends according to its content, with padding.
func (r record) end() int64 { return roundUp(r.data+r.size, frameSize) }

func roundUp(n, unit int64) int64 { return (n + unit - 1) / unit * unit }

// recordAt parses the beginning of a record. etcd always writes its three fields in the same order, so damage of one
// of them leaves the others readable.
func (s *segment) recordAt(at int64) (r record) {
	const kindTag, sumTag, dataTag = 0x08, 0x10, 0x1a
	var b [frameSize + headerSize]byte
	copy(b[:], s.bytes(at, int64(len(b))))
	frame, h := binary.LittleEndian.Uint64(b[:]), b[frameSize:]
	length := int64(frame &^ (0xff << 56))
	padding := roundUp(length, frameSize) - length
	sum, n := binary.Uvarint(h[3:8])
	used, tagged := 3+n, h[0] == kindTag && h[2] == sumTag && n > 0
	r = record{kind: int64(h[1]), sum: uint32(sum), frameEnd: at + frameSize + length + padding}
	if n > 0 && (h[used] == dataTag || length > int64(used)) {
		size, m := binary.Uvarint(h[used+1:])
		tagged = tagged && h[used] == dataTag && m > 0
		used, r.size = used+1+max(m, 0), int64(min(size, largestData))
	}
	r.data = at + frameSize + int64(max(used, 0))
	isPadded := (padding == 0 && frame>>56 == 0) || frame>>56 == uint64(0x80|padding)
	r.wellFormed = tagged && isPadded && length == int64(used)+r.size
	return r
}

// dataOf returns the data of a record; ok is false if the file ends before.
func (s *segment) dataOf(r record) (data []byte, ok bool) {
	if r.data+r.size > s.size {
		return nil, false
	}
	return s.bytes(r.data, r.size), s.err == nil
}

// follows reports whether a record is intact, and continues the checksum before.
func (s *segment) follows(r record, before uint32) bool {
	if !r.wellFormed {
		return false
	}
	data, ok := s.dataOf(r)
	return ok && checksum(before, data) == r.sum
}

// resume searches for an intact record after an offset. Its checksum can only be verified with that of the record
// before it, which is therefore lost. If there is none, resume returns the end.
func (s *segment) resume(after int64) (at int64, before uint32) {
	for at = after + frameSize; at < s.end && s.err == nil; at += frameSize {
		if first := s.recordAt(at); first.wellFormed {
			if second := s.recordAt(first.frameEnd); second.size > 0 && s.follows(second, first.sum) {
				return first.frameEnd, first.sum
			}
		}
	}
	return s.end, 0
}

// endsIn reports whether the file ends within a record at an offset.
func (s *segment) endsIn(r record, at int64) bool {
	return r.frameEnd > s.size && (r.wellFormed || s.size < at+frameSize+headerSize)
}

// isTorn reports whether a record at an offset is the last one, and only its first sectors were written. A file that
// is shorter than etcd allocates it was cut afterwards, and may have lost any number of records.
func (s *segment) isTorn(r record, at int64) bool {
	written := min(roundUp(s.end, sectorSize), s.size)
	if r.frameEnd > s.size && s.size < segmentSize {
		return false
	}
	return (written < at+frameSize+headerSize && written < r.frameEnd) || (r.wellFormed && written < r.data+r.size)
}
