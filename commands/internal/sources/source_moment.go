package sources

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/utl"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/scratch"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// pastFolders are the temporary folders with databases that were rebuilt.
func pastFolders() scratch.Kind { return scratch.Kind{Prefix: "etcdkit-past-", Marker: "in-use"} }

// openMoment rebuilds the database of a cluster as it was at a moment, with the history that the repository contains.
func (f *Flags) openMoment(ctx context.Context, a *app.App, repo string, moment repository.Moment) (db *dbfile.File, taken time.Time, err error) {
	backup, err := f.OpenSource(ctx, a, repo, ReadOptions(moment))
	if err != nil {
		return nil, taken, err
	}
	defer func() { err = errors.Join(err, backup.Close()) }()
	if moment.RequiresLog() {
		f.Pinned = fmt.Sprintf("%s@%d", repo, backup.Revision)
	}
	return f.rebuild(ctx, a, backup)
}

// openStored opens a backup. For a whole repository with a log, it opens the revision that the command reads, or the end of the log.
func (f *Flags) openStored(ctx context.Context, a *app.App, source string) (db *dbfile.File, taken time.Time, err error) {
	source, err = f.ExpandID(ctx, a, source)
	if err != nil {
		return nil, taken, err
	}
	opts := ReadOptions(repository.Moment{})
	if info, err := os.Stat(source); !f.IgnoreLog && (err != nil || info.IsDir()) && repository.ParsePlace(source).Name == "" {
		opts.LogOptional, opts.Revision = true, cmp.Or(f.Revision, archive.End)
	}
	backup, err := f.OpenSource(ctx, a, source, opts)
	if err != nil {
		return nil, taken, repository.AdviseCluster(err, source)
	}
	defer func() { err = errors.Join(err, backup.Close()) }()
	if backup.Changes != nil {
		db, taken, err = f.rebuild(ctx, a, backup)
		if err != nil && ctx.Err() == nil {
			err = repository.SuggestLatest(err, source)
		}
		return db, taken, err
	}
	file, name, taken, err := f.decodeOpened(ctx, a, source, backup)
	if err != nil {
		return nil, taken, err
	}
	db, err = dbfile.FromScratch(file, name)
	return db, taken, err
}

// rebuild writes a temporary database with the selected revision of a backup and its log.
func (f *Flags) rebuild(ctx context.Context, a *app.App, backup *repository.Opened) (db *dbfile.File, taken time.Time, err error) {
	for _, note := range backup.Notes {
		a.Note("%s", note)
	}
	if backup.Manifest != nil && backup.Stored != "" {
		f.Replayed = backup
	}
	_, _ = pastFolders().Sweep(f.Scratch) // a killed run leaves decrypted data; New reports an unusable folder
	folder, err := pastFolders().New(f.Scratch)
	if err != nil {
		return nil, taken, fmt.Errorf("create a folder for the database: %w", err)
	}
	into := restore.Throwaway(folder.Through())
	into.SkipHashCheck, into.ToRevision, into.KeepHistory, into.Now = true, backup.Revision, true, a.Now
	into.NoWAL = true
	r, err := restore.Run(ctx, backup.Source(), into)
	if err != nil {
		err = freespace.SuggestFlag(err, "--scratch")
		return nil, taken, errors.Join(fmt.Errorf("rebuild revision %d: %w", backup.Revision, folder.Dir().Named(err)), folder.Remove())
	}
	db, err = dbfile.OpenTemporary(ctx, r.DataDir, fmt.Sprintf("%s at revision %d", backup.Name, backup.Revision), folder.Remove)
	if err == nil {
		db.Rebuilt = backup.Manifest != nil
	}
	return db, backup.Taken(), err
}

// EndOfLogIn returns the SOURCE for the newest state of REPO or REPO/latest.
func EndOfLogIn(source string) string {
	if parent, last := filepath.Split(source); last == "latest" {
		source = cmp.Or(parent, ".")
	}
	return store.WithSlash(source) + "@end"
}

// warnLaterChanges says that a command reads the latest backup, although the log is newer.
func (f *Flags) warnLaterChanges(a *app.App, source string, o *repository.Opened, omitted *repository.Omitted) {
	backup, end := o.Manifest.LatestRevision(), omitted.Archived
	if !app.AcceptsMoments(f.cmd) {
		a.Note("scanning the latest backup (revision %d); the change log, which continues to revision %d, is not scanned", backup, end)
		return
	}
	if omitted.Revision == backup || omitted.Base != "" {
		a.Remind("reading the latest backup (revision %d); the change log continues to revision %d, but its end cannot be read: see snapshot list", backup, end)
		return
	}
	next := "use " + EndOfLogIn(source)
	args := slices.Clone(f.FlagSet.Args())
	if i := slices.Index(args, source); i >= 0 {
		args[i] = EndOfLogIn(source)
		next = "run:" + hint.Command(slices.Concat(strings.Fields(f.cmd.CommandPath()), args, utl.OwnFlags(f.cmd))...)
	}
	a.Remind("reading the latest backup (revision %d), but the change log continues to revision %d; for the newest state, %s", backup, end, next)
}

// GapsOf describes the revisions that are missing before and after a window.
func GapsOf(w archive.Window) (gaps []string) {
	if w.MissingBefore > 0 {
		gaps = append(gaps, w.GapBefore().String())
	}
	if w.MissingAfter > 0 {
		gaps = append(gaps, archive.Gap{First: w.Last + 1, Last: w.Last + w.MissingAfter}.String()+", which may not be archived yet")
	}
	return gaps
}
