package restorecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/damage"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/restoreplan"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Flags say how to read the SOURCE of a restore.
type Flags struct {
	sources.Flags
	SourceWALDir  string
	SkipHashCheck bool

	cmd                *cobra.Command
	toRevision         int64 // for Pin
	anyQuorum, olderOK bool
	warned             bool // about the flaws of a pinned source, which is read several times
	accepted           acceptedDirectory
}

// Bind defines the flags.
func (f *Flags) Bind(cmd *cobra.Command) {
	f.bind(cmd)
	f.BindScratch(cmd)
	cmd.Flags().Int64Var(&f.toRevision, toRevisionFlag, 0, "restore the state at this revision, from the backup in SOURCE and its change log")
}

func (f *Flags) bind(cmd *cobra.Command) {
	f.cmd = cmd
	fs := cmd.Flags()
	fs.BoolVar(&f.SkipHashCheck, "skip-hash-check", false, "do not check the SHA-256; required for a database file without its data directory")
	fs.StringVar(&f.SourceWALDir, "source-wal-dir", "", "WAL directory of SOURCE, if SOURCE is a data directory (default inside SOURCE)")
	app.Must(cmd.MarkFlagDirname("source-wal-dir"))
	f.BindTimeout(cmd)
	f.BindS3(cmd, "")
	f.BindTrust()
	f.BindIdentity()
	fs.BoolVar(&f.anyQuorum, "any-quorum", false, "allow latest to select a backup from a member without quorum, whose data may be outdated")
	fs.BoolVar(&f.olderOK, "older-ok", false, "allow latest to skip newer backups that are incomplete or unreadable")
}

// resolve resolves a SOURCE, and checks that the flags fit it.
func (f *Flags) resolve(ctx context.Context, a *app.App, text string, accepted sources.Kind) (*sources.Source, error) {
	from, err := f.RepoFlags.Resolve(ctx, a, text, accepted)
	if err == nil && f.SourceWALDir != "" && from.Kind != sources.DataDir {
		return nil, cli.Usagef("--source-wal-dir requires a data directory as SOURCE, and %s is not a data directory", text)
	}
	return from, err
}

// explain adds the next step to an error that a local source has caused: its data directory, or the way to a rescue.
func (f *Flags) explain(ctx context.Context, a *app.App, err error, from *sources.Source) error {
	if dir := restoreplan.DataDirOf(from.Path); dir != "" && errors.Is(err, restore.ErrNoTrailer) {
		return hint.Replace(err, "this is the database of a data directory, and the WAL beside it may have later writes; restore the directory:%s", f.command(dir))
	}
	return damage.Explain(ctx, a, err, rescue.Source{Path: from.Path, WALDir: f.SourceWALDir})
}

// source is an opened SOURCE of a restore.
type source struct {
	restore.Source
	close    func() error
	from     *sources.Source
	pinned   *sources.Source      // still means the same snapshot later and on other machines
	opened   *repository.Opened   // has only notes and a manifest if the source is read in place
	signing  repository.Signing   // of a plain file
	warnings []string             // found while the source was read
	later    *repository.Omitted  // what a change log has after the latest backup; nil for another source
	reached  *restoreplan.Reached // nil outside a repository, and before settleBump

	directory directoryState     // zero unless the source is a data directory
	accepted  *acceptedDirectory // shared by all readings of a command
}

// open opens a source of any kind.
func (f *Flags) open(ctx context.Context, a *app.App, from *sources.Source, opts repository.OpenOptions) (s *source, err error) {
	s = &source{from: from, pinned: from, opened: &repository.Opened{}, accepted: &f.accepted}
	switch from.Kind {
	case sources.DataDir:
		return s, s.openDataDir(ctx, f.SourceWALDir, f.Wait)
	case sources.Pipe:
		return s, s.openPipe(ctx, from.Path)
	case sources.File:
		s.signing, err = from.Repo.ReadSigning(a)
		if err != nil {
			return nil, err
		}
		return s, s.openFile(ctx, f.Wait)
	}
	opts.AnyTrailer, opts.AnyQuorum, opts.OlderOK = f.SkipHashCheck, f.anyQuorum, f.olderOK
	opts.JudgeLoss = true
	s.opened, err = f.RepoFlags.Open(ctx, a, from, opts)
	if err != nil {
		return nil, f.adviseRivals(err, from)
	}
	s.Source, s.close = s.opened.Source(), s.opened.Close
	if s.inRepository() {
		s.pinned, s.later = from.SelectBackup(s.opened.Manifest), s.opened.Omitted(ctx)
	}
	return s, nil
}

// openFile opens a plain snapshot. accept compares it with its manifest.
func (s *source) openFile(ctx context.Context, wait time.Duration) error {
	f, err := regular.Open(s.from.Path)
	if err != nil {
		return err
	}
	if err := dbfile.WaitLock(ctx, f, wait); err != nil {
		return errors.Join(err, f.Close())
	}
	info, err := f.Stat()
	if err == nil {
		s.opened.Manifest, err = s.signing.ManifestOf(s.from.Path)
	}
	if err != nil {
		return errors.Join(err, f.Close())
	}
	s.Source, s.close = restore.Source{Name: s.from.Path, Reader: f, At: f, Local: f, Size: info.Size()}, f.Close
	if doubt := s.opened.Manifest.Doubt(); doubt != "" {
		s.opened.Notes = []string{"this backup " + doubt}
	}
	return nil
}

// openDataDir opens a data directory with its write-ahead log.
func (s *source) openDataDir(ctx context.Context, walDir string, wait time.Duration) error {
	d, err := dbfile.OpenDataDir(ctx, s.from.Path, walDir, wait)
	if err != nil {
		return err
	}
	s.Source, s.close = restore.FromDataDir(d), d.Close
	s.directory = stateOf(d, walDir)
	if n := d.V2Keys(ctx); n > 0 {
		s.warnings = append(s.warnings, fmt.Sprintf("the restore drops %s of the v2 API, which etcd keeps outside its database; if you need them, read them from the old member with etcd 3.5", output.Count(n, "key")))
	}
	if d.Log.Torn {
		s.opened.Notes = []string{"dropped the last record of the write-ahead log, which is incomplete"}
	}
	return nil
}

// openPipe opens a pipe or a device.
func (s *source) openPipe(ctx context.Context, name string) error {
	f, stop, err := sources.OpenUntil(ctx, name)
	if err != nil {
		return err
	}
	s.Source, s.close = restore.Source{Name: name, Reader: pipe{ctx, f}}, func() error { stop(); return f.Close() }
	return nil
}

// accept compares the snapshot with its manifest, before it is restored.
func (s *source) accept(c restore.Copied) error {
	if s.opened.Manifest != nil && s.from.Kind == sources.File {
		outdated, err := restoreplan.CheckFile(s.Name, s.opened.Manifest, s.signing, c)
		if err != nil {
			return err
		}
		if outdated != "" {
			s.warnings, s.opened.Manifest = append(s.warnings, outdated), nil
		}
	}
	if s.opened.Manifest != nil && c.Report != nil {
		if err := s.opened.Manifest.Agrees(c.Report); err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
	}
	return nil
}

// pipe is read until ctx ends.
type pipe struct {
	ctx context.Context // belongs to the one reading
	f   *os.File
}

func (p pipe) Read(b []byte) (int, error) {
	n, err := p.f.Read(b)
	if err != nil && p.ctx.Err() != nil {
		err = context.Cause(p.ctx)
	}
	return n, err
}

func (s *source) inRepository() bool {
	return !s.from.Kind.Has(sources.Files) && s.opened.Manifest != nil
}

// repository returns the repository as the user has named it, or "".
func (s *source) repository() string {
	if !s.inRepository() {
		return ""
	}
	return store.WithSlash(s.from.Location)
}

// isPinned reports whether the user has named exactly this snapshot.
func (s *source) isPinned() bool { return s.pinned.Text == s.from.Text }

// location returns the snapshot as other machines can open it: without the name of a configured repository.
func (s *source) location() string { return s.pinned.Located().String() }

func (s *source) printNotes(ctx context.Context, a *app.App) {
	if elsewhere := s.opened.FilesElsewhere(ctx); elsewhere != "" {
		a.Warn("%s; if you need the files, restore that one with --files-to DIRECTORY", elsewhere)
	}
	for _, note := range s.opened.Notes {
		a.Note("%s", note)
	}
}

// run restores the source. job is a word for the progress.
func (s *source) run(ctx context.Context, a *app.App, opts restore.Options, job string) (r *restore.Restored, err error) {
	err = s.withChecks(ctx, a, func(accept func(restore.Copied) error) (err error) {
		update, done := sources.Meter(a, job+" "+s.from.Text)
		defer done()
		opts.Progress = update
		opts.Accept = accept
		r, err = restore.Run(ctx, s.Source, opts)
		return err
	})
	if errors.Is(err, restore.ErrNotEmpty) || errors.Is(err, restore.ErrInUse) {
		err = cli.Guard(err)
	}
	return r, err
}

// warnAbout prints the flaws of a restore that has succeeded.
func (s *source) warnAbout(a *app.App, r *restore.Restored, point *restorePoint) {
	for _, l := range r.LeftAlone {
		a.Warn("%s", l)
	}
	if r.MetaDamage != nil {
		a.Warn("%s: %v; restored from the other meta page; all other data is undamaged", s.from.Text, r.MetaDamage)
	}
	sources.WarnOfGaps(a, s.from.Text, r.Report)
	if at := r.Rewound; at != nil {
		warnAll(a, point.warnings(at.Revision, at.UnknownTTLs, at.OldUsers))
	}
	if warning := ownerWarning(r); warning != "" {
		a.Warn("%s", warning)
	}
}

func warnAll(a *app.App, warnings []string) {
	for _, warning := range warnings {
		a.Warn("%s", warning)
	}
}
