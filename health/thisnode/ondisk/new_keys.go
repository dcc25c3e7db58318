package ondisk

import (
	"context"
	"errors"
	"os"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// mostNewBytes is far more than the database of a new control plane has. A larger one is not read.
const mostNewBytes = 64 << 20

// HasOnlyNewKeys is peerports.HasOnlyNewKeys for the data directory of this node.
func (f Files) HasOnlyNewKeys(ctx context.Context) (isNew bool) {
	info, err := os.Stat(f.data().Database())
	if err != nil || info.Size() > mostNewBytes {
		return false
	}
	f.data().ReadDatabase(func(damaged *mvccdb.DamagedFile) {
		if len(damaged.Trees) == 0 {
			return
		}
		pattern, count := peerports.NewKeys(), 0
		_, err := (&keyspace.File{DB: damaged.Trees[0]}).Each(ctx, keyspace.Range{KeysOnly: true}, func(r *keyspace.Record) error {
			count++
			if !pattern.Match(r.Key) {
				return errors.New("a new control plane does not write that key")
			}
			return nil
		})
		isNew = err == nil && 0 < count && count <= peerports.MostNewKeys
	})
	return isNew
}
