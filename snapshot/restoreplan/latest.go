package restoreplan

import (
	"fmt"
	"strings"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// LatestError means that the repository has data that its latest backup lacks. Only the operator knows which writes may
// be lost, and chooses between that backup and the states in this error.
type LatestError struct {
	// BeforeLoss is the last state before a loss of data, nil if there is none.
	BeforeLoss *repository.State
	// SearchLog means that the change log may have a better state from before a deletion, at an unknown revision.
	SearchLog bool
	// Newest is the newest state that the change log can restore, nil if it adds nothing to the backup. It has no name if
	// the end of the log selects it.
	Newest *repository.State
	// LogIsLost means that the change log went further than the backup, but cannot be restored.
	LogIsLost bool

	// IsEnd means that the source is the end of the change log, and not the latest backup.
	IsEnd bool

	reasons []string
}

func (e *LatestError) Error() string {
	source := "latest"
	if e.IsEnd {
		source = "@end"
	}
	return "refusing to restore " + source + ": " + strings.Join(e.reasons, "; ")
}

// CheckLatest returns a *LatestError if the latest backup is from after a loss, or if a change log continues it.
// loss and later can be nil.
func CheckLatest(latest *repository.Manifest, loss repository.Loss, later *repository.Omitted) error {
	if loss == nil && later == nil {
		return nil
	}
	own := latest.LatestRevision()
	e := &LatestError{SearchLog: later != nil && later.Revision > own} // the end of the log may be from after a deletion, too
	if loss != nil {
		e.reasons, e.BeforeLoss = []string{loss.Error()}, loss.Before()
	}
	if e.BeforeLoss != nil {
		e.SearchLog = e.BeforeLoss.MayBeContinued
	}
	switch {
	case later == nil:
	case later.Revision == own:
		e.LogIsLost = true
		e.reasons = append(e.reasons, fmt.Sprintf("this backup ends at revision %d; the change log had reached revision %d, but cannot be restored", own, later.Archived))
	default:
		e.Newest = &repository.State{Cluster: latest.ClusterID, Name: later.Base, Revision: later.Revision}
		e.reasons = append(e.reasons, fmt.Sprintf("this backup ends at revision %d, but the change log continues up to %s", own, changelog.Dated(later.Revision, later.Mark)))
	}
	return e
}
