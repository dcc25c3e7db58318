package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// ComparisonLimit is the longest time for which a comparison may delay a restore.
const ComparisonLimit = 10 * time.Second

// Comparison says what a restore changes in the data of this node.
type Comparison struct {
	*objects.Effect        // nil if nothing was compared
	Obstacle        string // why nothing was compared
	Revision        int64  // of the present data; a member that lags has a lower one than its cluster
	IsLive          bool   // etcd was running
}

// Replacement is the source of a restore, while its keys can be read.
type Replacement struct {
	*Contents
	Keys     *keyspace.File
	Revision int64
	Prefix   string // of its objects of Kubernetes, or ""
}

// obstacleError says in a few words why nothing can be compared.
type obstacleError string

func (e obstacleError) Error() string { return string(e) }

const errDamaged = obstacleError("the present data is damaged")

// Compare never fails, because a recovery must not depend on the data that it replaces.
func (m *Machine) Compare(ctx context.Context, r Replacement) (c Comparison) {
	history := m.historyOf(ctx, r.Contents) // the plan needs it anyway, so it does not count towards the limit
	ctx, cancel := context.WithTimeout(ctx, ComparisonLimit)
	defer cancel()
	compare := func(present keyspace.Source, revision int64) (err error) {
		switch {
		case revision < r.Revision:
			return obstacleError(fmt.Sprintf("the present data is older, at revision %d", revision))
		case !history.isShared:
			return obstacleError("the present data has another history")
		}
		prefixes := slices.DeleteFunc(append(slices.Clone(m.KeyPrefixes), r.Prefix), func(prefix string) bool { return prefix == "" })
		c.Revision = revision
		c.Effect, err = objects.EffectOf(ctx, keyspace.Side{Source: present, Range: keyspace.Range{Revision: revision}}, keyspace.Side{Source: r.Keys}, prefixes)
		return err
	}
	read := m.readStopped
	c.IsLive = m.isDataInUse()
	if c.IsLive { // its file changes while it is read
		read = m.readRunning
	}
	err := read(ctx, compare)
	obstacle, isKnown := errors.AsType[obstacleError](err)
	switch {
	case err == nil:
		return c
	case isKnown:
	case ctx.Err() != nil:
		obstacle = obstacleError("that took more than " + output.Duration(ComparisonLimit))
	case isDenied(err):
		obstacle = "etcd denies access to its keys"
	case c.IsLive:
		obstacle = "etcd runs, but does not serve its keys"
	default:
		obstacle = errDamaged
	}
	return Comparison{Obstacle: string(obstacle)}
}

// readRunning passes what the member of this node has stored to a function. That needs no quorum.
func (m *Machine) readRunning(ctx context.Context, use func(keyspace.Source, int64) error) error {
	return withClient(ctx, m.Client.At(m.LocalURL), func(client *clientv3.Client) error {
		resp, err := client.Get(ctx, ask.ProbeKey, clientv3.WithSerializable())
		if err != nil {
			return err
		}
		return use(&keyspace.Cluster{Client: client, Serializable: true}, resp.Header.Revision)
	})
}

// readStopped is readRunning for the database file.
func (m *Machine) readStopped(ctx context.Context, use func(keyspace.Source, int64) error) (err error) {
	if !exists(m.data().Database()) {
		return obstacleError("this node has no data")
	}
	err = errDamaged
	m.data().ReadDatabase(func(file *mvccdb.DamagedFile) {
		if len(file.Damage) > 0 || len(file.Trees) == 0 {
			return
		}
		keys := &keyspace.File{DB: file.Trees[0]}
		var revision int64
		revision, err = keys.Each(ctx, keyspace.Range{Prefix: ask.ProbeKey, Exact: true}, func(*keyspace.Record) error { return nil })
		if err == nil {
			err = use(keys, revision)
		}
	})
	return err
}
