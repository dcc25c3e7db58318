// Package leased finds the keys with a lease in the source of a restore.
//
// A restored lease gets its full time to live again. Until that ends, a lock or a leader key names its holder at
// the time of the backup, although another holder may have taken over since.
package leased

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

const maxExamples = 3

// Keys describes the keys that have a lease.
type Keys struct {
	count    int
	examples [maxExamples]string
}

// Find counts the keys with a lease, except etcdkit's own. It ignores the data of Kubernetes, whose locks use no leases of etcd.
func Find(ctx context.Context, file *keyspace.File) (found Keys, err error) {
	state, err := file.DB.State(ctx)
	if err != nil || state.Leases == 0 {
		return found, err
	}
	prefixes, _, err := file.Kubernetes(ctx)
	if err != nil || len(prefixes) > 0 {
		return found, err
	}
	_, err = file.Each(ctx, keyspace.Range{KeysOnly: true}, func(r *keyspace.Record) error {
		if r.Lease == 0 || bytes.HasPrefix(r.Key, []byte(keyspace.OwnPrefix)) {
			return nil
		}
		if found.count < maxExamples {
			found.examples[found.count] = output.Printable(kube.ShownKey(r.Key))
		}
		found.count++
		return nil
	})
	return found, err
}

// Warning returns what to know before a restore of the keys, or "" if there are none. subject names what contains them.
func (k Keys) Warning(subject string) string {
	if k.count == 0 {
		return ""
	}
	names := strings.Join(k.examples[:min(k.count, maxExamples)], ", ")
	if k.count > maxExamples {
		names += ", ..."
	}
	return fmt.Sprintf("%s has %s with a lease (%s), so the restore can return locks to former holders whose data is out of date\n"+
		"first stop or pause the programs that own these keys, and resume them after the keys have expired, beginning with the most recent leader; "+
		"stop Patroni, because the restore undoes its pause", subject, output.Count(k.count, "key"), names)
}
