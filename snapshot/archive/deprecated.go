package archive

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/internal/timeline"
)

// AwaitSecondAfterIdle waits until the second has ended in which the Idle of a cluster was stored. now is the time of an
// object that was just stored.
//
// Deprecated: Readers always read the Idle, so a writer need not wait.
func AwaitSecondAfterIdle(ctx context.Context, repo store.Store, clusterID string, now time.Time) {
	const tick = 20 * time.Millisecond                      // the times of files lag behind the clock
	asking, cancel := context.WithTimeout(ctx, time.Second) // the answer is needless after that time
	defer cancel()
	idle, err := repo.Stat(asking, Folder(clusterID)+idleName)
	if err != nil {
		return
	}
	if wait := idle.Modified.Truncate(time.Second).Add(time.Second).Sub(now); wait > 0 && wait <= 2*time.Second { // else a clock was set back
		_ = sleep.For(ctx, wait+tick) // the next request reports a cancellation
	}
}

// Newest returns the segment with which the log of a cluster ends, of any lineage, or nil if there is no
// log. revision is that of the cluster.
//
// Deprecated: Use Log.NewestIn, which prefers the lineage of the latest backup.
func Newest(ctx context.Context, repo store.Store, clusterID string, revision int64) (*Manifest, error) {
	objects, err := repo.List(ctx, Folder(clusterID))
	if err != nil {
		return nil, fmt.Errorf("find the end of the change log: %w", err)
	}
	return (&Log{Repository: repo, ClusterID: clusterID}).NewestIn(ctx, objects, revision)
}

// Windows returns what can be restored from the bases and the log of a cluster, both oldest first. objects is a listing
// of the repository. Unless overlaps is nil, it adds the comparisons of segments to overlaps, and ends a window at a fork, at
// a missing signature, and where the log begins anew.
//
// Deprecated: Use repository.ReadContents.
func Windows(ctx context.Context, repo store.Store, clusterID string, objects []store.Object, bases []Base, overlaps Overlaps) ([]Window, error) {
	s, depth := NewSurvey(repo, clusterID, objects, overlaps), timeline.Stored
	if overlaps != nil {
		depth = timeline.Restorable
	}
	for {
		facts := s.Facts()
		for i, b := range bases {
			facts.Backups = append(facts.Backups, b.facts())
			facts.Backups[i].Order = time.Unix(int64(i), 0)
		}
		t := timeline.New(facts)
		need := t.NeedForWindows(depth)
		if need.IsEmpty() {
			return s.Describe(t.Windows()...), nil
		}
		if err := s.Read(ctx, need); err != nil {
			return nil, err
		}
	}
}

// Outline returns the log of each lineage as the names in a listing show it.
//
// Deprecated: Use repository.ReadContents.
func Outline(clusterID string, objects []store.Object) (logs []*timeline.Log) {
	return NewSurvey(nil, clusterID, objects, nil).facts.Logs
}

// ReadEnd returns the last moment at which the log was complete. objects is a listing of the log. unread means that the end may
// be intact, but could not be read.
//
// Deprecated: Use repository.ReadContents.
func (l *Log) ReadEnd(ctx context.Context, objects []store.Object) (end *timeline.Mark, unread bool) {
	found := NewSurvey(l.Repository, l.ClusterID, objects, nil).readEnd(ctx, tagOf(l.Lineage))
	return found.End, found.Unread
}

// EndsIn reports whether the newest segment in a listing belongs to a lineage. It trusts the names of the objects.
//
// Deprecated: Use repository.ReadContents.
func EndsIn(objects []store.Object, lineage string) bool {
	newest := NewestManifest(objects)
	return newest != "" && parseName(path.Base(newest)).tag == tagOf(lineage)
}

// StoredSince reports whether a listing has a segment or an Idle from the second of a time, or from a later one.
//
// Deprecated: Use repository.ReadContents.
func StoredSince(objects []store.Object, t time.Time) bool {
	return slices.ContainsFunc(objects, func(o store.Object) bool {
		return (IsIdle(o.Key) || LastIn(o.Key) > 0) && o.Modified.Unix() >= t.Unix()
	})
}

// StoredAfter reports whether a listing has a segment of a lineage from after a time, by the clock of the store.
//
// Deprecated: Use repository.ReadContents.
func StoredAfter(objects []store.Object, lineage string, t time.Time) bool {
	return slices.ContainsFunc(objects, func(o store.Object) bool {
		return o.Modified.After(t) && LastIn(o.Key) > 0 && parseName(path.Base(o.Key)).tag == tagOf(lineage)
	})
}

// EndOfOtherLineage returns the last segment of a log that was written after a time, or nil. It ignores the given lineages, and
// only sends requests if the listing shows another one.
//
// Deprecated: Use repository.ReadContents.
func EndOfOtherLineage(ctx context.Context, repo store.Store, clusterID string, objects []store.Object, ignored []string, after time.Time) (_ *Manifest, unread []error) {
	known := make(map[string]bool)
	for _, lineage := range ignored {
		known[tagOf(lineage)] = true
	}
	others := slices.DeleteFunc(manifestsIn(objects), func(o store.Object) bool {
		return known[parseName(path.Base(o.Key)).tag] || o.Modified.Before(after.Truncate(time.Second))
	})
	ends, unread := EndsBeyond(ctx, repo, clusterID, others, 0)
	for _, m := range ends {
		if mark := m.NewestMark(); mark != nil && mark.To.After(after) { // the times of objects change if they are copied
			return m, nil
		}
	}
	return nil, unread
}

// ListedEnds has the last archived revision of each lineage. It trusts the names of the objects, and ignores gaps.
//
// Deprecated: Use repository.ReadContents.
type ListedEnds struct{ byTag map[string]int64 }

// NewListedEnds returns the ends of the logs in a listing.
//
// Deprecated: Use repository.ReadContents.
func NewListedEnds(clusterID string, objects []store.Object) ListedEnds {
	ends := ListedEnds{make(map[string]int64)}
	for _, log := range Outline(clusterID, objects) {
		ends.byTag[log.Tag] = log.Last
	}
	return ends
}

// Of returns the end of a lineage, or 0 if it has no log.
func (e ListedEnds) Of(lineage string) int64 { return e.byTag[tagOf(lineage)] }

// HighestExcept returns the highest end of all other lineages, or 0.
func (e ListedEnds) HighestExcept(lineages []string) (highest int64) {
	for tag, last := range e.byTag {
		if !slices.ContainsFunc(lineages, func(lineage string) bool { return tagOf(lineage) == tag }) {
			highest = max(highest, last)
		}
	}
	return highest
}

// HasLineage reports whether a listing contains a segment or a pack of a lineage.
//
// Deprecated: Use repository.ReadContents.
func HasLineage(clusterID string, objects []store.Object, lineage string) bool {
	return len(spansIn(lineage, spansOf(clusterID, objects))) > 0
}

// LastListed returns the highest revision in the log of a cluster, in any lineage, or 0. It trusts the names of the objects.
//
// Deprecated: Use repository.ReadContents.
func LastListed(clusterID string, objects []store.Object) (last int64) {
	return NewSurvey(nil, clusterID, objects, nil).facts.LastLogged
}

// LastOutside returns the highest revision in the log of a cluster that is outside all windows, or 0. It trusts the names of the objects.
//
// Deprecated: Use repository.ReadContents.
func LastOutside(clusterID string, objects []store.Object, windows []Window) (last int64) {
	for _, s := range spansOf(clusterID, objects) {
		if s.listed && !slices.ContainsFunc(windows, func(w Window) bool { return w.First <= s.last && s.last <= w.Last }) {
			last = max(last, s.last)
		}
	}
	return last
}

// IsPrunedRecord reports whether a key is that of the record of pruning.
//
// Deprecated: The record is read like any other object.
func IsPrunedRecord(key string) bool { return path.Base(key) == prunedName }
