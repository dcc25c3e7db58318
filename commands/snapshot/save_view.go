package snapshot

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// showProgress makes a save show its progress. The function that it returns ends that, and reports the problems of the save.
func showProgress(a *app.App, opts *snapshot.SaveOptions) (end func(*snapshot.Saved)) {
	meter := progress.To(a.Err, a.Live, a.Now, "saving")
	if !a.Global.Quiet {
		opts.Progress = meter.Update
	}
	return func(saved *snapshot.Saved) {
		meter.Done()
		reportProblems(a, saved)
	}
}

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
	m := o.Manifest
	return output.Result{
		JSON: struct {
			*repository.Manifest
			ID          string            `json:"id"`
			Unchanged   bool              `json:"unchanged"`
			New         bool              `json:"newRepository,omitempty"`     // the repository had no backups
			Foreign     bool              `json:"foreignRepository,omitempty"` // it had only backups of other clusters
			Pruned      *retention.Pruned `json:"pruned,omitempty"`
			LockedUntil time.Time         `json:"lockedUntil,omitzero"` // the end of the lock of --lock-until
			// DamagedMember has a destroyed value that another member has intact. This backup is from such another member, unless that save has failed.
			DamagedMember string `json:"damagedMember,omitempty"`
		}{m, repository.ShortID(m.Name), o.Unchanged, o.NewRepository, o.ForeignRepository, o.Pruned, o.lockedUntil, o.DamagedMember()},
		Routine: true,
		Simple: func(w io.Writer) {
			if o.Unchanged {
				output.Lead(w, 2, output.Good, "Unchanged ", fmt.Sprintf("since backup %s, revision %d", m.Name, m.RevisionAfter))
				writeLock(w, o.lockedUntil)
				writePruned(w, o.Pruned)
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
			output.Text(w, 2, savedDetails(o.target, o.Saved))
			writeLock(w, o.lockedUntil)
			writePruned(w, o.Pruned)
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

// printSaved prints the result of a save, unless the snapshot itself went to standard output.
func printSaved(a *app.App, done outcome) error {
	if done.target.Kind == sources.Pipe {
		return nil
	}
	err := a.Print(savedResult(done))
	if done.target.Kind == sources.File && filepath.Ext(done.target.Path) == "" {
		a.Note("%s is a single file, which the next save replaces; for a repository of many backups, name a directory that ends with a slash", done.target.Path)
	}
	if done.target.Kind == sources.File && hasMisleadingName(done.target.Path, done.compression) {
		a.Remind("%s is not in the format that its name suggests; to compress a snapshot, use --compress zstd and a name that ends in .zst", done.target.Path)
	}
	return err
}

// hasMisleadingName reports whether the extension of a file promises a compression that the save has not applied.
func hasMisleadingName(path, compression string) bool {
	switch strings.ToLower(filepath.Ext(strings.TrimSuffix(path, codec.AgeSuffix))) {
	case ".gz", ".tgz", ".bz2", ".xz", ".lz4", ".zip":
		return true
	case ".zst", ".zstd":
		return !strings.HasPrefix(compression, "zstd")
	}
	return false
}
