package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// Source is a snapshot to restore. Reader returns the bytes that etcd sent,
// decompressed and decrypted.
type Source struct {
	Name   string // used in messages
	Reader io.Reader
	Size   int64 // in bytes, 0 if unknown; used for the progress and the check of free space
	// CheckHashes, if set, gets the size and the hashes of all bytes of Reader. It returns an error if
	// they are not those of the expected snapshot.
	CheckHashes func(dbfile.Hashes) error
	// At, if set, reads the same bytes at any offset. Only Plan uses it.
	At io.ReaderAt
	// Local, if set, is a local file with the same bytes. A restore to a revision then needs no temporary copy.
	Local io.ReaderAt
	// Database means that this is the database of a data directory, which has no
	// SHA-256 at its end.
	Database bool
	// Log, if set, is the write-ahead log of the database. A restore applies its
	// entries to the copy.
	Log *dbfile.LogState
	// Changes, if set, contains the changes after the snapshot. It is read if
	// Options.ToRevision is later than the snapshot.
	Changes ChangeLog
	// CheckBase, if set, returns an error if the snapshot and its log belong to different histories.
	CheckBase func(context.Context, *mvccdb.DB) error
	// Revision is the expected revision of the snapshot, 0 if unknown. It lets a restore read
	// Changes and the snapshot at the same time. A wrong value never changes the restored data.
	Revision int64
	// Auth is the state of users and roles at Options.ToRevision, if it is known. Changes does not contain
	// them, so those of the snapshot are restored.
	mvccdb.Auth
}

// checkHashed returns the size and the hashes of the source, after h has got all its bytes.
func (s Source) checkHashed(h *dbfile.TrailerHash) (*Copied, error) {
	c := &Copied{Hashes: h.Finish()}
	if s.CheckHashes == nil {
		return c, nil
	}
	return c, s.CheckHashes(c.Hashes)
}

func (s Source) checkBase(ctx context.Context, db *mvccdb.DB) error {
	if s.CheckBase == nil {
		return nil
	}
	return s.CheckBase(ctx, db)
}

// oldUsers returns the revision of the snapshot if its users or roles were changed later, else 0.
func (s Source) oldUsers(r *mvccdb.Report) int64 {
	if !s.ChangedSince(r.State.Auth()) {
		return 0
	}
	return r.Revision
}

// FromFile returns a source that reads an open file. It can be used only once.
func FromFile(f *dbfile.File) Source {
	return Source{Name: f.Path, Reader: f.Handle, At: f.Handle, Local: f.Handle, Size: f.Size, Database: f.DataDir != ""}
}

// FromDataDir returns a source that reads the database and the write-ahead log of
// an open data directory.
func FromDataDir(d *dbfile.DataDir) Source {
	src := FromFile(d.File)
	src.Name, src.Database, src.Log = d.Path, true, d.Log
	return src
}

// spaceNeeded returns the number of bytes that a restore of the source writes,
// or 0 if unknown. An entry of the log writes new pages before the old ones are
// free.
func (s Source) spaceNeeded() int64 {
	if s.Log == nil || s.Log.Unapplied() == 0 {
		return s.Size
	}
	return s.Size + 2*s.Log.EntryBytes
}

// checkBeginning returns an error if a file, or a stream of unknown length, does not begin like a database. It may be huge or
// endless, and fill the disk.
func (s *Source) checkBeginning() error {
	file, info, err := s.regularFile()
	switch {
	case err != nil:
		return err
	case file != nil:
		_, _, err = mvccdb.ReadHead(io.NewSectionReader(file, 0, info.Size()), info.Size())
	case s.Size == 0:
		s.Reader, _, err = mvccdb.ReadHead(s.Reader, 0)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.Name, err)
	}
	return nil
}

// regularFile returns the file that the source reads, or nil if it is a stream. A Reader that opens a file is replaced by it.
func (s *Source) regularFile() (*os.File, os.FileInfo, error) {
	if lazy, ok := s.Reader.(interface{ File() (*os.File, error) }); ok {
		file, err := lazy.File()
		if err != nil {
			return nil, nil, err
		}
		s.Reader = file
	}
	if file, ok := s.Reader.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			return file, info, nil
		}
	}
	return nil, nil, nil
}

// truncatedError has the text and the next step of its cause, and also matches its symptom, such as ErrNoTrailer.
type truncatedError struct{ cause, symptom error }

func (e *truncatedError) Error() string { return e.cause.Error() }
func (e *truncatedError) Unwrap() error { return errors.Join(e.cause, e.symptom) }

// explainTruncation returns an error that names the cause if the snapshot in r is truncated, else symptom. Both r and
// symptom may be nil.
func (s Source) explainTruncation(r io.ReaderAt, size int64, symptom error) error {
	if r == nil || s.Database {
		return symptom
	}
	db, err := mvccdb.Open(r, size)
	if err != nil || db.Truncation() == nil {
		return symptom
	}
	const next = "copy or download the file again, or restore another backup"
	if errors.Is(symptom, mvccdb.ErrDamaged) { // the check has found the cause itself
		return hint.With(symptom, next)
	}
	cause := hint.With(fmt.Errorf("%s: %w", s.Name, db.Truncation()), next)
	return &truncatedError{cause, symptom}
}
