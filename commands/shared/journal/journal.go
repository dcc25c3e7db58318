// Package journal records on this host which commands changed a cluster: the command,
// its keys and members, the time, the user and the result, but never a value.
package journal

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
)

const (
	// File is the journal's name in the state folder.
	File = "journal.jsonl"
	// OldFile is the new name of a full journal. It replaces the previous old
	// journal.
	OldFile = "journal.old.jsonl"
	// MaxSize is the size of a full journal in bytes, about 20,000 commands.
	MaxSize = 8 << 20
)

// Entry is what the journal records about a command, in one line: its beginning or its end.
type Entry struct {
	Time        time.Time `json:"time"`
	Run         string    `json:"run"`   // the same for beginning and end
	Event       string    `json:"event"` // begin, end
	Command     string    `json:"command"`
	Arguments   []string  `json:"arguments,omitempty"` // keys and members, never values
	Flags       []string  `json:"flags,omitempty"`     // names of those given, never values
	Endpoints   []string  `json:"endpoints,omitempty"`
	User        string    `json:"user,omitempty"`
	PID         int       `json:"pid"`
	ExitCode    *int      `json:"exitCode,omitempty"`
	TookSeconds float64   `json:"tookSeconds,omitempty"`
}

// The events.
const (
	Begin = "begin"
	End   = "end"
)

// Append adds an entry to the journal in dir, and creates dir with mode 0700. It
// writes each line with one call, so that concurrent runs do not mix lines. It returns
// an error if the journal is a link, has a second hard link or is not a regular file,
// because the line could end up in another user's file.
func Append(dir string, e Entry) error {
	line, err := json.Marshal(e)
	if err == nil {
		err = appendLine(dir, append(line, '\n'))
	}
	if err != nil {
		return fmt.Errorf("write journal: %w", err)
	}
	return nil
}

func appendLine(dir string, line []byte) (err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	folder, err := dirfd.Open(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, folder.Close()) }()
	f, info, err := openJournal(folder)
	if err != nil {
		return err
	}
	if info.Size+int64(len(line)) > MaxSize {
		if err := f.Close(); err != nil {
			return err
		}
		if err := rotate(folder, info); err != nil {
			return err
		}
		f, _, err = openJournal(folder)
		if err != nil {
			return err
		}
	}
	_, err = f.Write(line)
	return errors.Join(err, f.Close())
}

// openJournal opens the journal to append a line.
func openJournal(folder *dirfd.Dir) (*os.File, dirfd.Info, error) {
	f, err := folder.OpenFile(File, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, dirfd.Info{}, err
	}
	info, err := dirfd.Describe(f)
	if err == nil && info.Links > 1 {
		err = fmt.Errorf("%s has %d hard links; it may be another program's file", f.Name(), info.Links)
	}
	if err != nil {
		return nil, info, errors.Join(err, f.Close())
	}
	return f, info, nil
}

// rotate renames the journal that full describes to OldFile, unless another run does
// so. A run that still has the old journal open writes its line there.
func rotate(folder *dirfd.Dir, full dirfd.Info) error {
	lock, err := scratch.Open(folder, File)
	if err != nil {
		return nil //nolint:nilerr // the journal grows a little more, and the next run tries again
	}
	locked, err := dirfd.Describe(lock.File)
	if err == nil && locked.Same(full) {
		err = folder.Rename(File, folder, OldFile)
	}
	return errors.Join(err, lock.Close())
}
