package dbfile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// KeyInfo describes a live key in a file.
type KeyInfo struct {
	Key            []byte
	CreateRevision int64
	ModRevision    int64
	Version        int64
	Lease          int64
	ValueBytes     int
}

// KeysOptions selects the keys to list.
type KeysOptions struct {
	Prefix   []byte
	Revision int64 // list the keys at this revision; 0 selects the last one
	Sorted   bool  // list the keys in their own order, which keeps them all in memory
	Progress func(done, total int64)
}

// Keys calls fn for every key that is live at a revision, in the order of their
// last changes unless opts.Sorted is set. It reads the file twice: first to find the
// last revision of each key, and then to return the keys. It uses 16 bytes of memory
// per key, and more if it sorts them.
func (f *File) Keys(ctx context.Context, opts KeysOptions, fn func(KeyInfo) error) error {
	if !opts.Sorted {
		return f.keysByRevision(ctx, opts, fn)
	}
	var all []*KeyInfo
	err := f.keysByRevision(ctx, opts, func(k KeyInfo) error {
		all = append(all, &k)
		return nil
	})
	if err != nil {
		return err
	}
	slices.SortFunc(all, func(a, b *KeyInfo) int { return bytes.Compare(a.Key, b.Key) })
	for _, k := range all {
		if err := fn(*k); err != nil {
			return err
		}
	}
	return nil
}

func (f *File) keysByRevision(ctx context.Context, opts KeysOptions, fn func(KeyInfo) error) error {
	compacted, err := f.checkRevision(ctx, opts.Revision)
	if err != nil {
		return err
	}
	l := &keyListing{opts: opts, keys: mvccdb.NewKeys(), last: compacted}
	scan := mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}, Damage: f.beyondMeta, Progress: opts.Progress}
	if err := mvccdb.Scan(ctx, f.DB, scan, l.note, l.learn); err != nil {
		return &FileError{f.Path, err}
	}
	if opts.Revision > l.last {
		return fmt.Errorf("revision %d: %w: the last revision of the file is %d", opts.Revision, mvccdb.ErrFutureRevision, l.last)
	}
	l.next = 0
	if err := mvccdb.Scan(ctx, f.DB, scan, l.collect, func(all []ordinalKey) error { return l.emit(all, fn) }); err != nil {
		return &FileError{f.Path, err}
	}
	return nil
}

// beyondMeta ignores damage of a meta page, because the file has two.
func (f *File) beyondMeta(d *mvccdb.Damage) error {
	if d.Page <= 1 {
		return nil
	}
	return d
}

// checkRevision returns the compacted revision of the file. It returns an error
// if rev is older.
func (f *File) checkRevision(ctx context.Context, rev int64) (compacted int64, err error) {
	if rev == 0 {
		return 0, nil
	}
	state, err := f.State(ctx)
	if err != nil {
		return 0, &FileError{f.Path, err}
	}
	compacted = state.CompactRevision()
	if rev < 0 || rev < compacted {
		return 0, fmt.Errorf("revision %d: %w: the file is compacted at revision %d", rev, mvccdb.ErrCompacted, compacted)
	}
	return compacted, nil
}

// keyListing numbers the revisions of a file, and records the last one of each
// key.
type keyListing struct {
	opts KeysOptions
	keys *mvccdb.Keys // value: the number of the last revision plus one, 0 if deleted
	next uint32
	last int64 // newest revision that was read
}

// noted describes one revision of a batch.
type noted struct {
	id      mvccdb.KeyID
	rev     int64
	deleted bool
	skip    bool
}

func (l *keyListing) wanted(r *mvccdb.Record) bool {
	return len(r.Key) > 0 && bytes.HasPrefix(r.Key, l.opts.Prefix) && (l.opts.Revision == 0 || r.Rev.Main <= l.opts.Revision)
}

func (l *keyListing) note(b *mvccdb.Batch) ([]noted, error) {
	all := make([]noted, len(b.Records))
	for i := range b.Records {
		r := &b.Records[i]
		all[i].rev = r.Rev.Main
		all[i].skip = !l.wanted(r)
		if !all[i].skip {
			all[i].id, all[i].deleted = l.keys.ID(r.Key), r.Tombstone
		}
	}
	return all, nil
}

func (l *keyListing) learn(all []noted) error {
	for _, n := range all {
		l.next++
		l.last = max(l.last, n.rev)
		switch {
		case l.next == 0:
			return errors.New("more than four billion revisions")
		case n.skip:
		case n.deleted:
			l.keys.Set(n.id, 0)
		default:
			l.keys.Set(n.id, l.next)
		}
	}
	return nil
}

// ordinalKey is a revision of a key that may be live.
type ordinalKey struct {
	KeyInfo
	id   mvccdb.KeyID
	skip bool
}

func (l *keyListing) collect(b *mvccdb.Batch) ([]ordinalKey, error) {
	all := make([]ordinalKey, len(b.Records))
	for i := range b.Records {
		r := &b.Records[i]
		all[i].skip = !l.wanted(r) || r.Tombstone
		if all[i].skip {
			continue
		}
		all[i].id = l.keys.ID(r.Key)
		all[i].KeyInfo = KeyInfo{
			Key: bytes.Clone(r.Key), CreateRevision: r.CreateRevision, ModRevision: r.ModRevision,
			Version: r.Version, Lease: r.Lease, ValueBytes: len(r.Value),
		}
	}
	return all, nil
}

func (l *keyListing) emit(all []ordinalKey, fn func(KeyInfo) error) error {
	for i := range all {
		l.next++
		if all[i].skip {
			continue
		}
		if last, _ := l.keys.Get(all[i].id); last != l.next {
			continue
		}
		if err := fn(all[i].KeyInfo); err != nil {
			return err
		}
	}
	return nil
}
