package sources

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/codec"
)

// Kind says what a SOURCE is. Several together say what a command accepts.
type Kind uint

// The kinds of a SOURCE.
const (
	Live       Kind = 1 << iota // the running cluster
	File                        // a snapshot or database file that is neither compressed nor encrypted
	Packed                      // a compressed or encrypted file
	Object                      // a file in a bucket that is not a backup of a repository
	Pipe                        // or a device
	DataDir                     // or its member folder
	Folder                      // without a member and without backups, as a new repository is
	Repository                  // or one of its clusters
	Backup
	Moment
)

// What commands commonly accept.
const (
	Files        = File | Packed | Object
	Repositories = Repository | Folder
	Stored       = Files | DataDir | Repositories | Backup // has bytes that can be examined as they are
	Databases    = Stored | Moment
)

// Has reports whether k includes any of the other kinds.
func (k Kind) Has(other Kind) bool { return k&other != 0 }

// String names the kinds, as in "a file or a backup".
func (k Kind) String() string {
	var names []string
	for _, one := range []struct {
		kind, coveredBy Kind
		name            string
	}{
		{Live, 0, "the live cluster"},
		{File, 0, "a file"},
		{Packed, File, "a compressed or encrypted file"},
		{Object, File, "a file in a bucket"},
		{Pipe, File, "a pipe or a device"},
		{DataDir, 0, "a data directory"},
		{Folder, DataDir | Repository, "a directory"},
		{Repository, 0, "a repository"},
		{Backup, 0, "a backup"},
		{Moment, 0, "a point in time"},
	} {
		if k.Has(one.kind) && !k.Has(one.coveredBy) {
			names = append(names, one.name)
		}
	}
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " or " + names[last]
	}
	return strings.Join(names, "")
}

// KindError means that a command does not accept this kind of SOURCE.
type KindError struct {
	Text           string
	Kind, Accepted Kind
}

func (e *KindError) Error() string {
	switch {
	case e.Kind == Pipe:
		return fmt.Sprintf("%s is %s, which this command cannot read: it is not a regular file", e.Text, e.Kind)
	case e.Kind == Packed && e.Accepted.Has(File):
		return fmt.Sprintf("%s is %s, which this command cannot read", e.Text, e.Kind)
	}
	return fmt.Sprintf("%s is %s, not %s", e.Text, e.Kind, e.Accepted)
}

// Is gives a pipe the exit code of any other file that is not a database.
func (e *KindError) Is(target error) bool { return e.Kind == Pipe && target == mvccdb.ErrNotDatabase }

// refuse returns an error unless the source is of an accepted kind. It is a usage error if the text alone shows that.
func (s *Source) refuse(accepted Kind) error {
	var err error = &KindError{s.Text, s.Kind, accepted}
	switch {
	case accepted.Has(s.Kind):
		return nil
	case s.Kind == Moment:
		if accepted.Has(Backup) {
			err = hint.With(err, "name a backup, such as %s", s.Named(Latest))
		}
		return cli.Usage(hint.Append(err, fmt.Sprintf("to verify the change log:%s\nto test that etcd starts from this point in time:%s",
			hint.Command("etcdkit", "snapshot", "verify", s.Folder(), "--chain"), hint.Command("etcdkit", "playground", "--from", s.Text))))
	case s.Kind == Backup && accepted.Has(Repository):
		return cli.Usage(hint.With(err, "it names one backup, but this command considers all; name the repository, or the cluster:%s", hint.Command(s.Folder())))
	case s.Kind == Pipe:
		return hint.With(err, "write its data to a file first")
	case s.Kind.Has(Files | DataDir | Backup):
		return hint.With(err, "to check it and show what it contains, run:%s", hint.Command("etcdkit", "db", "info", s.Text))
	}
	return err
}

// KindAt says what is at a local path.
func KindAt(path string) (Kind, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return 0, err
	case info.Mode().IsRegular() && isPacked(path):
		return Packed, nil
	case info.Mode().IsRegular():
		return File, nil
	case !info.IsDir():
		return Pipe, nil
	}
	dir, err := datadir.Find(path)
	switch {
	case err == nil && dir == datadir.At(path):
		return DataDir, nil
	case HasClusterFolder(path): // a repository can be in a home folder, beside Ubuntu's folder snap
		return Repository, nil
	case err == nil:
		return DataDir, nil
	}
	return Folder, nil
}

// HasClusterFolder reports whether dir is or contains the folder of a cluster. Listing any other
// folder as a repository would walk a whole tree of files.
func HasClusterFolder(dir string) bool {
	entries, _ := os.ReadDir(dir) // one that cannot be read shows none
	return parsePlace(dir).Cluster != "" || slices.ContainsFunc(entries, func(e os.DirEntry) bool { return parsePlace(e.Name()).Cluster != "" })
}

// isPacked reports whether a file is compressed or encrypted. An unreadable one is not; reading it reports the error.
func isPacked(name string) bool {
	file, err := regular.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()
	return codec.IsEncoded(file)
}
