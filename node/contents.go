package node

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
	"github.com/etcdkit/etcdkit/snapshot/restore/leased"
)

// Contents is what the checks before a restore know about its source.
type Contents struct {
	ClusterID string   // "" if the source does not say
	Bytes     int64    // of its database
	BootsIn   []string // the minor versions of etcd that can start with it, the oldest first

	// NodeFiles reads the files that were saved with the source, and WriteFiles is the command that extracts them to FOLDER.
	NodeFiles  func(context.Context) ([]bundle.File, error)
	WriteFiles []string

	oldest     []mvccdb.Origin
	secrets    []apiserver.Sample
	apiServers []string
	leased     leased.Keys
	own        *ownHistory // see historyOf
}

// ReadKeys completes the contents from the keys of the source. prefix is that of its objects of Kubernetes, or "".
func (m *Machine) ReadKeys(ctx context.Context, c *Contents, keys *keyspace.File, prefix string) (err error) {
	c.oldest, _, err = oldestIn(ctx, keys.DB)
	if err != nil {
		return err
	}
	c.apiServers, err = apiServersIn(ctx, keys, m.keyPrefix(prefix))
	if err != nil {
		return err
	}
	if prefix == "" {
		c.leased, err = leased.Find(ctx, keys)
		if err != nil {
			return err
		}
	}
	c.secrets, err = apiserver.Samples(ctx, keys, m.keyPrefix(prefix))
	return err
}

// keyPrefix returns where the API server of this node keeps its objects. detected can be "".
func (m *Machine) keyPrefix(detected string) string {
	if len(m.KeyPrefixes) > 0 {
		return m.KeyPrefixes[0]
	}
	return cmp.Or(detected, "/registry")
}

// oldestIn returns the keys that the cluster of a database has created first, except the passing ones of etcdkit.
func oldestIn(ctx context.Context, db *mvccdb.DB) (oldest []mvccdb.Origin, isIntact bool, err error) {
	var scan mvccdb.OriginScan
	report, err := db.Check(ctx, mvccdb.CheckOptions{SkipTrailer: true, Watch: scan.Watch})
	oldest = slices.DeleteFunc(scan.Oldest(0).Oldest, func(o mvccdb.Origin) bool { return strings.HasPrefix(string(o.Key), keyspace.OwnPrefix) })
	return oldest, err == nil && report.Good(), err
}

// shareHistory reports whether two databases have created the same oldest keys. Every new cluster of Kubernetes
// creates the same names, often at the same revisions, but with other UIDs.
func shareHistory(ours, theirs []mvccdb.Origin) bool {
	alike, different := 0, 0
	for _, our := range ours {
		i := slices.IndexFunc(theirs, func(their mvccdb.Origin) bool { return bytes.Equal(their.Key, our.Key) })
		switch {
		case i < 0: // it may have been deleted, or created later
		case our.UID != nil && bytes.Equal(theirs[i].UID, our.UID):
			return true
		case our.UID == nil && theirs[i].CreateRevision == our.CreateRevision:
			alike++
		default:
			different++
		}
	}
	return alike > different
}

// role is what an etcd stores for Kubernetes.
type role int

const (
	noKubernetes role = iota // also if its keys cannot be read
	eventsOnly               // it is a second etcd, named in --etcd-servers-overrides
	mainStore
)

// roleOf judges an etcd by its oldest keys. A main store has Namespaces and address ranges before its first event. An
// etcd whose events have all expired has only the key with which the API server coordinates compactions.
func roleOf(oldest []mvccdb.Origin, prefix string) role {
	if len(oldest) == 1 && string(oldest[0].Key) == "compact_rev_key" {
		return eventsOnly
	}
	found := noKubernetes
	for _, origin := range oldest {
		object, isObject := kube.ParseKey(prefix, origin.Key)
		if !isObject {
			continue
		}
		if object.Resource != "events" {
			return mainStore
		}
		found = eventsOnly
	}
	return found
}
