package verify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// Link is a part of a log, from one backup to the next, or to the end of the log. A damaged base is a link to itself.
type Link struct {
	From        string            `json:"from"`         // "" for a gap before To
	To          string            `json:"to,omitempty"` // "" for the end of the log
	Revision    int64             `json:"revision"`     // up to which the log was replayed
	Result      repository.Result `json:"result"`
	Detail      string            `json:"detail"`
	Warning     string            `json:"warning,omitempty"`
	TookSeconds float64           `json:"tookSeconds"`
}

// ResultGap is the result of a link whose revisions are missing. Everything before and after it can be restored.
const ResultGap repository.Result = "gap"

// Log checks the log of a cluster, or for "" of the only one. It replays the log after each backup up to the next one, and compares
// all changes. Each backup thereby proves the log before it. For the rest of the log, it reads the
// last backup and all segments. It returns repository.ErrBase if a log has lost all its bases. Any other error means that
// the verification was not possible.
func Log(ctx context.Context, repo store.Store, cluster string, opts Options) ([]*Link, error) {
	_, _ = drills().Sweep(opts.Scratch) // a killed run leaves decrypted data; inScratch reports an unusable folder
	l, err := repository.ReadOneCluster(ctx, repo, cluster)
	if err != nil {
		return nil, err
	}
	links, err := verifyListed(ctx, l, opts)
	if store.IsDown(err) {
		return links, err
	}
	if err == nil && !slices.ContainsFunc(links, (*Link).hasFailed) {
		return links, nil
	}
	if now, listErr := repository.ReadListing(ctx, repo, cluster); listErr == nil && wasPruned(ctx, l, now) { // pruning may have caused the failure
		return verifyListed(ctx, now, opts)
	}
	return links, err
}

func (l *Link) hasFailed() bool { return l.Result != repository.ResultOK && l.Result != ResultGap }

// wasPruned reports whether a backup or the beginning of a log was deleted between two listings. It asks for each such object,
// because a listing that lacks a bad backup would hide the failure.
func wasPruned(ctx context.Context, before, now *repository.Listing) bool {
	var unlisted []string
	for cluster, log := range before.Logs {
		if len(log) > 0 && !slices.ContainsFunc(now.Logs[cluster], func(o store.Object) bool { return o.Key == log[0].Key }) {
			unlisted = append(unlisted, log[0].Key)
		}
	}
	for _, old := range before.Manifests {
		if !slices.ContainsFunc(now.Manifests, func(o repository.Object) bool { return o.Base == old.Base }) {
			unlisted = append(unlisted, old.Cluster+"/"+old.Base+repository.ManifestSuffix)
		}
	}
	for _, err := range repository.ConfirmAbsent(ctx, now.Repo, unlisted, false) {
		if !errors.Is(err, store.ErrNotExist) {
			return false
		}
	}
	return len(unlisted) > 0
}

// verifyListed is Log for the objects in a listing.
func verifyListed(ctx context.Context, l *repository.Listing, opts Options) ([]*Link, error) {
	repo := l.Repo
	all, err := l.Backups(ctx)
	if err != nil {
		return nil, err
	}
	windows, err := l.Windows(ctx, all)
	if err != nil {
		return nil, err
	}
	var links []*Link
	damaged := l.DamagedBases(all, windows)
	for _, b := range damaged {
		link := &Link{From: b.Name, To: b.Name, Revision: b.LatestRevision(), Result: repository.ResultBad, Detail: b.Damage()}
		if b.Unread() != "" {
			link.Result = repository.ResultUnknown
		}
		links = append(links, link)
	}
	if len(windows)+len(links) == 0 {
		return nil, fmt.Errorf("verify the change log: %w", whyNoWindow(l))
	}
	for _, w := range windows {
		if w.MissingBefore > 0 {
			links = append(links, gap("", w.Bases[0], w.GapBefore()))
		}
		first := len(links)
		log := &changelog.Log{Repository: repo, ClusterID: w.ClusterID, Lineage: w.Lineage, Identities: opts.Identities, Cache: &changelog.Cache{}}
		v := &chainVerifier{repo: repo, opts: opts, log: log}
		links = append(links, v.verifyWindow(ctx, w, all)...)
		if v.down != nil {
			return links, v.down
		}
		if first < len(links) && len(damaged) == 0 && lostBeginning(ctx, repo, w, all) {
			links[first].Warning = fmt.Sprintf("the archive before revision %d is missing, and no trusted record shows that it was pruned; unless you have deleted it, check who can delete in this repository", w.First)
		}
		if w.MissingAfter > 0 && !awaitsSegment(w, windows, all, opts.Now()) {
			links = append(links, gap(w.Bases[len(w.Bases)-1], "", changelog.Gap{First: w.Last + 1, Last: w.Last + w.MissingAfter}))
		}
		if ctx.Err() != nil {
			return links, context.Cause(ctx)
		}
	}
	if len(damaged) > 0 { // their lineage may be unknown
		return links, nil
	}
	for _, line := range repository.EarlierOrphans(l.Logs, all) {
		links[0].Warning = strings.TrimPrefix(links[0].Warning+"; "+line, "; ")
	}
	return links, l.CheckOrphans(ctx, all)
}

// whyNoWindow returns the error for a repository without a log that can be restored.
func whyNoWindow(l *repository.Listing) error {
	for _, cluster := range slices.Sorted(maps.Keys(l.Logs)) {
		if last := l.View(cluster, nil).Timeline.LastLogged(); last > 0 {
			return fmt.Errorf("%w: the change log ends at revision %d, and all backups from before that are missing", repository.ErrBase, last)
		}
	}
	return repository.ErrNoLog
}

// lostBeginning reports whether the part of the archive before a window was deleted without pruning.
func lostBeginning(ctx context.Context, repo store.Store, w changelog.Window, all []*repository.Backup) bool {
	for _, b := range all {
		if b.Lineage == w.Lineage && b.Good() && b.IsFromArchiver() {
			return w.LostBeginning(ctx, repo, b.Facts())
		}
	}
	return w.LostBeginning(ctx, repo, &timeline.Backup{})
}

// segmentDelay is how long the log may take to reach the revision of a new backup.
const segmentDelay = 5 * time.Minute

// awaitsSegment reports whether the revisions after a window are probably on their way: the log ends with the window,
// and all later backups are recent and show that the cluster has not compacted these revisions.
func awaitsSegment(w changelog.Window, windows []changelog.Window, all []*repository.Backup, now time.Time) bool {
	if slices.ContainsFunc(windows, func(later changelog.Window) bool { return later.Lineage == w.Lineage && later.First > w.Last }) {
		return false
	}
	return !slices.ContainsFunc(all, func(b *repository.Backup) bool {
		return b.Lineage == w.Lineage && b.LatestRevision() > w.Last &&
			(now.Sub(b.CompletedAt()) > segmentDelay || b.CompactRevision == nil || *b.CompactRevision > w.Last)
	})
}

// gap returns a link for revisions that are missing before or after a backup.
func gap(from, to string, g changelog.Gap) *Link {
	return &Link{From: from, To: to, Revision: g.Last, Result: ResultGap, Detail: g.String()}
}

// chainVerifier verifies one log.
type chainVerifier struct {
	repo   store.Store
	opts   Options
	log    *changelog.Log
	proven *repository.Backup // the last one that was equal to the log before it
	down   error              // of a store that fails as a whole
}

// verifyWindow returns the links of a window. Each of its backups is in at least one link, unless the store is down.
func (v *chainVerifier) verifyWindow(ctx context.Context, w changelog.Window, all []*repository.Backup) (links []*Link) {
	var before *repository.Backup
	for _, b := range repository.BasesIn(w, all) {
		if before != nil {
			links = append(links, v.verify(ctx, before, b, b.LatestRevision()))
		}
		if v.down != nil {
			return links
		}
		before = b
	}
	if end := max(w.Last, w.BrokenUpTo); end > before.LatestRevision() || len(links) == 0 {
		links = append(links, v.verify(ctx, before, nil, end))
	}
	return links
}

// verify replays the log from one backup to another, or reads it if to is nil.
func (v *chainVerifier) verify(ctx context.Context, from, to *repository.Backup, revision int64) *Link {
	start := v.opts.Now()
	link := &Link{From: from.Name, Revision: revision}
	var err error
	if to != nil {
		link.To = to.Name
	}
	if revision > from.LatestRevision() {
		err = v.log.CheckJoint(ctx, from.LatestRevision())
	}
	switch {
	case err != nil:
	case to == nil:
		link.Detail, err = v.readToEnd(ctx, from, revision)
	default:
		link.Detail, err = v.compare(ctx, from, to, revision)
		if err == nil {
			v.proven = to
		}
	}
	switch err = v.explainUndecodable(ctx, err, from, to); {
	case err == nil:
		link.Result = repository.ResultOK
	case store.IsDown(err):
		link.Result, link.Detail, v.down = repository.ResultUnknown, err.Error(), err
	case isLogFault(err):
		link.Result, link.Detail = repository.ResultBad, err.Error()
	default:
		link.Result, link.Detail = repository.ResultUnknown, err.Error()
	}
	link.TookSeconds = v.opts.Now().Sub(start).Truncate(time.Millisecond).Seconds()
	return link
}

// explainUndecodable returns the damage of a backup instead of an error that a damaged header causes, too. A backup can be nil.
func (v *chainVerifier) explainUndecodable(ctx context.Context, err error, backups ...*repository.Backup) error {
	if wrongKey := errors.Is(err, codec.ErrNoIdentity) && len(v.opts.Identities) > 0; !wrongKey && !errors.Is(err, codec.ErrWindowSize) {
		return err
	}
	for _, b := range backups {
		if b == nil {
			continue
		}
		if damage := b.CheckStored(ctx, v.repo); IsDamage(damage) {
			return damage
		}
	}
	return err
}

// readToEnd reads the log after a backup. Unless the log before it has proven the backup, it also checks that a restore can continue it.
func (v *chainVerifier) readToEnd(ctx context.Context, from *repository.Backup, revision int64) (detail string, err error) {
	if revision == from.LatestRevision() {
		return "no changes after this backup", v.read(ctx, from)
	}
	if from != v.proven {
		err := v.inScratch(func(dir string) error {
			return v.rebuild(ctx, from, from.LatestRevision()+1, filepath.Join(dir, "replayed"), nil)
		})
		if err != nil {
			return "", err
		}
	}
	changes := 0
	err = v.log.Each(ctx, from.LatestRevision(), revision, func(*mvccdb.Record) error { changes++; return nil }, func(int64, int64) error { return nil })
	return "read " + output.Count(changes, "change"), err
}

// read checks the stored data of a backup.
func (v *chainVerifier) read(ctx context.Context, b *repository.Backup) error {
	o, err := b.Open(ctx, v.repo, repository.OpenOptions{Identities: v.opts.Identities})
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, o)
	return errors.Join(err, o.Close())
}

// inScratch calls fn with a temporary folder.
func (v *chainVerifier) inScratch(fn func(dir string) error) error {
	folder, err := drills().New(v.opts.Scratch)
	if err != nil {
		return fmt.Errorf("create a directory to replay the change log: %w", err)
	}
	err = folder.Dir().Named(fn(folder.Through()))
	return errors.Join(err, folder.Remove())
}

// errReplayed means that the log leads to other data than the next backup contains.
var errReplayed = errors.New("the replayed change log and the next backup differ")

// compare restores one revision from two backups, and compares the results. It also compares the superseded changes that the
// second backup still has.
func (v *chainVerifier) compare(ctx context.Context, from, to *repository.Backup, revision int64) (detail string, err error) {
	var n int
	var compacted int64
	checkHistory := func(ctx context.Context, db *mvccdb.DB) error {
		state, err := db.State(ctx)
		if err != nil {
			return err
		}
		compacted = state.CompactRevision()
		return compareHistory(ctx, v.log, db, max(compacted, from.LatestRevision()), to.EarliestRevision())
	}
	// Before 3.5.16, a compaction also removes the deletions at its own revision.
	isKept := func(r *mvccdb.Record) bool { return !r.Tombstone || r.Rev.Main > compacted }
	err = v.inScratch(func(dir string) (err error) {
		replayed, taken := filepath.Join(dir, "replayed"), filepath.Join(dir, "taken")
		if err := v.rebuild(ctx, from, revision, replayed, nil); err != nil {
			return err
		}
		if err := v.rebuild(ctx, to, revision, taken, checkHistory); err != nil {
			return err
		}
		n, err = compareChanges(ctx, changesInDir(replayed, isKept), changesInDir(taken, isKept))
		return err
	})
	return "compared " + output.Count(n, "change"), err
}

// rebuild restores a revision from a backup and the log after it. For the revision of the backup itself, it calls check with
// its database, unless check is nil.
func (v *chainVerifier) rebuild(ctx context.Context, b *repository.Backup, revision int64, dir string, check func(context.Context, *mvccdb.DB) error) error {
	o, err := b.Open(ctx, v.repo, repository.OpenOptions{Identities: v.opts.Identities})
	if err != nil {
		return err
	}
	into := restore.Throwaway(dir)
	into.DataDir, into.ToRevision, into.Now, into.Progress = dir, revision, v.opts.Now, v.opts.Progress
	into.NoWAL, o.Changes = true, v.log
	src := o.Source()
	src.CheckBase = check
	if revision > b.LatestRevision() {
		src.CheckBase = func(ctx context.Context, db *mvccdb.DB) error { return v.log.CheckBase(ctx, b.Facts(), db) }
	}
	_, err = restore.Run(ctx, src, into)
	return errors.Join(freespace.SuggestFlag(err, "--scratch"), o.Close())
}
