package restore

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// wantsOnlyFiles reports whether the flags name a folder for the files, but no member to restore.
func (o *restoreOptions) wantsOnlyFiles() bool {
	return o.filesTo != "" && o.dataDir == "" && o.noMembers && o.name == defaultName
}

// hasOnlySnapshot reports whether the source is a backup or a packed snapshot, and has no files.
func (s *source) hasOnlySnapshot() bool {
	return s.opened.ReadCloser != nil && (s.opened.Manifest == nil || s.opened.Manifest.Files == nil)
}

// ownSteps returns how the distribution of the source restores a plain snapshot, or else that of this node.
func (s *source) ownSteps(node distro.Node) distro.Steps {
	if s.hasOnlySnapshot() || s.opened.Manifest.Files.Distribution == node.Name {
		return node.Advice.Restore // it has the folders of this node
	}
	return distro.AdviceOf(s.opened.Manifest.Files.Distribution).Restore
}

// extractFiles writes the files of the source to --files-to. It returns nil without this flag.
func (s *source) extractFiles(ctx context.Context, a *app.App, o restoreOptions) (files *snapshot.Extracted, err error) {
	if o.filesTo == "" {
		return nil, nil
	}
	switch {
	case o.onlyFiles && s.hasOnlySnapshot():
		files, err = snapshot.WithoutFiles(absolute(o.filesTo))
	default:
		files, err = snapshot.ExtractFiles(ctx, s.opened, absolute(o.filesTo))
	}
	switch {
	case errors.Is(err, bundle.ErrNotEmpty):
		return nil, cli.Guard(hint.With(err, "name a new folder with --files-to, and copy the files into place from there"))
	case errors.Is(err, repository.ErrNoFiles):
		return nil, hint.With(err, "to restore only the snapshot, omit --files-to; backups have files if they are saved with --node-files or --include")
	case errors.Is(err, repository.ErrFilesDamaged):
		return nil, hint.With(err, "to restore only the snapshot, omit --files-to; take the files from another backup")
	case err != nil:
		return nil, err
	}
	if files.Omitted > 0 {
		a.Warn("the files are incomplete: the save could not read %s; an earlier backup may have all of them", output.Count(files.Omitted, "path"))
	}
	if !files.Owned {
		a.Warn("some files belong to you instead of their old owners; to keep the owners, run the command as root")
	}
	return files, nil
}

// finishFiles keeps the extracted files, if there are any, unless the restore has failed.
func finishFiles(files *snapshot.Extracted, failure error) error {
	switch {
	case files == nil:
		return failure
	case failure != nil:
		return errors.Join(failure, files.Discard())
	}
	return files.Keep()
}

// restoreOnlyFiles writes the files of the source, and the plain snapshot if its distribution restores that itself
// or if there are no files.
func restoreOnlyFiles(ctx context.Context, a *app.App, o restoreOptions, src *source) error {
	src.printNotes(a)
	withSnapshot := snapshot.RestoresItself(src.opened.Manifest) || src.hasOnlySnapshot()
	if withSnapshot && o.point.selected().IsSet() {
		return cli.Usage(hint.With(errors.New("--files-to writes a plain snapshot here, which cannot contain another moment than that of its backup"),
			"name a backup, or latest, in place of the moment"))
	}
	files, err := src.extractFiles(ctx, a, o)
	if err == nil && withSnapshot {
		err = files.AddSnapshot(src.opened)
	}
	if err := finishFiles(files, err); err != nil {
		return err
	}
	if withSnapshot && src.later != nil {
		a.Warn("%s", src.later.summary)
	}
	if src.hasOnlySnapshot() {
		a.Warn("%v, so the folder has only the snapshot; take the certificates, keys and tokens from elsewhere", repository.ErrNoFiles)
	}
	result := map[string]any{"source": src.Name, "files": files}
	return a.Print(output.Result{JSON: result, Routine: true, Simple: func(w io.Writer) {
		what, where := output.Count(files.Files, "file"), "Each file is below this folder under its old path. "
		if src.hasOnlySnapshot() {
			what, where = "the snapshot", ""
		}
		output.Lead(w, 2, output.Good, "Restored ", fmt.Sprintf("%s of %s to %s", what, repository.Label(src.Name), files.Dir))
		if files.Snapshot != "" {
			fmt.Fprintf(w, "snapshot  %s\n", files.Snapshot)
		}
		if files.Resources != "" {
			fmt.Fprintf(w, "resources %s\n", files.Resources)
		}
		output.Text(w, 0, where+"No data directory was restored.")
		if !withSnapshot {
			return
		}
		if steps := src.ownSteps(a.Global.Node()); steps != nil {
			fmt.Fprintln(w)
			printSteps(w, steps.At(files.Snapshot))
		}
	}})
}
