package verify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// bootTimeout is how long the server of a drill may take to start.
const bootTimeout = 10 * time.Minute

// drills are the temporary folders of drills. The folder of a killed drill contains
// restored data.
func drills() scratch.Kind { return scratch.Kind{Prefix: "etcdkit-drill-", Marker: "in-use"} }

// RemoveKilledDrills deletes the data that killed drills of this user have left in a directory. The next verification
// there reports what cannot be deleted.
func RemoveKilledDrills(directory string) { _, _ = drills().Sweep(directory) }

// drill restores the decoded snapshot, boots an etcd server from it and compares the served
// data with the file. The times of the steps add up to the recovery time.
func (v verifier) drill(ctx context.Context, from *stream.Copy, opts Options) (err error) {
	folder, err := drills().New(opts.Scratch)
	if err != nil {
		return fmt.Errorf("create a directory for the drill: %w", err)
	}
	defer func() { err = errors.Join(folder.Dir().Named(err), folder.Remove()) }()
	dir := folder.Through()
	start := opts.Now()
	into := restore.Throwaway(dir)
	into.Now, into.Progress = opts.Now, opts.Progress
	restored, err := restore.Run(ctx, restore.Source{Name: v.Name, Reader: io.NewSectionReader(from.File, 0, from.Size), Size: from.Size}, into)
	switch {
	case ctx.Err() != nil:
		return errors.Join(err, context.Cause(ctx))
	case isBackupFault(err):
		v.add("restore", repository.ResultBad, err.Error(), opts.Now().Sub(start))
		return nil
	case err != nil:
		return fmt.Errorf("restore %s for the drill: %w", v.Name, freespace.SuggestFlag(err, "--scratch"))
	}
	v.add("restore", repository.ResultOK, "to a temporary data directory", opts.Now().Sub(start))
	if reason := whyTooNew(restored.Report.State); reason != "" {
		v.add("boot", repository.ResultSkipped, reason, 0)
		return nil
	}

	start = opts.Now()
	bootCtx, cancel := context.WithTimeout(ctx, bootTimeout)
	defer cancel()
	cluster, err := embedded.Start(bootCtx, embedded.Options{Dir: dir, Listeners: embedded.NoListeners})
	if ctx.Err() != nil {
		return errors.Join(err, context.Cause(ctx))
	}
	if err != nil {
		return fmt.Errorf("boot etcd from %s: %w", v.Name, err) // memory or time may be lacking, so the backup is not to blame
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	v.add("boot", repository.ResultOK, "etcd "+version.Version+" started from it", opts.Now().Sub(start))
	return v.compare(ctx, cluster.Members[0], opts)
}

// compare compares the data that a booted member serves with the data in the file.
func (v verifier) compare(ctx context.Context, m *embedded.Member, opts Options) error {
	start := opts.Now()
	state, err := m.StateAt(ctx, v.Revision)
	took := opts.Now().Sub(start)
	switch {
	case errors.Is(err, mvcc.ErrFutureRev), errors.Is(err, mvcc.ErrCompacted):
		v.add("serve", repository.ResultBad, fmt.Sprintf("etcd cannot serve revision %d: %v", v.Revision, err), took)
	case err != nil:
		return fmt.Errorf("read the data that etcd serves from %s: %w", v.Name, err)
	case state.Keys != *v.Keys:
		v.add("serve", repository.ResultBad, fmt.Sprintf("etcd serves %s, but the file has %d", output.Count(int(state.Keys), "key"), *v.Keys), took)
	case state.Hash != *v.HashKV || state.CompactRevision != *v.CompactRevision:
		v.add("serve", repository.ResultBad, fmt.Sprintf("etcd serves data with the hash %d (%s), but the file has the hash %d (%s)",
			state.Hash, compactedAt(state.CompactRevision), *v.HashKV, compactedAt(*v.CompactRevision)), took)
	default:
		v.Level = repository.LevelRestored
		v.add("serve", repository.ResultOK, fmt.Sprintf("%s at revision %d, same hash", output.Count(int(state.Keys), "key"), v.Revision), took)
	}
	return nil
}

// compactedAt says at which revision a database was compacted.
func compactedAt(revision int64) string {
	if revision == mvccdb.NeverCompacted {
		return "never compacted"
	}
	return fmt.Sprintf("compacted at revision %d", revision)
}
