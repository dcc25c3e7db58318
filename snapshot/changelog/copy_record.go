package changelog

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// record is a small object of a log that is replaced again and again, with its signature if it has one.
type record struct {
	keys     []string // the object first; empty if it does not exist
	contents [][]byte
	attached []byte // the signature in the metadata of the object; after a kill, only this one may match
}

// readRecord reads a record of the source. It reads it again if it was being replaced.
func (c *logCopier) readRecord(ctx context.Context, name string) (r record, err error) {
	objects, err := c.From.List(ctx, Folder(c.ClusterID)+name)
	if err != nil {
		return r, err
	}
	for _, o := range objects {
		r.keys = append(r.keys, o.Key)
	}
	r, err = c.readUnchecked(ctx, r.keys)
	for try := 1; try < idleTries && err == nil && !c.isConsistent(ctx, r); try++ {
		if err = sleep.For(ctx, idlePause); err == nil {
			r, err = c.readUnchecked(ctx, r.keys)
		}
	}
	if errors.Is(err, store.ErrNotExist) {
		return record{}, nil
	}
	if err == nil && len(r.keys) == 2 && IsIdle(r.keys[0]) && len(r.attached) > 0 && !c.hasTrustedSignature(r) {
		r.contents[1] = r.attached
	}
	return r, err
}

// hasTrustedSignature checks the signature that is stored as an object. It returns false if no key is trusted.
func (c *logCopier) hasTrustedSignature(r record) bool {
	trusting, ok := c.Repository.(interface {
		Accepts(key string, record, signature []byte) bool
	})
	return ok && trusting.Accepts(r.keys[0], r.contents[0], r.contents[1])
}

// readUnchecked reads objects without checking their signatures.
func (c *logCopier) readUnchecked(ctx context.Context, keys []string) (record, error) {
	r := record{keys: keys, contents: make([][]byte, len(keys))}
	for i, key := range keys {
		body, _, err := c.From.Get(ctx, key)
		if err != nil {
			return r, fmt.Errorf("read the change log: %w", err)
		}
		if i == 0 {
			r.attached = AttachedSignature(body)
		}
		r.contents[i], err = readManifestBody(body, key)
		if err != nil {
			return r, err
		}
	}
	return r, nil
}

// isConsistent reports whether an object and its signature belong together. Only a trusted key can prove that.
func (c *logCopier) isConsistent(ctx context.Context, r record) bool {
	if len(r.keys) < 2 {
		return true
	}
	if _, err := c.readManifest(ctx, r.keys[0]); err != nil {
		return false
	}
	again, err := c.readUnchecked(ctx, r.keys)
	return err == nil && slices.EqualFunc(r.contents, again.contents, bytes.Equal)
}

// store stores the signature, and then the object. A store that replaces nothing keeps its first record.
func (r record) store(ctx context.Context, repo store.Store) error {
	const maxAttached = 1000 // a store refuses an object with more than 2 KB of metadata
	for i, key := range slices.Backward(r.keys) {
		opts := store.PutOptions{Size: int64(len(r.contents[i]))}
		if i == 0 && len(r.keys) == 2 && len(r.contents[1]) <= maxAttached {
			opts = AttachSignature(opts, r.contents[1])
		}
		switch _, err := repo.Put(ctx, key, bytes.NewReader(r.contents[i]), opts); {
		case errors.Is(err, store.ErrProtected):
			return nil
		case err != nil:
			return err
		}
	}
	return nil
}

// coversAny reports whether r, a record of pruning, says that one of some segments or packs was pruned.
func (r record) coversAny(spans []*span) bool {
	var upTo map[string]int64
	if len(r.keys) == 0 || json.Unmarshal(r.contents[0], &upTo) != nil {
		return false
	}
	for lineage, revision := range upTo {
		if slices.ContainsFunc(spansIn(lineage, spans), func(s *span) bool { return s.last < revision }) {
			return true
		}
	}
	return false
}
