package mvccdb

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
)

// finish checks the trees with the stored data, and returns the result.
func (s *pageStream) finish(ctx context.Context) (*Streamed, error) {
	w := &streamWalk{pageStream: s, report: &Streamed{Unexamined: s.unexamined}}
	if s.unexamined == "" && s.page == 0 {
		w.report.Unexamined = "the stream ended before its first page was complete"
	}
	if s.tooLarge {
		w.report.Origins = s.origins.oldest(0, nil)
	}
	if w.report.Unexamined != "" {
		return w.report, nil
	}
	db, err := Open(s, s.size)
	if err == nil && db.meta.freelist != noFreelist {
		w.report.Unexamined = "the database has a freelist, which snapshots of etcd never have"
		return w.report, nil
	}
	if err == nil {
		err = w.walkDatabase(ctx, db)
	}
	if err := w.damage(err); err != nil {
		return nil, fmt.Errorf("examine the stream: %w", err)
	}
	return w.report, nil
}

// streamWalk checks the trees at the end of an examination.
type streamWalk struct {
	*pageStream
	report  *Streamed
	reader  reader
	compact int64
	last    Revision
}

// damage records err if it is damage, and returns any other error.
func (w *streamWalk) damage(err error) error {
	if err == nil {
		return nil
	}
	d, ok := errors.AsType[*Damage](err)
	if !ok {
		return err
	}
	if d.Page < w.next {
		if f, known := w.wrong[d.Page]; known { // the page was not stored, so use its fault
			d = &Damage{Page: d.Page, Offset: int64(d.Page)*int64(w.page) + int64(f.at), Bucket: d.Bucket, What: f.what}
		}
	}
	w.report.DamageCount++
	if w.report.DamageCount <= defaultMaxDamage {
		w.report.Damage = append(w.report.Damage, d)
	}
	return nil
}

func (w *streamWalk) walkDatabase(ctx context.Context, db *DB) error {
	for _, d := range db.damage {
		if err := w.damage(d); err != nil {
			return err
		}
	}
	state, err := db.State(ctx)
	if err := w.damage(err); err != nil {
		return err
	}
	w.report.State, w.compact = *state, state.CompactRevision()
	for _, d := range state.Damage {
		_ = w.damage(d)
	}
	w.last = Revision{Main: max(1, w.compact)}
	var reached PageSet
	reached.reset(db.present() + 1)
	w.reader = reader{db: db, reached: &reached}
	roots, err := w.reader.roots(w.damage)
	if err != nil {
		return err
	}
	var names []string
	for _, b := range roots {
		names = append(names, b.name)
		w.reader.bucket = b.name
		if err := w.bucket(ctx, b); err != nil {
			return err
		}
	}
	for _, d := range bucketDamage(names, w.report.DamageCount > 0) {
		_ = w.damage(d)
	}
	w.report.Revision = max(1, w.last.Main, w.compact)
	w.report.Origins = w.origins.oldest(w.report.Revision, reached.Has)
	return nil
}

func (w *streamWalk) bucket(ctx context.Context, b root) error {
	switch {
	case b.page == 0:
		p, err := w.reader.inlinePage(b)
		if err != nil {
			return w.damage(err)
		}
		return w.leaf(p)
	default:
		return w.walk(ctx, child{id: b.page, from: b.offset}, 0)
	}
}

// walk checks a tree. For leaves of the key bucket, it uses their summaries.
func (w *streamWalk) walk(ctx context.Context, c child, depth int) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if s := w.spans.of(c.id); s != nil && w.reader.bucket == KeyBucket {
		return w.damage(w.span(c, s))
	}
	p, err := w.reader.enterPage(c, depth)
	if err != nil {
		return w.damage(err)
	}
	if p.flags == flagLeaf {
		return w.leaf(p)
	}
	for _, below := range w.reader.children(p, c) {
		if err := w.walk(ctx, below, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// leaf checks a leaf that was stored completely.
func (w *streamWalk) leaf(p *page) error {
	for i := range int(p.count) {
		e := p.element(i)
		el := Element{RawKey: e.key, RawValue: e.value, Page: p.id, Offset: p.offset + int64(e.at)}
		at := &Damage{Page: el.Page, Offset: el.Offset, Bucket: w.reader.bucket}
		switch {
		case e.bucket:
			at.What = "a nested bucket, which etcd never creates"
			_ = w.damage(at)
		case w.reader.bucket == KeyBucket:
			rec, err := DecodeRecord(el)
			if err != nil {
				at.What = err.Error()
				_ = w.damage(at)
			}
			if rec.Rev == (Revision{}) {
				continue
			}
			w.origins.add(&rec, inUse)
			var one span
			one.add(rec.Rev, rec.Tombstone)
			w.add(&one)
		}
	}
	return nil
}

// span checks the summary of a leaf.
func (w *streamWalk) span(c child, s *span) error {
	if err := w.reader.enter(c); err != nil {
		return err
	}
	wrong := func(what string, args ...any) error {
		return &Damage{Page: c.id, Offset: int64(c.id) * int64(w.page), Bucket: KeyBucket, What: fmt.Sprintf(what, args...)}
	}
	for i := uint64(1); i <= uint64(s.overflow); i++ {
		if !w.reader.reached.add(c.id + i) {
			return wrong("overflows into page %d, which is already in use", c.id+i)
		}
	}
	first, last := revisionKey(s.first, s.firstDeleted), revisionKey(s.last, s.lastDeleted)
	switch {
	case string(first) < string(c.lower):
		return wrong("the first key %s does not match the key %s in the parent page", show(first), show(c.lower))
	case c.upper != nil && string(last) >= string(c.upper):
		return wrong("the last key %s is not less than the first key of the next page, %s", show(last), show(c.upper))
	}
	w.add(s)
	return nil
}

// add counts revisions.
func (w *streamWalk) add(s *span) {
	w.report.Revisions += int(s.count)
	w.report.Tombstones += int(s.tombstones)
	w.last = s.last
}

// revisionKey returns the key of a revision in the key bucket. It is the
// inverse of ParseRevision.
func revisionKey(rev Revision, tombstone bool) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, tombstoneSize), uint64(rev.Main))
	b = binary.BigEndian.AppendUint64(append(b, '_'), uint64(rev.Sub))
	if tombstone {
		b = append(b, 't')
	}
	return b
}
