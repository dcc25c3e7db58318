package dbfile

import (
	"context"
	"errors"
	"os"
	"path/filepath"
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
	report, err := checkBeforeWriting(ctx, dataDir, wait)
	if err != nil {
		return nil, err
	}
	if err := freespace.Check(ctx, filepath.Dir(path), sizeOfCopy(report)); err != nil {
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

// sizeOfCopy estimates the size of a database after a defragmentation, which fills each page to 90%.
func sizeOfCopy(r *mvccdb.Report) (size int64) {
	const elementHeader = 16
	for _, b := range r.Buckets {
		size += b.Bytes + int64(b.Elements)*elementHeader
	}
	return min(size+size/9, int64(r.Pages-r.FreePages)*int64(r.PageSize))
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
func checkBeforeWriting(ctx context.Context, dataDir string, wait time.Duration) (_ *mvccdb.Report, err error) {
	f, err := Open(ctx, dataDir, wait)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	report, err := f.Check(ctx, mvccdb.CheckOptions{SkipTrailer: true})
	if err != nil {
		return nil, err
	}
	for _, d := range report.Damage {
		if d.Page > 1 { // the next write repairs a damaged meta page
			return nil, &FileError{f.Path, &DamageError{First: d, Count: report.DamageCount}}
		}
	}
	return report, nil
}
