package changelog

import (
	"cmp"
	"fmt"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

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

	logBegins int64 // see timeline.Window.Begins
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

// Describe returns the windows that a timeline has found in the facts of this reader.
func (s *FactReader) Describe(found ...*timeline.Window) (all []Window) {
	for _, f := range found {
		w := Window{
			ClusterID: s.clusterID, Lineage: f.Lineage, First: f.First, Last: f.Last, From: f.From, To: f.To, Bytes: f.Bytes,
			GapSeconds: f.Pause.Seconds(), MissingBefore: f.Before.Missing, RestorableBefore: f.Before.Restorable, ForkBefore: describeFork(f.Before.Fork),
			MissingAfter: f.MissingAfter, BrokenUpTo: f.BrokenUpTo, ForkAfter: describeFork(f.ForkAfter), Doubt: describeDoubt(f), EndInDoubt: f.EndInDoubt,
			timing: s.timings[partEnd{f.Lineage, f.Logged}], unmarked: f.Last - f.Timed, logBegins: f.Begins,
		}
		for _, b := range f.Bases {
			w.Bases = append(w.Bases, b.Name)
		}
		if idle := s.idle.endOf(f.Lineage, f.Logged); idle != nil && idle.Timing != nil {
			w.timing = new(idle.Timing.With(idle.Since))
		}
		if f.Before.Prunable {
			w.prunedErr = s.prunedErr
		}
		all = append(all, w)
	}
	return all
}

func describeFork(revision int64) string {
	if revision == 0 {
		return ""
	}
	return fmt.Sprintf("two runs have archived different changes from revision %d on", revision)
}

func describeDoubt(w *timeline.Window) string {
	const check = "run snapshot verify --chain with the secret key"
	switch {
	case w.Early:
		return fmt.Sprintf("the change log after revision %d is older than the backup of this revision, so it may have another history; to check it, %s",
			w.Bases[len(w.Bases)-1].Latest, check)
	case w.Uncompared.Last > 0:
		return "two runs have archived parts of " + Revisions(w.Uncompared.First, w.Uncompared.Last) + "; to compare their changes, " + check
	}
	return ""
}
