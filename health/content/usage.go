package content

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// Usage is the space that the live keys of a cluster use.
type Usage struct {
	Revision   int64       `json:"revision"`
	Keys       int64       `json:"keys"`
	LiveBytes  int64       `json:"liveBytes"`  // keys and values
	InUseBytes int64       `json:"inUseBytes"` // of the database, on the member with the most
	RestBytes  int64       `json:"restBytes"`  // in use by old revisions and overhead
	Prefixes   []PrefixUse `json:"prefixes"`   // the largest first
}

// PrefixUse is the space that the live keys under a prefix use.
type PrefixUse struct {
	Prefix string `json:"prefix"`
	Keys   int64  `json:"keys"`
	Bytes  int64  `json:"bytes"`
}

const (
	usagePrefixes = 20 // listed prefixes; the others are summed up
	prefixDepth   = 2  // segments, as in /registry/pods/
)

// ReadUsage reads all live keys at one revision, in pages, and returns the space that each
// prefix uses.
func ReadUsage(ctx context.Context, client ask.Client) (Usage, error) {
	uses := map[string]*PrefixUse{}
	var c Usage
	keys := &walker{client: client}
	for {
		if err := keys.fill(ctx); err != nil {
			return c, fmt.Errorf("read live keys: %w", err)
		}
		if len(keys.page) == 0 {
			break
		}
		size := int64(0)
		for _, kv := range keys.page {
			n := int64(len(kv.Key) + len(kv.Value))
			size += n
			prefix := prefixOf(kv.Key)
			use := uses[prefix]
			if use == nil {
				use = &PrefixUse{Prefix: prefix}
				uses[prefix] = use
			}
			use.Keys++
			use.Bytes += n
		}
		c.Keys += int64(len(keys.page))
		c.LiveBytes += size
		keys.page = nil
	}
	c.Revision, c.Prefixes = keys.revision, largest(uses)
	return c, nil
}

// walker reads one member's live keys in order, a page at a time.
type walker struct {
	name     string
	client   ask.Client
	revision int64 // if it is 0, the first page sets it
	pager    etcd.Pager
	page     []*mvccpb.KeyValue
}

// fill reads the next page if the current one is used up. The page stays empty at the end.
func (w *walker) fill(ctx context.Context) error {
	if len(w.page) > 0 {
		return nil
	}
	resp, err := w.pager.Next(func(from, end string, limit int64) (*clientv3.GetResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, 6*cluster.DefaultTimeout)
		defer cancel()
		opts := []clientv3.OpOption{clientv3.WithRange(end), clientv3.WithLimit(limit)}
		if w.revision > 0 {
			// A linearizable read has fixed the revision. From then on, serializable reads return the same data.
			opts = append(opts, clientv3.WithRev(w.revision), clientv3.WithSerializable())
		}
		return w.client.Get(etcd.ForPage(ctx), from, opts...)
	})
	if err != nil {
		return err
	}
	w.revision, w.page = cmp.Or(w.revision, resp.Header.GetRevision()), resp.Kvs
	return nil
}

// prefixOf returns the first two segments of the key, such as /registry/pods/.
func prefixOf(key []byte) string {
	end := 0
	for range prefixDepth {
		i := bytes.IndexByte(key[min(end+1, len(key)):], '/')
		if i < 0 {
			break
		}
		end += 1 + i
	}
	if end == 0 {
		return "(no prefix)"
	}
	return string(key[:end+1])
}

// largest returns the prefixes that use the most space, and the sum of the others.
func largest(uses map[string]*PrefixUse) []PrefixUse {
	out := make([]PrefixUse, 0, len(uses))
	for _, use := range uses {
		out = append(out, *use)
	}
	slices.SortStableFunc(out, func(a, b PrefixUse) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Prefix, b.Prefix))
	})
	if len(out) <= usagePrefixes {
		return out
	}
	rest := PrefixUse{Prefix: "(others)"}
	for _, use := range out[usagePrefixes:] {
		rest.Keys += use.Keys
		rest.Bytes += use.Bytes
	}
	return append(out[:usagePrefixes:usagePrefixes], rest)
}
