package plan

import (
	"time"

	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

const (
	// LeastLog is the size of the log up to which it never requires a new base. Otherwise, a small cluster would
	// get one every few minutes.
	LeastLog = 64 << 20
	// usersPause is the shortest time between two bases because of changed users or roles.
	usersPause = 10 * time.Minute
)

// Next returns the state after an observation, and what to do.
func Next(s State, o Observation) (State, Action) {
	action := o.apply(&s)
	return s, action
}

// enter changes the phase of a run that holds the lock. A write can outlast the lock, and must not make the run active again.
func (s *State) enter(p Phase) {
	if s.Phase >= FindingEnd {
		s.Phase = p
	}
}

// need adds a reason for a base.
func (s *State) need(why Reason) Action {
	s.Need |= why
	if why.Has(EndsLog) {
		s.enter(NeedsBase)
	}
	if !why.Has(losesChanges) {
		return Action{}
	}
	s.Need |= Gap
	s.Gaps++
	return Action{Do: ReportGap, Why: why}
}

// closeGap ends the reason Gap if a base follows all lost changes, and has a log.
func (s *State) closeGap(base int64) {
	if base >= s.lostUpTo && !s.Need.Has(EndsLog) {
		s.Need &^= Gap
	}
}

func (LockBusy) apply(s *State) Action {
	s.Phase = Standby
	return Action{}
}

func (LockHeld) apply(s *State) Action {
	s.Phase = FindingEnd
	return Action{}
}

func (LockEnded) apply(s *State) Action {
	s.Phase = Starting
	return Action{}
}

func (o EndFound) apply(s *State) Action {
	s.Need &= besideLog // the others were about an earlier end
	hasLog := o.At == timeline.AfterSegment || o.At == timeline.AfterIdle
	switch {
	case o.Damaged && (!hasLog || o.BeforeBase):
		return s.need(DamagedEnd)
	case hasLog:
		s.enter(Following)
		return Action{}
	case o.At == timeline.Nowhere:
		return s.need(NoLog)
	case o.WasArchived && o.Behind > 1: // one revision is the lock of this run
		return s.need(NoSegment)
	}
	return s.need(Unproven)
}

func (EndKept) apply(s *State) Action {
	s.enter(Reconnecting)
	return Action{}
}

func (o HashMissing) apply(s *State) Action {
	getsBaseAnyway := o.Behind < 0 || o.Behind > s.MaxBacklog
	archivesNothing := s.Once && o.Behind == 0
	if getsBaseAnyway || archivesNothing {
		return Action{}
	}
	return s.need(Incomparable)
}

// The cluster may have been rolled back since a backup outside the log, and restores would begin with that backup.
func (o LatestRead) apply(s *State) Action {
	if s.Phase == Reconnecting {
		s.enter(Following)
	}
	if o.Backup == nil || o.Backup.Name == s.caughtUp || o.End.Covers(o.Backup) || s.Need.Has(EndsLog) {
		return Action{}
	}
	s.Stray = o.Backup.Name
	if o.Backup.FromArchiver {
		s.Need |= StrayBase
	} else {
		s.Need |= StrayBackup
	}
	return Action{Do: EndWatch}
}

func (o SegmentLost) apply(s *State) Action {
	s.Gaps++
	if o.Base < o.Last {
		s.Need |= Gap
		s.lostUpTo = max(s.lostUpTo, o.Last)
	}
	return Action{}
}

func (o Found) apply(s *State) Action {
	if o.Reason.Has(EndsLog) && s.Need.Has(NoEnd) {
		return Action{}
	}
	return s.need(o.Reason)
}

// A Tick changes nothing.
func (o Tick) apply(s *State) Action {
	switch {
	case s.Need.Has(EndsLog): // BeginLog saves a base
	case !o.HasBase:
		return Action{Do: SaveBeside, Why: NoBase}
	case s.Need.Has(besideLog):
		return Action{Do: SaveBeside, Why: s.Need.mainOf(besideLog)}
	case o.Age >= s.BaseEvery:
		return Action{Do: SaveBeside, Why: OldBase}
	case o.LogBytes > max(LeastLog, o.BaseBytes):
		return Action{Do: SaveBeside, Why: LargeLog}
	case o.UsersChanged && o.Age >= usersPause:
		return Action{Do: SaveBeside, Why: NewUsers}
	}
	return Action{}
}

func (o Connected) apply(s *State) Action {
	hasBacklog, atBase := o.Behind > s.MaxBacklog, s.Phase == AtBase
	switch {
	case !s.Phase.IsActive():
		return Action{}
	case o.SpoolFull && !s.Need.Has(NoEnd): // the changes would be received again and again
		if s.Phase == Following || s.Phase == CatchingUp { // the other phases still have work to do afterwards
			s.enter(WaitingForRoom)
		}
		return Action{Do: AwaitRoom}
	case s.Need.Has(EndsLog):
		return Action{Do: BeginLog, Why: s.Need.mainOf(EndsLog)}
	case hasBacklog && s.Once && o.HasSaved: // that base contains all changes from before this run
		return Action{Do: Finish}
	case hasBacklog && o.TooSoon:
		return Action{Do: Pause}
	case hasBacklog:
		s.enter(CatchingUp)
		return Action{Do: CatchUp, Why: Backlog, FromOwnBase: atBase}
	case s.Need.Has(delaysLog):
		s.enter(CatchingUp)
		return Action{Do: CatchUp, Why: s.Need.mainOf(delaysLog), FromOwnBase: atBase}
	}
	return Action{Do: Watch, FromOwnBase: atBase}
}

func (Watching) apply(s *State) Action {
	if s.Phase != Reconnecting { // only LatestRead ends that phase
		s.enter(Following)
	}
	if s.Need.Has(delaysLog) {
		return Action{Do: EndWatch}
	}
	return Action{}
}

func (WatchFailed) apply(s *State) Action {
	s.enter(Reconnecting)
	return Action{}
}

// The new base follows all losses so far, even if a rollback has lowered the revision.
func (BaseStarted) apply(s *State) Action {
	s.lostUpTo = 0
	return Action{}
}

func (o BaseSaved) apply(s *State) Action {
	s.Need &= EndsLog | delaysLog | Gap
	if o.For != SaveBeside {
		s.Need &^= delaysLog
	}
	if o.For == CatchUp {
		s.caughtUp = o.Name
	}
	s.closeGap(o.Revision)
	return Action{}
}

// The log continues without the base, because the cluster could compact the changes meanwhile.
func (CatchUpFailed) apply(s *State) Action {
	if s.Need.Has(delaysLog) {
		s.Need &^= delaysLog
		s.Need |= Postponed
	}
	s.enter(Following)
	return Action{}
}

func (CaughtUp) apply(s *State) Action {
	s.enter(AtBase)
	return Action{}
}

func (GapPassed) apply(s *State) Action {
	s.Gaps++
	return Action{}
}

// BaseSaved leaves a gap open if its base has no log yet, and the new log closes it. Any other gap was found after the base was
// saved. It may be the loss of that very base, so it needs another one.
func (o LogBegun) apply(s *State) Action {
	if s.Need.Has(EndsLog) {
		s.Need &^= EndsLog
		s.closeGap(o.Revision)
	}
	s.enter(AtBase)
	return Action{}
}
