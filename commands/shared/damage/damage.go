// Package damage leads from a damaged data directory or database file to snapshot rescue.
package damage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// PreferReplace returns the first advice for a member of a larger cluster.
func PreferReplace(a *app.App) string {
	return "while the other members have quorum, replace this member instead, because a rescue makes a new cluster; " +
		a.Global.Node().ToReplace("its node").String()
}

// Advice returns the next steps for damaged sources of one cluster.
func Advice(ctx context.Context, a *app.App, sources ...rescue.Source) (text string) {
	first := sources[0]
	if !datadir.Is(first.Path) {
		return "use another backup, or recover what is intact:" + Command(sources...)
	}
	voters, then := rescue.Voters(ctx, first), "otherwise, "
	switch {
	case voters == 1 || (len(sources) > voters/2 && len(sources) > 1):
		then = ""
	case voters == 0:
		text = "the cluster may have further members; " + PreferReplace(a) + "\n"
	default:
		text = PreferReplace(a) + "\n"
	}
	text += then + Preserve(a, first.Path) + "\nthen recover its data:" + Command(sources...)
	if mayLackOnlyRoom(ctx, first) {
		return freeSpace + "\nif the disk was not full, or a WAL file was deleted: " + text
	}
	return text
}

// CopySuffix ends the name of the copy that Preserve advises.
const CopySuffix = ".damaged"

// Preserve returns the advice to stop etcd and to copy a data directory.
func Preserve(a *app.App, dir string) string {
	text := "stop etcd and copy the directory, because each start destroys evidence:"
	if stop := a.Global.NodeAt(dir).Advice.Stop; stop != "" {
		text += "\n" + hint.Indent + stop
	}
	if absolute, err := filepath.Abs(dir); err == nil && strings.Trim(filepath.Base(dir), ".") == "" {
		dir = absolute // the copy must not be inside
	}
	return text + hint.Command("cp", "-a", dir, filepath.Clean(dir)+CopySuffix)
}

// Command returns the line of a hint that rescues sources.
func Command(sources ...rescue.Source) string {
	args := []string{"etcdkit", "snapshot", "rescue"}
	for _, s := range sources {
		args = append(args, s.Path)
	}
	for _, s := range sources {
		if slices.ContainsFunc(sources, func(s rescue.Source) bool { return s.WALDir != "" }) {
			args = append(args, "--wal-dir", s.WALDir)
		}
	}
	return hint.Command(append(args, "--to", "rescued.db")...)
}

// Causes reports whether err means that a local source is damaged, so that a rescue may help.
func Causes(err error, path string) bool {
	info, statErr := os.Stat(path)
	switch {
	case err == nil || statErr != nil:
		return false
	case !info.IsDir():
		return info.Mode().IsRegular() && errors.Is(err, mvccdb.ErrDamaged) && isPlain(path)
	case !datadir.Is(path):
		return false
	}
	isLogForeign := errors.Is(err, dbfile.ErrNoLog) && !errors.Is(err, fs.ErrNotExist) // a missing one may be elsewhere
	parts, _ := datadir.Find(path)                                                     // it was found above
	_, dbErr := os.Stat(parts.Database())
	return isLogForeign || errors.Is(err, mvccdb.ErrDamaged) || errors.Is(err, mvccdb.ErrNotDatabase) || errors.Is(dbErr, fs.ErrNotExist)
}

// isPlain reports whether a file is a database, and not compressed or encrypted.
func isPlain(path string) bool {
	f, err := regular.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	_, err = mvccdb.Open(f, 1)
	return !errors.Is(err, mvccdb.ErrNotDatabase)
}

// Explain gives err the advice for a source, if its damage has caused err.
func Explain(ctx context.Context, a *app.App, err error, source rescue.Source) error {
	if !Causes(err, source.Path) {
		return err
	}
	if !datadir.Is(source.Path) && hint.Of(err) != "" { // such as to copy the file again
		return hint.Append(err, "if there is no other copy, recover what is intact:"+Command(source))
	}
	return hint.Replace(err, "%s", Advice(ctx, a, source))
}

// InUse reports whether a running etcd has locked the database of a source. Its files then change while they are read.
func InUse(path string) bool {
	if parts, err := datadir.Find(path); err == nil {
		path = parts.Database()
	}
	return datadir.IsInUse(path)
}

// Ranges describes the first ranges of revisions or entries.
func Ranges(all []rescue.Range) string {
	const most = 8
	var parts []string
	for _, r := range all[:min(len(all), most)] {
		switch r.Last {
		case 0:
			parts = append(parts, fmt.Sprintf("%d and later", r.First))
		case r.First:
			parts = append(parts, fmt.Sprint(r.First))
		default:
			parts = append(parts, fmt.Sprintf("%d to %d", r.First, r.Last))
		}
	}
	if len(all) > most {
		parts = append(parts, "and "+output.Count(len(all)-most, "more range"))
	}
	return cmp.Or(strings.Join(parts, ", "), "unknown")
}
