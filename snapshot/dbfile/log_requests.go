package dbfile

import (
	"context"
	"errors"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/keyspace"
)

// KeyRequests returns all requests for a key in the write-ahead log of a data directory,
// oldest first. The log may contain older ones than the database. A snapshot has no log.
// An empty walDir selects the log inside the data directory. If the log is damaged, the
// error comes with the requests that can be read.
func (f *File) KeyRequests(ctx context.Context, walDir string, key []byte) (found []keyspace.Request, err error) {
	if f.DataDir == "" {
		return nil, nil
	}
	l, err := wal.Read(ctx, partsOf(f.DataDir).WAL(walDir))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	err = l.EachWrite(ctx, func(e *wal.Entry, w wal.Write) {
		if w.Covers(key) {
			found = append(found, keyspace.Request{Index: e.Index, Key: key, Value: w.Put.GetValue(), Deleted: w.Put == nil, Expected: max(w.Expected, 0)})
		}
	})
	if err == nil && len(l.Faults) > 0 {
		err = l.Faults[0]
	}
	return found, err
}
