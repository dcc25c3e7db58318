package codec

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"path"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// archive reads the database in a tar or zip archive.
//
// A source means all of it, so the database must be the only data of etcd in the archive. A stream shows that only at its end.
// The database therefore ends with io.EOF only after the remaining files were examined, and otherwise with ErrFormat.
type archive struct {
	*unpacker
	next func() (name string, content io.Reader, err error) // returns io.EOF after the last file

	file      *bufio.Reader
	entries   int
	snapshots []string // the names of the databases so far, also of packed ones
	hasWAL    bool
	end       error
}

func (u *unpacker) openArchive(next func() (string, io.Reader, error)) (io.Reader, error) {
	a := &archive{unpacker: u, next: next, file: bufio.NewReaderSize(nil, headSize)}
	isFound, err := a.findDatabase()
	switch {
	case err != nil:
		return nil, err
	case isFound:
		return a, nil
	case len(a.snapshots) > 0:
		return nil, a.refuse("the snapshots in the archive are packed again")
	}
	return nil, u.noSnapshot()
}

func (a *archive) Read(p []byte) (n int, _ error) {
	if a.end == nil {
		n, a.end = a.file.Read(p)
		if a.end == io.EOF { //nolint:errorlint // only the bare EOF is an end
			a.end = a.examineRest()
		}
	}
	return n, a.end
}

// findDatabase makes the next database the current file.
func (a *archive) findDatabase() (isFound bool, _ error) {
	for ; a.entries < mostEntries && a.skippable > 0; a.entries++ {
		name, content, err := a.next()
		if err == io.EOF { //nolint:errorlint // only the bare EOF is an end
			return false, nil
		}
		if err != nil {
			return false, err
		}
		a.hasWAL = a.hasWAL || isWAL(name)
		limited := &io.LimitedReader{R: content, N: math.MaxInt64}
		a.file.Reset(limited)
		format := peekFormat(a.file)
		if format == formatDatabase {
			a.snapshots, a.entries = append(a.snapshots, name), a.entries+1
			return true, nil
		}
		limited.N = a.skippable
		if format != "" && !a.isInArchive && identify(a.file, true) != "" {
			a.snapshots = append(a.snapshots, name)
		}
		if _, err := io.Copy(io.Discard, a.file); err != nil {
			return false, err
		}
		a.skippable = limited.N
	}
	return false, hint.With(fmt.Errorf("%w: the archive has too many other files to search it", ErrFormat), "unpack the snapshot first")
}

// isWAL reports whether a name is that of a file of etcd's write-ahead log: SEQUENCE-INDEX.wal.
func isWAL(name string) bool {
	return path.Ext(name) == ".wal" && len(path.Base(name)) == len("0000000000000000-0000000000000000.wal")
}

// examineRest returns io.EOF if the database that was read is all that the archive has of etcd.
func (a *archive) examineRest() error {
	const mostListed = 20
	for len(a.snapshots) < mostListed {
		isFound, err := a.findDatabase()
		if err != nil && len(a.snapshots) == 1 && !a.hasWAL {
			return err
		}
		if !isFound {
			break
		}
		skipped, _ := io.Copy(io.Discard, io.LimitReader(a.file, a.skippable)) // the archive is refused anyway
		a.skippable -= skipped
	}
	switch {
	case a.hasWAL:
		return hint.With(fmt.Errorf("%w: the archive has a data directory, whose newest writes are only in its WAL", ErrFormat),
			"unpack the archive, and name the directory that contains member/")
	case len(a.snapshots) > 1:
		return a.refuse("the archive has several databases")
	}
	return io.EOF
}

// refuse returns an error that lists the snapshots of the archive.
func (a *archive) refuse(why string) error {
	names := make([]string, len(a.snapshots))
	for i, name := range a.snapshots {
		names[i] = strconv.Quote(name)
	}
	return hint.With(fmt.Errorf("%w: %s: %s", ErrFormat, why, strings.Join(names, ", ")), "unpack the archive, and name the file that you mean")
}
