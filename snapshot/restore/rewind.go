package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// DefaultLeaseTTL is the default of Options.UnknownLeaseTTL.
const DefaultLeaseTTL = time.Minute

// UnknownTTLs counts the leases that keys had at a revision, but whose time to live the source does not contain.
type UnknownTTLs struct {
	UnknownLeases    int
	UnknownLeaseKeys int // number of keys with these leases
}

// Rewound describes a restore to a certain revision.
type Rewound struct {
	Revision int64 // the revision that was restored
	Newest   int64 // the newest revision of the source, or Revision if that is later
	Applied  int   // number of changes in the log after the snapshot
	Removed  int   // number of revisions that are later, or were superseded by then
	UnknownTTLs
	// OldUsers is the revision of the snapshot if its users or roles were changed between it and Revision, else 0.
	OldUsers int64
}

// restoreRevision creates the database with the state at opts.ToRevision, if opts.Accept agrees. The
// result is what etcd has after a compaction at this revision, if no later change follows.
func restoreRevision(ctx context.Context, src Source, t *stagedDir, opts Options, seen **keyWatch) (c *Copied, err error) {
	s := newSurvivors(opts)
	defer func() { s.changes.dropCopy() }()
	// If the revision of the snapshot is known, the log is read during the copy, and the check finds the survivors.
	early, logRead := src.Revision > 0 && src.Log == nil, make(chan struct{})
	if early {
		(*seen).collect = func(b *mvccdb.Batch) func() error {
			marks := s.marksOf(b)
			return func() error {
				<-logRead
				return s.addAll(marks)
			}
		}
	}
	g, copying := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		if c, err = copyAndReplay(copying, src, t, opts, seen); err != nil {
			return err
		}
		return checkRange(src, c.Report.State.CompactRevision(), c.Report.Revision, opts)
	})
	if early {
		g.Go(func() error {
			defer close(logRead)
			return s.addLog(copying, src.Changes, src.Revision, t.stage)
		})
	}
	if err := g.Wait(); err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	if !early || src.Revision != c.Report.Revision {
		s.changes.dropCopy()
		s = newSurvivors(opts)
		err = withDatabase(t.database(), func(_ *os.File, db *mvccdb.DB) error { return s.find(ctx, db, c.Report.Revision, src.Changes, t.stage) })
		if err != nil {
			return nil, fmt.Errorf("find revision %d: %w", s.at, err)
		}
	}
	c.toRevision, c.changes = s.at, s.changes.digest
	if err := opts.Accept(*c); err != nil {
		return nil, err
	}
	return c, c.rewind(ctx, src, s, t.database(), opts, seen)
}

// rewind replaces the copied database at path with one that contains only the survivors, and checks it.
func (c *Copied) rewind(ctx context.Context, src Source, s *survivors, path string, opts Options, seen **keyWatch) (err error) {
	old := path + ".old"
	if err := os.Rename(path, old); err != nil {
		return err
	}
	out, err := createCopy(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }() // until then, it is written to the disk
	keys := s.keys.Len()
	r, err := s.rewrite(ctx, old, out, opts)
	if err != nil {
		return fmt.Errorf("restore revision %d: %w", s.at, err)
	}
	r.OldUsers, r.Newest, c.Rewound = src.oldUsers(c.Report), max(c.Report.Revision, s.at), r
	c.expectedKeys = min(keys, int(s.count)-r.Removed)
	return c.recheck(ctx, path, fmt.Sprintf("restoring revision %d", s.at), seen)
}

// checkRange returns an error if a source does not contain the state at opts.ToRevision, or if
// opts.Bump is too small for it. A log is not read: it returns its own error if it ends before.
func checkRange(src Source, compacted, newest int64, opts Options) error {
	rev, oldest := opts.ToRevision, max(compacted, 1)
	var err error
	switch {
	case rev < oldest:
		err = keyspace.ErrCompacted
	case rev > newest && src.Changes == nil:
		err = keyspace.ErrFuture
	default:
		return opts.Bump.CheckPasses(rev, newest)
	}
	return hint.With(fmt.Errorf("%s: revision %d: %w: the source contains revisions %d to %d", src.Name, rev, err, oldest, newest),
		"choose one of these revisions, or use another backup")
}

// CheckPasses returns an error if a bump of a revision does not pass the newest revision of the
// source. Clients may know the newest revision, and would then mistake restored data for data
// that they have already seen.
func (b Bump) CheckPasses(rev, newest int64) error {
	if b.Auto || b.By == 0 || uint64(rev)+b.By > uint64(newest) {
		return nil
	}
	return hint.With(fmt.Errorf("bumping revision %d by %d is not enough: clients may already know revision %d", rev, b.By, newest),
		"use --bump-revision %d or more, with the same number for every member", newest-rev+1)
}

// planRevision checks that a source contains opts.ToRevision, and hashes the changes in its
// log up to there. If the database cannot be read without a restore, only the restore
// checks it.
func (c *Copied) planRevision(ctx context.Context, src Source, opts Options) error {
	c.toRevision = opts.ToRevision
	if opts.ToRevision == 0 || c.Replayed != nil && c.Replayed.Entries > 0 {
		return nil
	}
	if src.At == nil {
		if src.Changes == nil {
			return nil
		}
		return hint.With(errors.New("the plan requires a temporary copy of the snapshot"), "free some space in %s", os.TempDir())
	}
	db, err := mvccdb.Open(src.At, c.FileSize)
	if err != nil {
		return fmt.Errorf("%s: %w", src.Name, err)
	}
	report, err := db.Check(ctx, mvccdb.CheckOptions{SkipTrailer: true})
	if err != nil {
		return err
	}
	if err := checkRange(src, report.State.CompactRevision(), report.Revision, opts); err != nil {
		return err
	}
	s := newSurvivors(opts)
	if err := s.find(ctx, db, report.Revision, src.Changes, ""); err != nil {
		return err
	}
	c.changes, c.oldUsers = s.changes.digest, src.oldUsers(report)
	c.unknownTTLs, err = s.unknownTTLs(ctx, db)
	return err
}
