package changelog

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Written returns the period in which the last revision of a history was written. base is the backup before the history. An
// edge is zero if it is unknown. A segment that cannot be read only widens the period, because its manifest has times, too.
func (l *Log) Written(ctx context.Context, h *History, base Mark) Period {
	p := Period{From: base.From}
	add := func(m *Mark) {
		switch {
		case m == nil, m.Revision < base.Revision, !p.To.IsZero():
		case m.Revision < h.Last:
			p.From = m.From
		default:
			p.To = m.To
		}
	}
	last := h.Segments[len(h.Segments)-1]
	for _, m := range h.Segments[:len(h.Segments)-1] {
		add(m.LastMark)
	}
	add(last.FirstMark)
	if p.To.IsZero() && last.LastMark != nil && last.LastMark.Revision >= h.Last {
		for _, m := range l.marksIn(ctx, last) {
			add(&m)
		}
	}
	add(last.LastMark)
	if p.To.IsZero() {
		if next, err := l.History(ctx, last.Last, last.Last+1); err == nil && len(next.Segments) > 0 {
			add(next.Segments[0].FirstMark)
		}
	}
	if p.To.IsZero() {
		i := readIdle(ctx, l.Repository, l.ClusterID)
		i = cmp.Or(i.endOf(l.Lineage, last.Last), i)
		if i != nil && i.continues(l.Lineage, i.Since.Revision) {
			add(&i.Since)
		}
	}
	if !p.To.IsZero() && p.From.After(p.To) { // the earlier clock was ahead
		p.From = time.Time{}
	}
	return p
}

// marksIn returns the marks in a segment, or nil if it cannot be read.
func (l *Log) marksIn(ctx context.Context, m *Manifest) (all []Mark) {
	data := &dataReader{repo: l.Repository}
	defer data.close()
	err := l.read(ctx, data, m, func(e Entry) error {
		if e.Mark != nil {
			all = append(all, *e.Mark)
		}
		return nil
	})
	if err != nil {
		return nil
	}
	return all
}

// MayBeWrittenAfter reports whether the log shows that a revision was written after a time, or cannot be read there. objects is
// a listing of the log.
func (l *Log) MayBeWrittenAfter(ctx context.Context, objects []store.Object, revision int64, t time.Time) bool {
	spans := slices.DeleteFunc(spansIn(l.Lineage, spansOf(l.ClusterID, objects)), func(s *span) bool { return !s.listed || s.first > revision })
	segments, bad, err := l.manifests(ctx, spans[max(0, len(spans)-2):], 0, revision) // the last one may have no earlier mark
	isLater := func(m *Mark) bool { return m != nil && m.Revision < revision && m.From.After(t) }
	return err != nil || len(bad) > 0 || slices.ContainsFunc(segments, func(m *Manifest) bool { return isLater(m.FirstMark) || isLater(m.LastMark) })
}
