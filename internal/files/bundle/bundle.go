// Package bundle carries the small files of a node, such as keys and manifests: from the disk into a tar
// archive, and from there into a new folder.
package bundle

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
)

// Limits of a bundle, which is held in memory.
const (
	maxBytes = 64 << 20 // of all contents together
	maxFiles = 100_000  // including folders
)

// keptBits are the bits of a mode that a bundle keeps. Setuid and setgid are not among them.
const keptBits = fs.ModeDir | fs.ModePerm | fs.ModeSticky

// File is a regular file or a folder.
type File struct {
	Name     string // the absolute path, with slashes, but without the first one
	Mode     fs.FileMode
	Modified time.Time
	Owner    Owner
	Content  []byte
}

// Owner is the user and the group of a file. A name is "" if the machine did not know it.
type Owner struct {
	UID, GID    int
	User, Group string
}

// ErrInvalid means that an archive is not a bundle.
var ErrInvalid = errors.New("invalid archive of files")

// fileOf converts a header to a file without content.
func fileOf(name string, h *tar.Header) File {
	return File{Name: name, Mode: h.FileInfo().Mode() & keptBits, Modified: h.ModTime, Owner: Owner{h.Uid, h.Gid, h.Uname, h.Gname}}
}

func (f File) header() *tar.Header {
	h := &tar.Header{
		Typeflag: tar.TypeReg, Name: f.Name, Size: int64(len(f.Content)), Mode: int64(f.Mode.Perm()), ModTime: f.Modified.Truncate(time.Second),
		Uid: f.Owner.UID, Gid: f.Owner.GID, Uname: f.Owner.User, Gname: f.Owner.Group,
	}
	if f.Mode&fs.ModeSticky != 0 {
		h.Mode |= 0o1000
	}
	if f.Mode.IsDir() {
		h.Typeflag, h.Name = tar.TypeDir, f.Name+"/"
	}
	return h
}

// Count returns the number of files that are not folders.
func Count(files []File) (n int) {
	for _, f := range files {
		if !f.Mode.IsDir() {
			n++
		}
	}
	return n
}

// Encode writes files as a tar archive.
func Encode(w io.Writer, files []File) error {
	archive := tar.NewWriter(w)
	for _, f := range files {
		if err := archive.WriteHeader(f.header()); err != nil {
			return fmt.Errorf("archive /%s: %w", f.Name, err)
		}
		if _, err := archive.Write(f.Content); err != nil {
			return err
		}
	}
	return archive.Close()
}

// Decode reads a tar archive. It accepts only files and folders with relative names, within the limits.
func Decode(r io.Reader) (files []File, err error) {
	archive, room := tar.NewReader(r), int64(maxBytes)
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
		}
		f := fileOf(strings.TrimSuffix(h.Name, "/"), h)
		switch {
		case h.Typeflag != tar.TypeReg && h.Typeflag != tar.TypeDir:
			return nil, fmt.Errorf("%w: an entry is neither a regular file nor a directory", ErrInvalid)
		case !fs.ValidPath(f.Name) || !filepath.IsLocal(f.Name) || f.Name == ".":
			return nil, fmt.Errorf("%w: a name leads outside the directory", ErrInvalid)
		case h.Size > room || len(files) == maxFiles:
			return nil, fmt.Errorf("%w: %w", ErrInvalid, errFull())
		}
		if h.Typeflag == tar.TypeReg {
			f.Content, room = make([]byte, h.Size), room-h.Size
		}
		if _, err := io.ReadFull(archive, f.Content); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
		}
		files = append(files, f)
	}
}

func errFull() error {
	return fmt.Errorf("the files exceed the limit of %s or %d entries", output.Bytes(maxBytes), maxFiles)
}
