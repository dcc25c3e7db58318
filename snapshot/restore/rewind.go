package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/internal/etcd/etcdlock"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile/repack"
)

// DefaultLeaseTTL is the default of Options.UnknownLeaseTTL.
const DefaultLeaseTTL = time.Minute

// lockTTL replaces the unknown time to live of a lock of etcdkit, in seconds. A long one would keep the restored cluster from being archived.
const lockTTL = int64(etcdlock.ShortTTL / time.Second)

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
//
// The survivors go to a new file: those of the log while the snapshot is hashed, and then those of the snapshot.
func restoreRevision(ctx context.Context, src Source, t *stagedDir, opts Options) (_ *Copied, err error) {
	out, err := createCopy(t.database() + ".new")
	if err != nil {
		return nil, fmt.Errorf("create the database: %w", err)
	}
	temp := newTempCopy(t.database()+".old", src.Size)
	c, err := (&rewinder{src: src, opts: opts, dir: t, temp: temp, out: out}).run(ctx)
	if err := errors.Join(err, temp.Close(), out.Close()); err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return c, os.Rename(out.Name(), t.database())
}

// rewinder is the state of a restore to a revision.
type rewinder struct {
	*survivors
	src  Source
	opts Options
	dir  *stagedDir

	read   *io.SectionReader // the snapshot: temp, or the original
	temp   *tempCopy         // empty if the original is read
	old    *mvccdb.Report    // of the snapshot
	out    *copyFile
	packed *repack.Database // what out contains so far
}

// run writes the database to w.out, and checks it.
func (w *rewinder) run(ctx context.Context) (*Copied, error) {
	w.begin()
	c, err := w.copySource(ctx)
	if err != nil {
		return nil, err
	}
	db, err := mvccdb.Open(w.read, w.read.Size())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", w.src.Name, err)
	}
	if err := w.findSurvivors(ctx, c, db); err != nil {
		return nil, err
	}
	c.toRevision, c.leaseTTL, c.changes = w.at, w.opts.UnknownLeaseTTL, w.digest
	if err := w.opts.Accept(*c); err != nil {
		return nil, err
	}
	check := mvccdb.CheckOptions{Distinct: true}
	if w.whole {
		check = mvccdb.CheckOptions{Keys: w.keys.Len()}
	}
	c.Rewound, err = w.writeSurvivors(ctx, db)
	if err != nil {
		return nil, fmt.Errorf("restore revision %d: %w", w.at, err)
	}
	c.Rewound.OldUsers = w.src.oldUsers(c.Report)
	var syncing errgroup.Group // lets the disk empty its own cache during the check
	syncing.Go(w.out.Sync)
	err = c.recheck(ctx, w.out.Name(), fmt.Sprintf("restoring revision %d", w.at), check)
	return c, errors.Join(err, syncing.Wait())
}

// begin forgets all records. The new database has the page size that etcd would choose on this machine.
func (w *rewinder) begin() {
	w.survivors, w.packed, w.out.size = newSurvivors(w.opts), repack.New(os.Getpagesize()), 0
}

// copySource copies the snapshot. If its revision is known, the log is read at the same time,
// and the first error ends both.
func (w *rewinder) copySource(ctx context.Context) (c *Copied, err error) {
	g, both := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		c, err = w.copySnapshot(both)
		return err
	})
	if w.src.Revision > 0 {
		g.Go(func() error { return w.addLog(both, w.src.Changes, w.src.Revision, w.writeFromLog) })
	}
	if err := g.Wait(); err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return c, nil
}

// copySnapshot checks the SHA-256 of the snapshot, and sets w.read. It makes no copy if the original can be read again.
func (w *rewinder) copySnapshot(ctx context.Context) (*Copied, error) {
	if w.src.Log != nil { // a write-ahead log can only be applied to a single file
		c, err := copyAndReplay(ctx, w.src, w.dir, w.opts)
		if err == nil {
			err = w.temp.adopt(w.dir.database())
		}
		w.read = io.NewSectionReader(w.temp, 0, w.temp.size)
		return c, err
	}
	var to destination = w.temp
	if o, err := newOriginal(w.src.Local); err == nil && w.src.Local != nil { // strict FIPS mode refuses its tags
		to = o
	}
	c, err := copyIntact(ctx, to, w.src, w.opts)
	if err == nil {
		w.read = io.NewSectionReader(to, 0, c.FileSize)
	}
	return c, err
}

// findSurvivors checks the copy, and adds its records in the same pass. If the log was not read from the
// revision of the copy, it reads both again.
func (w *rewinder) findSurvivors(ctx context.Context, c *Copied, db *mvccdb.DB) error {
	err := c.check(ctx, w.read, db.FileSize(), mvccdb.CheckOptions{
		Keys: w.keys.Len(), GrowFast: true,
		Watch: func(b *mvccdb.Batch) { w.temp.need(b.Read, db.PageSize()) },
		Collect: func(b *mvccdb.Batch) func() error {
			marks := w.marksOf(b)
			return func() error { return w.addAll(marks) }
		},
	})
	if err != nil {
		return w.src.explainTruncation(w.read, db.FileSize(), fmt.Errorf("%s: %w", w.src.Name, err))
	}
	w.old = c.Report
	if err := checkRange(w.src, w.old.State.CompactRevision(), w.old.Revision, w.opts); err != nil {
		return err
	}
	if err := w.src.checkBase(ctx, db); err != nil {
		return err
	}
	if w.src.Changes == nil || w.src.Revision == w.old.Revision {
		return nil
	}
	w.begin()
	return w.find(ctx, db, w.old.Revision, w.src.Changes, w.writeFromLog)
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

// CheckPasses returns an error if a bump of a revision does not exceed the newest revision of the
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
	c.toRevision, c.leaseTTL = opts.ToRevision, opts.UnknownLeaseTTL
	if opts.ToRevision == 0 || (c.Replayed != nil && c.Replayed.Entries > 0) {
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
	if err := src.checkBase(ctx, db); err != nil {
		return err
	}
	s := newSurvivors(opts)
	if err := s.find(ctx, db, report.Revision, src.Changes, nil); err != nil {
		return err
	}
	c.changes, c.oldUsers = s.digest, src.oldUsers(report)
	c.unknownTTLs, err = s.unknownTTLs(ctx, db, &report.State)
	return err
}
