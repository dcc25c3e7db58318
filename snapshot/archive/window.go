package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/store"
)

// Base is a backup, after which the log can be replayed.
type Base struct {
	Name       string
	Lineage    string
	Revision   int64
	Oldest     int64     // the first revision that can be restored from it, 0 if that is unknown
	Began      time.Time // when the backup was started
	At         time.Time // when the cluster had certainly reached Revision
	Bytes      int64     // of its stored data
	Role       Role
	Unproven   bool     // its lineage may continue an earlier one
	Apart      []string // lineages that have another history
	Supersedes []string // lineages that an operator has replaced on purpose
	// Damaged means that it begins no window. If the log begins anew after it, no earlier base leads further.
	Damaged bool
}

// Window is a span of revisions and time without a gap. Each state in it can be restored.
type Window struct {
	ClusterID string    `json:"clusterID"`
	Lineage   string    `json:"lineage"`
	First     int64     `json:"firstRevision"`
	Last      int64     `json:"lastRevision"`
	From      time.Time `json:"from"`
	To        time.Time `json:"to"`
	Bases     []string  `json:"bases"`       // names of the backups in it
	Bytes     int64     `json:"storedBytes"` // of the bases and of the log
	// GapSeconds is the time between the end of the window before this one and From.
	GapSeconds float64 `json:"gapSeconds,omitempty"`
	// MissingBefore is the number of revisions that the log lacks between the window and the window or the backup before it.
	// Revisions before the start of the log, and pruned ones, are not missing. MissingAfter is the number between the last
	// window and the last backup.
	MissingBefore int64 `json:"missingBefore,omitempty"`
	MissingAfter  int64 `json:"missingAfter,omitempty"`
	// RestorableBefore is the Restorable of the gap before the window.
	RestorableBefore int64 `json:"restorableBefore,omitempty"`
	// BrokenUpTo is the end of the log, if a missing or damaged segment follows the window and no backup follows that.
	// The revisions after Last were archived, but cannot be restored.
	BrokenUpTo int64 `json:"brokenUpTo,omitempty"`
	// ForkBefore and ForkAfter describe the cause of MissingBefore and of BrokenUpTo, if that is a second history in the log.
	ForkBefore string `json:"forkBefore,omitempty"`
	ForkAfter  string `json:"forkAfter,omitempty"`
	// Doubt names the revisions that two runs have archived, if their changes could not be compared.
	Doubt string `json:"doubt,omitempty"`
	// EndInDoubt means that a restore of the last revision needs such segments.
	EndInDoubt bool `json:"-"`
	// Untimed are the periods in which the log does not say when each revision was written. It is set by FindUntimed.
	Untimed []Period `json:"untimed,omitempty"`

	timing   *Timing // at the end of the window, nil if it is unknown
	unmarked int64   // number of revisions that were written after To

	logBegins int64 // see beginningOf; 0 if this is not the first window of its lineage
	prunedErr error // why the record of pruning cannot explain MissingBefore
}

// End returns the time with which the window ends, and the revision that this time selects.
func (w Window) End() *Mark { return &Mark{Revision: w.Last - w.unmarked, From: w.To, To: w.To} }

// Break describes the revisions up to BrokenUpTo.
func (w Window) Break() string {
	return fmt.Sprintf("%s cannot be restored, because %s", Revisions(w.Last+1, w.BrokenUpTo),
		cmp.Or(w.ForkAfter, "a log segment is missing, damaged or not trusted"))
}

// FirstSecond returns the first whole second in the window. Rounding From down would give a time outside the window.
func (w Window) FirstSecond() time.Time {
	if up := RoundUp(w.From); !up.After(w.To) {
		return up
	}
	return w.From
}

// Windows returns what can be restored from the bases and the log of a cluster, oldest first. objects is a listing
// of the repository. Windows reads few manifests: it trusts the names of segments, and restores check the rest. If it
// finds a gap, it lists the log again. Unless overlaps is nil, it compares the segments that have common revisions, adds the
// results to overlaps, and ends a window before the first difference. It then also ends a window before a segment that lacks a required signature,
// and at a damaged base after which the log begins anew.
func Windows(ctx context.Context, repo store.Store, clusterID string, objects []store.Object, bases []Base, overlaps Overlaps) ([]Window, error) {
	var before *Idle // was read before the listing, so the listing contains its revision
	trusting, _ := repo.(interface{ Trusting() bool })
	needsSignatures := overlaps != nil && trusting != nil && trusting.Trusting()
	damaged := slices.DeleteFunc(slices.Clone(bases), func(b Base) bool { return !b.Damaged })
	bases = slices.DeleteFunc(slices.Clone(bases), func(b Base) bool { return b.Damaged })
	for try := 1; ; try++ {
		f := &windowFinder{repo: repo, clusterID: clusterID, bases: bases, damaged: damaged, overlaps: overlaps, restarts: map[string][]int64{}}
		for _, s := range spansOf(clusterID, objects) {
			if s.listed && (s.bytes == 0 || (needsSignatures && !s.isSigned())) {
				f.bad = append(f.bad, unreadable{s, store.ErrNotExist}) // its data or its signature is missing
			} else {
				f.spans = append(f.spans, s)
			}
		}
		f.idle = readIdle(ctx, repo, clusterID)
		all, err := f.find(ctx)
		if try == 1 {
			before = f.idle
		}
		addLostEnd(all, bases, before)
		if (err == nil && len(all) < 2 && !isBroken(all)) || (err != nil && !errors.Is(err, store.ErrNotExist)) || try == 2 {
			return all, err
		}
		objects, err = repo.List(ctx, Folder(clusterID))
		if err != nil {
			return nil, fmt.Errorf("list the change log: %w", err)
		}
	}
}

// windowFinder finds the windows of a cluster.
type windowFinder struct {
	repo       store.Store
	clusterID  string
	spans      []*span
	bases      []Base
	damaged    []Base
	restarts   map[string][]int64 // by lineage; see findRestarts
	idle       *Idle              // nil if there is none
	bad        []unreadable
	pruned     map[string]int64 // nil until prunedUpTo has read it
	prunedErr  error
	overlaps   Overlaps // nil if forks are ignored
	forks      []fork
	uncompared []fork // overlaps that may be forks
}

// baseNamed returns a base of a window.
func (f *windowFinder) baseNamed(name string) Base {
	return f.bases[slices.IndexFunc(f.bases, func(b Base) bool { return b.Name == name })]
}

// stretch is a part of the log without a gap.
type stretch struct {
	first, last int64
	parts       []part
}

// part is a segment or a pack.
type part struct {
	first, last, bytes int64
	name               *span     // nil if the manifest was read
	manifest           *Manifest // nil if only the name is known
}

func (f *windowFinder) find(ctx context.Context) ([]Window, error) {
	lineages := make(map[string][]part)
	for _, b := range f.bases {
		lineages[b.Lineage] = nil
	}
	for lineage := range lineages {
		spans := withoutMerged(spansIn(lineage, f.spans))
		if f.overlaps != nil {
			if err := f.findForks(ctx, lineage, spans); err != nil {
				return nil, err
			}
			if err := f.findRestarts(ctx, lineage, spans); err != nil {
				return nil, err
			}
		}
		for _, s := range spans {
			if s.listed {
				lineages[lineage] = append(lineages[lineage], part{s.first, s.last, s.bytes, s, nil})
			}
		}
	}
	if all, err := f.windows(ctx, lineages); !IsDamage(err) && !isBroken(all) {
		return all, err
	}
	for lineage := range lineages {
		lineages[lineage] = nil
	}
	if err := f.readLineages(ctx, lineages); err != nil {
		return nil, err
	}
	return f.windows(ctx, lineages)
}

// findRestarts finds the revisions of damaged bases after which the log begins anew. If the log before ends with the same
// revision, the names of the segments show no gap.
func (f *windowFinder) findRestarts(ctx context.Context, lineage string, spans []*span) error {
	log := &Log{Repository: f.repo, ClusterID: f.clusterID, Lineage: lineage, comparer: &comparer{overlaps: f.overlaps}}
	for _, b := range f.damaged {
		if b.Lineage != lineage {
			continue
		}
		switch h, err := log.history(ctx, spans, b.Revision-1, b.Revision+1); {
		case endsSearch(ctx, err):
			return err
		case err == nil && h.Last == b.Revision && errors.Is(h.Broken, ErrForeign):
			f.restarts[lineage] = append(f.restarts[lineage], b.Revision)
		}
	}
	return nil
}

// endsSearch reports whether an error concerns the store or the listing, rather than one segment.
func endsSearch(ctx context.Context, err error) bool {
	return err != nil && (ctx.Err() != nil || errors.Is(err, store.ErrUnreachable) || errors.Is(err, store.ErrNotExist))
}

// readLineages reads all manifests of the log, and adds their segments to their lineages.
func (f *windowFinder) readLineages(ctx context.Context, lineages map[string][]part) error {
	all, bad, err := (&Log{Repository: f.repo, ClusterID: f.clusterID}).manifests(ctx, f.spans, 0, End)
	f.bad = append(f.bad, bad...)
	for _, m := range newLinker(all, nil, 0, End).all {
		lineages[m.Lineage] = append(lineages[m.Lineage], part{m.First, m.Last, m.StoredBytes, nil, m})
	}
	return err
}

// windows returns the windows of all lineages.
func (f *windowFinder) windows(ctx context.Context, lineages map[string][]part) (all []Window, err error) {
	for lineage, parts := range lineages {
		some, err := f.windowsOf(ctx, lineage, f.withoutForks(lineage, stretchesOf(parts, f.restarts[lineage])))
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	slices.SortStableFunc(all, func(a, b Window) int { return cmp.Or(a.From.Compare(b.From), cmp.Compare(a.First, b.First)) })
	for i := 1; i < len(all); i++ {
		all[i].GapSeconds = max(0, all[i].From.Sub(all[i-1].To).Seconds())
		if !slices.ContainsFunc(all[:i], func(w Window) bool { return w.Lineage == all[i].Lineage }) {
			f.addGapBetweenLineages(ctx, &all[i-1], &all[i])
		}
	}
	for _, w := range all {
		if errors.Is(w.prunedErr, store.ErrUnreachable) {
			return nil, w.prunedErr
		}
	}
	return all, nil
}

// addGapBetweenLineages adds the gap before the first window of a lineage, if an archiver has begun it with a base that could not
// be compared with earlier backups. Only a contradiction shows that the revisions between both logs never existed.
func (f *windowFinder) addGapBetweenLineages(ctx context.Context, before, w *Window) {
	base := f.baseNamed(w.Bases[0])
	missing := w.First - before.Last - 1
	if base.Role != LaterBase || !base.Unproven || slices.Contains(base.Apart, before.Lineage) || missing <= w.MissingBefore {
		return
	}
	if f.prunedUpTo(ctx, w) == 0 {
		before.MissingAfter, w.MissingBefore, w.RestorableBefore = 0, missing, GapBefore(base, before.Last+1).Restorable
	}
}

// stretchesOf joins parts that touch or overlap, except where the log begins anew after one of some revisions.
func stretchesOf(parts []part, restarts []int64) (all []*stretch) {
	for _, p := range parts { // sorted by their first revision
		beginsAnew := len(all) == 0 || (p.first > all[len(all)-1].last && slices.Contains(restarts, p.first-1))
		if beginsAnew || p.first > all[len(all)-1].last+1 {
			all = append(all, &stretch{first: p.first, last: p.last})
		}
		s := all[len(all)-1]
		s.last = max(s.last, p.last)
		s.parts = append(s.parts, p)
	}
	return all
}

// windowsOf returns the windows of one lineage. A window begins with a base, because the log alone cannot be
// restored.
func (f *windowFinder) windowsOf(ctx context.Context, lineage string, log []*stretch) (all []Window, err error) {
	bases := slices.DeleteFunc(slices.Clone(f.bases), func(b Base) bool { return b.Lineage != lineage })
	slices.SortStableFunc(bases, func(a, b Base) int { return cmp.Compare(a.Revision, b.Revision) })
	var used [][]*stretch // by each window
	for _, b := range bases {
		i := slices.IndexFunc(log, func(s *stretch) bool { return s.first <= b.Revision+1 && b.Revision < s.last })
		if len(all) == 0 || b.Revision > all[len(all)-1].Last {
			all = append(all, Window{ClusterID: f.clusterID, Lineage: lineage, First: b.Revision, Last: b.Revision, From: b.At, To: b.At})
			used = append(used, nil)
		}
		w := &all[len(all)-1]
		if b.At.Before(w.From) && b.Role != "" { // the clock of the archiver was ahead when the earlier bases were taken
			w.From, w.To = b.At, b.At
		}
		w.Bases, w.Bytes = append(w.Bases, b.Name), w.Bytes+b.Bytes
		if s := &used[len(all)-1]; i >= 0 && !slices.Contains(*s, log[i]) {
			*s = append(*s, log[i])
			w.Last = max(w.Last, log[i].last)
		}
	}
	var some []Window
	for i, w := range all {
		if i > 0 {
			w.MissingBefore = w.First - all[i-1].Last - 1
		}
		if i+1 == len(all) {
			w.BrokenUpTo = f.brokenUpTo(ctx, &w, log)
		}
		switch idle := f.idle.endOf(lineage, w.Last); {
		case len(used[i]) > 0:
			if err := f.complete(ctx, &w, used[i]); err != nil {
				return nil, err
			}
		case idle != nil && i+1 < len(all) && f.prunedUpTo(ctx, &w) > w.Last:
			continue // the backup was kept longer than its log
		case idle != nil:
			w.To = Later(w.To, idle.Until.To)
		case i+1 == len(all) && f.idle != nil && f.idle.Lineage == lineage && f.idle.Until.Revision > w.Last: // its log is lost
		case w.BrokenUpTo == 0:
			continue // a backup without a log
		}
		if len(some) == 0 {
			w.logBegins = beginningOf(&w, log)
			w.MissingBefore = f.missingBeforeFirst(ctx, &w, bases)
		} else { // backups without a log do not divide a gap
			w.MissingBefore = w.First - some[len(some)-1].Last - 1
		}
		first := bases[slices.IndexFunc(bases, func(b Base) bool { return b.Revision == w.First })]
		w.RestorableBefore = GapBefore(first, w.First-w.MissingBefore).Restorable
		w.ForkBefore, w.ForkAfter = f.forkIn(lineage, w.First-w.MissingBefore, w.First-1), cmp.Or(w.ForkAfter, f.forkIn(lineage, w.Last+1, w.BrokenUpTo))
		f.noteUncompared(&w)
		some = append(some, w)
	}
	if len(some) > 0 {
		last := &some[len(some)-1]
		last.MissingAfter = max(0, bases[len(bases)-1].Revision-last.Last-1)
	}
	return some, nil
}

// complete sets the size and the end of a window. For the latter, it reads Idle or the last manifest.
func (f *windowFinder) complete(ctx context.Context, w *Window, log []*stretch) error {
	var last part
	for _, s := range log {
		for _, p := range s.parts {
			if p.last <= w.First {
				continue
			}
			w.Bytes += p.bytes
			if p.last > last.last {
				last = p
			}
		}
	}
	if last.last == 0 { // the log forks in its first segment
		w.unmarked = w.Last - w.First
		return nil
	}
	if idle := f.idle.endOf(w.Lineage, last.last); idle != nil {
		if idle.Timing != nil {
			w.timing = new(idle.Timing.With(idle.Since))
		}
		w.To = Later(w.To, idle.Until.To)
		return nil
	}
	segments := []*Manifest{last.manifest}
	if last.manifest == nil {
		var err error
		segments, err = (&Log{Repository: f.repo, ClusterID: f.clusterID}).readSpan(ctx, last.name)
		if err != nil {
			return err
		}
	}
	if f.isOtherHistory(w, segments[len(segments)-1]) {
		w.BrokenUpTo, w.ForkAfter = max(w.BrokenUpTo, w.Last), f.forkIn(w.Lineage, 1, w.First)
		w.Last, w.Bases = w.First, w.Bases[:1]
		return nil
	}
	f.doubtEarlyEnd(w, segments[len(segments)-1])
	end := &Mark{Revision: w.First, To: w.To}
	for _, m := range segments {
		if m.Lineage != w.Lineage {
			return fmt.Errorf("%s: %w: it belongs to lineage %s", m.Name, ErrForeign, m.Lineage)
		}
		w.timing = m.Timing
		if m.NewestMark() != nil && m.NewestMark().To.After(w.To) {
			end = m.NewestMark()
		}
	}
	w.To, w.unmarked = end.To, w.Last-end.Revision
	return nil
}
