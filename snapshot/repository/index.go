package repository

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// An index contains copies of the records of a cluster, so that one request replaces one for each backup.
const (
	indexName = "index.zst" // in the folder of the log
	// maxIndex is the most bytes that an index has without compression. Records that do not fit are read one by one.
	maxIndex = 16 << 20
	// indexedBackups is the number of the newest backups that an index covers.
	indexedBackups = 1000
	// indexedOverlaps is the most comparisons of segments that an index has.
	indexedOverlaps = 20_000
	// Everything works without an index, so nothing waits long for it: for one request, and for all reads of an update.
	indexRequestTime, indexUpdateTime = 5 * time.Second, 20 * time.Second
)

var errBadIndex = errors.New("the index is damaged")

func indexKey(cluster string) string { return changelog.Folder(cluster) + indexName }

// copied is one line of an index.
type copied struct {
	Key     string `json:"key"`
	Version string `json:"version"`
	Content []byte `json:"content"`
	// Unchecked means that the ETag is not a checksum of the content.
	Unchecked bool `json:"unchecked,omitempty"`
	// Overlaps is only set in the line with the key of the index itself.
	Overlaps changelog.Overlaps `json:"overlaps,omitempty"`
}

// copies contains each copy under its key.
type copies map[string]copied

func versionOf(o store.Object) string {
	return fmt.Sprintf("%s %d %s", o.ETag, o.Modified.UnixMilli(), o.Class)
}

// isOf reports whether c is a copy of a listed object.
func (c copied) isOf(o store.Object) bool {
	return c.Content != nil && c.Version == versionOf(o) && int64(len(c.Content)) == o.Size
}

// matchesETag reports whether the listing proves the content of an object. With some kinds of encryption, an ETag is not a checksum.
func matchesETag(content []byte, o store.Object) bool {
	sum := md5.Sum(content)
	return strings.EqualFold(hex.EncodeToString(sum[:]), o.ETag)
}

// readIndex returns the copies in an index. One that differs from the listing, or fails a check, has no content. The caller holds the lock.
func (x *indexed) readIndex(ctx context.Context, index store.Object) (copies, error) {
	ctx, cancel := context.WithTimeout(ctx, indexRequestTime)
	defer cancel()
	raw, err := readObject(ctx, x.Store, index.Key, maxIndex)
	if err != nil && !errors.Is(err, errManifest) && !errors.Is(err, store.ErrNotExist) && !errors.Is(err, store.ErrArchived) {
		return nil, err
	}
	plain, compressed, err := codec.Decode(bytes.NewReader(raw), nil)
	if err != nil || !compressed { // a plain file has no checksum
		return nil, errBadIndex
	}
	defer plain.Close()
	all := copies{}
	cluster, _, _ := strings.Cut(index.Key, "/")
	for lines, n := json.NewDecoder(io.LimitReader(plain, maxIndex)), 0; ; n++ {
		var c copied
		if err := lines.Decode(&c); errors.Is(err, io.EOF) {
			break
		} else if err != nil || n > 100*indexedBackups || !strings.HasPrefix(c.Key, cluster+"/") {
			return nil, errBadIndex
		}
		if o := x.listed[c.Key]; !c.isOf(o) || (!c.Unchecked && !matchesETag(c.Content, o)) {
			c.Content = nil
		}
		all[c.Key] = c
	}
	x.dropForged(all)
	if own := all[index.Key]; len(own.Overlaps) <= indexedOverlaps { // else most of them were pruned, and the others are compared again
		maps.Copy(x.overlaps, own.Overlaps)
	}
	return all, nil
}

// dropForged removes the content of the records that fail their signature, unless the listing proves it. A forged copy
// would hide the real record, which may report damage.
func (x *indexed) dropForged(all copies) {
	isProven := func(c copied) bool { return matchesETag(c.Content, x.listed[c.Key]) }
	for key, record := range all {
		signature := all[key+SignatureSuffix]
		if _, isSigned := x.listed[key+SignatureSuffix]; !x.signing.Trusting() || !isSigned || (isProven(record) && isProven(signature)) {
			continue
		}
		if x.signing.check(path.Base(key), record.Content, signature.Content) != nil {
			all[key], all[key+SignatureSuffix] = copied{}, copied{}
		}
	}
	for key, signature := range all {
		if record, ok := strings.CutSuffix(key, SignatureSuffix); ok && all[record].Content == nil && !isProven(signature) {
			all[key] = copied{}
		}
	}
}

// RefreshIndex calls UpdateIndex if a cluster has an index. It ignores a failure, because the index only saves requests.
func RefreshIndex(ctx context.Context, repo store.Store, cluster string) {
	if !store.TraitsOf(repo).Remote {
		return
	}
	asking, cancel := context.WithTimeout(ctx, indexRequestTime)
	defer cancel()
	if _, err := repo.Stat(asking, indexKey(cluster)); err == nil {
		_, _ = UpdateIndex(ctx, repo, cluster)
	}
}

// UpdateIndex stores the index of a cluster that has a log, if the stored one lacks a record. It does nothing in a folder,
// where reading a record costs no request. forked reports whether the end of the log has two histories, or may have them.
func UpdateIndex(ctx context.Context, repo store.Store, cluster string) (forked bool, err error) {
	if !store.TraitsOf(repo).Remote {
		return false, nil
	}
	if !IsSigning(repo) {
		repo = WithoutSigning(repo)
	}
	x := newIndexed(Trusted(repo))
	x.building = true
	if err := x.update(ctx, cluster); err != nil {
		return x.forked, fmt.Errorf("update the index: %w", err)
	}
	return x.forked, nil
}

// update stores what it has read even if the time is up, so that the next update gets further.
func (x *indexed) update(ctx context.Context, cluster string) error {
	reading, cancel := context.WithTimeout(ctx, indexUpdateTime)
	defer cancel()
	l, err := ReadListing(reading, x, cluster)
	if err != nil || len(l.Logs[cluster]) == 0 {
		return err
	}
	if err := x.readAll(reading, l, cluster); err != nil && (reading.Err() == nil || ctx.Err() != nil) {
		return err
	}
	return x.save(ctx, cluster, changelog.NewestManifest(l.Logs[cluster]))
}

// readAll reads the records that snapshot list and snapshot age need.
func (x *indexed) readAll(ctx context.Context, l *Listing, cluster string) error {
	if err := x.load(ctx, cluster); err != nil && !errors.Is(err, errBadIndex) {
		return err
	}
	l.overlaps = x.overlaps
	l.Manifests = l.Manifests[max(0, len(l.Manifests)-indexedBackups):]
	found, err := l.contents(ctx)
	if err != nil {
		return err
	}
	x.forked = found.mayEndForked()
	if err := found.FindUntimed(ctx); err != nil {
		return err
	}
	if _, err := l.lastSeen(ctx, time.Now()); err != nil && isFatal(ctx, err) {
		return err
	}
	return x.readSignatures(ctx)
}

// readSignatures reads the signatures of all copies.
func (x *indexed) readSignatures(ctx context.Context) error {
	var g errgroup.Group
	g.SetLimit(store.AtOnce)
	keys := slices.AppendSeq(slices.Collect(maps.Keys(x.stored)), maps.Keys(x.fetched))
	for _, key := range slices.DeleteFunc(keys, func(key string) bool { return x.listed[key+SignatureSuffix].Key == "" }) {
		g.Go(func() error {
			if _, err := readSmall(ctx, x, key+SignatureSuffix); err != nil && isFatal(ctx, err) {
				return err
			}
			return nil // a reader reports other errors
		})
	}
	return g.Wait()
}

// save stores the copies that are still valid, if one is new or was deleted. The newest manifest of the log does not count as new, because
// the next one follows soon.
func (x *indexed) save(ctx context.Context, cluster, newest string) error {
	all := maps.Clone(x.stored)
	maps.Copy(all, x.fetched)
	own := copied{Key: indexKey(cluster), Overlaps: x.overlaps}
	lines, err := json.Marshal(own)
	if err != nil {
		return err
	}
	lines, news := append(lines, '\n'), !maps.Equal(own.Overlaps, all[own.Key].Overlaps)
	for _, key := range slices.Backward(slices.Sorted(maps.Keys(all))) {
		record := strings.TrimSuffix(key, SignatureSuffix)
		line, err := json.Marshal(all[key])
		if err == nil && all[key].isOf(x.listed[key]) && len(lines)+len(line) < maxIndex {
			lines, news = append(append(lines, line...), '\n'), news || (x.fetched[key].Content != nil && record != newest)
		}
		_, exists := x.listed[key]
		news = news || !exists
	}
	if !news {
		return nil
	}
	compressed, err := codec.Codec{Compression: "zstd"}.Encode(bytes.NewReader(lines))
	if err != nil {
		return err
	}
	defer compressed.Close()
	raw, err := io.ReadAll(compressed)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*indexRequestTime)
	defer cancel()
	_, err = x.Put(ctx, indexKey(cluster), bytes.NewReader(raw), store.PutOptions{Size: int64(len(raw)), IsRecord: true})
	if errors.Is(err, store.ErrProtected) { // readers ask for what the old index lacks
		return nil
	}
	return err
}
