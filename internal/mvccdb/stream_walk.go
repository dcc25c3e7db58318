package mvccdb

import (
	"context"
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
	keys    [2][tombstoneSize]byte // room for the first and the last key of a span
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
	at := int64(d.Page) * int64(w.page)
	switch s := w.summaries.of(d.Page); { // these pages were read as zeros
	case s.kind() == kindFault:
		f := s.fault()
		d = &Damage{Page: d.Page, Offset: at + int64(f.at), Bucket: d.Bucket, What: f.what}
	case s.kind() == kindOldRoot && d.Bucket != "":
		d = &Damage{Page: d.Page, Offset: at + pageHeaderSize, Bucket: d.Bucket, What: nestedBucket}
	case s.kind() == kindOldRoot: // it is one of several leaves of the root after all
		w.report.Unexamined = "the database has buckets that etcd does not create"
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
	if w.replay != nil {
		w.replay.history.compact = w.compact
	}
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
	if w.replay != nil && len(w.reader.warnings) > 0 {
		w.replay.hasWarning = true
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
	if s := w.summaries.of(c.id); s.kind() == kindSpan && w.reader.bucket == KeyBucket {
		return w.damage(w.span(c, s.span()))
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
			at.What = nestedBucket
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
			one.add(&rec)
			w.add(&one)
			if w.replay == nil || err != nil {
				continue
			}
			if err := w.replay.addRecord(&rec); err != nil {
				return err
			}
		}
	}
	return nil
}

// span checks the summary of a leaf.
func (w *streamWalk) span(c child, s span) error {
	if err := w.reader.enter(c); err != nil {
		return err
	}
	wrong := func(what string, args ...any) error {
		return &Damage{Page: c.id, Offset: int64(c.id) * int64(w.page), Bucket: KeyBucket, What: fmt.Sprintf(what, args...)}
	}
	if s.overflow >= w.reader.db.present()-c.id {
		return wrong("%d overflow pages extend past the end of the file", s.overflow)
	}
	for i := uint64(1); i <= s.overflow; i++ {
		if !w.reader.reached.add(c.id + i) {
			return wrong("overflows into page %d, which is already in use", c.id+i)
		}
	}
	first, last := s.first.appendKey(w.keys[0][:0]), s.last.appendKey(w.keys[1][:0])
	switch {
	case string(first) < string(c.lower):
		return wrong("the first key %s does not match the key %s in the parent page", show(first), show(c.lower))
	case c.upper != nil && string(last) >= string(c.upper):
		return wrong("the last key %s is not less than the first key of the next page, %s", show(last), show(c.upper))
	}
	w.add(&s)
	if w.replay == nil {
		return nil
	}
	if c.lower != nil && string(first) != string(c.lower) { // see firstKeyFault
		w.replay.hasWarning = true
	}
	return w.replay.addLeaf(s.stubs)
}

// add counts revisions.
func (w *streamWalk) add(s *span) {
	w.report.Revisions += int(s.count)
	w.report.Tombstones += int(s.tombstones)
	w.last = s.last.Revision
}
