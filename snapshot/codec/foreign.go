package codec

import (
	"archive/tar"
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zlib"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// ErrFormat means that intact data may have a snapshot in a form that Unpack does not know, or none. It is no damage.
var ErrFormat = errors.New("unknown format")

// fileFormat is a way to store a snapshot.
type fileFormat string

// The formats that are recognised by their first bytes.
const (
	formatDatabase fileFormat = "db"
	formatAge      fileFormat = "age"
	formatZstd     fileFormat = "zstd" // Talos
	formatGzip     fileFormat = "gzip" // kOps, Gardener
	formatZlib     fileFormat = "zlib" // Gardener
	formatZip      fileFormat = "zip"  // k3s, RKE2
	formatTar      fileFormat = "tar"  // k0s, inside gzip
)

const (
	// headSize contains the beginnings of both meta pages of a database with the usual page size.
	headSize = 4096 + 32
	// mostLayers limits formats inside each other. An encrypted tar.gz has three.
	mostLayers = 4
	// mostSkipped limits the unpacked bytes, and mostEntries the files, that are beside the snapshot in an archive.
	mostSkipped = 4 << 30
	mostEntries = 100_000
)

// formatOf recognises data by its first bytes. It returns "" for an unknown format.
func formatOf(head []byte) fileFormat {
	has := func(at int, mark string) bool { return len(head) >= at && bytes.HasPrefix(head[at:], []byte(mark)) }
	meta := string(binary.NativeEndian.AppendUint32(nil, 0xED0CDAED))
	switch {
	case has(16, meta):
		return formatDatabase
	case isEncrypted(head):
		return formatAge
	case has(0, zstdMagic):
		return formatZstd
	case has(0, "\x1f\x8b\x08"):
		return formatGzip
	case has(0, "PK\x03\x04"):
		return formatZip
	case has(257, "ustar"):
		return formatTar
	case has(0, "\x78\x01"), has(0, "\x78\x5e"), has(0, "\x78\x9c"), has(0, "\x78\xda"):
		return formatZlib
	case has(4096+16, meta): // the first page is damaged
		return formatDatabase
	}
	return ""
}

// Unpack is Decode for a snapshot that any tool may have stored. Of an archive, it returns the only file that is a
// database; see archive. It writes no file.
func Unpack(src io.Reader, identities []age.Identity) (plain io.ReadCloser, encoded bool, err error) {
	u := &unpacker{stored: &source{Reader: src}, identities: identities, skippable: mostSkipped}
	snapshot, err := u.unpack()
	if err != nil {
		return nil, true, errors.Join(u.stored.judge(err), u.Close())
	}
	if len(u.formats) == 0 {
		return io.NopCloser(snapshot), false, nil
	}
	return &decoding{stored: u.stored, encrypted: slices.Contains(u.formats, formatAge), ReadCloser: struct {
		io.Reader
		io.Closer
	}{snapshot, u}}, true, nil
}

// Identify returns how a snapshot is stored, such as "tar+gzip", or "" if src does not begin like one. It reads only
// the beginning, and takes all encrypted data for a snapshot.
func Identify(src io.Reader) string { return identify(src, false) }

func identify(src io.Reader, isInArchive bool) string {
	const skippable = 16 << 20
	u := &unpacker{stored: &source{Reader: src}, skippable: skippable, isInArchive: isInArchive}
	defer u.Close()
	snapshot, err := u.unpack()
	if !errors.Is(err, ErrNoIdentity) && (err != nil || peekFormat(snapshot) != formatDatabase) {
		return ""
	}
	names := []string{}
	for _, f := range u.formats {
		names = append([]string{string(f)}, names...)
	}
	if len(names) == 0 {
		return string(formatDatabase)
	}
	return strings.Join(names, "+")
}

// unpacker removes one format after the other.
type unpacker struct {
	stored     *source
	identities []age.Identity
	skippable  int64        // bytes of other files that may still be read
	formats    []fileFormat // the outermost first
	closers    []io.Closer
	// isInArchive means that the data is a file of an archive. Archives are searched to a depth of two.
	isInArchive bool
}

func peekFormat(r *bufio.Reader) fileFormat {
	head, _ := r.Peek(headSize) // the next read returns an error again
	return formatOf(head)
}

func (u *unpacker) unpack() (*bufio.Reader, error) {
	r, foreign := bufio.NewReaderSize(u.stored, bufferSize), false
	for {
		head, err := r.Peek(headSize)
		format := formatOf(head)
		switch {
		case format == "" && err != nil && err != io.EOF: //nolint:errorlint // only the bare EOF is an end
			return nil, err
		case format == "" && foreign:
			return nil, u.noSnapshot()
		case format == "", format == formatDatabase: // the reader of databases judges the rest
			return r, nil
		case len(u.formats) == mostLayers:
			return nil, fmt.Errorf("%w: the data is packed more than %d times", ErrFormat, mostLayers)
		}
		u.formats = append(u.formats, format)
		foreign = foreign || (format != formatAge && format != formatZstd)
		inner, err := u.open(format, r, head)
		if err != nil {
			return nil, err
		}
		r = bufio.NewReaderSize(inner, bufferSize)
	}
}

// open returns the content of r, which begins with head.
func (u *unpacker) open(format fileFormat, r *bufio.Reader, head []byte) (io.Reader, error) {
	switch format {
	case formatAge:
		return decrypt(r, head, u.identities)
	case formatZstd:
		d, err := decompress(r)
		if err == nil {
			u.closers = append(u.closers, d)
		}
		return d, err
	case formatGzip:
		return gzip.NewReader(r)
	case formatZlib:
		return zlib.NewReader(r)
	case formatZip:
		return u.openArchive(func() (string, io.Reader, error) { return nextInZip(r) })
	default:
		files := tar.NewReader(r)
		return u.openArchive(func() (string, io.Reader, error) {
			header, err := files.Next()
			if err != nil {
				return "", nil, err
			}
			return header.Name, files, nil
		})
	}
}

func (u *unpacker) noSnapshot() error {
	return hint.With(fmt.Errorf("%w: found no etcd snapshot in the %s data", ErrFormat, u.formats[len(u.formats)-1]),
		"name a full snapshot; the incremental backups and the other files of a backup tool cannot be read")
}

// Close frees the decoders.
func (u *unpacker) Close() error {
	var errs []error
	for _, c := range u.closers {
		errs = append(errs, c.Close())
	}
	return errors.Join(errs...)
}
