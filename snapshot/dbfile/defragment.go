package dbfile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Defragmented describes a database that was defragmented.
type Defragmented struct {
	DataDir       string
	Before, After int64 // size of the database file, in bytes
	NoSpace       bool  // the alarm NOSPACE is armed
	History       int64 // bytes of old revisions if they are most of a large or full database, else 0
}

// Defragment rewrites the database of a data directory without its free pages.
// It returns an error if etcd uses the database, or if the database is damaged,
// because the rewrite would silently drop the damaged part.
func Defragment(ctx context.Context, dataDir string, wait time.Duration, log *zap.Logger) (d *Defragmented, err error) {
	path := PathIn(dataDir)
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if err := checkBeforeWriting(ctx, dataDir, wait); err != nil {
		return nil, err
	}
	if free, lacks := freespace.Lacks(dataDir, uint64(info.Size())); lacks {
		return nil, hint.With(fmt.Errorf("%w: %s has %d MiB free, but %d MiB may be needed", freespace.ErrTooLittle, dataDir, free>>20, info.Size()>>20), "free some space first")
	}
	if err := freespace.Keep(ctx, dataDir, info.Size()); err != nil { // another etcd may use this disk
		return nil, hint.Replace(err, "free some space first")
	}
	if log == nil {
		log = zap.NewNop()
	}
	after, err := rewrite(dataDir, wait, log)
	if err != nil {
		return nil, err
	}
	d = &Defragmented{DataDir: dataDir, Before: info.Size(), After: after}
	_ = d.measureHistory(ctx, wait) // it only improves the advice, and an etcd may have started meanwhile
	return d, nil
}

// rewrite defragments the database and returns its new size.
func rewrite(dataDir string, wait time.Duration, log *zap.Logger) (size int64, err error) {
	p, err := openPrivate(dataDir)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, p.close()) }()
	info, err := os.Stat(p.path())
	if err != nil {
		return 0, err
	}
	before := owner.Of(p.path())
	if err := p.update(wait, log, func(be backend.Backend) error { return be.Defrag() }); err != nil {
		return 0, err
	}
	after, err := os.Stat(p.path())
	if err != nil {
		return 0, err
	}
	return after.Size(), p.keep(info.Mode().Perm(), before)
}

// checkBeforeWriting returns an error if a database is in use or damaged.
func checkBeforeWriting(ctx context.Context, dataDir string, wait time.Duration) (err error) {
	f, err := Open(ctx, dataDir, wait)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	report, err := f.Check(ctx, mvccdb.CheckOptions{SkipTrailer: true})
	if err != nil {
		return err
	}
	for _, d := range report.Damage {
		if d.Page > 1 { // the next write repairs a damaged meta page
			return &FileError{f.Path, &DamageError{First: d, Count: report.DamageCount}}
		}
	}
	return nil
}
