package repository

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

const (
	runSuffix = ".run"
	// SettleTime is how long a store may still work on the last request of a killed run.
	// Until then, more objects of that run may appear.
	SettleTime = time.Hour
	// maxRunFile is the maximum size of a run's file in bytes: enough for about 100,000
	// keys that a prune deletes.
	maxRunFile = 32 << 20
)

// Runs is the folder in which every run that changes a repository keeps a locked file. By
// this file, a later run can tell the leftovers of a killed run from the objects of a
// running one. The zero value keeps no files.
type Runs struct{ Dir string }

// RunFile is the content of a run's file.
type RunFile struct {
	Repository string   `json:"repository"`
	Deleting   []string `json:"deleting,omitempty"` // keys to delete after their manifests
}

// Run is a running command that changes a repository.
type Run struct {
	ID   string
	lock *scratch.Lock
	dir  *dirfd.Dir // folder of its file
}

// Start registers a run. If the folder is not writable, it returns an error and a run that
// can be used without a file.
func (r Runs) Start(id string, content RunFile) (*Run, error) {
	if r.Dir == "" {
		return &Run{ID: id}, nil
	}
	err := os.MkdirAll(r.Dir, 0o700)
	if err != nil {
		return &Run{ID: id}, fmt.Errorf("register run: %w", err)
	}
	text, err := json.Marshal(content)
	if err != nil {
		return &Run{ID: id}, fmt.Errorf("register run: %w", err)
	}
	dir, err := dirfd.Open(r.Dir)
	if err != nil {
		return &Run{ID: id}, fmt.Errorf("register run: %w", err)
	}
	lock, err := scratch.Create(dir, id+runSuffix, append(text, '\n'))
	if err != nil {
		return &Run{ID: id}, errors.Join(fmt.Errorf("register run: %w", err), dir.Close())
	}
	return &Run{ID: id, lock: lock, dir: dir}, nil
}

// End removes the run's file, because the run has left nothing behind.
func (r *Run) End() {
	if r.lock != nil {
		_ = r.lock.Remove()
		r.release()
	}
}

// Abandon unlocks the run's file without removing it, so that a later run checks for
// leftovers.
func (r *Run) Abandon() {
	if r.lock != nil {
		_ = r.lock.Close()
		r.release()
	}
}

func (r *Run) release() {
	_ = r.dir.Close()
	r.lock, r.dir = nil, nil
}

// DeadRun is a run of this machine that ended without cleaning up. The process that reads its
// file holds the lock.
type DeadRun struct {
	Run   *Run
	File  RunFile
	bad   bool // its file is incomplete
	Began time.Time
}

// PlaceOf returns the name of a repository in the files of runs. A folder has the same name
// in every working directory.
func PlaceOf(repo store.Store) string {
	if folder, ok := FolderOf(repo); ok {
		return Absolute(folder.URL()) + "/"
	}
	return repo.URL()
}

// Read returns the dead runs of this machine at a repository, whose files are now locked by
// the caller, and the IDs of running ones. A file that may belong to somebody else counts
// as that of a running run, so that it cannot cause a deletion.
func (r Runs) Read(repository string) (ended map[string]*DeadRun, living map[string]bool) {
	ended, living = map[string]*DeadRun{}, map[string]bool{}
	if r.Dir == "" {
		return ended, living
	}
	dir, err := dirfd.Open(r.Dir)
	if err != nil {
		return ended, living
	}
	defer dir.Close()
	scratch.SweepNew(dir)
	names, _ := dir.Names()
	for _, name := range names {
		id, ok := strings.CutSuffix(name, runSuffix)
		if !ok || id == "" || strings.HasPrefix(name, ".") {
			continue
		}
		d, err := openDead(dir, id)
		switch {
		case errors.Is(err, scratch.ErrLocked), err != nil && !errors.Is(err, fs.ErrNotExist):
			living[id] = true
		case err != nil:
		case d.bad && time.Since(d.Began) > SettleTime:
			d.Run.End() // killed before it changed anything
		case d.bad, d.File.Repository != repository:
			d.Run.Abandon() // cleaned by a run at its own repository
		default:
			ended[id] = d
		}
	}
	return ended, living
}

// openDead locks and reads the file of a dead run.
func openDead(dir *dirfd.Dir, id string) (*DeadRun, error) {
	lock, err := scratch.Open(dir, id+runSuffix)
	if err != nil {
		return nil, err
	}
	d := &DeadRun{Run: &Run{ID: id, lock: lock}}
	d.Run.dir, err = dir.Dup()
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	if info, err := lock.Stat(); err == nil {
		d.Began = info.ModTime()
	}
	d.bad = json.NewDecoder(io.LimitReader(lock, maxRunFile)).Decode(&d.File) != nil
	return d, nil
}

// Absolute returns the absolute form of name, or name itself if the working directory is
// unknown.
func Absolute(name string) string {
	if abs, err := filepath.Abs(name); err == nil {
		return abs
	}
	return name
}
