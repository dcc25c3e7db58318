package stream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/codec"
)

// Copy is a copy of a snapshot in a temporary file, or the local file itself.
type Copy struct {
	Dir  string
	Flag string // flag that sets Dir, for hints
	File *os.File
	temp *scratch.File // set if File is a temporary copy
	Size int64
	Err  error // why the file could not be opened or written
}

// Use opens a local file instead of copying it.
func (s *Copy) Use(name string) (err error) {
	s.File, s.Err = regular.Open(name)
	if s.Err != nil {
		return s.Err
	}
	info, err := s.File.Stat()
	if err != nil {
		s.Err = err
		return err
	}
	s.Size = info.Size()
	return nil
}

// Fill copies a snapshot into a temporary file. If it returns an error but s.Err is nil,
// reading the snapshot failed.
func (s *Copy) Fill(ctx context.Context, src io.Reader) error {
	if err := s.create(ctx); err != nil {
		return err
	}
	return codec.Copy(scratchWriter{s}, src)
}

// create creates the temporary file.
func (s *Copy) create(ctx context.Context) error {
	file, err := scratch.NewFile(ctx, s.Dir, "etcdkit-scratch-")
	if err != nil {
		s.Err = hint.With(fmt.Errorf("create a temporary copy: %w", err), "use %s to select another directory", s.Flag)
		return s.Err
	}
	s.File, s.temp = file.File, file
	return nil
}

// scratchWriter records write errors in err, which distinguishes them from read errors.
type scratchWriter struct{ *Copy }

func (w scratchWriter) Write(p []byte) (int, error) {
	n, err := w.write(p)
	w.Size += int64(n)
	if err != nil {
		w.Err = fmt.Errorf("create a temporary copy: %w", err)
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, freespace.ErrTooLittle) {
			w.Err = hint.Replace(w.Err, "use %s to select a directory with more free space", w.Flag)
		}
		return n, w.Err
	}
	return n, nil
}

// write appends p. Zeros become a hole, because a small compressed file can contain very many.
func (w scratchWriter) write(p []byte) (int, error) {
	if len(p) == 0 || slices.ContainsFunc(p, func(b byte) bool { return b != 0 }) {
		return w.temp.Write(p)
	}
	end, err := w.File.Seek(int64(len(p)), io.SeekCurrent)
	if err != nil {
		return 0, err
	}
	return len(p), w.File.Truncate(end)
}

// Remove closes the file, and deletes it if it is a temporary copy.
func (s *Copy) Remove() {
	if s.File == nil {
		return
	}
	if s.temp != nil {
		_ = s.temp.Close()
		return
	}
	_ = s.File.Close()
}
