package sources

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/utl"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/codec"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/progress"
	"github.com/etcdkit/etcdkit/internal/rescue"
	"github.com/etcdkit/etcdkit/internal/scratch"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// Help explains SOURCE to the user.
const Help = `SOURCE is a snapshot or database file, a data directory (its member may be
running), a backup (REPO/NAME or REPO/latest), or a repository for its newest
state: the end of its change log, or else its latest backup. If the
repository has a change log, REPO/@MOMENT is any earlier state: MOMENT is a
revision, a time such as 2026-01-31T12:00:00Z, 5m for 5 minutes ago, or end.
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

	rescued *rescue.Rescued // replaces the SOURCE, see ShowIntact
}

// Bind defines the flags.
func (f *Flags) Bind(cmd *cobra.Command) {
	f.onlyReads = true
	f.BindS3(cmd, "")
	f.BindTrust()
	f.BindIdentity()
	cmd.Flags().StringVar(&f.Scratch, "scratch", "", "folder for a temporary copy of the database (default the system's temporary folder)")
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

// Kind says what a SOURCE is.
type Kind int

// The kinds of a SOURCE.
const (
	File    Kind = iota // a snapshot or database file that is neither compressed nor encrypted
	DataDir             // a data directory
	Backup              // a backup in a repository, or an encoded one in a file
)

// KindOf finds out what a SOURCE is. A file counts as a backup if its signature must be
// checked.
func (f *Flags) KindOf(source string) (Kind, error) {
	f.disinherit(source)
	info, err := os.Stat(source)
	switch {
	case err == nil && info.IsDir() && !isRepositoryDir(source):
		if len(f.trust) > 0 {
			return 0, cli.Usagef("--trust applies only to backups: %s has no manifest to verify", source)
		}
		return DataDir, nil
	case err == nil && !info.IsDir() && !IsEncoded(source) && len(f.trust) == 0:
		return File, nil
	case err != nil && !IsRepository(source) && !strings.Contains(source, "://"):
		if _, parentErr := os.Stat(filepath.Dir(source)); parentErr != nil || !isRepositoryDir(filepath.Dir(source)) {
			return 0, err
		}
	}
	return Backup, nil
}

// isRepositoryDir reports whether a folder holds backups and not a member.
func isRepositoryDir(dir string) bool {
	for _, below := range []string{"member", "snap"} {
		if _, err := os.Stat(filepath.Join(dir, below)); err == nil {
			return false
		}
	}
	folders, _ := regular.WithEnding(dir, "") // one that cannot be read holds none
	for _, folder := range append(folders, dir) {
		if manifests, _ := regular.WithEnding(folder, ".json"); len(manifests) > 0 {
			return true
		}
	}
	return false
}

// IsEncoded reports whether a file is a snapshot that was compressed or
// encrypted. An unreadable file counts as not encoded; reading it reports the error.
func IsEncoded(name string) bool {
	file, err := regular.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()
	return codec.IsEncoded(file)
}

// ReadOptions selects the backup that a restore would select, so that the user inspects what would be restored. Reading
// harms nothing, so a backup without quorum is accepted if there is no other.
func ReadOptions(moment repository.Moment) repository.OpenOptions {
	return repository.OpenOptions{AnyTrailer: true, ElseAnyQuorum: true, Moment: moment}
}

// Decode writes a backup without its compression and encryption to a temporary file.
// taken is when the backup was taken, or zero.
func (f *Flags) Decode(ctx context.Context, a *app.App, source string) (file *scratch.File, name string, taken time.Time, err error) {
	backup, err := f.OpenSource(ctx, a, source, ReadOptions(repository.Moment{}))
	if err != nil {
		return nil, "", taken, repository.AdviseCluster(err, source)
	}
	defer func() { err = errors.Join(err, backup.Close()) }()
	return f.decodeOpened(ctx, a, source, backup)
}

// decodeOpened is decode for a backup that is open.
func (f *Flags) decodeOpened(ctx context.Context, a *app.App, source string, backup *repository.Opened) (file *scratch.File, name string, taken time.Time, err error) {
	for _, note := range backup.Notes {
		a.Note("%s", note)
	}
	if omitted := backup.Omitted(ctx); omitted != nil {
		f.warnLaterChanges(a, source, backup, omitted)
	}
	if backup.Manifest != nil {
		taken = backup.Manifest.CreatedAt
	}
	if err := freespace.Require(f.Scratch, backup.Size, "--scratch"); err != nil {
		return nil, "", taken, fmt.Errorf("decode backup %s: %w", backup.Name, err)
	}
	file, err = scratch.NewFile(f.Scratch, "etcdkit-backup-")
	if err == nil {
		_, err = io.Copy(file, backup)
	}
	if err != nil && file != nil {
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		return nil, "", taken, fmt.Errorf("decode backup %s: %w", backup.Name, err)
	}
	return file, backup.Name, taken, nil
}

// OpenDatabase opens the database of a SOURCE. taken is when its data was current. For a
// file without a manifest, that is the time of its last change.
func (f *Flags) OpenDatabase(ctx context.Context, a *app.App, source string) (db *dbfile.File, taken time.Time, err error) {
	if f.rescued != nil {
		return f.openRescued(ctx, source)
	}
	source, err = f.Qualify(a, source)
	if err != nil {
		return nil, taken, err
	}
	repo, moment, err := utl.SplitMoment(source, a.Now())
	if err != nil {
		return nil, taken, err
	}
	if moment.IsSet() {
		db, taken, err = f.openMoment(ctx, a, repo, moment)
		return db, taken, repository.AdviseCluster(err, source)
	}
	kind, err := f.KindOf(source)
	if err != nil {
		return nil, taken, err
	}
	if kind == Backup {
		return f.openStored(ctx, a, source)
	}
	db, err = dbfile.OpenInUse(ctx, source, f.Scratch, f.Wait)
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
	Name  string
	Live  *keyspace.Cluster // nil for a SOURCE
	File  *dbfile.File      // nil for the live cluster
	Taken time.Time         // when the data was current
	Close func() error
}

// OpenKeys opens the keyspace of a SOURCE, or that of the live cluster if source is "". The
// caller closes it.
func (f *Flags) OpenKeys(ctx context.Context, a *app.App, source string, update progress.Func) (*Keyspace, error) {
	if !slices.Contains([]string{"", "l", "s"}, f.Consistency) {
		return nil, cli.Usagef("invalid --consistency %q: want l (linearizable) or s (serializable)", f.Consistency)
	}
	if source == "" {
		client, err := a.Client(ctx)
		if err != nil {
			return nil, err
		}
		keys := LiveKeys(a, client)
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
	return &Keyspace{Source: db.Keyspace(update), File: db, Name: source, Taken: taken, Close: db.Close}, nil
}

// LiveKeys returns the keys of a running cluster. Closing them closes the client.
func LiveKeys(a *app.App, client *clientv3.Client) *Keyspace {
	live := &keyspace.Cluster{Client: client, Timeout: a.Global.CommandTimeout, Stall: WatchStall}
	return &Keyspace{Source: live, Live: live, Name: strings.Join(client.Endpoints(), ","), Taken: a.Now(), Close: client.Close}
}

// WatchStall bounds how long a watch of the history may send nothing.
const WatchStall = 30 * time.Second
