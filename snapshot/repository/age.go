package repository

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// Errors of Age.
var (
	// ErrTooOld means that the newest backup is older than allowed, or that there is no
	// backup.
	ErrTooOld = errors.New("the age check failed")
	// ErrClock means that the age is unknown because a clock is wrong.
	ErrClock = errors.New("the age of the newest backup is unknown")
	// ErrUnread means that the age is unknown because a backup that may be newer could not
	// be read.
	ErrUnread = errors.New("a newer backup could not be read")
)

// Freshness is the age of the newest backups of a repository. A backup is as old as the
// last time at which it was known to be the current state of the cluster.
type Freshness struct {
	OK                 bool      `json:"ok"`
	Newest             string    `json:"newest,omitempty"`
	NewestAt           time.Time `json:"newestAt,omitzero"`
	AgeSeconds         *float64  `json:"ageSeconds,omitempty"`
	MaxSeconds         float64   `json:"maxSeconds,omitempty"`
	Verified           string    `json:"verified,omitempty"`
	VerifiedAt         time.Time `json:"verifiedAt,omitzero"` // when the verified backup was taken
	VerifiedAgeSeconds *float64  `json:"verifiedAgeSeconds,omitempty"`
	VerifiedMaxSeconds float64   `json:"verifiedMaxSeconds,omitempty"`
	// LogRevision is the last revision in the log, if the log continues the newest backup. That backup
	// is then as old as the end of the log.
	LogRevision int64           `json:"logRevision,omitempty"`
	LogEnd      time.Time       `json:"logEnd,omitzero"`
	LogMark     *changelog.Mark `json:"-"` // LogEnd with the revision that it selects
	Problems    []string        `json:"problems,omitempty"`
	Notes       []string        `json:"notes,omitempty"` // wrong clocks, unreadable backups and missing files

	broken bool // the log continues after LogRevision, but cannot be restored
}

// Age compares the age of the newest good backup with limit, and the age of the newest
// verified backup with verifiedLimit; zero means no limit. If the repository has backups of
// several clusters, cluster is required. The error is ErrTooOld if a limit is exceeded,
// ErrClock if only a backup with a time in the future may be new enough, and ErrUnread if
// only an unreadable backup may be new enough. It is a Loss if the cluster has lost data, a *RivalsError if two
// clusters share its ID, and a *DestroyedError if the newest backup has a destroyed value.
func Age(ctx context.Context, repo store.Store, cluster string, limit, verifiedLimit time.Duration, now time.Time) (*Freshness, error) {
	l, err := readIndexed(ctx, repo, cluster)
	if err != nil {
		return nil, err
	}
	now, clockNotes := nowForAge(ctx, repo, now, len(l.Logs) > 0)
	batch := FirstBatch
	if len(l.Logs) > 0 { // the log contains what the newest backup lacks
		batch = 1
	}
	v, newest, err := l.viewOfNewest(ctx, batch, now) // judgeAge reports that there is no good backup
	if err != nil {
		return nil, err
	}
	all := slices.Clone(v.all) // without those that later questions read
	newer := unusable(all, newest)
	unread := unreadableBackups(newer)
	var good, proven []dated
	f := &Freshness{MaxSeconds: limit.Seconds(), VerifiedMaxSeconds: verifiedLimit.Seconds()}
	var lost error
	if newest != nil {
		logEnd := f.readLogEnd(ctx, v, newest)
		lost = v.checkLoss(ctx, newest)
		if lost == nil {
			lost = cmp.Or(v.checkRivals(ctx), newest.CheckValues())
		}
		good, proven, err = v.stampsOf(ctx, newest, verifiedLimit, now)
		if err != nil {
			return nil, err
		}
		unread = append(unread, unreadRecords(v.all)...)
		f.Notes = append(f.Notes, v.FilesWarnings(ctx)...)
		good = v.withoutNeededAhead(ctx, append(good, logEnd...), limit, now)
		proven = v.withoutNeededAhead(ctx, proven, verifiedLimit, now)
	}
	f.Notes = append(f.Notes, clockNotes...)
	f.Notes = append(f.Notes, KeyWarnings(all)...)
	f.noteUnusable(newer)
	f.noteLostQuorum(all)
	ofGood := judgeAge("good backup", good, limit, now).withWayOut(repo)
	ofProven := judgeAge("verified backup", proven, verifiedLimit, now).withWayOut(repo)
	err = f.judge(f.blameArchive(ofGood, now).withUnread(unread), ofProven.withUnread(unread))
	if lost != nil { // a recent backup of an emptied cluster protects nothing
		f.OK, f.Problems, err = false, append(f.Problems, lost.Error()), lost
	}
	return f, err
}

// stampsOf returns the good and the proven backups of the history of a backup. A restore begins a new history or a new cluster.
// Until its first verification, the last one before the restore counts, so the usual schedule is enough.
func (v *View) stampsOf(ctx context.Context, newest *Backup, verifiedLimit time.Duration, now time.Time) (good, proven []dated, err error) {
	seen, err := v.listing.lastSeen(ctx, now)
	if err != nil {
		return nil, nil, err
	}
	own := func() []*Backup {
		return slices.DeleteFunc(slices.Clone(v.all), func(b *Backup) bool { return v.historyOf(b) != v.historyOf(newest) })
	}
	good, _ = datedBackups(own(), seen)
	if err := v.loadProven(ctx, own, now.Add(-verifiedLimit)); err != nil {
		return nil, nil, err
	}
	_, proven = datedBackups(own(), seen)
	if len(proven) == 0 {
		_, proven = datedBackups(v.all, seen)
	}
	for _, o := range v.listing.seenOfVerified() { // the verified backup was current until then
		last, _ := v.listing.lastSeenAmong(ctx, []Object{o}, now) // without it, the backup only looks older
		if last != nil && slices.ContainsFunc(proven, func(d dated) bool { return d.name == last.Backup }) {
			proven = append(proven, dated{last.Backup, last.At})
		}
	}
	if len(proven) == 0 && (verifiedLimit > 0 || len(newest.Continues) > 0) {
		proven = provenOfReplaced(ctx, v.listing.Repo, newest.ClusterID, now.Add(-verifiedLimit))
	}
	return good, proven, nil
}

// readLogEnd finds the end of the log that continues the history of the newest backup. It returns its time, if there is such a log.
func (f *Freshness) readLogEnd(ctx context.Context, v *View, newest *Backup) []dated {
	end, found, err := v.readEnd(ctx, newest)
	if err != nil {
		f.Notes = append(f.Notes, "the end of the change log could not be read: "+err.Error())
	}
	if end.Tip == nil {
		f.Notes = append(f.Notes, fmt.Sprintf("the change log up to revision %d cannot be restored, because its full backups are unusable", end.Archived))
	}
	if found == nil {
		return nil
	}
	w := v.logs.Describe(found)[0]
	f.LogRevision, f.LogEnd, f.LogMark, f.broken = w.Last, w.To, w.End(), w.BrokenUpTo > 0
	if f.broken {
		f.Notes = append(f.Notes, w.Break())
	}
	if w.EndInDoubt {
		f.Notes = append(f.Notes, w.Doubt)
	}
	return []dated{{end.Tip.Name, w.To}}
}

// ageAbove formats an age that is above a limit, so that rounding does not make them look equal.
func ageAbove(age time.Duration, limit string) string {
	if text := output.Elapsed(age); text != limit {
		return text
	}
	return "over " + limit
}

// blameArchive names the archive in the judgement of a backup that is too old although a log continues it.
func (f *Freshness) blameArchive(j judged, now time.Time) judged {
	if f.LogRevision > 0 && errors.Is(j.err, ErrTooOld) {
		next := "check the service or job that runs snapshot archive: it has stopped, or cannot reach etcd or the repository"
		if f.broken {
			next = "the end of the change log cannot be restored: save a new backup, or restart snapshot archive"
		}
		j.err = hint.With(j.err, "%s", next)
		j.problem = fmt.Sprintf("the archive ended %s ago, at revision %d; the limit is %s",
			ageAbove(now.Sub(f.LogEnd), output.Seconds(f.MaxSeconds)), f.LogRevision, output.Seconds(f.MaxSeconds))
	}
	return j
}

// noteUnusable adds a note about the newest backup that does not count, and the number of
// others.
func (f *Freshness) noteUnusable(newer []*Backup) {
	var some []*Backup
	for _, b := range newer {
		if !b.Unreadable {
			some = append(some, b)
		}
	}
	if len(some) == 0 {
		return
	}
	note := fmt.Sprintf("backup %s is ignored: %s", some[0].Name, some[0].Problem)
	if len(some) > 1 {
		note += fmt.Sprintf(" (and %s)", output.Count(len(some)-1, "other"))
	}
	f.Notes = append(f.Notes, note)
}

// noteLostQuorum adds a note if the last backup was taken without quorum, long before the good ones are too old.
func (f *Freshness) noteLostQuorum(all []*Backup) {
	if n := len(all) - 1; n >= 0 && all[n].Problem == "" && !all[n].Quorum {
		f.Notes = append(f.Notes, fmt.Sprintf("the last backup, %s, was %s and does not count", ShortID(all[n].Name), all[n].Flaw()))
	}
}

// provenTries limits how many backups with a verification are read to find the newest
// proven one.
const provenTries = 3 * Readers

// loadProven reads older backups that have a verification until the newest proven one among some is known. It
// reads all of them that are newer than limit, and at least provenTries.
func (v *View) loadProven(ctx context.Context, among func() []*Backup, limit time.Time) error {
	verified := slices.DeleteFunc(slices.Clone(v.listing.Manifests), func(o Object) bool { return len(v.listing.Records[o.Base]) == 0 })
	tried := 0
	return v.Load(ctx, func() timeline.Need {
		_, proven := datedBackups(among(), nil)
		for _, d := range proven { // another question may have read an old one
			verified = slices.DeleteFunc(verified, func(o Object) bool { return o.Base <= d.name })
		}
		var need timeline.Need
		for len(verified) > 0 && len(need.Backups) < FirstBatch {
			o := verified[len(verified)-1]
			if tried >= provenTries && o.At.Before(limit) {
				break
			}
			verified, tried = verified[:len(verified)-1], tried+1
			need.Backups = append(need.Backups, v.Timeline.Unread(o.Base)...)
		}
		return need
	})
}

// provenOfReplaced returns the newest proven backups of the clusters from which one was restored. It ignores failures, because
// these backups can only excuse a missing verification.
func provenOfReplaced(ctx context.Context, repo store.Store, cluster string, limit time.Time) (proven []dated) {
	l, err := ReadListing(ctx, repo, "")
	if err != nil {
		return nil
	}
	several, ok := errors.AsType[*AmbiguousError](l.oneCluster(ctx))
	if !ok {
		return nil
	}
	for _, replaced := range several.replacedBy(cluster, several.Clusters, nil) {
		v := l.View(replaced, nil)
		_ = v.loadProven(ctx, v.Backups, limit)
		_, some := datedBackups(v.all, nil)
		proven = append(proven, some...)
	}
	return proven
}

// unreadRecords returns the backups that have an unreadable verification record.
func unreadRecords(all []*Backup) (some []*Backup) {
	for _, b := range all {
		if b.unreadRecord != nil {
			some = append(some, b)
		}
	}
	return some
}

// withUnread returns the judgement in view of unreadable backups that may be newer. If j is
// an error, it becomes ErrUnread.
func (j judged) withUnread(unread []*Backup) judged {
	if len(unread) == 0 {
		return j
	}
	note := fmt.Sprintf("cannot read backup %s: %s", unread[0].Name, unread[0].unreadBecause())
	if j.note == "" {
		j.note = note
	}
	if j.err != nil {
		j.err, j.problem = ErrUnread, note
	}
	return j
}

// withWayOut says how to end the note about a backup from the future. As long as no other backup is recent enough, that one may
// be the only copy of the newest data.
func (j judged) withWayOut(repo store.Store) judged {
	if j.hasReplacedAhead() {
		j.note += "; if the clock of this machine is right, delete that backup:" + hint.Command("etcdkit", "snapshot", "delete", PlaceOf(repo), ShortID(j.ahead))
	}
	return j
}

// hasReplacedAhead reports whether there is a backup from the future, and another one that is recent enough.
func (j judged) hasReplacedAhead() bool {
	isReplaced := j.err == nil && j.age != nil
	return j.ahead != "" && isReplaced
}

// withoutNeededAhead leaves out the replaced backups from the future that tell two histories apart. To delete one would let pruning
// delete the earlier history, so a note about it could only be repeated until its time has come. The verdict stays the same.
func (v *View) withoutNeededAhead(ctx context.Context, all []dated, limit time.Duration, now time.Time) []dated {
	for {
		j := judgeAge("backup", all, limit, now)
		if !j.hasReplacedAhead() || v.LoadAll(ctx) != nil || !v.showsHistories(j.ahead) {
			return all
		}
		all = slices.DeleteFunc(all, func(d dated) bool { return d.name == j.ahead && InFuture(d.at, now) })
	}
}

// showsHistories reports whether a backup separates two histories, or shows a rollback between them.
func (v *View) showsHistories(name string) bool {
	isNamed := func(b *timeline.Backup) bool { return b.Name == name }
	return v.Timeline.SeparatesHistories(name) || slices.ContainsFunc(v.Timeline.Current().RollbackWitnesses(), isNamed)
}

// dated is a backup and a time at which it was the current state of the cluster.
type dated struct {
	name string
	at   time.Time
}

// datedBackups returns the good backups with their times, and the proven ones among them.
func datedBackups(all []*Backup, seen *Seen) (good, proven []dated) {
	for _, b := range all {
		if !b.Good() || b.unreadRecord != nil { // the unread record may report damage
			continue
		}
		mine := []dated{{b.Name, b.CreatedAt}}
		if seen != nil && seen.Backup == b.Name {
			mine = append(mine, dated{b.Name, seen.At})
		}
		good = append(good, mine...)
		if v := b.Verified; v != nil && v.OK && v.Level.depth() >= LevelDecoded.depth() {
			proven = append(proven, mine...)
		}
	}
	return good, proven
}

// judged is the newest of some backups, compared with a limit.
type judged struct {
	dated
	age     *float64 // in seconds, nil if unknown
	ahead   string   // the name of a backup from the future
	note    string   // about a wrong clock
	err     error    // ErrTooOld, ErrClock or ErrUnread
	problem string
}

// judgeAge compares the newest backup with limit. A backup with a time in the future has no
// age: it would count as new for as long as its clock was ahead.
func judgeAge(what string, all []dated, limit time.Duration, now time.Time) (j judged) {
	var youngest, ahead *dated
	for i, d := range all {
		into := &youngest
		if InFuture(d.at, now) {
			into = &ahead
		}
		if *into == nil || !d.at.Before((*into).at) {
			*into = &all[i]
		}
	}
	if ahead != nil {
		j.dated = *ahead
		j.ahead = ahead.name
		j.note = fmt.Sprintf("backup %s has the time %s, which is %s in the future: the clock of this machine is wrong, or that of the machine that saved the backup",
			ahead.name, ahead.at.UTC().Format(time.RFC3339), output.Duration(ahead.at.Sub(now).Round(time.Second)))
	}
	tooOld := "no " + what + " found"
	if youngest != nil {
		age := now.Sub(youngest.at)
		seconds := age.Seconds()
		j.dated, j.age = *youngest, &seconds
		if age <= limit {
			return j
		}
		tooOld = fmt.Sprintf("the newest %s, %s, is %s old; the limit is %s", what, ShortID(j.name), ageAbove(age, output.Duration(limit)), output.Duration(limit))
	}
	switch {
	case limit <= 0:
	case ahead != nil:
		j.err, j.problem = ErrClock, j.note
	default:
		j.err, j.problem = ErrTooOld, tooOld
	}
	return j
}

// judge fills f from the two judgements and returns the error. ErrTooOld takes precedence
// over an unknown age.
func (f *Freshness) judge(good, proven judged) (err error) {
	f.Newest, f.NewestAt, f.AgeSeconds = good.name, good.at, good.age
	f.Verified, f.VerifiedAt, f.VerifiedAgeSeconds = proven.name, proven.at, proven.age
	for _, j := range []judged{good, proven} {
		if j.note != "" && !slices.Contains(f.Notes, j.note) {
			f.Notes = append(f.Notes, j.note)
		}
		if j.err == nil {
			continue
		}
		f.Problems = append(f.Problems, j.problem)
		if err == nil || (!errors.Is(err, ErrTooOld) && errors.Is(j.err, ErrTooOld)) {
			err = fmt.Errorf("%w: %s", j.err, j.problem)
		}
	}
	f.OK = err == nil
	return err
}

// lastSeen reads the newest record of a run that found the cluster unchanged. Records with
// a time in the future are ignored, because they would hide all later ones.
func (l *Listing) lastSeen(ctx context.Context, now time.Time) (*Seen, error) {
	return l.lastSeenAmong(ctx, l.Seen, now)
}

func (l *Listing) lastSeenAmong(ctx context.Context, among []Object, now time.Time) (*Seen, error) {
	for _, newest := range slices.Backward(among) {
		if InFuture(newest.At, now) {
			continue
		}
		key := newest.Cluster + "/" + newest.Base + SeenSuffix
		raw, err := readSmall(ctx, l.Repo, key)
		if errors.Is(err, store.ErrNotExist) || errors.Is(err, ErrUntrusted) {
			continue
		}
		var seen Seen
		if err == nil {
			err = json.Unmarshal(raw, &seen)
		}
		if err != nil {
			return nil, fmt.Errorf("read \"unchanged\" record %s: %w", key, err)
		}
		return &seen, nil
	}
	return nil, nil
}

// Seen is the "unchanged" record of a run that found nothing new to save.
type Seen struct {
	At       time.Time `json:"at"`
	Backup   string    `json:"backup"`
	Revision int64     `json:"revision"`
	Endpoint string    `json:"endpoint"`
}
