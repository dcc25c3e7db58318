package secrets

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

const (
	// prefixRecords is the number of records that are read to detect the prefixes
	// before the scan starts.
	prefixRecords = 20_000
	// maxTries is the maximum number of attempts to read a range of keys or a log
	// record that a running member changes.
	maxTries = 3
	// maxScans is the maximum number of attempts to read a file that a running
	// member changes. After maxTries attempts, the scan also stops when
	// rereadTime is over.
	maxScans   = 8
	rereadTime = 30 * time.Second
)

// File is a database file. A running member may be writing to it.
type File interface {
	io.ReaderAt
	// Size returns the current size.
	Size() (int64, error)
}

// cloner is a File that the filesystem can copy at once.
type cloner interface {
	Clone() (File, io.Closer, error)
}

// ScanFile scans a database file, including its unused pages.
func ScanFile(ctx context.Context, f File, opts Options) (*Report, error) {
	s, err := scanFile(ctx, f, opts)
	if err != nil {
		return nil, err
	}
	return s.finish(), nil
}

// scanFile scans a database file. If a running member changes the file meanwhile,
// scanFile reads it again: from a copy if the filesystem can make one, otherwise
// from the new meta page.
func scanFile(ctx context.Context, f File, opts Options) (*databaseScan, error) {
	s, changed, err := scanTrees(ctx, f, opts, 1)
	if changed && ctx.Err() == nil {
		if c, ok := f.(cloner); ok {
			if clone, closer, cloneErr := c.Clone(); cloneErr == nil {
				defer closer.Close()
				return scanFile(ctx, clone, opts)
			}
		}
		s, changed, err = scanTrees(ctx, f, opts, maxScans)
	}
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case changed && (err != nil || s == nil):
		return nil, fmt.Errorf("scan database: %w: %w", ErrIncomplete, errChanged)
	case err != nil:
		return nil, err
	}
	s.addPlaces(changed)
	if opts.wants(Free) {
		err = s.scanFree(ctx)
	}
	if err == nil && s.notFound != nil && len(s.tally.seen) == 0 {
		err = s.notFound
	}
	return s, err
}

// errChanged means that a file never stayed unchanged long enough to be read.
var errChanged = errors.New("a running member changed the file during the scan")

// scanTrees scans the used pages of a database file. It repeats the scan, up to
// tries times, until the file does not change meanwhile.
func scanTrees(ctx context.Context, f File, opts Options, tries int) (s *databaseScan, changed bool, err error) {
	size, err := f.Size()
	if err != nil {
		return nil, false, fmt.Errorf("scan database: %w", err)
	}
	db, err := mvccdb.Open(f, size)
	if err != nil {
		return nil, false, fmt.Errorf("scan database: %w", err)
	}
	for try, began := 1, time.Now(); try <= tries && (try <= maxTries || time.Since(began) < rereadTime); try++ {
		s, err = scanDatabase(ctx, db, opts)
		if ctx.Err() != nil {
			return nil, false, err
		}
		var refreshErr error
		changed, refreshErr = refresh(db, f)
		if refreshErr != nil {
			return nil, changed, fmt.Errorf("scan database: %w", refreshErr)
		}
		if !changed {
			break
		}
	}
	return s, changed, err
}

func refresh(db *mvccdb.DB, f File) (changed bool, err error) {
	size, err := f.Size()
	if err != nil {
		return false, err
	}
	return db.Refresh(size)
}

// scanDatabase scans a database, and scans it again if it detects another prefix
// of Kubernetes on the way.
func scanDatabase(ctx context.Context, db *mvccdb.DB, opts Options) (*databaseScan, error) {
	prefixes := opts.Prefixes
	if prefixes == nil {
		var err error
		prefixes, err = findPrefixes(ctx, db, opts.elsewhere)
		if err != nil {
			return nil, err
		}
		prefixes = union(prefixes, opts.Known)
	}
	for {
		s := newDatabaseScan(db, opts, prefixes)
		if err := s.scanPlaces(ctx); err != nil {
			return nil, err
		}
		found := s.finder.Prefixes()
		if more := union(prefixes, found); opts.Prefixes == nil && len(more) > len(prefixes) {
			prefixes = more
			continue
		}
		s.report.OtherPrefixes = difference(found, prefixes)
		s.missing = difference(opts.Prefixes, s.inUse)
		switch {
		case opts.mayBeEmpty, len(s.inUse) > 0, opts.Prefixes == nil && len(s.tally.seen) > 0:
			return s, nil
		case len(prefixes) == 0 && s.report.DamageCount > 0:
			prefixes = kube.UsualPrefixes() // search the unused pages for these
			continue
		case s.report.DamageCount > 0:
			s.notFound = fmt.Errorf("scan database: %w: %s", ErrIncomplete, s.report.Damage[0])
		default:
			s.notFound = notKubernetes(opts.Prefixes, found)
		}
		if len(prefixes) == 0 {
			return nil, s.notFound
		}
		return s, nil // the unused pages may contain some
	}
}

// difference returns the elements of all that are not in some.
func difference(all, some []string) (rest []string) {
	for _, s := range all {
		if !slices.Contains(some, s) {
			rest = append(rest, s)
		}
	}
	return rest
}

// union returns the elements of a and b, sorted and without duplicates.
func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// notKubernetes returns an error that names the prefixes without objects, and
// those that have some.
func notKubernetes(prefixes, found []string) error {
	switch {
	case prefixes == nil:
		return fmt.Errorf("scan database: %w", ErrNotKubernetes)
	case len(found) > 0:
		return fmt.Errorf("scan database: %w under %s; found some under %s", ErrNotKubernetes, joinWithCommas(prefixes), joinWithCommas(found))
	}
	return fmt.Errorf("scan database: %w under %s", ErrNotKubernetes, joinWithCommas(prefixes))
}

// errStop ends a scan early.
var errStop = errors.New("enough records were read")

// findPrefixes detects Kubernetes' prefixes in the oldest records, and in what was
// read elsewhere.
func findPrefixes(ctx context.Context, db *mvccdb.DB, elsewhere *kube.Finder) ([]string, error) {
	var finder kube.Finder
	if elsewhere != nil {
		finder.Merge(elsewhere)
	}
	if err := addOldest(ctx, db, &finder); err != nil {
		return nil, fmt.Errorf("find the Kubernetes prefixes: %w", err)
	}
	return finder.Prefixes(), nil
}

// addOldest adds the oldest records to a Finder. A control plane writes its first objects
// there.
func addOldest(ctx context.Context, db *mvccdb.DB, finder *kube.Finder) error {
	seen := 0
	opts := mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}, Workers: 1, Damage: func(*mvccdb.Damage) error { return nil }}
	look := func(b *mvccdb.Batch) (struct{}, error) {
		for _, rec := range b.Records {
			finder.Add(rec.Key, rec.Value)
		}
		seen += len(b.Records)
		if seen > prefixRecords {
			return struct{}{}, errStop
		}
		return struct{}{}, nil
	}
	if err := mvccdb.Scan(ctx, db, opts, look, func(struct{}) error { return nil }); err != nil && !errors.Is(err, errStop) {
		return err
	}
	return nil
}

// databaseScan is one pass over a database file.
type databaseScan struct {
	db     *mvccdb.DB
	opts   Options
	scope  *scope
	judge  *judge
	tally  *tally
	report *Report

	reached mvccdb.PageSet
	latest  *latest

	mu     sync.Mutex  // guards the tally during the search of unused pages
	finder kube.Finder // keys outside the scanned prefixes
	inUse  []string    // prefixes that have objects

	missing  []string // requested prefixes without objects
	notFound error    // set if the used pages contain no objects
}

func newDatabaseScan(db *mvccdb.DB, opts Options, prefixes []string) *databaseScan {
	s := &databaseScan{db: db, opts: opts, scope: newScope(prefixes, opts)}
	s.judge = newJudge(opts, s.scope)
	s.tally = newTally(s.scope, opts)
	s.report = s.tally.report
	s.latest = newLatest(s.tally, opts.wants(History))
	return s
}

func (s *databaseScan) scanPlaces(ctx context.Context) error {
	opts := mvccdb.Options{Reached: &s.reached, Damage: func(d *mvccdb.Damage) error {
		s.report.addDamage(d.Error())
		return nil
	}}
	if !s.opts.wants(Free) {
		opts.Buckets = []string{mvccdb.KeyBucket} // other buckets matter only for finding unused pages
	}
	if s.opts.Progress != nil {
		opts.Progress = s.opts.Progress
	}
	if err := mvccdb.Scan(ctx, s.db, opts, s.judgeBatch(ctx), s.mergeBatch); err != nil {
		return fmt.Errorf("scan database: %w", err)
	}
	if s.opts.wants(Live) {
		s.latest.addLive()
	}
	s.latest = nil
	return nil
}

// addPlaces adds the coverage of Live and History to the report. If the file
// changed during the scan, damage is ignored, because it may be a result of the
// change.
func (s *databaseScan) addPlaces(changed bool) {
	reason := ""
	switch {
	case changed:
		s.report.ChangedWhileReading = true
		s.report.Damage, s.report.DamageCount = nil, 0
		reason = errChanged.Error()
	case s.report.DamageCount > 0:
		reason = "some pages are damaged"
	case len(s.missing) > 0 && !s.opts.mayBeEmpty:
		reason = fmt.Sprintf("%v under %s", ErrNotKubernetes, joinWithCommas(s.missing))
	case s.opts.Prefixes == nil:
		reason = s.finder.Incomplete()
	}
	for _, p := range []Place{Live, History} {
		if s.opts.wants(p) {
			s.tally.addPlace(p, reason == "", s.db.Size(), reason)
		}
	}
}

func (s *databaseScan) finish() *Report {
	s.tally.finish(s.opts)
	s.report.Next = append(keepKeySteps(s.report, s.opts.Config), stepsForFiles(s.report)...)
	return s.report
}

// found is the result of judging a batch of records.
type found struct {
	versions []keyVersion
	revision int64
	finder   *kube.Finder
	inUse    []string
}

// keyVersion is a version of a key.
type keyVersion struct {
	id mvccdb.KeyID
	version
}

// judgeBatch returns a function that judges a batch of records. It is safe for
// concurrent use.
func (s *databaseScan) judgeBatch(ctx context.Context) func(*mvccdb.Batch) (found, error) {
	return func(b *mvccdb.Batch) (found, error) {
		f := found{finder: &kube.Finder{}}
		for i := range b.Records {
			rec := &b.Records[i]
			f.addPrefix(s.scope, rec)
			k, ok := s.scope.match(rec.Key)
			if !ok {
				continue
			}
			v := keyVersion{id: s.latest.keys.ID(rec.Key)}
			if !rec.Tombstone {
				at := stamp{create: rec.CreateRevision, mod: rec.Rev.Main}
				v.version, _ = s.judge.value(ctx, k, stored{etcdKey: rec.Key, value: rec.Value, complete: true, opened: true, stamp: at})
			}
			f.versions = append(f.versions, v)
		}
		if n := len(b.Records); n > 0 {
			f.revision = b.Records[n-1].Rev.Main
		}
		return f, ctx.Err()
	}
}

// addPrefix records which scanned prefix a record belongs to. Other records may
// belong to another control plane, so the finder gets them.
func (f *found) addPrefix(s *scope, rec *mvccdb.Record) {
	prefix, ok := s.prefixOf(rec.Key)
	switch {
	case !ok && !rec.Tombstone && len(rec.Key) > 0:
		f.finder.Add(rec.Key, rec.Value)
	case ok && !slices.Contains(f.inUse, prefix):
		f.inUse = append(f.inUse, prefix)
	}
}

// mergeBatch adds the results of a batch. Batches must arrive in order of
// revision, because each version moves the previous one of its key to the
// history.
func (s *databaseScan) mergeBatch(f found) error {
	s.report.Revision = max(s.report.Revision, f.revision)
	s.finder.Merge(f.finder)
	s.inUse = union(s.inUse, f.inUse)
	for _, v := range f.versions {
		s.latest.add(v.id, v.version)
	}
	return nil
}
