package repository

import (
	"context"
	"fmt"
	"path"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// RivalsError means that two histories of one cluster ID both go on saving, so that latest is whichever has saved last.
// All single members with the default settings have the same cluster ID.
type RivalsError struct {
	Latest, Other *Backup // the last backup of each
}

func (e *RivalsError) Error() string {
	return fmt.Sprintf("%v: two clusters with the ID %s both save into this repository", ErrAmbiguous, e.Latest.ClusterID)
}

func (e *RivalsError) Unwrap() error { return ErrAmbiguous }

// Remedy says how to end the ambiguity.
func (e *RivalsError) Remedy() string {
	return "give each cluster its own directory or prefix; if the one of backup " + ShortID(e.Other.Name) +
		" no longer saves here, add --supersede " + e.Other.Lineage + " to one snapshot save of the other"
}

// advise adds the next step to an error that contains e.
func (e *RivalsError) advise(err error) error {
	return hint.With(err, "name a backup by its ID: %s, or %s\n%s", e.Latest.Whence(), e.Other.Whence(), e.Remedy())
}

// Whence names a backup for people, with its time and its source.
func (b *Backup) Whence() string {
	return fmt.Sprintf("%s (%s, from %s)", ShortID(b.Name), output.Time(b.CreatedAt), output.Printable(b.address()))
}

// address returns where the member of a backup was reached, in a form that means the same on all machines.
func (m *Manifest) address() string {
	address := path.Base(m.Endpoint)
	if isLocal(address) && m.Writer.Host != "" {
		return address + " on " + m.Writer.Host
	}
	return address
}

// checkRivals returns a *RivalsError if another history saves beside the current one.
func (v *View) checkRivals(ctx context.Context) error {
	rivals, err := v.findRivals(ctx)
	if rivals == nil {
		return err
	}
	return rivals.advise(rivals)
}

// findRivals returns nil unless another history saves beside the current one. It reads all backups if those that were read
// have taken turns.
func (v *View) findRivals(ctx context.Context) (*RivalsError, error) {
	if v.Timeline.LastTurns() == nil {
		return nil, nil
	}
	if err := v.LoadAll(ctx); err != nil {
		return nil, err
	}
	found := v.Timeline.Rivals()
	if found != nil {
		return &RivalsError{Latest: v.Backup(found.Latest), Other: v.Backup(found.Other)}, nil
	}
	return nil, nil
}
