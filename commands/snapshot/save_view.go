package snapshot

import (
	"fmt"
	"io"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// reportProblems prints the warnings and notes of a save.
func reportProblems(a *app.App, saved *snapshot.Saved) {
	if saved == nil || saved.Manifest == nil {
		return // the error is reported by the caller
	}
	for _, failed := range saved.Failed {
		a.Warn("could not take a snapshot from %v", failed)
	}
	for _, warning := range saved.Warnings {
		a.Warn("%s", warning)
	}
	for _, note := range saved.Notes {
		a.Note("%s", note)
	}
	for _, l := range saved.Cleaned {
		switch {
		case l.Removed:
			a.Note("removed %s: %s", l.Key, l.Reason)
		case l.Kept:
			a.Note("kept %s: %s", l.Key, l.Reason)
		}
	}
}

func savedResult(o outcome) output.Result {
	m := o.saved.Manifest
	return output.Result{
		JSON: struct {
			*repository.Manifest
			ID          string            `json:"id"`
			Unchanged   bool              `json:"unchanged"`
			New         bool              `json:"newRepository,omitempty"`     // the repository had no backups
			Foreign     bool              `json:"foreignRepository,omitempty"` // it had only backups of other clusters
			Pruned      *retention.Pruned `json:"pruned,omitempty"`
			LockedUntil time.Time         `json:"lockedUntil,omitzero"` // the end of the lock of --lock-until
		}{m, repository.ShortID(m.Name), o.saved.Unchanged, o.saved.NewRepository, o.saved.ForeignRepository, o.pruned, o.lockedUntil},
		Routine: true,
		Simple: func(w io.Writer) {
			if o.saved.Unchanged {
				output.Lead(w, 2, output.Good, "Unchanged ", fmt.Sprintf("since backup %s, revision %d", m.Name, m.RevisionAfter))
				writeLock(w, o.lockedUntil)
				writePruned(w, o.pruned)
				return
			}
			where := backupPath(o.target, m)
			if output.IsScreen(w) { // the ID replaces the path, which is longer than a line
				where = o.target.Path
			}
			if output.IsScreen(w) && o.target.Kind == sources.File {
				where = "the file " + where
			}
			tone, lead := output.Good, "Saved "
			if o.unusual != "" && output.IsScreen(w) {
				tone, lead = output.Warning, "Saved to "+o.unusual+": "
			}
			output.Lead(w, 2, tone, lead, fmt.Sprintf("%s from %s to %s", output.Bytes(m.SnapshotBytes), m.Endpoint, where))
			output.Text(w, 2, savedDetails(o.target, o.saved))
			writeLock(w, o.lockedUntil)
			writePruned(w, o.pruned)
		},
		Table: func() ([]string, [][]string) { return manifestTable(m) },
	}
}

// writePruned names the backups that a save has deleted. p is nil if it has no rules.
func writePruned(w io.Writer, p *retention.Pruned) {
	if p == nil {
		return
	}
	output.Text(w, 2, prunedTotal(p))
	for _, d := range p.Decisions {
		if d.Deleted {
			fmt.Fprintf(w, "  deleted %s of %s\n", repository.ShortID(d.Backup.Name), output.Time(d.Backup.CreatedAt))
		}
	}
}

func writeLock(w io.Writer, until time.Time) {
	if !until.IsZero() {
		output.Text(w, 2, "Locked until "+output.Time(until))
	}
}

// savedDetails returns the second line of a save.
func savedDetails(target sources.Target, saved *snapshot.Saved) string {
	m := saved.Manifest
	line := fmt.Sprintf("%s, %s stored in %s", revisionOf(m), output.Bytes(m.StoredBytes), output.Seconds(m.TookSeconds))
	if target.Kind == sources.Repository {
		line = "ID " + repository.ShortID(m.Name) + ", " + line
	}
	if saved.Included > 0 {
		line += ", with " + output.Count(saved.Included, "file")
	}
	if m.Encrypted() {
		return line + ", encrypted"
	}
	return line + ", not encrypted"
}

// backupPath returns the path or URL of a backup.
func backupPath(target sources.Target, m *repository.Manifest) string {
	if target.Kind == sources.Repository {
		return store.WithSlash(target.Path) + m.ClusterID + "/" + m.Data
	}
	return target.Path
}
