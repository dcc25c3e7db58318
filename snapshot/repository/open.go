package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Opened is a snapshot that is read, decrypted and decompressed. Reading ends with io.EOF
// only if the snapshot is complete and matches its manifest, if there is one.
type Opened struct {
	io.ReadCloser
	Name     string // for messages
	Size     int64  // of the snapshot in bytes, 0 if unknown; without a manifest, it is an estimate
	Manifest *Manifest
	Notes    []string // for the user
	Warning  string   // set if this newest state is from after a loss, or if its oldest keys have vanished
	Loss     Loss     // see OpenOptions.JudgeLoss

	// Revision is the one that OpenOptions.Moment selects, 0 if that is the newest one.
	Revision int64
	// At is when the cluster had certainly reached Revision. It is zero if that is unknown.
	At time.Time
	// After is when Revision had certainly not been written yet. It is only set if a revision of a log was selected.
	After time.Time
	// Changes is the log that leads from the snapshot to Revision, nil if the snapshot contains it.
	Changes restore.ChangeLog
	// Auth is the state of users and roles at Revision.
	mvccdb.Auth
	// Reached is the highest revision of the cluster that was found in the repository while Revision was selected, or 0.
	Reached int64
	// Provisional means that the log has not reached Revision. Once it has, the same source can select another backup.
	Provisional bool

	// OlderOK reports whether an older backup may replace this one if its data is damaged: the options allow
	// it, and the source selects the latest backup.
	OlderOK bool
	// WithoutIdentity means that OpenOptions.IdentityOptional applies: there is a manifest, and no identity was given.
	WithoutIdentity bool
	// Encrypted means that the snapshot is stored encrypted.
	Encrypted bool

	decoded   *decoded                                     // nil if the snapshot cannot be decrypted
	readFiles func(context.Context) ([]bundle.File, error) // nil without a manifest
	checkBase func(context.Context, *mvccdb.DB) error      // see restore.Source

	view   *View   // in which the backup was selected, nil for a file
	latest bool    // the source selects the latest backup
	older  *Backup // the newest good one before this backup, nil if it is not known
	backup *Backup // nil for a file
}

// Repository returns the repository of the backup in the form of source, or "" if it is a file.
func (o *Opened) Repository(source string) string {
	if o.backup == nil {
		return ""
	}
	if parent, last := filepath.Split(source); parent != "" && last == ShortID(o.backup.Name) {
		source = parent
	}
	location, _, _ := splitSource(source)
	return location
}

// Older returns the newest good backup before this one, in the form of source, or "" if none is known.
func (o *Opened) Older(source string) string {
	if o.older == nil {
		return ""
	}
	return o.Repository(source) + o.older.ClusterID + "/" + o.older.Name
}

// Taken returns when the data was current, at least.
func (o *Opened) Taken() time.Time {
	if o.At.IsZero() && o.Manifest != nil {
		return o.Manifest.CreatedAt
	}
	return o.At
}

// OpenOptions says how to open a SOURCE.
type OpenOptions struct {
	Typed      Place // as the user has named it, for hints
	Identities []age.Identity
	AnyQuorum  bool     // latest may select a backup that was taken without quorum
	OlderOK    bool     // latest may select a backup that is older than an unusable one
	Damaged    []string // names of backups that latest must not select, see Choice
	// JudgeLoss sets Opened.Loss, in place of a warning or ErrEmptied, if the source is the newest state and is from after a loss.
	JudgeLoss bool
	// ElseAnyQuorum turns AnyQuorum on if no backup with quorum fits.
	ElseAnyQuorum bool
	// Moment selects a state in the past. If the repository has a log of changes, the newest backup
	// from before the moment is opened, else the first good one that has reached the revision.
	Moment
	// LogOptional opens the latest backup instead of Moment if the repository has no log, or if that backup is the end of the log.
	LogOptional bool
	// ElseBackupBefore opens the last backup before the time of Moment if the repository has no log, although keys may have changed since.
	ElseBackupBefore bool
	// AnyTrailer accepts a snapshot with a missing or wrong SHA-256 at its end. The values
	// in a manifest are still checked.
	AnyTrailer bool
	// IdentityOptional opens an encrypted snapshot with a manifest even if Identities is empty. Reading then fails
	// with codec.ErrNoIdentity, and a time is only as exact as the manifests of the log.
	IdentityOptional bool
	Signing          Signing // for files; a repository has its own
}

func (o OpenOptions) mayLackIdentity() bool {
	return o.IdentityOptional && !codec.HasNamed(o.Identities)
}

// typedLocation returns the repository for hints. It ends with a slash.
func (o OpenOptions) typedLocation(repo store.Store) string {
	return cmp.Or(o.Typed.Repository, store.WithSlash(repo.URL()))
}

// OpenBackup opens a backup of a repository by its name, or the latest one.
func OpenBackup(ctx context.Context, repo store.Store, cluster, name string, opts OpenOptions) (*Opened, error) {
	l, err := ReadListing(ctx, repo, cluster)
	if err != nil {
		return nil, err
	}
	o, err := l.openSelected(ctx, cluster, name, opts)
	if opts.ElseAnyQuorum && lacksBackup(err, opts.Moment) {
		opts.AnyQuorum = true
		if other, otherErr := l.openSelected(ctx, cluster, name, opts); otherErr == nil || errors.Is(err, ErrNoBackup) {
			o, err = other, otherErr
		}
	}
	if err != nil {
		return o, err
	}
	defer o.warnOfDestroyed(opts.typedLocation(repo))
	if !isLatest(name) {
		return o, nil
	}
	if err := o.judgeLatest(ctx, opts); err != nil {
		return nil, errors.Join(err, o.Close())
	}
	return o, nil
}

// judgeLatest compares a state that was selected without the name of a backup with the rest of the repository.
func (o *Opened) judgeLatest(ctx context.Context, opts OpenOptions) (err error) {
	switch {
	case opts.IsSet() && opts.Revision != changelog.End:
		return o.view.checkRivals(ctx)
	case opts.JudgeLoss:
		err = o.view.CheckLatest(ctx, o.backup)
		if loss, found := errors.AsType[Loss](err); found && !errors.Is(err, ErrAmbiguous) {
			o.Loss = loss
			return nil
		}
	default:
		err = o.warnOfLoss(ctx, opts.typedLocation(o.view.listing.Repo))
		err = cmp.Or(o.view.checkRivals(ctx), err)
	}
	if err == nil {
		o.warnOfVanishedKeys(ctx, opts.typedLocation(o.view.listing.Repo))
	}
	return err
}

// warnOfLoss sets o.Warning if o is the newest state after a loss. It refuses an empty state. location ends with a slash.
func (o *Opened) warnOfLoss(ctx context.Context, location string) error {
	lost, err := o.view.findLoss(ctx, o.backup)
	switch {
	case lost == nil:
		return err
	case lost.rollback != nil && lost.rollback.IsEmptied():
		return hint.With(fmt.Errorf("%w; %s", ErrEmptied, lost.Error()), "%s\nto use the newest backup anyway, name it: %s",
			lost.restoreAdvice(location), location+lost.rollback.Own.Latest.Name)
	}
	o.Warning = WarnOfLoss(lost, location)
	return nil
}

// lacksBackup reports whether one more backup could avoid an error. It does not replace a damaged end of the log.
func lacksBackup(err error, m Moment) bool {
	return errors.Is(err, ErrNoBackup) || errors.Is(err, ErrBase) || errors.Is(err, ErrMoment) || (errors.Is(err, changelog.ErrGap) && !m.RequiresLog())
}

func (l *Listing) openSelected(ctx context.Context, cluster, name string, opts OpenOptions) (*Opened, error) {
	c := Choice{Cluster: cluster, Name: name, AnyQuorum: opts.AnyQuorum, OlderOK: opts.OlderOK, Revision: opts.Revision, Damaged: opts.Damaged}
	if opts.IsSet() {
		r, err := l.findRoute(ctx, c, opts)
		if err != nil {
			return nil, err
		}
		if r != nil {
			return r.openBase(ctx, l.Repo, opts)
		}
		if opts.LogOptional {
			opts.Moment, c.Revision = Moment{}, 0
		}
	}
	b, all, err := l.Choose(ctx, c)
	if err != nil {
		return nil, err
	}
	o, err := b.Open(ctx, l.Repo, opts)
	if err != nil {
		return nil, err
	}
	o.view, o.Revision = l.View(b.ClusterID, all), opts.Revision
	if o.Revision > 0 {
		o.Reached = o.view.Timeline.Reached()
	}
	if i := slices.Index(all, b); i >= 0 {
		o.older, _ = NewestGood(all[:i], opts.AnyQuorum)
	}
	o.OlderOK = opts.OlderOK && isLatest(name) && !opts.IsSet() && o.older != nil
	if note := HistoryNote(all, b); isLatest(name) && note != "" {
		o.Notes = append(o.Notes, note)
	}
	switch {
	case isLatest(name) && opts.Revision > 0:
		o.Notes = append(o.Notes, fmt.Sprintf("using %s, the first usable backup that has reached revision %d", ShortID(b.Name), opts.Revision))
	case isLatest(name):
		o.Notes = append(o.Notes, SkippedNotes(all, b)...)
		o.latest = true
	}
	return o.withQuorumNote(), nil
}

// Open opens the data of the backup.
func (b *Backup) Open(ctx context.Context, repo store.Store, opts OpenOptions) (*Opened, error) {
	if b.cause != nil {
		return nil, fmt.Errorf("open backup %s: %w", b.Name, b.cause)
	}
	if b.Problem != "" {
		return nil, fmt.Errorf("open backup %s: %w: %s", b.Name, stream.ErrIncomplete, b.Problem)
	}
	body, size, err := repo.Get(ctx, b.Key(b.Data))
	if err != nil {
		return nil, err
	}
	o, err := openStored(ctx, body, size, b.Name, &b.Manifest, opts)
	if err != nil {
		return nil, err
	}
	o.backup = b
	o.readFiles = func(ctx context.Context) ([]bundle.File, error) { return b.ReadFiles(ctx, repo, opts.Identities) }
	return o, nil
}

// OpenWithNotes is Open with the notes that the user needs about this backup alone.
func (b *Backup) OpenWithNotes(ctx context.Context, repo store.Store, opts OpenOptions) (*Opened, error) {
	o, err := b.Open(ctx, repo, opts)
	if err != nil {
		return nil, err
	}
	return o.withQuorumNote(), nil
}

func (o *Opened) withQuorumNote() *Opened {
	if !o.Manifest.Quorum {
		o.Notes = append(o.Notes, "this backup "+o.Manifest.Doubt())
	}
	return o
}

// SkippedNotes returns a note for each newer backup that latest skips, with the reason.
func SkippedNotes(all []*Backup, latest *Backup) (notes []string) {
	for _, b := range all {
		why := b.Problem
		if why == "" && !b.Quorum {
			why = b.Flaw()
		}
		if v := b.Verified; why == "" && v != nil && !v.OK {
			why = "a verification found it damaged"
		}
		if why != "" && b.ClusterID == latest.ClusterID && b.Order().After(latest.Order()) {
			notes = append(notes, fmt.Sprintf("skipped the newer backup %s: %s", ShortID(b.Name), why))
		}
	}
	return notes
}
