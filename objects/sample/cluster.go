package sample

import (
	"context"
	_ "embed"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/sleep"
)

// packed has the writes of the invented cluster. "make gen-kube" generates it, and
// explains its form.
//
//go:embed cluster.zst
var packed []byte

// keySeed selects the keys that encrypt Secrets of a Cluster.
const keySeed = 1

// Cluster is a small, invented Kubernetes cluster: nodes, some applications with
// everything that belongs to them, and a custom resource. Its objects are stored exactly as
// an API server stores them, with times that fit its start. Two Secrets in three are
// encrypted, see [Cluster.EncryptionConfig].
type Cluster struct {
	started time.Time
	writes  []write
}

// write is a write to etcd.
type write struct {
	key   string
	value []byte        // with placeholders for its times if it is repeated
	every time.Duration // how often the cluster repeats it; 0 if it does not
}

// NewCluster returns the cluster as if it had run for months until now.
func NewCluster(now time.Time) (*Cluster, error) {
	unpacker, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, fmt.Errorf("unpack the sample cluster: %w", err)
	}
	defer unpacker.Close()
	content, err := unpacker.DecodeAll(packed, nil)
	if err != nil {
		return nil, fmt.Errorf("unpack the sample cluster: %w", err)
	}
	c := &Cluster{started: now}
	next := func() uint64 {
		n, size := binary.Uvarint(content)
		content = content[size:]
		return n
	}
	part := func() []byte {
		size := next()
		b := content[:size]
		content = content[size:]
		return b
	}
	for len(content) > 0 {
		w := write{key: string(part()), value: part()}
		w.every = time.Duration(next()) * time.Millisecond
		if w.every == 0 {
			w.value = withTimes(w.value, now, now)
		}
		c.writes = append(c.writes, w)
	}
	return c, c.encrypt()
}

// encrypt encrypts two Secrets in three, each with the next key.
func (c *Cluster) encrypt() (err error) {
	keys, random, secrets := Keys(keySeed), rand.New(rand.NewPCG(keySeed, keySeed)), 0
	for i := range c.writes {
		w := &c.writes[i]
		if !strings.HasPrefix(w.key, Prefix+"/secrets/") {
			continue
		}
		secrets++
		if secrets%3 == 0 {
			continue
		}
		w.value, err = keys[secrets%len(keys)].Seal([]byte(w.key), w.value, random)
		if err != nil {
			return err
		}
	}
	return nil
}

// EncryptionConfig returns the EncryptionConfiguration that decrypts the Secrets.
func (c *Cluster) EncryptionConfig() []byte { return EncryptionConfig(Keys(keySeed)) }

// Client is the part of *clientv3.Client that fills a cluster.
type Client interface {
	Put(ctx context.Context, key, value string, opts ...clientv3.OpOption) (*clientv3.PutResponse, error)
	Grant(ctx context.Context, ttl int64) (*clientv3.LeaseGrantResponse, error)
}

// Fill writes the objects, each with its own revision, as an API server does.
func (c *Cluster) Fill(ctx context.Context, client Client) error {
	leases := map[int64]clientv3.LeaseID{}
	for _, o := range c.Objects() {
		if err := put(ctx, client, o, leases); err != nil {
			return fmt.Errorf("write the sample cluster: %w", err)
		}
	}
	return nil
}

// ttlOf returns after how many seconds a key expires, or 0. An API server keeps events for an hour, but
// this cluster writes no new ones.
func ttlOf(key string) int64 {
	return map[string]int64{"events": 7 * 24 * 3600, "masterleases": 15}[folderOf(key)]
}

// folderOf returns the first part of a key after the prefix.
func folderOf(key string) string {
	folder, _, _ := strings.Cut(strings.TrimPrefix(key, Prefix+"/"), "/")
	return folder
}

// put writes an object. If it expires, it uses or adds the lease for its time to live.
func put(ctx context.Context, client Client, o Object, leases map[int64]clientv3.LeaseID) error {
	ttl := ttlOf(o.Key)
	if ttl > 0 && leases[ttl] == clientv3.NoLease {
		granted, err := client.Grant(ctx, ttl)
		if err != nil {
			return err
		}
		leases[ttl] = granted.ID
	}
	_, err := client.Put(ctx, o.Key, string(o.Value), clientv3.WithLease(leases[ttl]))
	return err
}

// Objects returns the objects that Fill writes.
func (c *Cluster) Objects() []Object {
	all := make([]Object, len(c.writes))
	for i, w := range c.writes {
		all[i] = Object{Key: w.key, Value: c.value(&w, c.started)}
	}
	return all
}

// Run repeats what a cluster writes all the time, such as leases, and watches each resource, until ctx is done. It
// ignores writes that fail, because the next ones may succeed.
func (c *Cluster) Run(ctx context.Context, client *clientv3.Client) {
	var g sync.WaitGroup
	watched := map[string]bool{}
	for i := range c.writes {
		w := &c.writes[i]
		if w.every > 0 {
			g.Go(func() { c.repeat(ctx, client, w) })
		}
		if folder := folderOf(w.key); !watched[folder] {
			watched[folder] = true
			g.Go(func() { watch(ctx, client, Prefix+"/"+folder+"/") })
		}
	}
	g.Wait()
}

// watch watches a prefix until ctx is done. A compaction can end a watch.
func watch(ctx context.Context, client *clientv3.Client, prefix string) {
	for err := ctx.Err(); err == nil; err = sleep.For(ctx, time.Second) {
		for changes, open := client.Watch(ctx, prefix, clientv3.WithPrefix()), true; open; {
			_, open = <-changes
		}
	}
}

func (c *Cluster) repeat(ctx context.Context, client Client, w *write) {
	tick := time.NewTicker(w.every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			putRetrying(ctx, client, Object{Key: w.key, Value: c.value(w, now)})
		}
	}
}

// putRetrying tries a few times, because a request can reach a member that is cut off, or a leader that stops.
func putRetrying(ctx context.Context, client Client, o Object) {
	leases := map[int64]clientv3.LeaseID{}
	for range 4 {
		bounded, cancel := context.WithTimeout(ctx, time.Second)
		err := put(bounded, client, o, leases)
		cancel()
		if err == nil {
			return
		}
	}
}

// value returns what the cluster writes at a time.
func (c *Cluster) value(w *write, now time.Time) []byte {
	if w.every == 0 {
		return w.value
	}
	return withTimes(w.value, c.started, now)
}
