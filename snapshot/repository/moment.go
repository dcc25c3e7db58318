package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/codec"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/internal/timeline"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// Causes why a moment cannot be restored.
var (
	ErrNoLog  = errors.New("the repository contains no change log")
	ErrMoment = errors.New("the change log does not contain this moment")
	ErrBase   = errors.New("the base of the change log cannot be used")
)

var errAllNewer = fmt.Errorf("%w: all backups are newer", ErrMoment)

// Moment selects a state of a cluster in the past. The zero value selects the newest backup.
type Moment struct {
	Revision int64 // archive.End selects the end of the log
	// Time, if set, selects the last revision that had certainly been written by then.
	Time time.Time
}

// RequiresLog reports whether only a log can say which revision is meant.
func (m Moment) RequiresLog() bool { return !m.Time.IsZero() || m.Revision == archive.End }

// IsSet reports whether a moment is selected.
func (m Moment) IsSet() bool { return m.Revision > 0 || m.RequiresLog() }

// baseTries limits how many backups are tried as the base of a restore.
const baseTries = 3

// route leads to a moment: a backup, and the log after it.
type route struct {
	view     *View
	base     *Backup
	spare    *Backup          // to suggest if base is damaged or has another history than the log; it can be nil
	location string           // of the repository, for hints
	revision int64            // to restore
	log      *archive.Log     // nil if the backup contains the revision
	witness  *archive.Log     // must not contradict the backup; nil if the backup alone says which state is meant
	history  *archive.History // of log, up to revision
	after    time.Time        // see Opened
	at       time.Time        // when the cluster had certainly reached revision, zero if that is unknown
	auth     mvccdb.Auth      // at revision
	notes    []string
	doubtful bool // a note reports a fault or an inexact revision

	reached     int64 // see Opened
	provisional bool  // see Opened
}

// noteDoubt adds a note that the user must see, even if the latest backup could replace the route.
func (r *route) noteDoubt(format string, args ...any) {
	r.notes, r.doubtful = append(r.notes, fmt.Sprintf(format, args...)), true
}

// findTime sets the period in which the revision was written, if a log leads to it.
func (r *route) findTime(ctx context.Context) {
	if r.log != nil {
		written := r.log.Written(ctx, r.history, r.base.mark())
		r.after, r.at = written.From, written.To
	}
}

// openBase opens the backup with which the route begins.
func (r *route) openBase(ctx context.Context, repo store.Store, opts OpenOptions) (*Opened, error) {
	o, err := r.base.Open(ctx, repo, opts)
	if err != nil {
		return nil, err
	}
	o.Revision, o.At, o.Auth, o.Notes = r.revision, r.at, r.auth, r.notes
	o.After, o.Reached, o.Provisional, o.view = r.after, r.reached, r.provisional, r.view
	if r.log != nil {
		o.Changes, o.older = r.log, r.spare
	}
	if r.witness != nil {
		o.checkBase = r.checkBase
	}
	return o.withQuorumNote(), nil
}

// Source returns the snapshot and its log for a restore.
func (o *Opened) Source() restore.Source {
	src := restore.Source{Name: o.Name, Reader: o, Size: o.Size, Changes: o.Changes, CheckBase: o.checkBase, Auth: o.Auth}
	if o.decoded != nil { // a restore hashes the snapshot itself
		src.Reader, src.Local, src.CheckHashes = o.decoded, o.decoded.local, o.decoded.check
	}
	if o.Manifest != nil {
		src.Revision = o.Manifest.Revision
	}
	return src
}

// describe returns a note about a route with a log.
func (r *route) describe() string {
	note := fmt.Sprintf("using backup %s and its change log", ShortID(r.base.Name))
	if r.auth.AuthRevision == 0 { // else a restore reports whether they have changed
		note += "; users and roles are those of the backup"
	}
	return note
}

// routeFinder finds the route to a moment.
type routeFinder struct {
	*View
	Moment
	location   string // for hints; ends with a slash
	choice     Choice
	identities []age.Identity
	coarseOK   bool // a time may be found in the manifests alone
	// anchor is a backup with the history of the moment, or nil. If resolved is set, its log has said which revision is meant.
	anchor   *Backup
	resolved bool
}

// findRoute finds the newest backup from before a moment from which the log leads to it, so that it stays the same
// while new backups arrive. It returns nil if the repository has no log, and only a backup can contain the revision.
func (l *Listing) findRoute(ctx context.Context, c Choice, opts OpenOptions) (*route, error) {
	m, location := opts.Moment, opts.typedLocation(l.Repo)
	if err := l.oneCluster(ctx); err != nil && isLatest(c.Name) {
		return nil, err
	}
	switch {
	case len(l.Logs) > 0:
	case !m.Time.IsZero() && !opts.LogOptional:
		return l.routeWithoutLog(ctx, c, m.Time, location)
	case m.RequiresLog() && !opts.LogOptional:
		return nil, hint.With(fmt.Errorf("find a moment: %w", ErrNoLog), "use %slatest, or select a revision that a backup contains; to restore any revision in future, archive the cluster:%s", location, hint.Command("etcdkit", "snapshot", "archive", location))
	default:
		return nil, nil
	}
	if opts.Typed.Cluster != "" {
		location += opts.Typed.Cluster + "/"
	}
	f := &routeFinder{location: location, choice: c, Moment: m, identities: opts.Identities, coarseOK: opts.withoutIdentity()}
	if err := f.readBases(ctx, l.withUnlisted(ctx)); err != nil {
		return nil, err
	}
	r, err := f.find(ctx, opts.LogOptional)
	if err != nil && opts.LogOptional && m.RequiresLog() {
		err = SuggestLatest(err, location)
	}
	return r, err
}

// SuggestLatest adds to an error of a log how to read a repository without it. The error keeps its own hint.
func SuggestLatest(err error, repo string) error {
	return fmt.Errorf("%w; to read the latest backup without the change log, use %slatest", err, store.WithSlash(repo))
}

// find returns the route. If the log is optional and ends at the latest backup, it returns nil.
func (f *routeFinder) find(ctx context.Context, logOptional bool) (*route, error) {
	if err := f.Load(ctx, f.need); err != nil {
		return nil, err
	}
	m := f.Moment
	r := &route{view: f.View, revision: m.Revision, location: f.location}
	if m.RequiresLog() {
		if err := f.resolve(ctx, r); err != nil {
			return nil, err
		}
		latest := f.Backup(f.Timeline.Latest(f.choice.AnyQuorum))
		hasMoment := f.historyOf(latest) == f.history() && latest.LatestRevision() >= r.revision
		if logOptional && !r.doubtful && hasMoment && !f.lockedOutOf(latest) {
			return nil, nil
		}
	}
	if err := f.chooseBase(ctx, r); err != nil {
		return nil, err
	}
	if err := f.checkNewestHistory(ctx, r); err != nil {
		return nil, err
	}
	if m.RequiresLog() && !logOptional {
		f.followUsers(ctx, r, m)
	}
	r.witness = r.log
	if r.log == nil && !m.Time.IsZero() { // the cluster may have been rolled back between the backup and that time
		r.witness = f.logOf(r.base)
	}
	r.spare = f.spareBase(r)
	if !m.RequiresLog() {
		r.findTime(ctx)
		f.noteUnconnected(ctx, r)
		f.noteOtherHistory(ctx, r)
	}
	if logOptional && m.RequiresLog() { // the note about the end of the log is enough
		r.notes = slices.DeleteFunc(r.notes, func(note string) bool { return note == r.describe() })
	}
	cluster := r.base.ClusterID
	logged := archive.LastListed(cluster, f.listing.Logs[cluster])
	r.reached = max(logged, highestRevision(f.all, cluster))
	r.provisional = r.log == nil && logged < r.revision && slices.ContainsFunc(f.bases(), func(b *Backup) bool { return b.LatestRevision() < r.revision })
	return r, nil
}

// highestRevision returns the highest revision that a cluster had when one of the backups was completed.
func highestRevision(all []*Backup, cluster string) (revision int64) {
	for _, b := range all {
		if b.ClusterID == cluster {
			revision = max(revision, b.Revision, b.RevisionAfter)
		}
	}
	return revision
}

// usable reports whether a log can be replayed after a backup.
func (f *routeFinder) usable(b *Backup) bool { return b.isIntact() && (b.Quorum || f.choice.AnyQuorum) }

// history returns the history of the moment, or nil.
func (f *routeFinder) history() *timeline.History { return f.historyOf(f.anchor) }

// need asks for the bases that backups without a log hide.
func (f *routeFinder) need() timeline.Need {
	switch anyQuorum := f.choice.AnyQuorum; {
	case !isLatest(f.choice.Name):
		return timeline.Need{}
	case !f.Time.IsZero():
		return f.Timeline.NeedForTime(f.Time, anyQuorum)
	case f.Revision == archive.End:
		return f.history().NeedForEnd(anyQuorum)
	default:
		return f.history().NeedForRevision(f.Revision, anyQuorum)
	}
}

// isBefore reports whether a backup is from before the moment.
func (f *routeFinder) isBefore(b *Backup) bool {
	switch {
	case !f.Time.IsZero():
		return !b.CompletedAt().After(f.Time)
	case f.Revision == archive.End:
		return true
	}
	return b.LatestRevision() < f.Revision
}

// readBases reads the named backup, or the newest ones down to some from before the moment.
func (f *routeFinder) readBases(ctx context.Context, l *Listing) (err error) {
	var all []*Backup
	if isLatest(f.choice.Name) {
		all, err = l.Newest(ctx, FirstBatch, func(all []*Backup) bool {
			return len(slices.DeleteFunc(slices.Clone(all), func(b *Backup) bool { return !f.usable(b) || !f.isBefore(b) })) >= baseTries
		})
	} else {
		_, all, err = l.Choose(ctx, f.choice)
	}
	if err != nil {
		return err
	}
	f.View = l.View(cmp.Or(slices.Concat(Clusters(all), slices.Sorted(maps.Keys(l.Logs)))...), all)
	f.anchor = f.Backup(f.Timeline.Latest(f.choice.AnyQuorum))
	if !isLatest(f.choice.Name) {
		f.anchor = f.all[0]
	}
	return nil
}

func (f *routeFinder) logOf(b *Backup) *archive.Log {
	base := &archive.Mark{Revision: b.LatestRevision(), To: b.CompletedAt()}
	lineage := cmp.Or(b.Lineage, "none") // "" would select the logs of all lineages
	return &archive.Log{Repository: f.listing.Repo, ClusterID: b.ClusterID, Lineage: lineage, Identities: f.identities, Base: base}
}

// resolve finds the revision of a moment, and adds a note about it.
func (f *routeFinder) resolve(ctx context.Context, r *route) error {
	if f.Time.IsZero() {
		return f.resolveEnd(ctx, r)
	}
	before, after := f.Timeline.Around(f.Time, f.choice.AnyQuorum)
	if before == nil {
		return f.refuse(ctx, errAllNewer)
	}
	r.noteClockOfBucket(ctx, f.listing.Repo)
	return f.resolveTime(ctx, r, f.Backup(before), f.Backup(after))
}

// chooseBase sets the backup from which the log leads to the revision. It prefers those that the identities can decrypt.
func (f *routeFinder) chooseBase(ctx context.Context, r *route) error {
	f.Revision = r.revision
	bases := f.bases()
	readable := slices.DeleteFunc(slices.Clone(bases), f.lockedOutOf)
	if len(readable) > 0 && len(readable) < len(bases) {
		if err := f.chooseAmong(ctx, r, readable); err == nil || errors.Is(err, store.ErrUnreachable) {
			return err
		}
	}
	return f.chooseAmong(ctx, r, bases)
}

// lockedOutOf reports whether no identity can decrypt a backup.
func (f *routeFinder) lockedOutOf(b *Backup) bool { return codec.LocksOut(b.Recipients, f.identities) }

// chooseAmong is chooseBase for some backups. A backup that was still being stored when the
// revision was written is only chosen if no older one fits. Otherwise, a member that is restored later could get
// another backup, and with it another cluster ID.
func (f *routeFinder) chooseAmong(ctx context.Context, r *route, bases []*Backup) error {
	var broken error
	leading, isBroken := f.leadingTo(bases, r.revision)
	if isBroken && slices.ContainsFunc(bases, func(b *Backup) bool { return b.contains(r.revision) }) {
		leading = nil // the manifests of the log would not show that data is missing
	}
	for _, b := range leading[:min(len(leading), baseTries)] {
		h, err := f.logOf(b).History(ctx, b.LatestRevision(), r.revision)
		if err == nil && h.Broken == nil {
			if err = f.logOf(b).CheckJoint(ctx, b.LatestRevision()); archive.IsDamage(err) { // a later backup may contain the revision
				h.Broken, err = err, nil
			}
		}
		switch {
		case err != nil:
			return err
		case h.Broken != nil:
			broken = cmp.Or(broken, h.Broken)
			continue
		case r.base == nil || b.CompletedAt().Before(r.base.CompletedAt()):
			r.base, r.log, r.history, r.auth = b, f.logOf(b), h, h.Auth()
		}
		if b.RevisionAfter < r.revision {
			break
		}
	}
	if r.base != nil {
		r.notes = append(r.notes, r.describe())
		return nil
	}
	for _, b := range slices.Backward(bases) {
		if b.contains(r.revision) || (b.EarliestRevision() >= r.revision && !isLatest(f.choice.Name)) {
			r.base = b
			r.notes = append(r.notes, fmt.Sprintf("using backup %s, which contains revision %d", ShortID(b.Name), r.revision))
			return nil
		}
	}
	return f.refuse(ctx, fmt.Errorf("revision %d: %w", r.revision, cmp.Or(broken, errAllNewer)))
}

// leadingTo is timeline.LeadingTo for backups.
func (f *routeFinder) leadingTo(bases []*Backup, revision int64) (_ []*Backup, broken bool) {
	facts := make([]*timeline.Backup, len(bases))
	for i, b := range bases {
		facts[i] = f.Facts(b)
	}
	facts, broken = timeline.LeadingTo(facts, revision)
	return f.backupsOf(facts), broken
}

// contains reports whether the backup certainly has the state at a revision. It has its history back to the last compaction.
func (b *Backup) contains(revision int64) bool {
	return b.EarliestRevision() >= revision && (b.LatestRevision() == revision || (b.CompactRevision != nil && *b.CompactRevision <= revision))
}

// bases returns the named backup, or the usable ones in the history of the moment, the highest revision first. A revision that
// a log has selected is only restored from the lineage of that log.
func (f *routeFinder) bases() []*Backup {
	if !isLatest(f.choice.Name) {
		return []*Backup{f.anchor}
	}
	return slices.DeleteFunc(f.backupsOf(f.history().Bases(f.choice.AnyQuorum)), func(b *Backup) bool { return f.resolved && b.Lineage != f.anchor.Lineage })
}
