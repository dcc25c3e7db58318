package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// Errors of the selection of a backup.
var (
	ErrNoBackup  = errors.New("no such backup")
	ErrAmbiguous = errors.New("ambiguous backup")
	// ErrYounger means that a newer backup cannot be used, so latest would silently select
	// an older one.
	ErrYounger = errors.New("a newer backup cannot be used")
)

// Backup is a backup in a repository.
type Backup struct {
	Manifest
	// Problem says why the backup cannot be used. It is "" if no problem is known.
	Problem string `json:"problem,omitempty"`
	// Verified is the verification that counts: a bad one until one of at least its depth succeeds, otherwise the deepest good one,
	// unless its data is now missing or truncated.
	Verified *Verification `json:"verified,omitempty"`

	// Unreadable is true if the manifest or the data could not be read, so the backup may be good.
	Unreadable bool `json:"-"`
	// Assumed is true if only the name was read.
	Assumed bool `json:"-"`

	arrived     time.Time // of its manifest, by the clock of the store; zero if it is unknown
	dataArrived time.Time // the same for its data
	records     []string  // keys of its verification records
	signatures  []string  // keys of the signatures of its manifest and its records
	listedFiles bool      // the listing has its included files; only set if it is Assumed
	lacksData   bool
	lacksFiles  bool           // the listing does not have the files of its manifest
	keys        *timeline.Keys // its fingerprint
	cause       error          // why it could not be read
	// unreadRecord is the error of a verification record that could not be read and may
	// report damage.
	unreadRecord error
}

// Good reports whether the backup is reliable as far as is known: it was taken with quorum,
// its data exists, and no current verification reports damage.
func (b *Backup) Good() bool { return b.Quorum && b.isIntact() }

func (b *Backup) isIntact() bool {
	return b.Problem == "" && (b.Verified == nil || b.Verified.Result != ResultBad)
}

// KeyCount returns the number of keys without a lease, with a ~ if it is an estimate, or "?". Unlike Keys, every save records it.
func (b *Backup) KeyCount() string {
	switch keys := b.Facts().Keys; {
	case keys == nil || keys.KeyStats == nil:
		return "?"
	case keys.KeyStats.Step > 1:
		return fmt.Sprint("~", keys.KeyStats.Keys)
	default:
		return fmt.Sprint(keys.KeyStats.Keys)
	}
}

// HasLostData reports whether the data of a valid manifest is missing, or has another size.
func (b *Backup) HasLostData() bool { return b.Schema != 0 && b.Problem != "" && !b.Unreadable }

// LacksData reports whether the store has said that the data object does not exist.
func (b *Backup) LacksData() bool { return b.lacksData }

// Proven reports whether the content of a good backup was examined, when it was taken or by
// a verification.
func (b *Backup) Proven() bool {
	return b.Good() && (b.Assumed || b.Examined || b.Keys != nil || b.VerifiedDeep())
}

// VerifiedDeep reports whether a verification has read the database of the backup.
func (b *Backup) VerifiedDeep() bool {
	v := b.Verified
	return v != nil && v.Result == ResultOK && v.Level.depth() >= LevelDecoded.depth()
}

// Unread says why the backup or one of its verifications could not be read. It returns ""
// if both were read.
func (b *Backup) Unread() string {
	if !b.Unreadable && b.unreadRecord == nil {
		return ""
	}
	return b.unreadBecause()
}

// Archived reports whether the store has moved the backup to an archive, where it cannot be
// read.
func (b *Backup) Archived() bool { return errors.Is(b.cause, store.ErrArchived) }

func (b *Backup) unreadBecause() string {
	if b.unreadRecord != nil {
		return b.unreadRecord.Error()
	}
	return b.Problem
}

// Key returns the key of an object of the backup.
func (b *Backup) Key(name string) string { return b.ClusterID + "/" + name }

// List returns the backups of a repository, oldest first, without their fingerprints. If
// cluster is not "", it returns only backups of that cluster.
func List(ctx context.Context, repo store.Store, cluster string) ([]*Backup, error) {
	l, err := ReadListing(ctx, repo, cluster)
	if err != nil {
		return nil, err
	}
	l.Brief = true
	return l.Backups(ctx)
}

// Clusters returns the sorted cluster IDs of backups.
func Clusters(all []*Backup) []string {
	ids := map[string]bool{}
	for _, b := range all {
		ids[b.ClusterID] = true
	}
	return sortedKeys(ids)
}

func sortedKeys(set map[string]bool) []string {
	var s []string
	for v := range set {
		s = append(s, v)
	}
	slices.Sort(s)
	return s
}

// Lineages returns the lineages of backups, the newest first. Joined lineages count as one,
// which has the name of the newest. Several lineages can have one history.
func Lineages(all []*Backup) []string { return timeline.Lineages(factsOf(all)) }

// HistoryNote returns a note if the latest of some backups of one cluster was chosen among several histories, else "".
func HistoryNote(all []*Backup, latest *Backup) string {
	v := viewOf(all)
	switch {
	case len(v.Timeline.Histories) < 2:
		return ""
	case v.historyOf(latest) != v.Timeline.Current():
		return "this backup belongs to an earlier history of the cluster, because the current one has no usable backup"
	}
	return "the repository also has backups of an earlier history of the cluster; this backup belongs to the current one"
}

// Latest returns the newest good backup of the current history. The backups must be sorted
// by age. Backups without quorum only count with anyQuorum. In a history, the backup with
// the highest revision is the newest, whatever its time is. If a newer backup cannot be
// used, Latest returns ErrYounger together with the newest usable backup.
func Latest(all []*Backup, anyQuorum bool) (*Backup, error) {
	latest, err := NewestGood(all, anyQuorum)
	newer := unusable(all, latest)
	if v := viewOf(all); err == nil && len(newer) == 0 && v.historyOf(latest) != v.Timeline.Current() {
		newer = append(newer, v.Backup(v.Timeline.Current().Last()))
	}
	switch {
	case errors.Is(err, ErrAmbiguous), len(newer) == 0:
		return latest, err
	case err != nil:
		return nil, fmt.Errorf("%w: %s", err, newer[0].fault())
	}
	return latest, hint.With(fmt.Errorf("find the latest backup: %w: %s", ErrYounger, newer[0].fault()),
		"the newest usable backup is %s; specify its name, or restore it with --older-ok", latest.Name)
}

// unusable returns the backups that have a problem and may be newer than latest, the newest
// first. If latest is nil, it returns all backups with a problem.
func unusable(all []*Backup, latest *Backup) (newer []*Backup) {
	for _, b := range slices.Backward(all) {
		switch {
		case b.Problem == "":
		case latest == nil:
			newer = append(newer, b)
		case b.ClusterID == latest.ClusterID && b.Facts().MayHideNewerState(latest.Facts()):
			newer = append(newer, b)
		}
	}
	return newer
}

// NewestGood is Latest, but ignores newer backups that cannot be used, also if they are all of the current history.
func NewestGood(all []*Backup, anyQuorum bool) (*Backup, error) {
	if err := OneCluster(all); err != nil {
		return nil, err
	}
	v := viewOf(all)
	if latest := v.Timeline.Latest(anyQuorum); latest != nil {
		return v.Backup(latest), nil
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("find the latest backup: %w: the repository has no backups", ErrNoBackup)
	}
	err := fmt.Errorf("find the latest backup: %w: the repository has %s, but none is good", ErrNoBackup, output.Count(len(all), "backup"))
	if n := len(unreadableBackups(all)); n > 0 {
		err = fmt.Errorf("find the latest backup: %d of %s cannot be read, and no other backup is good", n, output.Count(len(all), "backup"))
	}
	if b := v.Backup(v.Timeline.Latest(true)); b != nil {
		return nil, hint.With(err, "to restore a backup that %s, use --any-quorum", b.Doubt())
	}
	return nil, err
}

// isLatest reports whether name refers to the latest backup.
func isLatest(name string) bool { return name == "latest" }

// Choice selects a backup.
type Choice struct {
	Cluster   string // "" means the only cluster of the repository
	Name      string // name of a backup, or latest
	AnyQuorum bool   // latest may select a backup that was taken without quorum
	OlderOK   bool   // latest may select a backup that is older than an unusable one
	// Revision, if set, makes latest select the first good backup that has reached it.
	Revision int64
	// Damaged are the names of backups whose data could not be read before. latest treats them as unusable.
	Damaged []string
}

// Choose returns the selected backup, and all backups that it read to find it, oldest
// first.
func Choose(ctx context.Context, repo store.Store, c Choice) (*Backup, []*Backup, error) {
	l, err := ReadListing(ctx, repo, c.Cluster)
	if err != nil {
		return nil, nil, err
	}
	return l.Choose(ctx, c)
}

// Choose returns the selected backup, and all backups that it read to find it, oldest first.
func (l *Listing) Choose(ctx context.Context, c Choice) (*Backup, []*Backup, error) {
	if !isLatest(c.Name) {
		named := slices.DeleteFunc(slices.Clone(l.Manifests), func(o Object) bool { return !isCalled(o.Base, c.Name) })
		all, err := l.Read(ctx, named)
		if err != nil {
			return nil, nil, err
		}
		b, err := Find(all, c.Name, c.AnyQuorum)
		return b, all, l.SuggestList(err)
	}
	l = l.withUnlisted(ctx)
	if err := l.oneCluster(ctx); err != nil {
		return nil, nil, err
	}
	all, err := l.Newest(ctx, FirstBatch, func(all []*Backup) bool {
		c.markDamaged(all)
		latest := viewOf(all).Timeline.Latest(c.AnyQuorum)
		isBefore := func(b *timeline.Backup) bool { return b.Latest < c.Revision } // earlier backups then do not matter
		return latest != nil && (c.Revision == 0 || slices.ContainsFunc(latest.History().Backups, isBefore))
	})
	if err != nil {
		return nil, nil, err
	}
	b, err := Latest(all, c.AnyQuorum)
	if len(all) == 0 && slices.ContainsFunc(l.others, mayBeForeign) {
		return nil, all, hint.With(err, "snapshots of other tools must be named one by one; to see if there are any, run:%s", hint.Command("etcdkit", "snapshot", "list", l.Repo.URL()))
	}
	if c.Revision > 0 && b != nil {
		v := viewOf(all)
		if first := v.historyOf(b).FirstWith(c.Revision, c.AnyQuorum); first != nil {
			return v.Backup(first), all, nil // a newer backup does not matter
		}
		if err == nil {
			return nil, all, hint.With(fmt.Errorf("find a backup of revision %d: %w: the newest one, %s, ends at revision %d", c.Revision, ErrNoBackup, b.Name, b.LatestRevision()),
				"choose an earlier revision")
		}
	}
	err = nameWithoutQuorum(all, err)
	if errors.Is(err, ErrYounger) && c.OlderOK {
		err = nil
	}
	return b, all, err
}

func (c Choice) markDamaged(all []*Backup) {
	for _, b := range all {
		if b.Problem == "" && slices.Contains(c.Damaged, b.Name) {
			b.Problem = "its data is damaged"
		}
	}
}

// nameWithoutQuorum adds the newest backup without quorum to an error that no backup is
// good.
func nameWithoutQuorum(all []*Backup, err error) error {
	if !errors.Is(err, ErrNoBackup) {
		return err
	}
	old, _ := Latest(all, true)
	if old == nil && len(all) > 0 {
		return hint.With(err, "snapshot list shows the state of each backup; use another copy of the repository, or save a new backup")
	}
	if old == nil {
		return err
	}
	return hint.With(fmt.Errorf("%w; %s %s", err, old.Name, old.Doubt()), "to use it, add --any-quorum")
}

// Find returns the backup called name, with or without its extension, the one with that short ID, or the latest.
func Find(all []*Backup, name string, anyQuorum bool) (*Backup, error) {
	if isLatest(name) {
		b, err := Latest(all, anyQuorum)
		return b, nameWithoutQuorum(all, err)
	}
	return findNamed(all, name)
}

func unreadableBackups(all []*Backup) (some []*Backup) {
	for _, b := range all {
		if b.Unreadable {
			some = append(some, b)
		}
	}
	return some
}

// Attached returns the keys of the objects that are deleted after the manifest, in this
// order.
func (b *Backup) Attached() []string {
	return slices.Concat([]string{b.Key(b.Data)}, b.filesKeys(), b.records, b.signatures)
}

// NewerUnread returns the backups that cannot be read and may be newer than latest, the newest first.
func NewerUnread(all []*Backup, latest *Backup) []*Backup {
	return unreadableBackups(unusable(all, latest))
}

// Described returns the keys of the objects that describe the data, in the order in which they are
// stored: the manifest last.
func (b *Backup) Described() []string {
	return slices.Concat(b.signatures, b.records, []string{b.Key(b.Name + ManifestSuffix)})
}

// IsSigned reports whether the manifest has a signature.
func (b *Backup) IsSigned() bool {
	return slices.Contains(b.signatures, b.Key(b.Name+ManifestSuffix+SignatureSuffix))
}

// fault names a damaged backup and its damage.
func (b *Backup) fault() string { return b.Name + ": " + b.Damage() }

// Damage says why a damaged backup is unusable.
func (b *Backup) Damage() string { return cmp.Or(b.Problem, "a verification has found damage") }
