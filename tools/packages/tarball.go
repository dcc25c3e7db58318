package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/goreleaser/fileglob"
)

// packTarball writes the tarball, and names its files as goreleaser does.
func (b build) packTarball(w io.Writer, described tarball) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	for _, entry := range described.Files {
		sources, err := fileglob.Glob(entry.Source) // a folder stands for all files below it
		if err != nil {
			return err
		}
		if len(sources) == 0 {
			return fmt.Errorf("no file matches %s", entry.Source)
		}
		for _, source := range sources {
			name := source
			switch {
			case entry.StripParent:
				name = path.Base(source)
			case entry.Destination != "":
				name = strings.TrimPrefix(source, entry.Source+"/")
			}
			if err := addFile(archive, source, path.Join(entry.Destination, name), entry.Info); err != nil {
				return err
			}
		}
	}
	described.Program.Time = b.committed
	if err := addFile(archive, b.program, project, described.Program); err != nil {
		return err
	}
	return errors.Join(archive.Close(), compressed.Close())
}

func addFile(archive *tar.Writer, source, name string, info fileInfo) error {
	content, err := os.ReadFile(source)
	if err != nil {
		return err
	}
	header := tar.Header{Name: name, Size: int64(len(content)), Mode: int64(info.Mode), Uname: info.Owner, Gname: info.Group, ModTime: info.Time}
	if err := archive.WriteHeader(&header); err != nil {
		return err
	}
	_, err = archive.Write(content)
	return err
}
