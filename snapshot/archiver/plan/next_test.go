package plan

import (
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

var settings = Settings{MaxBacklog: 100, BaseEvery: 24 * time.Hour}

func in(p Phase, need Reason) State { return State{Settings: settings, Phase: p, Need: need} }

func once(s State) State {
	s.Once = true
	return s
}

func latest(lineage string, revision int64, fromArchiver bool) LatestRead {
	return LatestRead{&timeline.Backup{Name: "b", Lineage: lineage, Earliest: revision, FromArchiver: fromArchiver}, timeline.Tip{Lineage: "l", Revision: 10}}
}

func TestTransitions(t *testing.T) {
	t.Parallel()
	finding, following := in(FindingEnd, NoLog), in(Following, 0)
	for name, tc := range map[string]struct {
		from  State
		seen  Observation
		phase Phase
		need  Reason
		do    Task
		why   Reason
		gaps  int
	}{
		"another run is active":    {New(settings), LockBusy{}, Standby, NoLog, Nothing, 0, 0},
		"a takeover":               {in(Standby, NoLog), LockHeld{}, FindingEnd, NoLog, Nothing, 0, 0},
		"a need outlasts the lock": {in(NeedsBase, Compacted|Gap), LockEnded{}, Starting, Compacted | Gap, Nothing, 0, 0},
		"a late failure":           {in(Starting, 0), WatchFailed{}, Starting, 0, Nothing, 0, 0},
		"a late end":               {in(Starting, NoLog), EndFound{At: timeline.AfterSegment}, Starting, 0, Nothing, 0, 0},
		"no work without the lock": {in(Standby, NoLog), Connected{}, Standby, NoLog, Nothing, 0, 0},

		"an empty repository":        {finding, EndFound{}, NeedsBase, NoLog, Nothing, 0, 0},
		"a segment":                  {finding, EndFound{At: timeline.AfterSegment}, Following, 0, Nothing, 0, 0},
		"another run has continued":  {in(FindingEnd, Compacted|StrayBase|Unsigned), EndFound{At: timeline.AfterIdle}, Following, Unsigned, Nothing, 0, 0},
		"only an ordinary backup":    {finding, EndFound{At: timeline.AfterBase, Behind: 9}, NeedsBase, Unproven, Nothing, 0, 0},
		"a base and the new lock":    {finding, EndFound{At: timeline.AfterBase, WasArchived: true, Behind: 1}, NeedsBase, Unproven, Nothing, 0, 0},
		"a base and lost changes":    {finding, EndFound{At: timeline.AfterBase, WasArchived: true, Behind: 2}, NeedsBase, NoSegment | Gap, ReportGap, NoSegment, 1},
		"damage":                     {finding, EndFound{At: timeline.AfterBase, Damaged: true}, NeedsBase, DamagedEnd | Gap, ReportGap, DamagedEnd, 1},
		"damage without a base":      {finding, EndFound{Damaged: true}, NeedsBase, DamagedEnd | Gap, ReportGap, DamagedEnd, 1},
		"damage and an old idle":     {finding, EndFound{At: timeline.AfterIdle, Damaged: true, BeforeBase: true}, NeedsBase, DamagedEnd | Gap, ReportGap, DamagedEnd, 1},
		"damage before a quiet base": {finding, EndFound{At: timeline.AfterIdle, Damaged: true}, Following, 0, Nothing, 0, 0},
		"the repository is away":     {in(FindingEnd, StrayBase), EndKept{}, Reconnecting, StrayBase, Nothing, 0, 0},

		"no backup":                        {in(Reconnecting, 0), LatestRead{}, Following, 0, Nothing, 0, 0},
		"a backup within the log":          {in(Reconnecting, 0), latest("l", 10, true), Following, 0, Nothing, 0, 0},
		"a backup after the log":           {following, latest("l", 11, false), Following, StrayBackup, EndWatch, 0, 0},
		"a base of another lineage":        {following, latest("x", 5, true), Following, StrayBase, EndWatch, 0, 0},
		"a backup after the log has ended": {in(NeedsBase, Compacted), latest("x", 5, true), NeedsBase, Compacted, Nothing, 0, 0},
		"no hash":                          {following, HashMissing{}, Following, Incomparable, Nothing, 0, 0},
		"no hash, nothing to do":           {once(following), HashMissing{}, Following, 0, Nothing, 0, 0},
		"no hash, something to do":         {once(following), HashMissing{Behind: 1}, Following, Incomparable, Nothing, 0, 0},
		"no hash, a backlog":               {following, HashMissing{Behind: 101}, Following, 0, Nothing, 0, 0},
		"no hash, a rollback":              {following, HashMissing{Behind: -1}, Following, 0, Nothing, 0, 0},

		"the first base":               {in(NeedsBase, NoLog), Connected{SpoolFull: true}, NeedsBase, NoLog, BeginLog, NoLog, 0},
		"a base after a gap":           {in(NeedsBase, Compacted|Gap), Connected{Behind: 500}, NeedsBase, Compacted | Gap, BeginLog, Compacted, 0},
		"a gap and a full spool":       {in(NeedsBase, Compacted), Connected{SpoolFull: true}, NeedsBase, Compacted, AwaitRoom, 0, 0},
		"a full spool":                 {following, Connected{SpoolFull: true}, WaitingForRoom, 0, AwaitRoom, 0, 0},
		"a full spool after a failure": {in(Reconnecting, 0), Connected{SpoolFull: true}, Reconnecting, 0, AwaitRoom, 0, 0},
		"a small backlog":              {in(Following, Unsigned), Connected{Behind: 100}, Following, Unsigned, Watch, 0, 0},
		"a large backlog":              {in(WaitingForRoom, 0), Connected{Behind: 101, HasSaved: true}, CatchingUp, 0, CatchUp, Backlog, 0},
		"a backlog soon after a base":  {in(AtBase, 0), Connected{Behind: 101, TooSoon: true}, AtBase, 0, Pause, 0, 0},
		"a backlog of a single run":    {once(following), Connected{Behind: 101}, CatchingUp, 0, CatchUp, Backlog, 0},
		"its second backlog":           {once(following), Connected{Behind: 101, HasSaved: true}, Following, 0, Finish, 0, 0},
		"a base comes first":           {in(Following, StrayBackup|Gap), Connected{}, CatchingUp, StrayBackup | Gap, CatchUp, StrayBackup, 0},

		"a watch":                        {in(AtBase, 0), Watching{}, Following, 0, Nothing, 0, 0},
		"a watch after waiting":          {in(WaitingForRoom, 0), Watching{}, Following, 0, Nothing, 0, 0},
		"a watch without the repository": {in(Reconnecting, 0), Watching{}, Reconnecting, 0, Nothing, 0, 0},
		"a watch after a stray base":     {in(AtBase, StrayBase), Watching{}, Following, StrayBase, EndWatch, 0, 0},
		"a failed watch":                 {following, WatchFailed{}, Reconnecting, 0, Nothing, 0, 0},
		"a rollback":                     {following, Found{OtherHistory}, NeedsBase, OtherHistory | Gap, ReportGap, OtherHistory, 1},
		"a compaction":                   {in(Reconnecting, 0), Found{Compacted}, NeedsBase, Compacted | Gap, ReportGap, Compacted, 1},
		"a compaction without a log":     {in(NeedsBase, NoLog), Found{Compacted}, NeedsBase, NoLog, Nothing, 0, 0},
		"a failure during the upload":    {in(AtBase, 0), Found{Unproven}, NeedsBase, Unproven, Nothing, 0, 0},
		"a deleted segment":              {following, Found{Gap}, Following, Gap, ReportGap, Gap, 1},
		"another key":                    {following, Found{Unsigned}, Following, Unsigned, Nothing, 0, 0},
		"a loss after the base":          {following, SegmentLost{Last: 11, Base: 10}, Following, Gap, Nothing, 0, 1},
		"a loss before the base":         {following, SegmentLost{Last: 10, Base: 10}, Following, 0, Nothing, 0, 1},
		"a gap before a new base":        {following, GapPassed{}, Following, 0, Nothing, 0, 1},

		"a base beside the log":       {in(Following, Gap|Unsigned|StrayBase), BaseSaved{For: SaveBeside}, Following, StrayBase, Nothing, 0, 0},
		"it begins no log":            {in(NeedsBase, Compacted|Gap), BaseSaved{For: SaveBeside}, NeedsBase, Compacted | Gap, Nothing, 0, 0},
		"a base to catch up":          {in(CatchingUp, StrayBase|Unsigned), BaseSaved{For: CatchUp}, CatchingUp, 0, Nothing, 0, 0},
		"the log does not wait twice": {in(CatchingUp, StrayBase), CatchUpFailed{}, Following, Postponed, Nothing, 0, 0},
		"a backlog remains by itself": {in(CatchingUp, 0), CatchUpFailed{}, Following, 0, Nothing, 0, 0},
		"caught up":                   {in(CatchingUp, Gap), CaughtUp{}, AtBase, Gap, Nothing, 0, 0},
		"a new log":                   {in(NeedsBase, Compacted|Gap), LogBegun{}, AtBase, 0, Nothing, 0, 0},

		"nothing is due":             {in(Following, StrayBase), Tick{HasBase: true, LogBytes: LeastLog, UsersChanged: true}, Following, StrayBase, Nothing, 0, 0},
		"no base":                    {following, Tick{}, Following, 0, SaveBeside, NoBase, 0},
		"a gap is named first":       {in(Following, Unsigned|Gap), Tick{HasBase: true}, Following, Unsigned | Gap, SaveBeside, Gap, 0},
		"an old base":                {following, Tick{HasBase: true, Age: 24 * time.Hour}, Following, 0, SaveBeside, OldBase, 0},
		"a large log":                {following, Tick{HasBase: true, LogBytes: LeastLog + 1}, Following, 0, SaveBeside, LargeLog, 0},
		"a larger base":              {following, Tick{HasBase: true, LogBytes: LeastLog + 1, BaseBytes: LeastLog + 1}, Following, 0, Nothing, 0, 0},
		"changed users":              {following, Tick{HasBase: true, Age: usersPause, UsersChanged: true}, Following, 0, SaveBeside, NewUsers, 0},
		"a new log has its own base": {in(NeedsBase, NoLog), Tick{}, NeedsBase, NoLog, Nothing, 0, 0},
	} {
		s, a := Next(tc.from, tc.seen)
		if s.Phase != tc.phase || s.Need != tc.need || s.Gaps != tc.gaps || a.Do != tc.do || a.Why != tc.why {
			t.Errorf("%s: got %+v and %+v, want %+v", name, s, a, tc)
		}
	}
}

func after(s State, all ...Observation) State {
	for _, o := range all {
		s, _ = Next(s, o)
	}
	return s
}

func TestALossDuringABaseRequiresAtMostOneMore(t *testing.T) {
	t.Parallel()
	saved := BaseSaved{For: SaveBeside, Revision: 10}
	for lost, want := range map[int64]bool{10: false, 11: true} {
		s := after(in(Following, 0), SegmentLost{Last: lost}, saved)
		if s.Need.Has(Gap) != want {
			t.Errorf("after the loss of revision %d, want another base: %t", lost, want)
		}
		if after(s, BaseStarted{}, saved).Need != 0 {
			t.Errorf("the loss of revision %d requires a third base", lost)
		}
	}
}

// The check of the archive runs beside a base, so it can find the loss of that base before the log has moved to it.
func TestALossAfterABaseRequiresAnotherOne(t *testing.T) {
	t.Parallel()
	s := after(in(CatchingUp, StrayBase), BaseStarted{}, BaseSaved{For: CatchUp, Revision: 10}, Found{Gap}, GapPassed{}, LogBegun{Revision: 10})
	if _, a := Next(s, Tick{HasBase: true}); a.Do != SaveBeside || a.Why != Gap {
		t.Errorf("got %+v in %+v, want a base for the gap", a, s)
	}
}

func TestABaseForABacklogRequiresNoOtherOne(t *testing.T) {
	t.Parallel()
	if s := after(in(CatchingUp, 0), BaseSaved{For: CatchUp, Name: "b"}, WatchFailed{}, latest("l", 500, true)); s.Need != 0 {
		t.Errorf("got %+v, want no need", s)
	}
}

func TestOnlyANewBaseProvesTheEndByItself(t *testing.T) {
	t.Parallel()
	for _, p := range []Phase{AtBase, CatchingUp, Following, Reconnecting, WaitingForRoom} {
		for _, behind := range []int64{0, 500} {
			if _, a := Next(in(p, 0), Connected{Behind: behind}); a.FromOwnBase != (p == AtBase) {
				t.Errorf("phase %d, %d behind: %+v", p, behind, a)
			}
		}
	}
}

func TestWhichBasesPruningMustKeep(t *testing.T) {
	t.Parallel()
	for need, want := range map[Reason][2]bool{
		0: {}, NoLog: {}, StrayBackup: {}, StrayBase: {true, false}, Incomparable: {true, false}, Gap: {true, true}, Unsigned: {true, true},
	} {
		if got := [2]bool{need.Requires(CatchUp), need.Requires(SaveBeside)}; got != want {
			t.Errorf("%b: got %v, want %v", need, got, want)
		}
	}
}
