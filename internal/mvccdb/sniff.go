package mvccdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"unicode/utf8"
)

// sniffSize is the number of bytes that are read to find the type of a file
// that is not a database.
const sniffSize = 512

// notDatabase returns an error with the type of a file that does not begin like
// a database. It returns nil if the file may be a database with a damaged
// beginning.
func (db *DB) notDatabase() error {
	if db.file == 0 {
		return fmt.Errorf("%w: the file is empty", ErrNotDatabase)
	}
	head := make([]byte, sniffSize)
	n, err := db.r.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read the beginning of the file: %w", err)
	}
	head = head[:n]
	if kind := packedAs(head); kind != "" {
		return fmt.Errorf("%w: it looks like %s", packedError{}, kind)
	}
	if kind := sniff(head); kind != "" {
		return fmt.Errorf("%w: it looks like %s", ErrNotDatabase, kind)
	}
	if db.hasUnknownFormat(head) {
		return fmt.Errorf("%w: its format is unknown; if it is compressed or encrypted, unpack it first", packedError{})
	}
	return nil
}

// hasUnknownFormat reports whether nothing points to a database, not even a damaged one: neither the size of the file,
// nor its first page.
func (db *DB) hasUnknownFormat(head []byte) bool {
	if db.size%TrailerUnit == 0 || len(head) < metaEnd {
		return false
	}
	isFirstPage := binary.NativeEndian.Uint64(head) == 0 || binary.NativeEndian.Uint32(head[pageHeaderSize:]) == metaMagic
	return !isFirstPage
}

// ErrPacked means that a file is compressed or encrypted, and may contain a
// database. Such an error also matches ErrNotDatabase.
var ErrPacked = errors.New("compressed or encrypted")

// packedError matches ErrPacked and ErrNotDatabase.
type packedError struct{}

func (packedError) Error() string        { return ErrNotDatabase.Error() }
func (packedError) Is(target error) bool { return target == ErrNotDatabase || target == ErrPacked }

func packedAs(head []byte) string {
	for _, f := range []struct{ mark, name string }{
		{"PK\x03\x04", "a zip archive; unpack it first"},
		{"\x1f\x8b", "a gzip file; decompress it first"},
		{"\x28\xb5\x2f\xfd", "a zstd file; decompress it first"},
		{"\xfd7zXZ\x00", "an xz file; decompress it first"},
		{"BZh", "a bzip2 file; decompress it first"},
		{"\x04\x22\x4d\x18", "an lz4 file; decompress it first"},
		{"LZIP", "an lzip file; decompress it first"},
		{"\x5d\x00\x00\x80\x00", "an lzma file; decompress it first"},
		{"\x1f\x9d", "a compress (.Z) file; decompress it first"},
		{"7z\xbc\xaf\x27\x1c", "a 7z archive; unpack it first"},
		{"Salted__", "a file encrypted with openssl; decrypt it first"},
		{"-----BEGIN PGP MESSAGE-----", "a PGP file; decrypt it first"},
		{"age-encryption.org/", "an age file; decrypt it first"},
		{"-----BEGIN AGE ENCRYPTED FILE-----", "an age file; decrypt it first"},
	} {
		if bytes.HasPrefix(head, []byte(f.mark)) {
			return f.name
		}
	}
	return ""
}

func sniff(head []byte) string {
	switch {
	case bytes.HasPrefix(head, []byte("SQLite format 3\x00")):
		return "an SQLite database"
	case len(head) > 262 && string(head[257:262]) == "ustar":
		return "a tar archive; unpack it first"
	case len(head) >= metaEnd && binary.NativeEndian.Uint32(head[pageHeaderSize:]) == bits.ReverseBytes32(metaMagic):
		if head[pageHeaderSize] == metaMagic>>24 {
			return "a database from a big-endian machine; read it on such a machine"
		}
		return "a database from a little-endian machine; read it on such a machine"
	case isText(head):
		return "a text file"
	}
	return ""
}

// isText reports whether b is text: valid UTF-8 without control characters. The
// last character may be incomplete.
func isText(b []byte) bool {
	for i := 0; i < len(b); {
		r, size := utf8.DecodeRune(b[i:])
		switch {
		case r == utf8.RuneError && size == 1 && len(b)-i >= utf8.UTFMax:
			return false
		case r < ' ' && r != '\n' && r != '\r' && r != '\t' && r != '\f':
			return false
		}
		i += size
	}
	return len(b) > 0
}
