package changelog

import (
	"fmt"

	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// Gap is a span of revisions that are missing in a log. Every message about a gap uses it, so all name the same revisions.
type Gap struct {
	First, Last int64
	// Restorable is the number of revisions at its end that the next backup contains: a backup has the history since its
	// last compaction.
	Restorable int64
	// Doubt is "", or says that the log has two histories, or that the revisions may have been pruned and why that is unknown.
	Doubt string
}

// GapBefore returns the gap from a revision up to a backup.
func GapBefore(b *timeline.Backup, first int64) Gap {
	return Gap{First: first, Last: b.Latest - 1, Restorable: b.GapFrom(first).Restorable}
}

// GapBefore returns the revisions that are missing before the window.
func (w Window) GapBefore() Gap {
	g := Gap{First: w.First - w.MissingBefore, Last: w.First - 1, Restorable: w.RestorableBefore, Doubt: w.ForkBefore}
	if w.prunedErr != nil {
		g.Doubt = "the gap may have been pruned, but the record of pruning is unusable: " + w.prunedErr.Error()
	}
	return g
}

func (g Gap) String() string {
	text := "the change log lacks " + Revisions(g.First, g.Last)
	if g.Restorable > 0 {
		text += ", but " + Revisions(g.Last-g.Restorable+1, g.Last) + " can be restored from the next backup"
	}
	if g.Doubt != "" {
		text += "; " + g.Doubt
	}
	return text
}

// Revisions names one revision, or a span.
func Revisions(first, last int64) string {
	if first == last {
		return fmt.Sprintf("revision %d", first)
	}
	return fmt.Sprintf("revisions %d to %d", first, last)
}
