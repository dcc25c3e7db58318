package secrets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// DataDirOptions are the options for scanning a data directory.
type DataDirOptions struct {
	Options
	WALDir string // folder of the write-ahead log; "" means the one in the data directory
}

// ScanDataDir scans the data directory of a stopped or running member: its
// database, its write-ahead log, and databases received from a leader. It opens
// files only for reading and takes no lock.
func ScanDataDir(ctx context.Context, dir string, opts DataDirOptions) (*Report, error) {
	parts, err := datadir.Find(dir)
	if err != nil {
		return nil, fmt.Errorf("scan data directory: %w", err)
	}
	opts.WALDir = parts.WAL(opts.WALDir)
	d := &dataDir{opts: opts, parts: parts}
	if err := d.readPrefixes(ctx, dir); err != nil {
		return nil, err
	}
	s, err := d.scanMain(ctx)
	if err != nil {
		return nil, err
	}
	if opts.wants(WAL) {
		if err := d.scanWAL(ctx, s); err != nil {
			return nil, err
		}
	}
	if opts.wants(Other) {
		if err := d.scanOthers(ctx, s, dir); err != nil {
			return nil, err
		}
	}
	if opts.Prefixes != nil {
		s.report.OtherPrefixes = union(s.report.OtherPrefixes, difference(d.extra.Prefixes(), opts.Prefixes))
	}
	return s.finish(), nil
}

// dataDir is a scan of a data directory.
type dataDir struct {
	opts        DataDirOptions
	parts       datadir.Dir
	extra       kube.Finder // the keys in all scanned logs, and in copies of the database
	logErr      error       // why the member's own log is unreadable
	firstDamage string      // the first damage in the logs
}

// readPrefixes adds the keys of all scanned logs and copies of the database to d.extra.
// They may contain a control plane that is no longer, or not yet, in the database.
func (d *dataDir) readPrefixes(ctx context.Context, dir string) error {
	log := walLog{damage: func(what string) { d.firstDamage = cmp.Or(d.firstDamage, what) }, put: func(p walPut) error { d.extra.Add(p.key, p.value); return ctx.Err() }}
	if d.opts.wants(WAL) {
		d.logErr = log.read(ctx, d.opts.WALDir)
	}
	if !d.wantsDatabase() {
		d.addDatabase(ctx, d.parts.Database())
	}
	if d.opts.wants(Other) {
		ignore := func(string, string) {} // the scan of the file reports errors
		w := walker{skip: ignore, note: ignore, visit: func(ctx context.Context, path string, _ fs.FileInfo) error {
			if isSegment(path) {
				_ = log.file(ctx, path)
			} else {
				d.addDatabase(ctx, path)
			}
			return ctx.Err()
		}}
		if err := w.walk(ctx, d, dir); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// addDatabase adds the oldest records of a database to d.extra. It ignores a file that is
// not a readable database.
func (d *dataDir) addDatabase(ctx context.Context, path string) {
	f, size, err := openRegular(path)
	if err != nil {
		return
	}
	defer f.Close()
	if db, err := mvccdb.Open(OSFile{f}, size); err == nil {
		_ = addOldest(ctx, db, &d.extra)
	}
}

func (d *dataDir) wantsDatabase() bool {
	return d.opts.wants(Live) || d.opts.wants(History) || d.opts.wants(Free)
}

// scanMain scans the member's database. If the database is not requested or
// unreadable, the report starts with the log.
func (d *dataDir) scanMain(ctx context.Context) (*databaseScan, error) {
	if !d.wantsDatabase() {
		return d.withoutDatabase("")
	}
	opts := d.opts.Options
	elsewhere := d.extra.Prefixes()
	opts.elsewhere, opts.mayBeEmpty = &d.extra, len(elsewhere) > 0 && len(difference(opts.Prefixes, elsewhere)) == 0
	s, err := scanPath(ctx, d.parts.Database(), opts)
	if err == nil || ctx.Err() != nil || errors.Is(err, ErrNotKubernetes) || !d.opts.wants(WAL) {
		return s, err
	}
	return d.withoutDatabase(err.Error())
}

// scanPath scans the database file at path.
func scanPath(ctx context.Context, path string, opts Options) (s *databaseScan, err error) {
	f, _, err := openRegular(path)
	if err != nil {
		return nil, fmt.Errorf("scan database: %w", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	return scanFile(ctx, OSFile{f}, opts)
}

// withoutDatabase returns a scan for the log alone. reason says why the database
// cannot be read; "" means that it was not requested.
func (d *dataDir) withoutDatabase(reason string) (*databaseScan, error) {
	prefixes := d.opts.Prefixes
	if prefixes == nil {
		if d.logErr != nil {
			return nil, errors.Join(errors.New("scan data directory: "+reason), d.logErr)
		}
		prefixes = union(d.extra.Prefixes(), d.opts.Known)
		if len(prefixes) == 0 {
			if unread := cmp.Or(reason, d.firstDamage); unread != "" {
				return nil, fmt.Errorf("scan data directory: %w: %s", ErrIncomplete, unread)
			}
			return nil, fmt.Errorf("scan data directory: %w", ErrNotKubernetes)
		}
	}
	s := newDatabaseScan(nil, d.opts.Options, prefixes)
	if reason != "" {
		for _, p := range []Place{Live, History, Free} {
			if d.opts.wants(p) {
				s.tally.addPlace(p, false, 0, reason)
			}
		}
	}
	return s, nil
}

// scanWAL scans the write-ahead log and the databases received from a leader.
func (d *dataDir) scanWAL(ctx context.Context, s *databaseScan) error {
	before := s.report.DamageCount
	log := s.logReader(ctx, WAL, "")
	err := log.read(ctx, d.opts.WALDir)
	if err == nil {
		err = d.scanReceived(ctx, s, &log.bytes)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	reason := ""
	switch {
	case err != nil:
		reason = err.Error()
	case s.report.DamageCount > before:
		reason = "some records are damaged"
	case d.opts.Prefixes == nil:
		reason = d.extra.Incomplete()
	}
	s.tally.addPlace(WAL, reason == "", log.bytes, reason)
	return nil
}

// logReader returns a reader of write-ahead logs that counts their writes in a
// place.
func (s *databaseScan) logReader(ctx context.Context, place Place, file string) *walLog {
	return &walLog{dirs: s.scope.dirs, damage: s.report.addDamage, put: func(p walPut) error {
		k, ok := s.scope.match(p.key)
		if !ok {
			return ctx.Err()
		}
		v, ok := s.judge.value(ctx, k, stored{etcdKey: p.key, value: p.value, complete: p.complete, index: p.index, file: file})
		if ok {
			s.tally.add(place, v)
		}
		return ctx.Err()
	}}
}

// scanReceived scans the databases beside the one in use: those received from a
// leader, and those that an interrupted defragmentation left. It ignores files
// that the running member removes meanwhile.
func (d *dataDir) scanReceived(ctx context.Context, s *databaseScan, size *int64) error {
	snap := d.parts.Snap()
	entries, err := os.ReadDir(snap)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("scan received databases: %w", err)
	}
	var failed error
	for _, e := range entries {
		if !isReceived(e.Name()) {
			continue
		}
		read, err := s.scanExtra(ctx, filepath.Join(snap, e.Name()), WAL, "")
		*size += read
		if err != nil && !errors.Is(err, fs.ErrNotExist) && failed == nil {
			failed = fmt.Errorf("%s: %w", e.Name(), err)
		}
	}
	return failed
}

// isReceived reports whether a file in the snap folder is a database that is not
// in use.
func isReceived(name string) bool {
	return strings.HasSuffix(name, ".snap.db") || strings.HasPrefix(name, "db.tmp") || strings.HasPrefix(name, "tmp")
}
