package secrets

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// maxFolders is the maximum depth of folders.
const maxFolders = 32

// walker visits the files below a data directory that its member does not use. All
// passes over them use it, so that each sees the same files.
type walker struct {
	visit func(ctx context.Context, path string, info fs.FileInfo) error
	skip  func(path, reason string) // receives what cannot be read
	note  func(path, reason string) // receives what contains no data

	scanned []fs.FileInfo // files and folders that were visited, or belong to another place
	linked  []fs.FileInfo // folders that are also entered through a link
}

// walk visits the files in and below dir, and beside the log, which may be elsewhere.
func (w *walker) walk(ctx context.Context, d *dataDir, dir string) error {
	w.markScanned(d.parts.Database())
	w.allowLinks(d.parts.Member, d.parts.Snap())
	if err := w.besideLog(ctx, d.opts.WALDir); err != nil {
		return err
	}
	if err := w.folder(ctx, dir, 0); err != nil {
		return err
	}
	return context.Cause(ctx)
}

// besideLog visits the files in the log's folder that are not segments. The folder
// may be outside the data directory, or behind a link.
func (w *walker) besideLog(ctx context.Context, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil // the WAL place reports the error
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && isSegment(path) {
			w.scanned = append(w.scanned, info)
		}
	}
	err = w.folder(ctx, dir, 1)
	w.markScanned(dir)
	return err
}

// markScanned excludes files and folders that belong to another place.
func (w *walker) markScanned(paths ...string) {
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			w.scanned = append(w.scanned, info)
		}
	}
}

// allowLinks allows links to these folders to be followed.
func (w *walker) allowLinks(paths ...string) {
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			w.linked = append(w.linked, info)
		}
	}
}

func isOneOf(info fs.FileInfo, known []fs.FileInfo) bool {
	for _, other := range known {
		if os.SameFile(info, other) {
			return true
		}
	}
	return false
}

// folder visits the files in a folder. It follows links to files, and links to the
// folders of allowLinks.
func (w *walker) folder(ctx context.Context, dir string, depth int) error {
	if depth > maxFolders {
		w.skip(dir, "too many nested directories")
		return nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		w.skip(dir, causeText(err))
	}
	for _, e := range entries {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		path := filepath.Join(dir, e.Name())
		info, err := os.Stat(path)
		switch link := e.Type()&fs.ModeSymlink != 0; {
		case errors.Is(err, fs.ErrNotExist) && !link: // removed meanwhile
		case errors.Is(err, fs.ErrNotExist):
			w.note(path, "a broken link")
		case err != nil:
			w.skip(path, causeText(err))
		case isOneOf(info, w.scanned):
		case info.IsDir() && link && !isOneOf(info, w.linked):
			w.skip(path, "a link to another directory")
		case info.IsDir():
			if err := w.folder(ctx, path, depth+1); err != nil {
				return err
			}
		case !info.Mode().IsRegular():
			w.note(path, "not a regular file")
		default:
			w.scanned = append(w.scanned, info) // hard links to it need no second visit
			if err := w.visit(ctx, path, info); err != nil {
				return err
			}
		}
	}
	return nil
}

// isInMember reports whether a file is in the folder of the scanned member.
func (w *walker) isInMember(path string) bool {
	info, err := os.Stat(filepath.Dir(path))
	return err == nil && isOneOf(info, w.linked)
}
