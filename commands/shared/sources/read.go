package sources

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// Help explains SOURCE to the user.
const Help = `SOURCE is a snapshot or database file, a data directory (its member may be
running), a backup (REPO/NAME or REPO/latest), or a repository for its newest
state: the end of its change log, or else its latest backup. REPO/@MOMENT is an
earlier state: MOMENT is a revision, a time such as 2026-01-31T12:00:00Z, 5m for
5 minutes ago, or end. Without a change log, a command that only reads takes the
last backup before that time.
For the default repository, write only latest, the ID of a backup, or @MOMENT.`

// Flags are the flags of commands that read a SOURCE: a snapshot or database
// file, a data directory, or a backup.
type Flags struct {
	RepoFlags
	Scratch string
	Wait    time.Duration

	Consistency string // of reads from the live cluster

	Revision int64 // that the command reads, 0 for the newest one
	// Pinned is REPO/@REVISION after a moment was opened. Hints use it, because 5m or end would select another state later.
	Pinned    string
	Replayed  *repository.Opened // the last backup from which a moment was rebuilt; it is closed
	IgnoreLog bool               // a repository means its latest backup

	withFiles *repository.Opened // the last opened backup, if it has files that were not searched yet; it is closed
	rescued   *rescue.Rescued    // replaces the SOURCE, see ShowIntact
}

// Bind defines the flags.
func (f *Flags) Bind(cmd *cobra.Command) {
	f.onlyReads = true
	f.BindS3(cmd, "")
	f.BindTrust()
	f.BindIdentity()
	f.BindScratch(cmd)
}

// BindScratch defines the flag for temporary copies.
func (f *Flags) BindScratch(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.Scratch, "scratch", "", "directory for a temporary copy of the database (default the system's temporary directory)")
}

// BindTimeout defines the flag for the time that database may take to open a file that
// changes.
func (f *Flags) BindTimeout(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&f.Wait, "timeout", 10*time.Second, "time to wait for a file that a running etcd uses; 0 to wait forever")
}

// BindConsistency defines the flag of commands that can also read the live cluster.
func (f *Flags) BindConsistency(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.Consistency, "consistency", "l", "l for linearizable reads of the live cluster; s for serializable reads, which need no quorum and may be outdated")
}

// ReadOptions selects the backup that a restore would select, so that the user inspects what would be restored. Reading
// harms nothing, so a backup without quorum is accepted if there is no other.
func ReadOptions() repository.OpenOptions {
	return repository.OpenOptions{AnyTrailer: true, ElseAnyQuorum: true}
}

// Decode writes a backup without its compression and encryption to a temporary file.
func (f *Flags) Decode(ctx context.Context, a *app.App, source *Source) (file *scratch.File, err error) {
	backup, err := f.Open(ctx, a, source, ReadOptions())
	if err != nil {
		return nil, repository.AdviseCluster(err, source.Text)
	}
	defer func() { err = errors.Join(err, backup.Close()) }()
	return f.decodeOpened(ctx, a, source, backup)
}

// decodeOpened is decode for a backup that is open.
func (f *Flags) decodeOpened(ctx context.Context, a *app.App, source *Source, backup *repository.Opened) (file *scratch.File, err error) {
	for _, note := range backup.Notes {
		a.Note("%s", note)
	}
	if omitted := backup.Omitted(ctx); omitted != nil {
		f.warnLaterChanges(a, source, backup, omitted)
	}
	if err := freespace.Require(ctx, f.Scratch, backup.Size, "--scratch"); err != nil {
		return nil, fmt.Errorf("decode backup %s: %w", backup.Name, err)
	}
	file, err = scratch.NewFile(ctx, f.Scratch, "etcdkit-backup-")
	if err == nil {
		_, err = io.Copy(file, backup)
	}
	if err != nil && file != nil {
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		return nil, fmt.Errorf("decode backup %s: %w", backup.Name, err)
	}
	return file, nil
}

// OpenDatabase opens the database of a SOURCE. taken is when its data was current. For a
// file without a manifest, that is the time of its last change.
func (f *Flags) OpenDatabase(ctx context.Context, a *app.App, source *Source) (db *dbfile.File, taken time.Time, err error) {
	if f.rescued != nil {
		return f.openRescued(ctx, source.Text)
	}
	if !source.IsReadInPlace() {
		return f.openStored(ctx, a, source)
	}
	db, err = dbfile.OpenInUse(ctx, source.Path, f.Scratch, f.Wait)
	if err != nil {
		return nil, taken, err
	}
	if info, err := os.Stat(db.Path); err == nil {
		taken = info.ModTime()
	}
	return db, taken, nil
}

// Keyspace is the keyspace of a SOURCE or of the live cluster.
type Keyspace struct {
	keyspace.Source
	From  *Source
	Name  string
	Live  *keyspace.Cluster // nil for a SOURCE
	File  *dbfile.File      // nil for the live cluster
	Taken time.Time         // when the data was current
	Close func() error
}

// OpenKeys opens the keyspace of a SOURCE, or that of the live cluster if text is "". The
// caller closes it.
func (f *Flags) OpenKeys(ctx context.Context, a *app.App, text string) (*Keyspace, error) {
	source, err := f.Resolve(ctx, a, text, Databases|Live)
	if err != nil {
		return nil, err
	}
	return f.KeysOf(ctx, a, source)
}

// KeysOf is OpenKeys for a resolved source.
func (f *Flags) KeysOf(ctx context.Context, a *app.App, source *Source) (*Keyspace, error) {
	if !slices.Contains([]string{"", "l", "s"}, f.Consistency) {
		return nil, cli.Usagef("invalid --consistency %q: want l (linearizable) or s (serializable)", f.Consistency)
	}
	if source.Kind == Live {
		client, err := a.Client(ctx)
		if err != nil {
			return nil, err
		}
		keys := LiveKeys(ctx, a, client)
		keys.Live.Serializable = f.Consistency == "s"
		if keys.Live.Serializable {
			a.Warn("the result may be outdated: with --consistency s, a member answers without asking the others")
		}
		return keys, nil
	}
	db, taken, err := f.OpenDatabase(ctx, a, source)
	if err != nil {
		return nil, err
	}
	return &Keyspace{Source: db.Keyspace(progress.Discard), From: source, File: db, Name: source.Text, Taken: taken, Close: db.Close}, nil
}

// SavedBy returns the context that the manifest of the last opened source names, or "".
func (f *Flags) SavedBy(k *Keyspace) string {
	if k.From == nil || k.From.Kind != File || f.savedBy != "" {
		return f.savedBy
	}
	if m, err := repository.ManifestOf(k.From.Path); err == nil && m != nil { // the file was read in place
		return m.Writer.Context
	}
	return ""
}

// LiveKeys returns the keys of a running cluster. Closing them closes the client.
func LiveKeys(ctx context.Context, a *app.App, client *clientv3.Client) *Keyspace {
	live := &keyspace.Cluster{Client: client, Timeout: a.Global.CommandTimeout, Stall: WatchStall, Likely: a.OwnNode(ctx).KeyPrefixes}
	return &Keyspace{Source: live, From: &Source{Kind: Live}, Live: live, Name: strings.Join(client.Endpoints(), ","), Taken: a.Now(), Close: client.Close}
}

// WatchStall bounds how long a watch of the history may send nothing.
const WatchStall = 30 * time.Second
