package changelog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// FactReader reads the facts about the logs of one cluster that a timeline asks for. It decides nothing.
type FactReader struct {
	repo      store.Store
	clusterID string
	overlaps  Overlaps

	facts    timeline.Facts
	objects  []store.Object
	spans    []*span
	outdated int // the number of listings that named a deleted object

	// These are only needed to describe a window.
	idle      *Idle
	prunedErr error
	timings   map[partEnd]*Timing
}

// partEnd identifies the last revision of a part.
type partEnd struct {
	lineage string
	last    int64
}

// NewFactReader begins with the names in a listing. It adds each comparison of segments to overlaps, which can be nil.
func NewFactReader(repo store.Store, clusterID string, objects []store.Object, overlaps Overlaps) *FactReader {
	s := &FactReader{repo: repo, clusterID: clusterID, overlaps: overlaps, timings: map[partEnd]*Timing{}}
	if len(objects) == 0 {
		s.facts.Records = &timeline.Records{}
	}
	s.outline(objects)
	return s
}

// Facts returns what has been read. It has no backups.
func (s *FactReader) Facts() timeline.Facts { return s.facts }

// outline replaces the logs by what the names in a listing show. An end that was read stays true.
func (s *FactReader) outline(objects []store.Object) {
	stored := make(map[string]time.Time, len(objects))
	for _, o := range objects {
		stored[o.Key] = o.Modified
	}
	s.objects, s.spans = objects, spansOf(s.clusterID, objects)
	var logs []*timeline.Log
	byTag := make(map[string]*timeline.Log)
	for _, p := range s.spans {
		s.facts.LastLogged = max(s.facts.LastLogged, p.last)
		if !p.listed {
			continue
		}
		log := byTag[p.tag]
		if log == nil {
			log = &timeline.Log{Tag: p.tag}
			byTag[p.tag], logs = log, append(logs, log)
		}
		log.Last = max(log.Last, p.last)
		if !p.packed {
			log.Stored = Later(log.Stored, stored[p.key()])
			log.Touched = log.Stored
		}
	}
	for _, log := range logs {
		s.listParts(log)
	}
	for _, old := range s.facts.Logs {
		if log := byTag[old.Tag]; log != nil {
			log.Ending = old.Ending
		}
	}
	if len(logs) > 0 {
		newest := slices.MaxFunc(logs, func(a, b *timeline.Log) int { return a.Stored.Compare(b.Stored) })
		newest.Touched = Later(newest.Stored, stored[Folder(s.clusterID)+idleName])
	}
	s.facts.Logs = logs
}

// divide returns the segments and packs of a log, and apart from them those that lack their data or a required signature.
func (s *FactReader) divide(log *timeline.Log) (whole []*span, lost []timeline.Span) {
	trusting, canTrust := s.repo.(interface{ Trusting() bool })
	needsSignatures := log.Compared && canTrust && trusting.Trusting()
	for _, p := range s.spans {
		switch {
		case p.tag != log.Tag:
		case p.listed && p.bytes == 0, p.listed && needsSignatures && !p.isSigned():
			lost = append(lost, p.revisions())
		default:
			whole = append(whole, p)
		}
	}
	return whole, lost
}

// partsOf returns the segments and packs that the listing shows as parts of a log.
func (s *FactReader) partsOf(log *timeline.Log) []*span {
	whole, _ := s.divide(log)
	return slices.DeleteFunc(withoutMerged(whole), func(p *span) bool { return !p.listed })
}

// listParts sets the parts of a log by their names.
func (s *FactReader) listParts(log *timeline.Log) {
	_, log.Lost = s.divide(log)
	log.Parts, log.Scanned = nil, false
	for _, p := range s.partsOf(log) {
		log.Parts = append(log.Parts, timeline.Part{Span: p.revisions(), Bytes: p.bytes})
	}
	log.Join()
}

// Read reads what a timeline needs, except backups.
func (s *FactReader) Read(ctx context.Context, need timeline.Need) error {
	for _, log := range need.Ends {
		log.Ending = s.readEnd(ctx, log.Tag)
	}
	switch {
	case need.Records:
		s.idle = readIdle(ctx, s.repo, s.clusterID)
		return s.readRecords(ctx)
	case len(need.Relist) > 0:
		return s.relist(ctx, s.objects, need.Relist)
	}
	for _, d := range need.Details {
		err := s.readDetail(ctx, d)
		if errors.Is(err, store.ErrNotExist) && s.outdated < listings-1 { // it was merged or pruned
			s.outdated++
			return s.relist(ctx, nil, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readEnd reads the last intact segment of a log, and how long the cluster was quiet after it.
func (s *FactReader) readEnd(ctx context.Context, tag string) timeline.Ending {
	own := slices.DeleteFunc(slices.Clone(s.spans), func(p *span) bool { return p.tag != tag })
	last, unread := s.logOf("").lastSegments(ctx, own, 0)
	switch {
	case len(unread) > 0:
		return timeline.Ending{Unread: true, Cause: unread[0]}
	case len(last) == 0, last[0].NewestMark() == nil:
		return timeline.Ending{End: &timeline.Mark{}}
	}
	m := last[0]
	end := m.NewestMark()
	if idle := readIdle(ctx, s.repo, s.clusterID).endOf(m.Lineage, m.Last); idle != nil && idle.Until.To.After(end.To) {
		end = &idle.Until
	}
	return timeline.Ending{End: new(end.facts()), Final: &timeline.Final{Lineage: m.Lineage, Last: m.Last, Mark: m.NewestMark().facts()}}
}

// readRecords reads the record of pruning, and adds the Idle.
func (s *FactReader) readRecords(ctx context.Context) error {
	var records timeline.Records
	records.Pruned, s.prunedErr = readPruned(ctx, s.repo, s.clusterID)
	if endsSearch(ctx, s.prunedErr) {
		return s.prunedErr
	}
	if s.idle != nil {
		for _, i := range append(slices.Clone(s.idle.Earlier), *s.idle) {
			tail := tailOf(&i.Until, i.Timing, i.Until.Revision)
			if !i.continues(i.Lineage, i.Until.Revision) {
				tail.Mark.At = time.Time{}
			}
			records.Idles = append(records.Idles, timeline.Idle{Lineage: i.Lineage, Tail: *tail})
		}
	}
	s.facts.Records = &records
	return nil
}

// relist adds a new listing to some objects, because either may be incomplete. It leaves out new logs, except those of some
// lineages: their bases are not listed. The Idle stays, so the listing contains its revision.
func (s *FactReader) relist(ctx context.Context, known []store.Object, lineages []string) error {
	objects, err := s.repo.List(ctx, Folder(s.clusterID))
	if err != nil {
		return fmt.Errorf("list the change log: %w", err)
	}
	tags := make(map[string]bool)
	for _, log := range s.facts.Logs {
		tags[log.Tag] = true
	}
	for _, lineage := range lineages {
		tags[tagOf(lineage)] = true
	}
	byKey := make(map[string]store.Object)
	for _, o := range slices.Concat(known, objects) {
		if p := parseName(path.Base(o.Key)); p == nil || tags[p.tag] {
			byKey[o.Key] = o
		}
	}
	s.outline(slices.Collect(maps.Values(byKey)))
	s.facts.Relisted = len(known) > 0
	return s.readRecords(ctx)
}

func (s *FactReader) logOf(lineage string) *Log {
	return &Log{Repository: s.repo, ClusterID: s.clusterID, Lineage: lineage, comparer: &comparer{overlaps: s.overlaps}}
}

// endsSearch reports whether an error concerns the store or the listing, rather than one object.
func endsSearch(ctx context.Context, err error) bool {
	return err != nil && (ctx.Err() != nil || store.IsDown(err) || errors.Is(err, store.ErrNotExist))
}

// facts describes a mark for a timeline. m can be nil.
func (m *Mark) facts() timeline.Mark {
	if m == nil {
		return timeline.Mark{}
	}
	return timeline.Mark{Revision: m.Revision, From: m.From, At: m.To}
}

// tailOf describes the log up to a revision. A Timing is only inherited by a segment that continues the one before it.
func tailOf(mark *Mark, timing *Timing, last int64) *timeline.Tail {
	if timing != nil {
		last = timing.After
	}
	return &timeline.Tail{Mark: mark.facts(), Linked: last}
}
