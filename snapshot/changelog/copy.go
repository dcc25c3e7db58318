package changelog

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

// CopiedLog is the result of copying the log of a cluster.
type CopiedLog struct {
	ClusterID string `json:"clusterID"`
	Revision  int64  `json:"revision"` // with which the log ends
	Segments  int    `json:"segments"` // number that was copied, 0 if all of them already existed
	Bytes     int64  `json:"bytes"`    // stored size of these segments
}

// CopyOptions says where a log is copied.
type CopyOptions struct {
	// From and To are the two repositories without their signing: signatures are copied unchanged.
	From, To store.Store
	Now      time.Time
}

// Copy copies the log, the data of each segment first and its manifest last. It skips segments that already exist, so
// a log can be copied again and again while it grows. It compares the data with the manifests while it copies. It also
// removes segments from opts.To that exist there in a pack, too.
func (l *Log) Copy(ctx context.Context, opts CopyOptions) (*CopiedLog, error) {
	c := &logCopier{Log: l, CopyOptions: opts, result: &CopiedLog{ClusterID: l.ClusterID}}
	var err error
	for try := 1; try <= listings; try++ {
		// Segments can be merged after they were listed.
		if err = c.copyMissing(ctx); !errors.Is(err, store.ErrNotExist) {
			break
		}
	}
	if err == nil {
		err = c.finish(ctx)
	}
	if err != nil {
		err = fmt.Errorf("copy the change log of cluster %s: %w", l.ClusterID, err)
	}
	return c.result, err
}

// logCopier copies one log.
type logCopier struct {
	*Log
	CopyOptions
	result *CopiedLog
	idle   record
	packs  Cache // of From

	source   []*span         // the complete segments and packs in From
	others   []*span         // those that only To has
	have     map[string]bool // the keys in To
	unusable []error         // why segments and packs were left out
}

// listSource lists the log. It reads the Idle first: a later one could be ahead of the copy, which would then seem to have lost its end.
func (c *logCopier) listSource(ctx context.Context) (objects []store.Object, err error) {
	c.idle, err = c.readRecord(ctx, idleName)
	if err != nil {
		return nil, err
	}
	return c.From.List(ctx, Folder(c.ClusterID))
}

// copyMissing copies the segments and packs that the other repository lacks. One that is damaged, deleted, or not signed by a
// trusted key, does not stop it.
func (c *logCopier) copyMissing(ctx context.Context) error {
	objects, err := c.listSource(ctx)
	if err != nil {
		return err
	}
	there, err := c.To.List(ctx, Folder(c.ClusterID))
	if err != nil {
		return err
	}
	have := make(map[string]bool) // these are never replaced, because the source may have been damaged since
	for _, s := range spansOf(c.ClusterID, there) {
		for _, key := range s.keys {
			have[key] = s.listed // data without a manifest was never checked
		}
	}
	c.source = completeSpans(c.ClusterID, objects)
	c.others, c.have, c.unusable = without(completeSpans(c.ClusterID, there), c.source), have, nil
	for rest := c.source; len(rest) > 0 && err == nil; {
		if c.isPresent(rest[0]) {
			c.result.Revision, rest = max(c.result.Revision, rest[0].last), rest[1:]
			continue
		}
		n := c.batchLen(rest)
		err, rest = c.copyBatch(ctx, rest[:n]), rest[n:]
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil && !errors.Is(err, ErrForked):
		return err
	}
	return errors.Join(append(c.unusable, err)...)
}

// finish copies the time without changes and the record of pruning, and removes segments that were merged since an earlier copy.
func (c *logCopier) finish(ctx context.Context) error {
	there, err := c.To.List(ctx, Folder(c.ClusterID))
	if err != nil {
		return err
	}
	if err := c.idle.store(ctx, c.To); err != nil {
		return err
	}
	pruned, err := c.readRecord(ctx, prunedName)
	if err == nil && !pruned.coversAny(without(completeSpans(c.ClusterID, there), c.source)) { // it would excuse a loss in a copy that keeps more
		err = pruned.store(ctx, c.To)
	}
	if err != nil {
		return err
	}
	copied := &Log{Repository: c.To, ClusterID: c.ClusterID}
	damaged := &MergeError{}
	if _, err := copied.removePacked(ctx, spansOf(c.ClusterID, there), c.Now, damaged); err != nil && !errors.Is(err, store.ErrDenied) && !errors.Is(err, store.ErrProtected) {
		return err
	}
	return damaged.error
}

// inspected passes on the stored data of segments, one after the other. It fails if the data does not match their manifests.
type inspected struct {
	src  io.Reader
	name string
	rest []*Manifest
	sum  hash.Hash // of rest[0], as far as it was read
	size int64
}

func (d *inspected) Read(p []byte) (int, error) {
	if len(d.rest) > 0 {
		p = p[:min(int64(len(p)), d.rest[0].StoredBytes-d.size)]
	}
	n, err := d.src.Read(p)
	if (n > 0 && len(d.rest) == 0) || (err == io.EOF && len(d.rest) > 0 && d.size+int64(n) < d.rest[0].StoredBytes) { // only the bare EOF is an end
		return n, fmt.Errorf("%s: %w: its size does not match its manifest", d.name, ErrDamaged)
	}
	d.sum.Write(p[:n])
	d.size += int64(n)
	if len(d.rest) == 0 || d.size < d.rest[0].StoredBytes {
		return n, err
	}
	if m := d.rest[0]; hex.EncodeToString(d.sum.Sum(nil)) != m.StoredSHA256 {
		return n, fmt.Errorf("%s: %w: its data does not match its manifest", m.Name, ErrDamaged)
	}
	d.sum.Reset()
	d.size, d.rest = 0, d.rest[1:]
	if len(d.rest) > 0 && err == io.EOF {
		return n, fmt.Errorf("%s: %w: its size does not match its manifest", strings.TrimSuffix(d.name, packSuffix), ErrDamaged)
	}
	return n, err
}
