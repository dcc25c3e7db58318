package utl

import (
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/internal/restore"
	"github.com/etcdkit/etcdkit/commands/internal/sources"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// Sources opens backups in repositories for a restore.
//
// Deprecated: It is a detail of the commands, which commands.Main runs.
type Sources interface {
	// Bind defines the flags for access to repositories.
	Bind(cmd *cobra.Command)
	// Open opens a source. It adds the options of the flags for access.
	Open(ctx context.Context, source string, opts repository.OpenOptions) (*repository.Opened, error)
	// Qualify adds the default repository to a source that is only a backup, such as latest.
	Qualify(source string) (string, error)
	// Split splits a source REPO/@MOMENT. For any other source, moment is not set.
	Split(source string) (repo string, moment repository.Moment, err error)
	// Signing returns the keys that must have signed a source.
	Signing() (repository.Signing, error)
}

// NativeSnapshot returns status and restore for etcdkit's snapshot group. Besides files and data directories, restore
// accepts the backups that from opens.
//
// Deprecated: It is a detail of the commands, which commands.Main runs.
func NativeSnapshot(a *app.App, from Sources) []*cobra.Command {
	if from == nil {
		return []*cobra.Command{NativeStatus(a), restore.NewCmd(a)}
	}
	cmd := restore.NewCmdWith(a, foreignBackups{from})
	from.Bind(cmd)
	return []*cobra.Command{NativeStatus(a), cmd}
}

// foreignBackups lets a restore use the Sources of another program.
type foreignBackups struct{ from Sources }

func (b foreignBackups) Resolve(_ context.Context, a *app.App, text string, _ sources.Kind) (*sources.Source, error) {
	text, err := b.from.Qualify(text)
	if err != nil {
		return nil, err
	}
	repo, moment, err := b.from.Split(text)
	if err != nil {
		return nil, err
	}
	kind, _ := sources.KindAt(repo)
	ref, _ := sources.Parse(repo, a.Now())
	if kind.Has(sources.Files | sources.Pipe | sources.DataDir) {
		ref = sources.Ref{Location: repo}
	}
	ref.Moment = moment
	signing, err := b.from.Signing()
	if signing.Trusting() && kind.Has(sources.Pipe|sources.DataDir) {
		return nil, cli.Usagef("--trust requires a signed backup, and %s has no manifest", text)
	}
	return &sources.Source{Ref: ref, Kind: cmp.Or(kind, sources.Backup), Text: text, Path: ref.Location}, err
}

func (b foreignBackups) Open(ctx context.Context, _ *app.App, s *sources.Source, opts repository.OpenOptions) (*repository.Opened, error) {
	return b.from.Open(ctx, s.Named(s.Backup).String(), opts)
}

func (b foreignBackups) ReadSigning(*app.App) (repository.Signing, error) { return b.from.Signing() }

// SplitMoment splits a SOURCE that ends with a moment. For any other SOURCE, moment is not set.
//
// Deprecated: It is a detail of the commands, which commands.Main runs.
func SplitMoment(source string, now time.Time) (repo string, moment repository.Moment, err error) {
	ref, err := sources.Parse(source, now)
	if _, missing := os.Stat(source); missing == nil || (err == nil && !ref.Moment.IsSet()) {
		return source, moment, nil
	}
	repo, _ = filepath.Split(source)
	return repo, ref.Moment, err
}

// RefuseMoment returns a usage error if source is a moment, which would otherwise be taken for a path.
//
// Deprecated: It is a detail of the commands, which commands.Main runs.
func RefuseMoment(a *app.App, source string) error { return sources.Refuse(a, source, sources.Targets) }

// Judged gives an error about a database file its exit code.
//
// Deprecated: It is a detail of the commands, which commands.Main runs.
func Judged(err error) error { return sources.Judged(err) }

// Verdict returns an error if a file is damaged or its integrity is unknown.
//
// Deprecated: It is a detail of the commands, which commands.Main runs.
func Verdict(s *dbfile.FileStatus) error { return sources.Verdict(s) }

// NoteLog notes that the database of a data directory lacks writes that only the WAL holds.
//
// Deprecated: It is a detail of the commands, which commands.Main runs.
func NoteLog(ctx context.Context, a *app.App, f *dbfile.File) { sources.NoteLog(ctx, a, f) }

// AccessFlags returns the given flags that another command needs to open the same repository.
//
// Deprecated: It is a detail of the commands, which commands.Main runs.
func AccessFlags(fs *pflag.FlagSet) []string { return sources.AccessFlags(fs) }

// OwnFlags returns the typed flags with which a hint repeats cmd.
//
// Deprecated: It is a detail of the commands, which commands.Main runs.
func OwnFlags(cmd *cobra.Command) []string { return sources.OwnFlags(cmd) }

// PlanStep holds the commands for one member.
//
// Deprecated: It is a detail of the commands, which commands.Main runs.
type PlanStep restore.PlanStep

// PlanOfFile returns the plan that restores all voters of a snapshot file, and a function that prints it.
//
// Deprecated: It is a detail of the commands, which commands.Main runs.
func PlanOfFile(ctx context.Context, a *app.App, path, dataDir, walDir string) (plan []PlanStep, script func(io.Writer), err error) {
	steps, script, err := restore.PlanOfFile(ctx, a, path, dataDir, walDir)
	for _, step := range steps {
		plan = append(plan, PlanStep(step))
	}
	return plan, script, err
}
