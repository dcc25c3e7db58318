package maintain

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// ErrRefused means that a change was refused because it could harm the cluster.
var ErrRefused = errors.New("refused")

// pausePerGiB is the estimated time for which a defragmentation blocks a member, for each GiB in
// use. It is about 100 MiB/s, which etcd's documentation reports for an SSD.
const pausePerGiB = 10 * time.Second

// DefragOptions selects the members to defragment, and configures the run. A zero limit means
// the constant with its name, such as DefaultMinFree.
type DefragOptions struct {
	MinFragmentation float64 // minimum unused share of the file
	MinFree          int64   // minimum unused bytes
	MinQuotaUsed     float64 // used share of the quota from which an unused tenth of the file is enough
	All              bool    // every member, even with little unused space
	Members          []string
	SkipLeader       bool
	DiskFree         map[string]int64 // free bytes on the disk of a member's database, by name or ID
	MustExist        []string         // names that must match a member: a typo would leave a disk unchecked
	Force            bool             // continue even if quorum is at risk

	Pause           time.Duration // between two members
	GateTimeout     time.Duration // time for the cluster to become healthy again
	StallTimeout    time.Duration // time without a response during a defragmentation
	ContinueOnError bool
	NoSpace         bool // continue although alarm NOSPACE is armed
	Compact         bool // compact first, at the newest revision minus Keep
	Keep            int64

	recovers bool                       // the defragmentation is a step of Recover
	guard    func(cluster.Member) error // Tools.GuardDefrag
}

// checkGuard returns the refusal of Tools.GuardDefrag, if there is one.
func (o DefragOptions) checkGuard(m cluster.Member) error {
	if o.guard == nil {
		return nil
	}
	return o.guard(m)
}

// needsAll reports whether a voter is missing, and the quorum needs all the others.
func needsAll(v cluster.Voting) bool { return v.Alive < v.Voters && v.CanLose() == 0 }

// mayBlock reports whether a member may be taken out of service. While NOSPACE is armed, writes fail anyway,
// and only a recovery ends that.
func (o DefragOptions) mayBlock(facts cluster.Facts) bool {
	voting := cluster.VotingOf(facts.Members)
	endsOutage := o.recovers && voting.Serves() && len(facts.Alarmed(cluster.AlarmNoSpace)) > 0
	return !needsAll(voting) || endsOutage || o.Force
}

// Members with this much unused space are defragmented by default.
const (
	DefaultMinFragmentation = 0.45
	DefaultMinFree          = 100 << 20
	DefaultMinQuotaUsed     = cluster.NearlyFull
)

// worthOfQuota is the unused share of the file that is enough if the quota is nearly used up.
const worthOfQuota = 0.1

// DefaultKeep is the number of revisions that a compaction keeps.
const DefaultKeep = 1000

// The values of Action.Action.
const (
	actionSkip    = "skip"
	actionDefrag  = "defrag"
	actionMove    = "move-leader"
	actionCompact = "compact"
)

// Action is one planned step.
type Action struct {
	Action       string  `json:"action"` // compact, defrag, move-leader, skip, ...
	Member       string  `json:"member"`
	MemberIDHex  string  `json:"memberIDHex,omitempty"`
	Detail       string  `json:"detail"` // the reason
	ReclaimBytes int64   `json:"reclaimBytes,omitempty"`
	PauseSeconds float64 `json:"pauseSeconds,omitempty"` // estimate
	NeedBytes    int64   `json:"diskNeededBytes,omitempty"`
	Disk         string  `json:"disk,omitempty"` // enough, too little, not checked
	LittleUnused bool    `json:"-"`              // the member is skipped only because it has too little unused space
	StopsCluster bool    `json:"-"`              // a recovery blocks a member that the quorum needs

	// MayBeOutdated means that the action depends on a size in use that etcd may not have updated since a compaction.
	MayBeOutdated bool `json:"mayBeOutdated,omitempty"`

	dependsOnUse bool // a smaller size in use would change the action
	id           uint64
	endpoint     string
}

// Step is one action that ran, with its result.
type Step struct {
	Action      string  `json:"action"`
	Member      string  `json:"member"`
	MemberIDHex string  `json:"memberIDHex,omitempty"`
	OK          bool    `json:"ok"`
	Detail      string  `json:"detail"`
	TookSeconds float64 `json:"tookSeconds"`
}

// planDefrag returns the actions of a defragmentation in order: skipped members, followers, then
// the leader. Learners are skipped, because they serve no clients. The error is ErrRefused if the
// cluster could lose quorum or a disk could fill up, ErrUnhealthy if an alarm is armed, and
// ErrUnknown if too few members answer. The plan is complete even with an error.
func planDefrag(facts cluster.Facts, opts DefragOptions) ([]Action, error) {
	choice, err := choose(facts.Members, opts)
	if err != nil {
		return nil, err
	}
	leader := cluster.LeaderID(facts.Members)
	var skipped, followers, last []Action
	var refusals []error
	for _, m := range facts.Members {
		a, wanted := judgeWorth(m, m.ID == leader, opts, choice)
		if !wanted {
			skipped = append(skipped, a)
			continue
		}
		if err := opts.checkGuard(m); err != nil {
			refusals = append(refusals, err)
		}
		if a.Disk == diskTooLittle {
			refusals = append(refusals, hint.With(GuardDisk(m, choice.free[m.ID]), "free space on that disk, or select the other members with --members"))
		}
		if m.ID == leader {
			last = append(last, a)
		} else {
			followers = append(followers, a)
		}
	}
	if err := checkAlarms(facts, opts.NoSpace); err != nil {
		refusals = append(refusals, err)
	}
	voting := cluster.VotingOf(facts.Members)
	if len(last) > 0 && voting.Voters > 1 {
		last = slices.Insert(last, 0, Action{
			Action: actionMove, Member: last[0].Member, MemberIDHex: last[0].MemberIDHex, id: last[0].id,
			Detail: "a defragmentation blocks its member, and writes stop while the leader is blocked",
		})
	}
	plan := slices.Concat(skipped, followers, last)
	work := len(followers) + len(last)
	if work == 0 && !voting.Serves() {
		refusals = append(refusals, hint.With(fmt.Errorf("%w: %s", verdict.ErrUnknown, voting), "find the cause:\n  etcdkit health"))
	}
	if work > 0 && !opts.mayBlock(facts) {
		refusals = append(refusals, hint.With(fmt.Errorf("%w: %s: no member can be taken out of service", ErrRefused, voting),
			"%s; --force overrides this check\nto find out why they are not alive:%s%s", aliveFirst(facts), hint.Command("etcdkit", "health"), removeDead(facts)))
	}
	return plan, errors.Join(refusals...)
}

// isDead reports whether a member is not alive, and not only hidden from this host.
func isDead(facts cluster.Facts, m cluster.Member) bool {
	return m.Listed && !cluster.MayLive(facts, m)
}

// hasDead reports whether any member is dead. If reads succeed although too few voters are seen,
// some of the others are alive, and it is unknown which.
func hasDead(facts cluster.Facts) bool {
	return verdict.Hidden(facts) == "" && slices.ContainsFunc(facts.Members, func(m cluster.Member) bool { return isDead(facts, m) })
}

// isDown reports whether a member is dead and does not answer at all.
func isDown(facts cluster.Facts, m cluster.Member) bool {
	return !m.Life().Seen && !m.Reachable && isDead(facts, m)
}

// aliveFirst returns the next step if too few voters are seen alive.
func aliveFirst(facts cluster.Facts) string {
	if verdict.Hidden(facts) != "" {
		return verdict.ElsewhereNext
	}
	return cluster.AliveFirst(facts)
}

// removeDead returns more lines for a next step if a member is dead.
func removeDead(facts cluster.Facts) string {
	if !hasDead(facts) {
		return ""
	}
	return "\nto remove a member that cannot be recovered:\n  etcdkit member remove ID"
}

// fitsAfterCompaction returns the refusal that would follow a compaction if it makes any
// of the members worth a defragmentation. Old revisions cannot be restored, so the
// refusal has to come first.
func fitsAfterCompaction(facts cluster.Facts, opts DefragOptions) error {
	opts.All = true
	_, err := planDefrag(facts, opts)
	return err
}

// chosen is the members that the options select, by ID.
type chosen struct {
	members map[uint64]bool // nil means all
	free    map[uint64]int64
}

// choose finds the members that the options name. It returns an error for a name that matches no
// member or several.
func choose(members []cluster.Member, opts DefragOptions) (chosen, error) {
	var c chosen
	for _, name := range opts.Members {
		m, err := cluster.Resolve(members, name)
		if err != nil {
			return c, err
		}
		if c.members == nil {
			c.members = map[uint64]bool{}
		}
		c.members[m.ID] = true
	}
	for _, name := range opts.MustExist {
		if _, err := cluster.Resolve(members, name); err != nil {
			return c, err
		}
	}
	c.free = map[uint64]int64{}
	for name, free := range opts.DiskFree {
		if m, err := cluster.Resolve(members, name); err == nil { // names that this host added by itself may match no member
			c.free[m.ID] = free
		}
	}
	return c, nil
}

// judgeWorth returns the action for one member, and whether it is a defragmentation.
func judgeWorth(m cluster.Member, leads bool, opts DefragOptions, choice chosen) (Action, bool) {
	a := Action{Action: actionSkip, Member: m.Label(), MemberIDHex: m.IDHex, id: m.ID, endpoint: m.Endpoint}
	isUnseen := opts.recovers && m.Status == nil // a recovery selects the members by their status
	switch {
	case choice.members != nil && !choice.members[m.ID] && !isUnseen:
		a.Detail = "not selected"
	case m.LoopbackOnly:
		a.Detail = "on another node"
	case m.Status == nil && m.Error != "":
		a.Detail = "does not answer: " + m.Error
	case m.Status == nil:
		a.Detail = "does not answer"
	case !m.Listed:
		a.Detail = "not in the member list"
	case m.Learner:
		a.Detail = "a learner"
	case leads && opts.SkipLeader:
		a.Detail = "the leader, skipped on request"
	default:
		why, worth := worthDefragmenting(*m.Status, opts)
		a.Detail = why
		if !worth && !opts.All && !choice.members[m.ID] {
			a.LittleUnused = true
			if opts.Compact {
				a.Detail += "; checked again after the compaction"
				return a, false
			}
			emptied := *m.Status
			emptied.InUseBytes = 0
			_, a.dependsOnUse = worthDefragmenting(emptied, opts)
			return a, false
		}
		a.Action = actionDefrag
		a.ReclaimBytes = max(0, m.Status.SizeBytes-m.Status.InUseBytes)
		a.PauseSeconds = forecast(m.Status.InUseBytes).Seconds()
		a.NeedBytes = m.Status.InUseBytes
		a.Disk = choice.diskRoom(m)
		a.dependsOnUse = a.Disk == diskTooLittle
		return a, true
	}
	return a, false
}

// worthDefragmenting describes the unused space of a member, and reports whether it is enough for a
// defragmentation.
func worthDefragmenting(s cluster.Status, opts DefragOptions) (string, bool) {
	minFragmentation := cmp.Or(opts.MinFragmentation, DefaultMinFragmentation)
	minFree := cmp.Or(opts.MinFree, DefaultMinFree)
	minQuota := cmp.Or(opts.MinQuotaUsed, DefaultMinQuotaUsed)
	free := s.SizeBytes - s.InUseBytes
	facts := fmt.Sprintf("%s of %s in use, %.0f%% fragmented", output.Bytes(s.InUseBytes), output.Bytes(s.SizeBytes), 100*s.Fragmented())
	if used := s.QuotaUsed(); used >= minQuota && s.Fragmented() >= worthOfQuota {
		return fmt.Sprintf("%s, %.0f%% of the quota used", facts, 100*used), true
	}
	return facts, s.Fragmented() >= minFragmentation && free >= minFree
}

// The results of diskRoom.
const (
	diskEnough     = "enough"
	diskTooLittle  = "too little"
	diskNotChecked = "not checked"
)

// GuardDisk returns ErrRefused if a disk with this many free bytes lacks space for the copy that a defragmentation
// writes (etcd-io/etcd#15001).
func GuardDisk(m cluster.Member, free int64) error {
	if m.Status == nil || free >= m.Status.InUseBytes {
		return nil
	}
	return fmt.Errorf("%w: the defragmented copy of %s needs %s, but its disk has only %s free",
		ErrRefused, m.Label(), output.Bytes(m.Status.InUseBytes), output.Bytes(free))
}

// diskRoom returns the result of GuardDisk for a plan.
func (c chosen) diskRoom(m cluster.Member) string {
	switch have, known := c.free[m.ID]; {
	case !known:
		return diskNotChecked
	case GuardDisk(m, have) != nil:
		return diskTooLittle
	default:
		return diskEnough
	}
}

// forecast returns the estimated duration of a defragmentation.
func forecast(inUse int64) time.Duration {
	return time.Duration(float64(inUse) / (1 << 30) * float64(pausePerGiB))
}
