package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

// ErrEtcdUnseen means that a running etcd may be using the disk, and that the
// requested measurement cannot run with reduced load.
var ErrEtcdUnseen = errors.New("a running etcd may be using this disk")

// sight lists the running etcds on a filesystem, and what could not be inspected.
type sight struct {
	found  []Neighbour
	unseen int      // processes that could not be inspected
	blind  []string // what else could not be inspected, one sentence each
}

// lookAround looks for running etcds on the filesystem of a folder: in all
// processes, and at the lock of the database in the folder itself.
func lookAround(on Filesystem, at *dirfd.Dir, dir string) sight {
	s := inspectProcesses(on)
	s.lookAtLock(at, dir)
	return s
}

// lookAtLock finds an etcd in another PID namespace, or of another user, by the
// lock that it holds on its database. Links are not followed.
func (s *sight) lookAtLock(at *dirfd.Dir, dir string) {
	names := databaseIn(dir)
	path := filepath.Join(dir, filepath.Join(names...))
	held, err := isLockHeld(at, names)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
	case err != nil:
		s.blind = append(s.blind, fmt.Sprintf("the lock of %s cannot be tested: %v", path, at.Named(err)))
	case held && !s.sees(dir):
		s.found = append(s.found, Neighbour{Data: path})
	}
}

// databaseIn returns the names that lead to the database below a data
// directory, or below one of its own folders.
func databaseIn(dir string) []string {
	switch filepath.Base(dir) {
	case "member":
		return []string{"snap", "db"}
	case "snap":
		return []string{"db"}
	}
	return []string{"member", "snap", "db"}
}

// sees reports whether a process was found that has data in dir open.
func (s *sight) sees(dir string) bool {
	resolved, err := filepath.EvalSymlinks(dir)
	if err != nil {
		resolved = dir
	}
	for _, n := range s.found {
		if strings.HasPrefix(n.Data, resolved+string(filepath.Separator)) {
			return true
		}
	}
	return false
}

// isLockHeld reports whether a process holds the exclusive lock of a database, as
// a running etcd does.
func isLockHeld(at *dirfd.Dir, names []string) (_ bool, err error) {
	for _, name := range names[:len(names)-1] {
		next, err := at.OpenDir(name)
		if err != nil {
			return false, err
		}
		defer next.Close()
		at = next
	}
	file, err := at.OpenFile(names[len(names)-1], 0, 0)
	if err != nil {
		return false, err
	}
	defer file.Close()
	return mvccdb.IsHeldAlone(file)
}

// words returns what could not be inspected, one sentence each.
func (s sight) words() []string {
	var all []string
	switch {
	case s.unseen == 1:
		all = append(all, "1 process could not be inspected")
	case s.unseen > 1:
		all = append(all, output.Count(s.unseen, "process")+" could not be inspected")
	}
	return append(all, s.blind...)
}

// seeAll says how to inspect all processes. In a container, even root cannot.
func seeAll() string {
	if os.Geteuid() == 0 {
		return "run on the host itself, not in a container"
	}
	return "run as root on the host"
}

// reduceFor returns the options with reduced load if a running etcd may be using
// the disk; asked are the options before they were completed.
func (o Options) reduceFor(s sight, asked Options) (Options, error) {
	words := s.words()
	if len(words) == 0 || o.Gentle || o.Force {
		return o, nil
	}
	if o.Pattern != Fio || o.Jobs > 1 || o.Require.needBandwidth() {
		err := fmt.Errorf("%w: %s", ErrEtcdUnseen, strings.Join(words, "; "))
		return o, hint.With(err, "%s, or use --force if no etcd uses this disk; reduced load (--gentle) supports only --pattern %s with one writer, and cannot measure bandwidth", seeAll(), Fio)
	}
	asked.Dir, asked.at, asked.Gentle = o.Dir, o.at, true
	return asked.complete()
}

// addUnseen adds the running etcds to the report, and a warning for what could
// not be inspected.
func (r *Report) addUnseen(s sight, opts Options) {
	r.Neighbours, r.UnseenProcesses = s.found, s.unseen
	words := strings.Join(s.words(), "; ")
	switch {
	case words == "":
	case opts.Gentle:
		r.addWarning("unseen", "a running etcd may be using this disk: %s; measured with reduced load and without bandwidth (to inspect all processes, %s; --force measures at full speed)", words, seeAll())
	default:
		r.addWarning("unseen", "a running etcd may be using this disk: %s; measured at full speed because of --force", words)
	}
}
