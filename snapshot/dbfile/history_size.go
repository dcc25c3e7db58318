package dbfile

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/keyspace/usage"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output/progress"
)

// largeFile is the size from which the content of a defragmented database is worth a second read.
const largeFile = 256 << 20

// measureHistory sets what a defragmentation cannot free. It reads the whole database only if the member is out of space, or
// the file is large.
func (d *Defragmented) measureHistory(ctx context.Context, wait time.Duration) (err error) {
	f, err := Open(ctx, d.DataDir, wait)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	keys := f.Keyspace(progress.Discard)
	state, err := keys.DB.State(ctx)
	if err != nil {
		return err
	}
	d.NoSpace = slices.ContainsFunc(state.Alarms, func(a mvccdb.Alarm) bool { return a.Type == "NOSPACE" })
	if !d.NoSpace && d.After < largeFile {
		return nil
	}
	u, err := usage.Measure(ctx, keys, usage.Options{})
	if err == nil && u.Total.HistoryBytes > u.Total.Bytes {
		d.History = u.Total.HistoryBytes
	}
	return err
}
