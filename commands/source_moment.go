package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/utl"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/scratch"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// splitMoment splits the SOURCE REPO/@MOMENT. MOMENT is a revision, a time, how long ago, or end for the end of the
// log. For any other SOURCE, moment is not set.
func splitMoment(source string, now time.Time) (repo string, moment repository.Moment, err error) {
	i := strings.LastIndex(source, "/@")
	if i < 0 || strings.Contains(source[i+1:], "/") {
		return source, moment, nil
	}
	if _, err := os.Stat(source); err == nil { // a file with such a name
		return source, moment, nil
	}
	repo, text := source[:i+1], source[i+2:]
	if text == "end" {
		return repo, repository.Moment{Revision: archive.End}, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n > 0 {
		return repo, repository.Moment{Revision: n}, nil
	}
	if moment.Time, err = app.ParseMoment(text, now); errors.Is(err, app.ErrNoZone) {
		err = cli.Usage(err)
	} else if err != nil {
		err = cli.Usagef("invalid moment %q in %s: want a revision, a time such as 2026-01-31T12:00:00Z, how long ago, such as 5m or 2d, or end", text, source)
	}
	return repo, moment, err
}

// pastFolders are the temporary folders with databases that were rebuilt.
func pastFolders() scratch.Kind { return scratch.Kind{Prefix: "etcdkit-past-", Marker: "in-use"} }

// openMoment rebuilds the database of a cluster as it was at a moment, with the history that the repository contains.
func (f *sourceFlags) openMoment(ctx context.Context, a *app.App, repo string, moment repository.Moment) (db *dbfile.File, taken time.Time, err error) {
	backup, err := f.openSource(ctx, a, repo, repository.OpenOptions{AnyTrailer: true, AnyQuorum: true, Moment: moment})
	if err != nil {
		return nil, taken, err
	}
	defer func() { err = errors.Join(err, backup.Close()) }()
	for _, note := range backup.Notes {
		a.Note("%s", note)
	}
	folder, err := pastFolders().New(f.scratch)
	if err != nil {
		return nil, taken, fmt.Errorf("create a folder for the database: %w", err)
	}
	into := restore.Throwaway(folder.Through())
	into.SkipHashCheck, into.ToRevision, into.KeepHistory, into.Now = true, backup.Revision, true, a.Now
	r, err := restore.Run(ctx, backup.Source(), into)
	if err != nil {
		return nil, taken, errors.Join(fmt.Errorf("rebuild revision %d: %w", backup.Revision, folder.Dir().Named(err)), folder.Remove())
	}
	db, err = dbfile.OpenTemporary(ctx, r.DataDir, fmt.Sprintf("%s at revision %d", backup.Name, backup.Revision), folder.Remove)
	if err == nil {
		db.Rebuilt = backup.Manifest != nil
	}
	return db, backup.Taken(), err
}

// endOfLogIn returns the SOURCE for the newest state of REPO or REPO/latest.
func endOfLogIn(source string) string {
	if parent, last := filepath.Split(source); last == "latest" {
		source = cmp.Or(parent, ".")
	}
	return strings.TrimSuffix(source, "/") + "/@end"
}

// warnLaterChanges says that a command reads the latest backup, although the log is newer.
func (f *sourceFlags) warnLaterChanges(a *app.App, source string, backup, end int64) {
	if f.cmd.Name() == "scan" { // it reads stored bytes, and accepts no moment
		a.Note("scanning the latest backup (revision %d); the log, which continues to revision %d, is not scanned", backup, end)
		return
	}
	next := "use " + endOfLogIn(source)
	args := slices.Clone(f.set.Args())
	if i := slices.Index(args, source); i >= 0 {
		args[i] = endOfLogIn(source)
		next = "run:" + hint.Command(slices.Concat(strings.Fields(f.cmd.CommandPath()), args, utl.OwnFlags(f.cmd))...)
	}
	a.Remind("reading the latest backup (revision %d), but the log continues to revision %d; for the newest state, %s", backup, end, next)
}
