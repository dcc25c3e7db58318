package dbfile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	etcdwal "go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// ParseTarget parses the version to which a data directory is migrated. Its
// errors have the same text as those of upstream.
func ParseTarget(text string) (*semver.Version, error) {
	if strings.Count(text, ".") != 1 {
		return nil, fmt.Errorf(`wrong target version format, expected "X.Y", got %q`, text)
	}
	v, err := semver.NewVersion(text + ".0")
	if err != nil {
		return nil, fmt.Errorf("failed to parse target version: %w", err)
	}
	if v.LessThan(version.V3_5) {
		return nil, fmt.Errorf(`target version %q not supported. Minimal "3.5"`, minor(v))
	}
	return v, nil
}

func minor(v *semver.Version) string { return fmt.Sprintf("%d.%d", v.Major, v.Minor) }

// MigrateOptions describes a migration.
type MigrateOptions struct {
	DataDir string
	WALDir  string // "" selects member/wal in DataDir
	Target  *semver.Version
	// Bootable ensures that the target version can start with the result. It also
	// lowers the cluster version, and refuses a log that would raise it again.
	// Upstream's migrate does neither.
	Bootable bool
	Force    bool          // set the version even if the migration fails
	Wait     time.Duration // how long to wait for a running etcd to end; 0 has no limit
	Log      *zap.Logger   // nil disables logging
}

// Migrated describes a completed migration.
type Migrated struct {
	From, To string
	Cluster  string // the cluster version before the migration, "" if it was not changed
	Forced   error  // the error that Force has ignored, nil if there was none
}

// Migrate changes the storage version of a data directory, so another version
// of etcd can start with it. It returns an error if etcd uses the directory.
func Migrate(ctx context.Context, opts MigrateOptions) (*Migrated, error) {
	if opts.Log == nil {
		opts.Log = zap.NewNop()
	}
	path := PathIn(opts.DataDir)
	if _, err := os.Stat(path); err != nil {
		return nil, err
	}
	if _, err := checkBeforeWriting(ctx, opts.DataDir, opts.Wait); err != nil {
		return nil, err
	}
	if opts.WALDir == "" {
		opts.WALDir = datadir.At(opts.DataDir).WAL("")
	}
	if err := refusePipes(opts.WALDir); err != nil {
		return nil, err
	}
	if opts.Bootable && !opts.Force {
		if err := refuseNewerLog(ctx, opts); err != nil {
			return nil, err
		}
	}
	m := &Migrated{To: minor(opts.Target)}
	p, err := openPrivate(opts.DataDir)
	if err != nil {
		return nil, err
	}
	err = p.update(opts.Wait, opts.Log, func(be backend.Backend) error { return m.changeVersion(be, opts) })
	if err = errors.Join(err, p.close()); err != nil {
		return nil, err
	}
	return m, nil
}

func (m *Migrated) changeVersion(be backend.Backend, opts MigrateOptions) (err error) {
	log := opts.Log
	current, err := schema.DetectSchemaVersion(log, be.ReadTx())
	if err != nil {
		log.Error("failed to detect storage version. Please make sure you are using data dir from etcd v3.5 and older")
		return hint.With(err, "this command needs a data directory on which etcd 3.5 or later has run")
	}
	m.From = minor(&current)
	if opts.Bootable {
		defer func() {
			if err == nil {
				m.lowerCluster(be, opts)
			}
		}()
	}
	if current == *opts.Target {
		log.Info("storage version up-to-date", zap.String("storage-version", m.From))
		return nil
	}
	newest, err := walVersion(opts)
	if err != nil {
		log.Error("Failed to finalize config", zap.Error(err))
		return err
	}
	tx := be.BatchTx()
	if err := schema.Migrate(log, tx, newest, *opts.Target); err != nil {
		if !opts.Force {
			return err
		}
		log.Info("normal migrate failed, trying with force", zap.Error(err))
		m.Forced = err
		forceVersion(tx, opts)
	}
	be.ForceCommit()
	return nil
}

// lowerCluster lowers the cluster version to the target, because etcd panics on
// a newer one. The members raise it again after they have started.
func (m *Migrated) lowerCluster(be backend.Backend, opts MigrateOptions) {
	members := schema.NewMembershipBackend(opts.Log, be)
	members.MustCreateBackendBuckets()
	if v := members.ClusterVersionFromBackend(); v != nil && opts.Target.LessThan(*v) {
		m.Cluster = minor(v)
		members.MustSaveClusterVersionToBackend(opts.Target)
		be.ForceCommit()
	}
}

// refuseNewerLog returns an error if an entry of the log sets a cluster version
// above the target. The target version panics when it reads such an entry, even
// if the entry was applied long ago.
func refuseNewerLog(ctx context.Context, opts MigrateOptions) error {
	l, err := readLog(ctx, opts.WALDir)
	if err != nil {
		return hint.With(err, "if the write-ahead log is in a separate directory, set it with --wal-dir")
	}
	if l.Damage != "" {
		return errors.New(l.Damage)
	}
	walDir := opts.WALDir
	if walDir == datadir.At(opts.DataDir).WAL("") {
		walDir = ""
	}
	return l.Entries(ctx, max(l.SnapshotIndex, l.begins-1), func(e *raftpb.Entry) error {
		v, err := clusterVersionOf(e)
		if err != nil || v == nil || !opts.Target.LessThan(*v) {
			return err
		}
		return hint.With(fmt.Errorf("the write-ahead log sets the cluster version to %s (entry %d), and etcd %s would panic on it", minor(v), e.GetIndex(), minor(opts.Target)),
			"restore the data directory to a new one, which has a new WAL, and migrate that one:\n  %s%s",
			RestoreCommand(opts.DataDir, walDir),
			hint.Command("etcdkit", "migrate", "--data-dir", "NEW", "--target-version", minor(opts.Target)))
	})
}

// forceVersion sets the storage version, and changes nothing else.
func forceVersion(tx backend.BatchTx, opts MigrateOptions) {
	tx.LockOutsideApply()
	defer tx.Unlock()
	if opts.Target.LessThan(version.V3_6) { // older versions store no storage version
		schema.UnsafeClearStorageVersion(tx)
		opts.Log.Warn("forcefully cleared storage version")
		return
	}
	schema.UnsafeSetStorageVersion(tx, opts.Target)
	opts.Log.Warn("forcefully set storage version", zap.String("storage-version", minor(opts.Target)))
}

// walVersion returns the version of etcd that the entries of the log require.
func walVersion(opts MigrateOptions) (v etcdwal.Version, err error) {
	dir := opts.WALDir
	snaps, err := etcdwal.ValidSnapshotEntries(opts.Log, dir)
	if err != nil {
		return nil, fmt.Errorf("failed to get the lastest snapshot: %w", err)
	}
	last := &walpb.Snapshot{}
	if len(snaps) > 0 {
		last = snaps[len(snaps)-1]
	}
	w, err := etcdwal.OpenForRead(opts.Log, dir, last)
	if err != nil {
		return nil, fmt.Errorf("failed to open wal: %w", err)
	}
	defer func() { _ = w.Close() }() // ignore the error that Close returns because the log was only read
	v, err = etcdwal.ReadWALVersion(w)
	if err != nil {
		return nil, fmt.Errorf("failed to read wal: %w", err)
	}
	return v, nil
}

// refusePipes returns an error if a segment is not a regular file. etcd's
// packages open the segments by their paths, and would wait forever at a pipe.
func refusePipes(dir string) error {
	names, _ := wal.Files(dir) // the caller reads the log next, and returns the error
	for _, name := range names {
		f, err := regular.Open(name)
		if errors.Is(err, regular.ErrNotRegular) {
			return err
		}
		if err == nil {
			_ = f.Close() // nothing was written
		}
	}
	return nil
}
