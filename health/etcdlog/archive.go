package etcdlog

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"io"
	"path"
	"strings"
)

// ErrArchive means that a file may have the logs of several members, which must not be read as one.
var ErrArchive = errors.New("it is an archive of several files")

// isTar reports whether a stream begins with the header of a tar archive.
func isTar(in *bufio.Reader) bool {
	const offset, magic = 257, "ustar"
	header, _ := in.Peek(offset + len(magic)) // the next read repeats an error
	return len(header) == offset+len(magic) && string(header[offset:]) == magic && bytes.IndexByte(header, 0) >= 0
}

// onlyFile reads the first file of an archive, and ends with ErrArchive if another one follows.
type onlyFile struct {
	archive *tar.Reader
	isOpen  bool
}

func (o *onlyFile) Read(p []byte) (int, error) {
	for {
		if n, err := o.archive.Read(p); n > 0 {
			return n, nil // the next read repeats an error
		} else if !errors.Is(err, io.EOF) {
			return 0, err
		}
		header, err := o.archive.Next()
		if err != nil {
			return 0, err
		}
		switch {
		case header.Size == 0 || strings.HasPrefix(path.Base(header.Name), "._"): // macOS adds such a file for the attributes
			_, _ = io.Copy(io.Discard, o.archive) // the next read repeats an error
		case o.isOpen:
			return 0, ErrArchive
		default:
			o.isOpen = true
		}
	}
}
