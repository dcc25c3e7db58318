package changelog

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// readDetail adds a detail to its log.
func (s *FactReader) readDetail(ctx context.Context, d timeline.Detail) error {
	defer d.Log.Join()
	switch d.Kind {
	case timeline.Overlaps:
		return s.readOverlaps(ctx, d)
	case timeline.LastPart:
		return s.readLastPart(ctx, d)
	case timeline.Joints:
		return s.readJoints(ctx, d)
	default:
		return s.readManifests(ctx, d)
	}
}

// readOverlaps compares the segments whose names show common revisions.
func (s *FactReader) readOverlaps(ctx context.Context, d timeline.Detail) error {
	d.Log.Compared = true
	s.listParts(d.Log)
	log, parts := s.logOf(d.Lineage), s.partsOf(d.Log)
	for i, a := range parts {
		for _, b := range parts[i+1:] {
			if b.first > a.last {
				break
			}
			common := timeline.Span{First: b.first, Last: min(a.last, b.last)}
			switch h, err := log.history(ctx, []*span{a, b}, common.First-1, common.Last); {
			case endsSearch(ctx, err):
				d.Log.Compared = false
				return err
			case err != nil || h.Uncompared: // a monitor may only have the permission to read manifests
				d.Log.Uncompared = append(d.Log.Uncompared, common)
			case errors.Is(h.Broken, ErrForked):
				d.Log.Forks = append(d.Log.Forks, timeline.Span{First: h.Last + 1, Last: common.Last})
			}
		}
	}
	return nil
}

// readLastPart reads the manifest at the end of a window. If that is damaged, others may be, too.
func (s *FactReader) readLastPart(ctx context.Context, d timeline.Detail) error {
	if d.Log.Scanned {
		return nil
	}
	parts := s.partsOf(d.Log)
	i := slices.IndexFunc(parts, func(p *span) bool { return p.last == d.Last })
	segments, err := s.logOf(d.Lineage).readSpan(ctx, parts[i])
	if IsDamage(err) || slices.ContainsFunc(segments, func(m *Manifest) bool { return m.Lineage != d.Lineage }) {
		return s.readManifests(ctx, d)
	}
	if err != nil {
		return err
	}
	var mark *Mark
	for _, m := range segments {
		mark = cmp.Or(m.NewestMark(), mark)
	}
	timing := segments[len(segments)-1].Timing
	d.Log.Parts[i].Tail, s.timings[partEnd{d.Lineage, d.Last}] = tailOf(mark, timing, d.Last), timing
	return nil
}

// readJoints finds the places where a run does not continue the one before it. Only the base that it has saved there leads further.
func (s *FactReader) readJoints(ctx context.Context, d timeline.Detail) error {
	log, parts := s.logOf(d.Lineage), s.partsOf(d.Log)
	var segments []*Manifest
	if joints := jointsIn(parts, d.First, d.Last); len(joints) > 1 {
		var err error
		segments, _, err = log.manifests(ctx, joints, d.First, d.Last)
		if err != nil {
			return err
		}
	}
	ends, sums := make(map[int64]bool), make(map[string]bool)
	for _, m := range segments {
		ends[m.Last], sums[m.StoredSHA256] = true, true
	}
	for _, m := range segments {
		if !ends[m.First-1] || sums[m.Previous] {
			continue
		}
		switch h, err := log.history(ctx, parts, m.First-2, m.First); { // another segment may continue the log
		case endsSearch(ctx, err):
			return err
		case err == nil && h.Last == m.First-1 && errors.Is(h.Broken, ErrForeign):
			d.Log.Restarts = append(d.Log.Restarts, h.Last)
		}
	}
	d.Log.Joints = append(d.Log.Joints, d.Span)
	return nil
}

// readManifests replaces the parts of a log by the segments that have a valid manifest.
func (s *FactReader) readManifests(ctx context.Context, d timeline.Detail) error {
	whole, lost := s.divide(d.Log)
	all, bad, err := s.logOf(d.Lineage).manifests(ctx, whole, 0, End)
	if err != nil {
		return err
	}
	for _, b := range bad {
		lost = append(lost, b.revisions())
	}
	d.Log.Parts, d.Log.Lost, d.Log.Scanned = nil, lost, true
	for _, m := range newLinker(all, nil, 0, End).all {
		part := timeline.Part{First: m.First, Last: m.Last, Bytes: m.StoredBytes, Tail: tailOf(m.NewestMark(), m.Timing, m.Last)}
		d.Log.Parts, d.Log.Last = append(d.Log.Parts, part), max(d.Log.Last, m.Last)
		s.timings[partEnd{d.Lineage, m.Last}] = m.Timing
	}
	return nil
}
