package db

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/damage"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// checkWALDir returns an error unless --wal-dir names a WAL, and SOURCE a data directory.
func checkWALDir(source, walDir string) error {
	if walDir == "" {
		return cli.Usage(hint.With(errors.New("--wal-dir is empty"), "set a value, or omit the flag to use its default"))
	}
	if !datadir.Is(source) {
		return cli.Usagef("--wal-dir requires a data directory as SOURCE, and %s is not a data directory", source)
	}
	_, err := wal.Files(walDir)
	return cli.CannotTell(hint.With(err, "name the directory in etcd's --wal-dir flag"))
}

// isDatabaseLost reports whether err means that the database of a data directory is missing, or too damaged to be opened.
func isDatabaseLost(ctx context.Context, err error, dir string) bool {
	if ctx.Err() != nil || errors.Is(err, cli.ErrUsage) {
		return false
	}
	return datadir.Is(dir) && damage.Causes(err, dir)
}

// statusOfLost describes the lost database of a data directory. cause is the error of the attempt to read it.
func statusOfLost(dir string, cause error) *dbfile.FileStatus {
	parts, _ := datadir.Find(dir) // isDatabaseLost has found it
	s := &dbfile.FileStatus{Report: &mvccdb.Report{DamageCount: 1}, Path: parts.Database(), Integrity: dbfile.Broken, Reason: "the database is missing"}
	if info, err := os.Stat(s.Path); err == nil {
		s.FileSize = info.Size()
		s.Reason = strings.TrimPrefix(cause.Error(), s.Path+": ")
	}
	return s
}

// walState is what the WAL says about a data directory.
type walState struct {
	summary string
	faults  []string // its damage, or why it does not fit the database
	isRead  bool
	ruling  damage.Ruling
}

// checkDirectory checks the WAL of a data directory. If that and the database are well formed, it asks the judge.
func checkDirectory(ctx context.Context, d *sources.Database, source rescue.Source, db *dbfile.FileStatus) (wal walState, err error) {
	wal = checkWAL(ctx, d, source)
	isWellFormed := len(wal.faults) == 0 && db.Integrity != dbfile.Broken
	if !wal.isRead || !isWellFormed {
		return wal, nil
	}
	defer progress.Waiting(ctx, "the comparison of the keys with the WAL")()
	wal.ruling, err = damage.Judge(ctx, d.App, source)
	if wal.ruling.Damage != "" {
		wal.faults = []string{wal.ruling.Damage}
	}
	return wal, err
}

// checkWAL checks the records of the WAL of a data directory, and whether it continues the database.
func checkWAL(ctx context.Context, d *sources.Database, source rescue.Source) walState {
	l, err := readWAL(ctx, source.Path, source.WALDir)
	if errors.Is(err, fs.ErrNotExist) {
		return walState{summary: "missing; unless etcd has --wal-dir, it may start and drop new writes"}
	}
	if err != nil {
		return walState{summary: "not checked: " + err.Error()}
	}
	defer l.Close()
	wal := walState{summary: fmt.Sprintf("all records are intact, up to entry %d", l.Last.Index), isRead: true}
	for _, f := range l.Faults {
		wal.faults = append(wal.faults, f.Error())
	}
	switch {
	case len(wal.faults) > 0:
		wal.summary = fmt.Sprintf("damaged; the last readable entry is %d", l.Last.Index)
	case !damage.InUse(source.Path):
		wal.faults = ondisk.Mismatch(ctx, source.Path, l, d.Wait)
	}
	return wal
}

// rescueForecast is the result of a rescue from one data directory.
type rescueForecast struct {
	Result   rescue.Result `json:"result"` // complete, earlier, partial or nothing
	Revision int64         `json:"revision"`
	Keys     int           `json:"keys"`
}

// forecastRescue tries a rescue, and discards its snapshot. It returns nil if it cannot.
func forecastRescue(ctx context.Context, d *sources.Database, source rescue.Source) *rescueForecast {
	if damage.InUse(source.Path) {
		return nil
	}
	done := progress.Waiting(ctx, "a trial rescue of "+source.Path)
	r, err := rescue.Run(ctx, []rescue.Source{source}, rescue.Options{Scratch: d.Scratch})
	done()
	if err == nil {
		err = r.Close()
	}
	if err != nil {
		d.App.Note("the result of a rescue is unknown: %v", err)
		return nil
	}
	return &rescueForecast{r.Result, r.Revision, r.Keys}
}

func (f *rescueForecast) String() string {
	state := fmt.Sprintf("revision %d, %s", f.Revision, output.Count(f.Keys, "key"))
	switch f.Result {
	case rescue.Complete:
		return "would be complete: " + state
	case rescue.Earlier:
		return "would give an earlier state: " + state + "; later writes may be lost"
	case rescue.Partial:
		return "would be partial: " + state + "; keys may be missing or outdated"
	}
	return "needs a backup or the directory of another member"
}
