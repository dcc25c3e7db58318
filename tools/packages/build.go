package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // registers the format
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm" // registers the format
)

const project = "etcdkit"

// A build packs a program for Linux in the ways that goreleaser.yaml describes.
type build struct {
	program, version, arch string
	committed              time.Time
	folder                 string
}

func buildAll(program, version, arch, unixTime, folder string) error {
	seconds, err := strconv.ParseInt(unixTime, 10, 64)
	if err != nil {
		return fmt.Errorf("the time of the commit: %w", err)
	}
	b := build{program: program, version: version, arch: arch, committed: time.Unix(seconds, 0).UTC(), folder: folder}
	archive, packages, err := b.describe()
	if err != nil {
		return err
	}
	if err := b.write(archive.Name+".tar.gz", func(w io.Writer) error { return b.packTarball(w, archive) }); err != nil {
		return err
	}
	for _, format := range packages.Formats {
		name := fmt.Sprintf("%s_%s_linux_%s.%s", packages.PackageName, version, arch, format)
		if err := b.write(name, func(w io.Writer) error { return b.pack(w, format) }); err != nil {
			return err
		}
	}
	return b.write(project+"_"+version+"_SHA256SUMS", b.checksums)
}

// write creates a file and prints its path. The file gets its name only when it is complete.
func (b build) write(name string, content func(io.Writer) error) error {
	partial := filepath.Join(b.folder, ".partial")
	file, err := os.Create(partial)
	if err != nil {
		return err
	}
	if err := errors.Join(content(file), file.Close()); err != nil {
		return errors.Join(fmt.Errorf("%s: %w", name, err), os.Remove(partial))
	}
	complete := filepath.Join(b.folder, name)
	if err := os.Rename(partial, complete); err != nil {
		return err
	}
	fmt.Println(complete)
	return nil
}

// pack writes a .deb or an .rpm. It reads the description anew, because nfpm changes it.
func (b build) pack(w io.Writer, format string) error {
	packager, err := nfpm.Get(format)
	if err != nil {
		return err
	}
	_, described, err := b.describe()
	if err != nil {
		return err
	}
	info := &described.Info
	info.Name = described.PackageName
	info.Arch = b.arch
	info.Version = packageVersion(b.version, b.committed)
	info.Deb.Signature.KeyPassphrase = os.Getenv("NFPM_PASSPHRASE")
	info.RPM.Signature.KeyPassphrase = os.Getenv("NFPM_PASSPHRASE")
	info.Contents = append(info.Contents, &files.Content{
		Source: b.program, Destination: path.Join(described.Bindir, project), FileInfo: &files.ContentFileInfo{Mode: 0o755},
	})
	return packager.Package(nfpm.WithDefaults(info), w)
}

// packageVersion returns a version that dpkg and rpm accept, and sort in the order of the commits.
//
// A release keeps its version. Any other build gets that of the last tag, or 0.0.0, with the time of
// its commit. What git describe appends to a tag would count as a prerelease, and so as older than the tag.
func packageVersion(version string, committed time.Time) string {
	tag := regexp.MustCompile(`(-\d+-g[0-9a-f]+)?(-dirty)?$`).ReplaceAllString(version, "")
	switch {
	case !regexp.MustCompile(`^\d+\.\d+\.\d+(-[0-9A-Za-z.]+)?$`).MatchString(tag):
		tag = "0.0.0"
	case tag == version:
		return version
	}
	return tag + "+" + committed.Format("20060102150405")
}

// checksums covers the files of this version for all processors, also those of earlier runs.
func (b build) checksums(w io.Writer) error {
	folder := os.DirFS(b.folder)
	entries, err := fs.ReadDir(folder, ".")
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), project+"_"+b.version+"_linux_") {
			continue
		}
		content, err := fs.ReadFile(folder, entry.Name())
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(w, "%x  %s\n", sha256.Sum256(content), entry.Name()); err != nil {
			return err
		}
	}
	return nil
}
