package archiver

import (
	"cmp"
	"context"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// fact is something that a goroutine tells the owner of the state. Unlike an observation, it never changes the phase.
type fact interface{ addTo(*state) }

type (
	lockGranted  string // the key
	revisionRead int64  // of the cluster
	endProven    bool   // whether the cluster continues the log
	logMeasured  int64  // the size after the base, which earlier runs may have written
	watchOpened  func() // ends the watch
	// discardIfApart ends a base at the next lineageLeft, because it could then belong to either history.
	discardIfApart context.CancelCauseFunc
)

func (f lockGranted) addTo(s *state)    { s.lock = string(f) }
func (f revisionRead) addTo(s *state)   { s.reached = int64(f) }
func (f endProven) addTo(s *state)      { s.proven = bool(f) }
func (f logMeasured) addTo(s *state)    { s.logBytes = int64(f) }
func (f watchOpened) addTo(s *state)    { s.endWatch = f }
func (f discardIfApart) addTo(s *state) { s.discardBase = context.CancelCauseFunc(f) }

// memberChosen is the member to watch. It can have several endpoints.
type memberChosen struct {
	endpoint string
	id       uint64
}

func (f memberChosen) addTo(s *state) { s.watched = f }

// lineageLeft is a lineage whose log the cluster does not continue.
type lineageLeft string

func (f lineageLeft) addTo(s *state) {
	s.apart = string(f)
	if s.discardBase != nil {
		s.discardBase(watch.ErrHistory)
	}
}

// logFound has the end of the log and the latest backup in the repository. Both can be nil.
type logFound struct {
	end    *watch.Position
	latest *repository.Manifest
}

func (f logFound) addTo(s *state) {
	s.forgetLog()
	if f.end == nil {
		return
	}
	s.end, s.auth = *f.end, f.end.Auth
	s.base, s.baseAuth, s.logBytes = nil, f.end.Auth, 0
	if f.latest != nil && f.latest.Lineage == f.end.Lineage {
		s.base = f.latest
	}
	if s.base != nil && s.base.AuthRevision > 0 {
		s.baseAuth = s.base.Auth
	}
	if f.end.LastMark != nil {
		s.completeUntil = f.end.LastMark.To
	}
}

// endMoved is the end of the log after a base.
type endMoved watch.Position

func (f endMoved) addTo(s *state) {
	if s.end.Lineage != f.Lineage {
		s.live, s.since, s.auth = changelog.Mark{}, changelog.Mark{}, mvccdb.Auth{}
	}
	s.end = watch.Position(f)
	if s.base != nil && (s.base.Lineage != f.Lineage || s.base.EarliestRevision() < s.archived()) {
		s.base = nil
	}
}

// baseStored is a new base.
type baseStored struct{ *repository.Manifest }

func (f baseStored) addTo(s *state) {
	s.base, s.logBytes, s.baseAuth = f.Manifest, 0, cmp.Or(f.Auth, s.auth)
}

// segmentStored is a new segment in the repository or in the spool.
type segmentStored struct{ *changelog.Manifest }

func (f segmentStored) addTo(s *state) {
	s.end = watch.AfterSegment(f.Manifest)
	s.segments++
	s.bytes += f.StoredBytes
	if s.base == nil || f.Last > s.base.LatestRevision() { // a restore from the base does not need the backlog that was read from it
		s.logBytes += f.StoredBytes
	}
	if f.LastMark != nil {
		s.completeUntil = f.LastMark.To
	}
}

// markRead is a moment at which the revision was read.
type markRead struct {
	mark changelog.Mark
	auth mvccdb.Auth // zero if it is unknown
}

func (f markRead) addTo(s *state) {
	s.live = f.mark
	if f.mark.Revision != s.since.Revision || f.mark.To.Before(s.since.To) {
		s.since = f.mark
	}
	if f.auth.AuthRevision != 0 {
		s.auth = f.auth
	}
	if s.baseAuth.AuthRevision == 0 {
		s.baseAuth = s.auth
	}
	if f.mark.Revision <= s.archived() {
		s.completeUntil = f.mark.To
	}
}
