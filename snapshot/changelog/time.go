package changelog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// ErrTime means that the log does not prove which revision belongs to a time.
var ErrTime = errors.New("the change log does not contain this time")

// RevisionAt returns the mark with the last revision that had certainly been written at a
// time, and the next mark. The revisions between both marks may have been written before or
// after this time. It reads the data of one of the segments, which Segments has returned.
func (l *Log) RevisionAt(ctx context.Context, segments []*Manifest, at time.Time) (found, next *Mark, err error) {
	in, next := segmentAt(segments, at)
	marked := slices.DeleteFunc(slices.Clone(segments), func(m *Manifest) bool { return m.FirstMark == nil })
	if len(marked) == 0 {
		return nil, nil, fmt.Errorf("%s: %w: it has no times", at.Format(time.RFC3339), ErrTime)
	}
	first, last := marked[0].FirstMark, marked[len(marked)-1].LastMark
	if in == nil || at.After(last.To) {
		return nil, nil, fmt.Errorf("%s: %w: it contains %s to %s", at.Format(time.RFC3339), ErrTime, first.To.Format(time.RFC3339), last.To.Format(time.RFC3339))
	}
	switch {
	case l.Coarse && in.LastMark.To.After(at):
		return in.FirstMark, in.LastMark, nil
	case l.Coarse:
		return in.LastMark, next, nil
	}
	following := next
	next = nil
	data := &dataReader{repo: l.Repository}
	defer data.close()
	err = l.read(ctx, data, in, func(e Entry) error {
		switch {
		case e.Mark == nil:
		case !e.Mark.To.After(at):
			found = e.Mark
		case next == nil:
			next = e.Mark
		}
		return nil
	})
	if errors.Is(err, ErrDamaged) {
		err = fmt.Errorf("%w%s", err, l.lastGood(in.First-1, segments[:slices.Index(segments, in)]))
	}
	if next == nil || (following != nil && following.To.Before(next.To)) {
		next = following
	}
	return found, next, err
}

// segmentAt returns the last segment that begins before a time, and the first mark of the following ones. Either can
// be nil. If the clock of an archiver was ahead, the segments after its ones have earlier times, which are right.
func segmentAt(segments []*Manifest, at time.Time) (in *Manifest, next *Mark) {
	for _, m := range segments {
		switch {
		case m.FirstMark == nil:
		case !m.FirstMark.To.After(at):
			in, next = m, nil
		case next == nil || m.FirstMark.To.Before(next.To):
			next = m.FirstMark
		}
	}
	return in, next
}

// At is RevisionAt for the history after a backup. base is when this backup was taken, and must not be later than
// the time.
func (l *Log) At(ctx context.Context, h *History, base Mark, at time.Time) (found, next *Mark, err error) {
	i := readIdle(ctx, l.Repository, l.ClusterID).endOf(l.Lineage, h.Last)
	if i != nil && !at.Before(i.Since.To) && at.Sub(i.Until.To) < time.Millisecond { // FormatTime rounds up
		return &i.Since, nil, nil
	}
	in, next := segmentAt(h.Segments, at)
	if in == nil && next != nil {
		return &base, next, nil
	}
	found, next, err = l.RevisionAt(ctx, h.Segments, at)
	if errors.Is(err, ErrTime) && i != nil && at.Before(i.Since.To) {
		found, next, err = lastMark(h, &base), &i.Since, nil
	}
	switch {
	case err != nil && h.Broken != nil:
		return nil, nil, fmt.Errorf("%w; %w", err, h.Broken)
	case err != nil:
		return nil, nil, err
	case found.Revision > h.Last && h.Broken != nil: // else only a part of the last segment was requested
		return nil, nil, h.Broken
	case found.Revision < base.Revision:
		found = &base
	}
	return found, next, nil
}

// lastMark returns the last mark of a history, or base if that is later.
func lastMark(h *History, base *Mark) *Mark {
	for _, m := range slices.Backward(h.Segments) {
		if m.LastMark != nil && m.LastMark.Revision >= base.Revision {
			return m.LastMark
		}
	}
	return base
}

// Later returns the later of two times.
func Later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// RoundUp returns the first whole second that is not before t. As a moment, it includes what was written by t.
func RoundUp(t time.Time) time.Time { return t.Add(time.Second - 1).Truncate(time.Second) }

// FormatTime formats the time of a mark. It rounds up to a millisecond, so the result selects this mark as a moment.
func FormatTime(t time.Time) string {
	return t.Add(time.Millisecond - 1).UTC().Format("2006-01-02T15:04:05.000Z")
}

// Dated describes a revision with the last mark up to it, which can be nil. A log can end with revisions that no time selects.
func Dated(revision int64, last *Mark) string {
	switch {
	case last == nil:
		return fmt.Sprintf("revision %d", revision)
	case last.Revision != revision:
		return fmt.Sprintf("revision %d (written after %s)", revision, FormatTime(last.To))
	}
	return fmt.Sprintf("revision %d (%s)", revision, FormatTime(last.To))
}
