// Package damage leads from a damaged data directory or database file to snapshot rescue.
package damage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// Advice returns the next steps for damaged sources of one cluster, with the commands of this node.
func Advice(ctx context.Context, a *app.App, sources ...rescue.Source) string {
	return ondisk.ToRepair(ctx, a.Global.Node(), a.Global.NodeAt(sources[0].Path).Advice.Stop, sources...)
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
		return hint.Append(err, "if there is no other copy, recover what is intact:"+ondisk.RescueCommand(source))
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
