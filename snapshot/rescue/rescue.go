package rescue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Result says how much of the truth a rescue has recovered.
type Result string

// Values of Result.
const (
	Complete Result = "complete" // the true state after the last entry of the newest WAL
	Earlier  Result = "earlier"  // the true state at a revision; later writes are lost, or may be
	Partial  Result = "partial"  // keys may be missing, outdated or back from deletion
	Nothing  Result = "nothing"  // no data is left
)

// IsAtLeast reports whether r is as good as other, or better.
func (r Result) IsAtLeast(other Result) bool {
	order := []Result{Nothing, Partial, Earlier, Complete}
	return slices.Index(order, r) >= slices.Index(order, other)
}

// Options are the options of Run.
type Options struct {
	Scratch string // folder for the databases that are built; "" is the system's folder for temporary files
	// Newest prefers a partial result with the newest readable writes to an earlier one that lacks them.
	Newest bool
	// Lock, if set, is called with each database of a data directory. It returns when no etcd uses the file.
	Lock func(*os.File) error
	Step func(string) // if set, it is called with a description of each long step
	Log  *zap.Logger  // nil disables logging
}

// Finding is a statement about a file or folder.
type Finding struct{ Path, What string }

// Range is a range of revisions or of entries. It includes both ends; Last is 0 if the end is unknown.
type Range struct{ First, Last uint64 }

// Report describes what a rescue has found and recovered.
type Report struct {
	Result   Result
	Revision int64
	Keys     int
	From     string // the base, for people
	Applied  Range  // the entries that were applied to it, zero if none
	Members  []mvccdb.Member
	// Unseen are the voters for which no WAL with a known end was given.
	Unseen []mvccdb.Member

	Damage  []Finding
	Unused  []Finding // further sources that do not belong to the first one
	Reasons []string  // why the result is not complete, and what else the operator must know

	// HasNewer means that the result is earlier, and that Options.Newest would recover later writes.
	HasNewer bool

	Losses        []Loss // sorted by key
	LostRevisions []Range
	LostEntries   []Range  // after the result, and unreadable
	Kubernetes    []string // prefixes of its keys; only set with Losses
}

// Rescued is a report with the recovered snapshot, which exists until Close.
type Rescued struct {
	Report
	folder *scratch.Folder
	name   string // of the snapshot in folder
}

// Path returns the path of the snapshot. The result must not be Nothing.
func (r *Rescued) Path() string { return filepath.Join(r.folder.Through(), r.name) }

// Keep moves the snapshot to a path in Options.Scratch that does not exist yet, and stores it durably.
func (r *Rescued) Keep(path string) (err error) {
	f, err := r.folder.Dir().OpenFile(r.name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	dir, err := dirfd.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	if err := r.folder.Dir().RenameNew(r.name, dir, filepath.Base(path)); err != nil {
		return err
	}
	return dir.Sync()
}

// Close removes the snapshot, unless it was kept.
func (r *Rescued) Close() error { return r.folder.Remove() }

// rescue is one run. Each step of the argument sets one of its parts, which later steps only read.
type rescue struct {
	Report
	*related
	evidence
	opts   Options
	folder *scratch.Folder
	built  int // number of databases in folder so far
}

// Run recovers the best possible state of the first source. Damage is not an error.
func Run(ctx context.Context, from []Source, opts Options) (_ *Rescued, err error) {
	r := &rescue{opts: opts}
	r.opts.Log = cmp.Or(opts.Log, zap.NewNop())
	var sources []*source
	defer func() {
		for _, s := range sources {
			s.close()
		}
		if err != nil && r.folder != nil {
			err = errors.Join(err, r.folder.Remove())
		}
	}()
	for _, each := range from {
		r.step("reading %s", each.Path)
		s, err := open(ctx, each, opts.Lock)
		isSomethingElse := errors.Is(err, datadir.ErrNotFound) || errors.Is(err, mvccdb.ErrNotDatabase)
		switch {
		case isSomethingElse && len(sources) > 0:
			r.Unused = append(r.Unused, Finding{each.Path, "it is neither a data directory nor a database"})
		case err != nil:
			return nil, err
		default:
			sources = append(sources, s)
		}
	}
	kind := scratch.Kind{Prefix: ".etcdkit-rescue-", Marker: "in-use"}
	_, _ = kind.Sweep(cmp.Or(opts.Scratch, os.TempDir())) // New reports a folder that cannot be used
	r.folder, err = kind.New(opts.Scratch)
	if err != nil {
		return nil, fmt.Errorf("create a directory for the rescued database: %w", err)
	}
	if err := r.read(ctx, sources); err != nil {
		return nil, err
	}
	best, err := r.recover(ctx)
	if err != nil {
		return nil, err
	}
	if best == nil {
		r.Result = Nothing
		return &Rescued{Report: r.Report, folder: r.folder}, nil
	}
	if err := r.describe(ctx, best); err != nil {
		return nil, err
	}
	return &Rescued{Report: r.Report, folder: r.folder, name: best.name}, nil
}

// read reads the pages of all sources, and keeps the sources that are of the history.
func (r *rescue) read(ctx context.Context, sources []*source) (err error) {
	for _, s := range sources {
		for _, f := range s.files {
			r.step("reading the pages of %s", f.path)
			if err := f.readPages(ctx); err != nil {
				return fmt.Errorf("%s: %w", f.path, err)
			}
		}
	}
	r.related, err = relate(ctx, sources)
	if err != nil {
		return err
	}
	for _, f := range r.files {
		if why := tooNew(f.state); why != "" {
			return fmt.Errorf("%s: %s", f.path, why)
		}
	}
	r.Unused = append(r.Unused, r.unused...)
	for _, s := range r.sources {
		for _, f := range s.damage {
			r.damage(f.Path, f.What)
		}
	}
	return nil
}

// recover returns the best outcome and sets the result, or returns nil.
func (r *rescue) recover(ctx context.Context) (*outcome, error) {
	bases, refuted, err := r.findBases(ctx)
	if err != nil {
		return nil, err
	}
	r.evidence, err = r.gatherEvidence(refuted)
	if err != nil {
		return nil, err
	}
	if d := r.divergence; d != nil {
		r.reportDivergence(d)
		bases = slices.DeleteFunc(bases, func(b *base) bool { return slices.Contains(d.losers, b.file) })
	}
	c, err := r.choose(ctx, bases)
	if err != nil {
		return nil, err
	}
	if o := c.exact; o != nil {
		if r.reachesEnd(o.base) && len(o.later) == 0 {
			r.Result = Complete
			return o, nil
		}
		hasNewer := r.hasNewer(o)
		prefersPartial := hasNewer && r.opts.Newest
		if o.report.Revisions > 0 && !prefersPartial { // an empty database would be true, but useless
			r.Result = Earlier
			r.HasNewer = hasNewer
			r.explainEarlier(o)
			return o, r.listLater(ctx, o)
		}
		r.discard(o)
	}
	if o := c.doubtful; o != nil {
		r.reason("%s", o.doubt)
		r.lose(Doubtful, o.doubtfulKeys...)
		r.discard(o)
	}
	r.Result = Partial
	return r.salvage(ctx, bases, slices.Concat(refuted, c.refuted))
}

// hasNewer reports whether a record or a committed write after an outcome can be read.
func (r *rescue) hasNewer(o *outcome) bool {
	if len(o.later) > 0 {
		return true
	}
	_, after := r.history.split(o.base.reach)
	return o.base.reach < r.written.lastWrite && o.base.mayApply(after[0])
}

// reachesEnd reports whether a base reaches the end of the history, and whether this end is the true one.
func (r *rescue) reachesEnd(b *base) bool { return b.hasMajority && b.reach >= r.lastKnownIndex() }

// explainEarlier says why a true state is not complete.
func (r *rescue) explainEarlier(o *outcome) {
	b := o.base
	voters := len(votersOf(b.members))
	switch {
	case len(r.history.logs) == 0:
		r.reason("without a WAL, writes after this revision may be lost")
	case r.reachesEnd(b):
		r.reason("the WAL has lost its end: %s has later records", o.later[0].file.path)
	case b.reach < r.lastKnownIndex() && r.history.at(b.reach+1) == nil:
		r.reason("entry %d cannot be read, so no later entry can be applied", b.reach+1)
	case b.hasOldCopies && 2*len(b.unseen) < voters:
		r.reason("another source has later entries than the whole WALs, so these are old copies, and later writes may be lost")
	case voters > 1:
		r.reason("the WALs of %d of %d voters were read to their ends; the others may have later writes, so only entries that are known to be committed were applied",
			voters-len(b.unseen), voters)
	default:
		r.reason("the end of the WAL is damaged or missing, so later writes may be lost")
	}
}

// describe completes the report, and appends the SHA-256 to the database of an outcome.
func (r *rescue) describe(ctx context.Context, o *outcome) error {
	b := o.base
	r.Revision = o.report.Revision
	r.Keys = o.report.LiveKeys
	r.From = b.name
	r.Members = b.members
	r.Unseen = b.unseen
	if b.reach > b.index {
		r.Applied = Range{b.index + 1, b.reach}
	}
	if err := r.sortLosses(ctx, o); err != nil {
		return err
	}
	f, err := r.folder.Dir().OpenFile(o.name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(o.report.SHA256[:], o.report.FileSize)
	return errors.Join(err, f.Close())
}

func (r *rescue) step(format string, args ...any) {
	if r.opts.Step != nil {
		r.opts.Step(fmt.Sprintf(format, args...))
	}
}

func (r *rescue) reason(format string, args ...any) {
	r.Reasons = append(r.Reasons, fmt.Sprintf(format, args...))
}

func (r *rescue) damage(path, what string) {
	if f := (Finding{path, what}); !slices.Contains(r.Damage, f) {
		r.Damage = append(r.Damage, f)
	}
}
