package sources

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/keyspace/usage"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// DatabaseSize is the size of a database file. What is unknown is 0.
type DatabaseSize struct {
	Bytes      int64 `json:"bytes"`
	InUseBytes int64 `json:"inUseBytes"`
	QuotaBytes int64 `json:"quotaBytes"`
}

// Measure returns which keys fill a SOURCE, or the live cluster if source is "".
func (d *Database) Measure(ctx context.Context, source string, o usage.Options) (u *usage.Usage, size DatabaseSize, err error) {
	d.App.SaveMemory()
	if source == "" {
		u, size, err = d.measureCluster(ctx, o)
	} else {
		err = d.With(ctx, source, func(f *dbfile.File, update progress.Func) (err error) {
			size.Bytes = f.Size
			keys := f.Keyspace(update)
			u, err = usage.Measure(ctx, keys, o)
			if err != nil {
				return fmt.Errorf("%s: %w", f.Path, err)
			}
			if o.Leases {
				leases, err := keys.DB.LeaseTTLs(ctx)
				d.setLeases(u, len(leases), err)
			}
			return nil
		})
	}
	if err := cmp.Or(err, context.Cause(ctx)); err != nil { // setLeases does not report a signal
		return nil, size, err
	}
	if u.Incomplete != "" {
		d.App.Warn("Kubernetes may have more prefixes: %s", u.Incomplete)
	}
	if u.First != u.Last {
		d.App.Note("the cluster was compacted while it was read, so the sizes belong to revisions %d to %d", u.First, u.Last)
	}
	return u, size, nil
}

// ReadRevisions are the revisions of a live cluster that were read. They differ if it was
// compacted meanwhile.
type ReadRevisions struct {
	First int64 `json:"firstRevision,omitempty"` // of a live cluster; the two revisions differ if it was compacted meanwhile
	Last  int64 `json:"lastRevision,omitempty"`
}

func (d *Database) measureCluster(ctx context.Context, o usage.Options) (u *usage.Usage, size DatabaseSize, err error) {
	keys, err := d.OpenKeys(ctx, d.App, "")
	if err != nil {
		return nil, size, err
	}
	defer func() { err = errors.Join(err, keys.Close()) }()
	size, err = sizeOf(ctx, d.App, keys.Live.Client)
	if err != nil {
		return nil, size, err
	}
	update, done := Meter(d.App, "reading "+keys.Name)
	defer done()
	read := int64(0)
	keys.Live.Throttle = func(_ context.Context, bytes int) error {
		read += int64(bytes)
		update(read, max(read, size.InUseBytes))
		return nil
	}
	u, err = usage.MeasureLive(ctx, keys.Live, o)
	if err == nil && o.Leases {
		count, err := countLeases(ctx, d.App, keys.Live.Client)
		d.setLeases(u, count, err)
	}
	return u, size, err
}

func countLeases(ctx context.Context, a *app.App, client *clientv3.Client) (int, error) {
	ctx, cancel := a.Timeout(ctx)
	defer cancel()
	list, err := client.Leases(ctx)
	if err != nil {
		return 0, err
	}
	return len(list.Leases), nil
}

// setLeases adds the number of leases to a result. The sizes of the keys are useful without it, so a failure is only a note.
func (d *Database) setLeases(u *usage.Usage, count int, err error) {
	if err != nil {
		d.App.Note("the leases were not counted: %s", output.Printable(err.Error()))
		return
	}
	u.Leases = &count
}

// sizeOf returns the size of the largest database of the members behind the endpoints,
// and their smallest quota.
func sizeOf(ctx context.Context, a *app.App, client *clientv3.Client) (size DatabaseSize, err error) {
	ctx, cancel := a.Timeout(ctx)
	defer cancel()
	answered := false
	for _, endpoint := range client.Endpoints() {
		status, statusErr := client.Status(ctx, endpoint)
		if statusErr != nil {
			err = errors.Join(err, statusErr)
			continue
		}
		answered = true
		if status.DbSize > size.Bytes {
			size.Bytes, size.InUseBytes = status.DbSize, status.DbSizeInUse
		}
		if q := status.DbSizeQuota; q > 0 && (size.QuotaBytes == 0 || q < size.QuotaBytes) {
			size.QuotaBytes = q
		}
	}
	if answered {
		err = nil // the members have the same keys
	}
	return size, err
}
