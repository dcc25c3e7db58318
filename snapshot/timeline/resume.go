package timeline

import "slices"

// Tip is the last revision of a segment, or the revision at which an archiver has found the cluster idle.
type Tip struct {
	Lineage  string
	Revision int64
}

// Covers reports whether a log that ends here has reached a backup.
func (t Tip) Covers(b *Backup) bool { return t.Lineage == b.Lineage && t.Revision >= b.Earliest }

// ListedSegment is a segment as its name shows it.
type ListedSegment struct {
	Key, Tag string
	Last     int64
}

// LastSegments returns the segment that a writer continues, followed by the one that is good enough if that is unreadable. stored
// is sorted by the times of the store. These are wrong in a copy, so the lineage of the latest backup is preferred.
func LastSegments(stored []ListedSegment, lineage string, clusterRevision int64) []ListedSegment {
	if len(stored) == 0 {
		return nil
	}
	last := stored[len(stored)-1]
	tag := Tag(lineage)
	for _, s := range stored {
		if s.Tag == tag {
			last = s
		}
	}
	furthest := last // a writer that was paused may have stored an old segment after a newer one of another writer
	for _, s := range stored {
		if s.Tag == last.Tag && furthest.Last < s.Last && s.Last <= clusterRevision {
			furthest = s
		}
	}
	return slices.Compact([]ListedSegment{furthest, last})
}

// EndsInSpool reports whether a log ends with a spooled segment instead of the stored one. Revisions of two lineages cannot be
// compared, so that of the latest backup counts. Each argument can be nil.
func EndsInSpool(latest *Backup, stored, spooled *Tip) bool {
	if stored == nil || spooled == nil {
		return spooled != nil
	}
	if latest != nil && (spooled.Lineage == latest.Lineage) != (stored.Lineage == latest.Lineage) {
		return spooled.Lineage == latest.Lineage
	}
	return spooled.Revision > stored.Revision
}

// Joint says after which object a writer continues.
type Joint int

// The joints.
const (
	Nowhere      Joint = iota
	AfterSegment       // the last one
	AfterIdle          // the last part of the log has no segment yet, or its segments were pruned
	AfterBase          // no log belongs to the latest backup
)

// JointOf returns where the log ends for a writer. Each argument can be nil.
//
// Usually the last segment has reached the latest backup, and the writer continues after it. Otherwise the log lags behind a
// backup that another job has saved. The writer then continues after the last segment or the idle record, whichever is further,
// so that no gap arises. An end whose lineage the latest backup calls apart does not count, because the cluster has left that
// history.
func JointOf(latest *Backup, segment, idle *Tip) Joint {
	if latest == nil && segment == nil {
		return Nowhere
	}
	if latest == nil || (segment != nil && segment.Covers(latest)) {
		return AfterSegment
	}
	counts := func(t *Tip) bool { return t != nil && !slices.Contains(latest.Apart, t.Lineage) }
	hasIdle := counts(idle) && idle.Revision <= latest.Earliest // a later one belongs to the segment, or its own segments are lost
	switch {
	case !counts(segment) && !hasIdle:
		return AfterBase
	case !hasIdle:
		return AfterSegment
	case !counts(segment):
		return AfterIdle
	}
	onlyIdleHasLatestLineage := idle.Lineage == latest.Lineage && segment.Lineage != latest.Lineage
	if idle.Revision > segment.Revision || onlyIdleHasLatestLineage {
		return AfterIdle
	}
	return AfterSegment
}
