// Package disk measures a disk the way etcd uses it, and judges the result against
// what etcd needs. It does not judge the cluster; package health does.
//
// etcd acknowledges a write when an fdatasync of its write-ahead log has
// returned, so the time of that call decides how fast a cluster is and how
// stable its leader. Check writes small records to a new file, syncs after
// each, and keeps the time of every call.
//
// Other programs can rely on what the example of [Check] uses.
// All else may change in any release.
package disk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

var (
	// ErrTooSlow means that the disk misses a limit.
	ErrTooSlow = errors.New("disk is too slow")
	// ErrCannotMeasure means that the folder or its filesystem cannot be
	// measured, or that there are too few measurements.
	ErrCannotMeasure = errors.New("cannot measure")
	// ErrOptions means that an option is invalid.
	ErrOptions = errors.New("invalid option")
)

// Check measures the disk behind opts.Dir and judges it. If the disk is too slow,
// it returns ErrTooSlow and a complete report. The folder need not exist yet.
func Check(ctx context.Context, opts Options) (*Report, error) {
	asked := opts
	opts, err := opts.complete()
	if err != nil {
		return nil, err
	}
	if err := opts.refuseUnmeasured(); err != nil {
		return nil, err
	}
	path, err := filepath.Abs(opts.Dir) // reports are read elsewhere
	if err != nil {
		return nil, cannotMeasure(err)
	}
	opts.Dir, err = folderToMeasure(path)
	if err != nil {
		return nil, err
	}
	opts.at, err = dirfd.Open(opts.Dir)
	if err != nil {
		return nil, cannotMeasure(err)
	}
	defer opts.at.Close()
	fs, err := StatFilesystem(opts.at.Through())
	if err != nil {
		return nil, cannotMeasure(opts.at.Named(err))
	}
	if err := refuseMemory(fs, opts); err != nil {
		return nil, err
	}
	seen := lookAround(fs, opts)
	if opts.Dir != path {
		seen.lookAtOriginal(path)
	}
	if err := refuseIfEtcdRuns(seen.found, opts); err != nil {
		return nil, err
	}
	opts, err = opts.reduceFor(seen, asked)
	if err != nil {
		return nil, err
	}
	report := newReport(opts, fs)
	if opts.Dir != path {
		report.Path, report.MeasuredIn = path, opts.Dir
	}
	report.addSight(seen, opts)
	limits := ownIOLimits(opts)
	if err := report.measure(ctx, opts); err != nil {
		return nil, cannotMeasure(opts.at.Named(err))
	}
	report.warnOfIOLimits(limits, ownIOLimits(opts))
	report.warn()
	report.warnOfStalls()
	return report, report.judge(opts.Require)
}

// cannotMeasure wraps err in ErrCannotMeasure and adds a hint for the usual
// causes. It returns an interruption unchanged.
func cannotMeasure(err error) error {
	switch {
	case err == nil, errors.Is(err, context.Canceled), errors.Is(err, ErrOptions):
		return err
	case isNoSpace(err):
		err = hint.With(err, "free some space, or reduce --size")
	case errors.Is(err, os.ErrPermission):
		err = hint.With(err, "run as a user who can write to the directory, or measure another directory on the same filesystem")
	case isReadOnly(err):
		err = hint.With(err, "remount the filesystem read-write; etcd must be able to write to it")
	}
	return fmt.Errorf("%w: %w", ErrCannotMeasure, err)
}
