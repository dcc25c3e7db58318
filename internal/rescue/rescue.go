// Package rescue recovers the data of an etcd cluster from damaged data directories, and writes it as a snapshot.
// It changes none of its sources.
//
// The WALs of all sources are joined to one history. A base is a state from which this history can be applied: a tree
// of a database file, a backup, or the empty database of a new cluster. Only meta pages have a checksum, so a tree
// with stale or reused pages can look whole. Each base is therefore compared with the entries that it claims to
// contain (fit.go), its outcome with every readable record of the history (proof.go), and the outcomes of all bases
// with each other (outcome.go). If no outcome passes, each key gets its newest record or write instead (salvage.go).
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
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/scratch"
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

// rescue is one run.
type rescue struct {
	Report
	opts    Options
	folder  *scratch.Folder
	built   int     // number of databases in folder so far
	first   *source // it defines the history
	sources []*source
	history *history
	written *written
	evidence
}

// Run recovers the best possible state of the first source. Damage is not an error.
func Run(ctx context.Context, sources []Source, opts Options) (_ *Rescued, err error) {
	r := &rescue{opts: opts}
	r.opts.Log = cmp.Or(opts.Log, zap.NewNop())
	defer func() {
		r.close()
		if err != nil && r.folder != nil {
			err = errors.Join(err, r.folder.Remove())
		}
	}()
	for _, s := range sources {
		err := r.open(ctx, s)
		if len(r.sources) > 1 && (errors.Is(err, datadir.ErrNotFound) || errors.Is(err, mvccdb.ErrNotDatabase)) {
			r.Unused = append(r.Unused, Finding{s.Path, "it is neither a data directory nor a database"})
		} else if err != nil {
			return nil, err
		}
	}
	kind := scratch.Kind{Prefix: ".etcdkit-rescue-", Marker: "in-use"}
	_, _ = kind.Sweep(cmp.Or(opts.Scratch, os.TempDir())) // New reports a folder that cannot be used
	r.folder, err = kind.New(opts.Scratch)
	if err != nil {
		return nil, fmt.Errorf("create a folder for the rescued database: %w", err)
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

// read reads the records and the writes of all sources.
func (r *rescue) read(ctx context.Context) (err error) {
	for _, f := range r.filesWhere(func(*file) bool { return true }) {
		r.step("reading the pages of %s", f.path)
		if err := f.readIntact(ctx); err != nil {
			return fmt.Errorf("%s: %w", f.path, err)
		}
	}
	if err := r.joinLogs(ctx); err != nil {
		return err
	}
	r.sortSources()
	r.written, err = readWritten(ctx, r.history.steps)
	return err
}

// recover returns the best outcome and sets the result, or returns nil.
func (r *rescue) recover(ctx context.Context) (*outcome, error) {
	if err := r.read(ctx); err != nil {
		return nil, err
	}
	bases, err := r.findBases(ctx)
	if err != nil {
		return nil, err
	}
	if err := r.gatherEvidence(bases); err != nil {
		return nil, err
	}
	exact, doubtful, err := r.bestOutcome(ctx, bases)
	if err != nil {
		return nil, err
	}
	if exact != nil {
		if r.reachesEnd(exact.base) && len(r.laterRecords(exact)) == 0 {
			r.Result = Complete
			return exact, nil
		}
		hasNewer := r.hasNewer(exact)
		if exact.report.Revisions > 0 && (!hasNewer || !r.opts.Newest) { // an empty database is no earlier state worth having
			r.Result, r.HasNewer = Earlier, hasNewer
			r.explainEarlier(exact)
			return exact, r.listLater(ctx, exact)
		}
	}
	if doubtful != nil {
		r.reason("%s", doubtful.doubt)
		r.lose(Doubtful, doubtful.doubtfulKeys...)
	}
	for _, o := range []*outcome{exact, doubtful} {
		if o == nil {
			continue
		}
		r.discard(o)
		if f := o.base.file; f != nil && !slices.Contains(r.relatedFiles(), f) {
			f.isRelated = true
			if err := r.gatherEvidence(bases); err != nil {
				return nil, err
			}
		}
	}
	r.Result = Partial
	return r.salvage(ctx)
}

// hasNewer reports whether a record or a committed write after an outcome can be read.
func (r *rescue) hasNewer(o *outcome) bool {
	_, after := r.history.split(o.base.reach)
	return len(r.laterRecords(o)) > 0 || (len(after) > 0 && after[0].Index <= r.written.lastWrite && o.base.mayApply(after[0]))
}

// reachesEnd reports whether a base reaches the end of the history, and whether this end is the true one.
func (r *rescue) reachesEnd(b *base) bool { return b.hasMajority && b.reach >= r.lastKnownIndex() }

// lastKnownIndex returns the index of the last entry of which any source knows.
func (r *rescue) lastKnownIndex() uint64 {
	last := max(r.history.tip.Index, r.history.commit)
	for _, s := range r.sources {
		if s.isMember || slices.ContainsFunc(s.files, func(f *file) bool { return f.isRelated }) {
			last = max(last, s.appliedIndex(), s.snapIndex)
		}
	}
	return last
}

// explainEarlier says why a true state is not complete.
func (r *rescue) explainEarlier(o *outcome) {
	b, h := o.base, r.history
	voters := len(votersOf(b.members))
	switch {
	case len(h.logs) == 0:
		r.reason("without a WAL, writes after this revision may be lost")
	case r.reachesEnd(b):
		r.reason("the WAL has lost its end: %s has later records", r.laterRecords(o)[0].file.path)
	case b.reach < r.lastKnownIndex() && h.at(b.reach+1) == nil:
		r.reason("entry %d cannot be read, so no later entry can be applied", b.reach+1)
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
	r.Revision, r.Keys, r.From = o.report.Revision, o.report.LiveKeys, b.name
	r.Members, r.Unseen = b.members, b.unseen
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
