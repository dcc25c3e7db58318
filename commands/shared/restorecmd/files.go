package restorecmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/restoreplan"
)

// wantsOnlyFiles reports whether the flags name a folder for the files, but no member to restore.
func (o *restoreOptions) wantsOnlyFiles() bool {
	return o.filesTo != "" && o.dataDir == "" && o.noMembers && o.member.Name == restoreplan.DefaultName
}

// hasOnlySnapshot reports whether no files were saved with the source.
func (s *source) hasOnlySnapshot() bool {
	return s.opened.Manifest == nil || s.opened.Manifest.Files == nil
}

// extractFiles writes the files of the source to --files-to. It returns nil without this flag.
func (s *source) extractFiles(ctx context.Context, a *app.App, o restoreOptions) (files *snapshot.Extracted, err error) {
	if o.filesTo == "" {
		return nil, nil
	}
	switch {
	case o.onlyFiles && s.hasOnlySnapshot():
		files, err = snapshot.WithoutFiles(repository.Absolute(o.filesTo))
	default:
		files, err = snapshot.ExtractFiles(ctx, s.opened, repository.Absolute(o.filesTo))
	}
	switch {
	case errors.Is(err, bundle.ErrNotEmpty):
		return nil, cli.Guard(hint.With(err, "name a new directory with --files-to, and copy the files into place from there"))
	case errors.Is(err, repository.ErrNoFiles):
		return nil, hint.With(err, "to restore only the snapshot, omit --files-to; backups have files if they are saved with --node-files or --include")
	case errors.Is(err, repository.ErrFilesDamaged):
		return nil, hint.With(err, "to restore only the snapshot, omit --files-to; take the files from another backup")
	case err != nil:
		return nil, err
	}
	if files.Omitted > 0 {
		a.Warn("the files are incomplete: the save could not read %s", output.Count(files.Omitted, "path"))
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

// wantsSnapshot reports whether --files-to also writes a plain snapshot. Who only needs lost certificates gets none.
func (o *restoreOptions) wantsSnapshot(a *app.App, src *source) bool {
	changesData := o.point.selected().IsSet() || o.compact || o.disableAuth || o.flags.Changed("bump-revision")
	return changesData || src.hasOnlySnapshot() || restoreplan.DistributionSteps(src.opened.Manifest, a.Global.Node()) != nil
}

// addSnapshot writes the data that a restore would give into the folder, as a plain snapshot.
func (s *source) addSnapshot(ctx context.Context, a *app.App, o restoreOptions, opts restore.Options, files *snapshot.Extracted) (r *restore.Restored, err error) {
	if err := o.point.resolve(&opts, s); err != nil {
		return nil, err
	}
	if err := s.settleBump(ctx, a, o, &opts); err != nil {
		return nil, err
	}
	if node := a.Global.Node(); opts.RaiseBump && node.Advice.Restore != nil && node.DataDir != "" { // the snapshot replaces that data
		opts.Served = restore.ServedRevision(ctx, node.DataDir)
	}
	folder, err := sources.TemporaryFolder(files.Dir) // the system's one can be small, or in memory
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(folder.Dir().Named(err), folder.Remove()) }()
	opts.DataDir, opts.WALDir, opts.Owner = restore.Throwaway(folder.Through()).DataDir, "", nil
	opts.NoWAL, opts.AsSnapshot = true, true
	r, err = s.run(ctx, a, opts, "restoring")
	if err != nil {
		return nil, err
	}
	warnAll(a, s.warnings)
	o.warnAfter(a, s, r)
	file, err := regular.Open(datadir.At(r.DataDir).Database())
	if err != nil {
		return nil, err
	}
	defer file.Close()
	plain := &repository.Opened{ReadCloser: file}
	if m := s.opened.Manifest; m != nil { // for the name of the file
		plain.Manifest = &repository.Manifest{CreatedAt: s.opened.Taken(), Files: m.Files}
	}
	return r, files.AddSnapshot(plain)
}

// restoreOnlyFiles writes the files of the source, and perhaps a plain snapshot.
func restoreOnlyFiles(ctx context.Context, a *app.App, o restoreOptions, opts restore.Options, src *source) error {
	withSnapshot, r := o.wantsSnapshot(a, src), &restore.Restored{}
	if err := o.from.refuseToChoose(src); err != nil && withSnapshot {
		return err
	}
	src.printNotes(ctx, a)
	files, err := src.extractFiles(ctx, a, o)
	if err == nil && withSnapshot {
		r, err = src.addSnapshot(ctx, a, o, opts, files)
	}
	if err := finishFiles(files, err); err != nil {
		return err
	}
	if src.hasOnlySnapshot() && src.from.Kind != sources.DataDir {
		a.Warn("%v, so the directory has only the snapshot; take the certificates, keys and tokens from elsewhere", repository.ErrNoFiles)
	}
	result := map[string]any{"source": src.Name, "files": files, "revision": r.Revision, "bumpedBy": r.BumpedBy}
	return a.Print(output.Result{JSON: result, Routine: true, Simple: func(w io.Writer) {
		what, where := output.Count(files.Files, "file"), "Each file is below this directory under its old path. "
		if src.hasOnlySnapshot() {
			what, where = "the snapshot", ""
		}
		output.Lead(w, 2, output.Good, "Restored ", fmt.Sprintf("%s of %s to %s", what, repository.Label(src.Name), files.Dir))
		if files.Snapshot != "" {
			fmt.Fprintf(w, "snapshot  %s\n", files.Snapshot)
			fmt.Fprintf(w, "revision  %d", r.Revision)
			if r.BumpedBy > 0 {
				fmt.Fprintf(w, ", bumped from %d and compacted", r.SourceRevision)
			}
			fmt.Fprintln(w)
		}
		if files.Resources != "" {
			fmt.Fprintf(w, "resources %s\n", files.Resources)
		}
		output.Text(w, 0, where+"No data directory was restored.")
		if !withSnapshot {
			return
		}
		if steps := restoreplan.DistributionSteps(src.opened.Manifest, a.Global.Node()); steps != nil {
			fmt.Fprintln(w)
			printSteps(w, distro.WithSnapshot(steps, files.Snapshot))
		}
	}})
}
