package codec

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"math"

	"github.com/klauspost/compress/flate"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// Package archive/zip begins at the end of a file, which the stream from a bucket does not allow. This reader goes by
// the header before each file instead (APPNOTE.TXT 6.3.10, sections 4.3.7 and 4.3.9).

const (
	zipFileMark    = 0x04034b50
	zipTrailerMark = 0x08074b50

	zipEncrypted  = 1 << 0
	zipHasTrailer = 1 << 3 // the checksum and the sizes follow the data

	zipStored   = 0
	zipDeflated = 8
)

// zipHeader precedes each file.
type zipHeader struct {
	Mark                           uint32
	Version, Flags, Method         uint16
	Time, CRC, StoredSize, AllSize uint32
	NameSize, ExtraSize            uint16
}

// nextInZip returns the name and the content of the next file, or io.EOF. The caller reads it to its end before the next call.
func nextInZip(r *bufio.Reader) (string, io.Reader, error) {
	var h zipHeader
	if err := binary.Read(r, binary.LittleEndian, &h); err != nil {
		return "", nil, unexpected(err)
	}
	if h.Mark != zipFileMark { // the directory follows the last file
		return "", nil, io.EOF
	}
	nameAndExtra := make([]byte, int(h.NameSize)+int(h.ExtraSize))
	if _, err := io.ReadFull(r, nameAndExtra); err != nil {
		return "", nil, unexpected(err)
	}
	file := &zipFile{archive: r, header: h, sum: crc32.NewIEEE()}
	sizeKnown := h.Flags&zipHasTrailer == 0 && h.StoredSize != math.MaxUint32
	switch {
	case h.Flags&zipEncrypted != 0:
		return "", nil, hint.With(fmt.Errorf("%w: the zip archive has a password", ErrFormat), "unpack it first")
	case h.Method == zipDeflated:
		file.content = flate.NewReader(r) // it reads no byte beyond its data from a bufio.Reader
	case h.Method == zipStored && sizeKnown:
		file.content = io.LimitReader(r, int64(h.StoredSize))
	default:
		return "", nil, hint.With(fmt.Errorf("%w: cannot read this variant of a zip archive (method %d)", ErrFormat, h.Method), "unpack it first")
	}
	return string(nameAndExtra[:h.NameSize]), file, nil
}

// zipFile ends with io.EOF only if its checksum is correct.
type zipFile struct {
	archive *bufio.Reader
	header  zipHeader
	content io.Reader
	sum     hash.Hash32
	err     error
}

func (f *zipFile) Read(p []byte) (n int, err error) {
	if f.err != nil {
		return 0, f.err
	}
	n, f.err = f.content.Read(p)
	f.sum.Write(p[:n])
	if f.err == io.EOF { //nolint:errorlint // only the bare EOF is an end
		f.err = f.end()
	}
	return n, f.err
}

func (f *zipFile) end() error {
	want := f.header.CRC
	if f.header.Flags&zipHasTrailer != 0 {
		const longest = 4 + 4 + 16 + 2 // with the beginning of the next header
		trailer, err := f.archive.Peek(longest)
		if err != nil {
			return unexpected(err)
		}
		at := 0
		if binary.LittleEndian.Uint32(trailer) == zipTrailerMark { // optional
			at = 4
		}
		want, at = binary.LittleEndian.Uint32(trailer[at:]), at+4+8
		if string(trailer[at:at+2]) != "PK" { // both sizes have 64 bits
			at += 8
		}
		_, _ = f.archive.Discard(at) // the bytes are in the buffer
	}
	if want != f.sum.Sum32() {
		return errors.New("zip: wrong checksum")
	}
	return io.EOF
}

// unexpected turns the end of the data into an error.
func unexpected(err error) error {
	if err == io.EOF { //nolint:errorlint // only the bare EOF is an end
		return io.ErrUnexpectedEOF
	}
	return err
}
