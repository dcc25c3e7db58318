package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// ElsewhereNext is the next step for a cluster that has quorum although this host cannot see
// enough voters.
const ElsewhereNext = "linearizable reads succeed, so the cluster has quorum: pass the endpoints of the other members with --endpoints, or run this command on a host that can reach their advertised URLs"

// Voting counts the voters of a cluster, and those that are alive.
type Voting struct {
	Voters int `json:"voters"`
	Alive  int `json:"alive"`
	Unseen int `json:"unseen"` // voters that did not answer this host; they count as not alive
}

// Quorum returns the number of voters that must agree.
func (v Voting) Quorum() int { return v.Voters/2 + 1 }

// Serves reports whether enough voters are alive for quorum.
func (v Voting) Serves() bool { return v.Voters > 0 && v.Alive >= v.Quorum() }

// CanLose returns the number of further voter failures that the cluster tolerates.
func (v Voting) CanLose() int { return max(0, v.Alive-v.Quorum()) }

// Without returns the counts after the removal of a voter.
func (v Voting) Without(life Life) Voting {
	v.Voters--
	switch {
	case life.Alive:
		v.Alive--
	case !life.Seen:
		v.Unseen--
	}
	return v
}

// With returns the counts after the addition of a voter. A new voter is not alive until it
// starts.
func (v Voting) With(alive bool) Voting {
	v.Voters++
	if alive {
		v.Alive++
	}
	return v
}

func (v Voting) String() string {
	unseen := ""
	if v.Unseen > 0 {
		unseen = fmt.Sprintf(" (%d not seen from here)", v.Unseen)
	}
	return fmt.Sprintf("%d of %d voters alive%s, quorum is %d, tolerates %s", v.Alive, v.Voters, unseen, v.Quorum(), output.Count(v.CanLose(), "more failure"))
}

// VotingOf counts the voters among the members.
func VotingOf(members []Member) Voting {
	var v Voting
	for _, m := range members {
		if !m.Listed || m.Learner {
			continue
		}
		v.Voters++
		life := m.Life()
		if life.Alive {
			v.Alive++
		}
		if !life.Seen {
			v.Unseen++
		}
	}
	return v
}

// AliveFirst returns the next step if too few voters are alive: the voters to start or repair.
func AliveFirst(facts Facts) string {
	var missing []string
	for _, m := range facts.Members {
		if life := m.Life(); m.Listed && !m.Learner && !life.Alive {
			missing = append(missing, m.Named())
		}
	}
	if len(missing) == 0 {
		return "add a member first"
	}
	return "start or repair these voters first: " + strings.Join(missing, ", ")
}

// LostQuorum returns why the cluster has no quorum, and the next step. It returns "" if the
// cluster has quorum, or may have it: if a read succeeded, if not all voters were asked, or if
// no voter answered.
func LostQuorum(facts Facts) (why, next string) {
	if why := lostBehindLogin(facts); why != "" {
		return why, "start the other members; a login needs quorum"
	}
	var silent, waiting, seen []string
	action, mayRun := "start", 0
	failed := false // a voter answered, but cannot serve
	for _, m := range facts.Members {
		switch life := m.Life(); {
		case !m.Asked():
			return "", ""
		case !m.Listed || m.Learner || life.Alive:
		case life.Seen:
			seen = append(seen, m.Label())
			failed = failed || (m.Reads != nil && m.Reads.Error != "") || (m.Status != nil && m.Status.LeaderID == 0)
		case m.Waiting:
			waiting = append(waiting, m.Label())
		default:
			silent = append(silent, m.Label())
			if !m.refused() { // the process may exist, but hang
				action, mayRun = "start or resume", mayRun+1
			}
		}
	}
	v := VotingOf(facts.Members)
	answering := v.Voters - len(silent) - len(waiting)
	verb := "answer"
	if answering == 1 {
		verb = "answers"
	}
	switch {
	case !failed || ReadsServed(facts):
		return "", ""
	case answering < v.Quorum():
		why = "quorum is lost"
		if mayRun >= v.Quorum() && slices.ContainsFunc(facts.Listed(), Member.hangs) {
			why += ", or the others are cut off from " + strings.Join(seen, ", ")
		}
		why += fmt.Sprintf(": %d of %d voters %s, %d are needed", answering, v.Voters, verb, v.Quorum())
		for _, m := range facts.Listed() {
			if next := facts.handshakeNext(m); next != "" && !m.Learner {
				return why, next
			}
		}
		if missing := v.Quorum() - answering - len(waiting); missing > 0 {
			return why, action + " etcd on " + neededVoters(silent, missing) + "\nif that is impossible, see \"Quorum is lost\" in:" + hint.Topic("recovery")
		}
		return why, "etcd runs on " + neededVoters(waiting, len(waiting)) + ", but cannot join: " + joinNext(facts, peersNext)
	case LeaderID(facts.Members) == 0:
		next := joinNext(facts, "check the network between the members (peer URLs), and their etcd logs")
		if len(silent) > 0 { // one more voter may be enough
			next = action + " etcd on " + neededVoters(silent, 1) + "; if that does not help, " + next
		}
		return fmt.Sprintf("the cluster has no leader: %d of %d voters %s, but cannot elect one", answering, v.Voters, verb), next
	}
	return "", ""
}

// lostBehindLogin is LostQuorum for members that accept no login without a leader. Their peer ports show who runs.
func lostBehindLogin(facts Facts) (why string) {
	i := slices.IndexFunc(facts.Members, func(m Member) bool { return m.IsLeaderless && m.awaited != nil })
	if i < 0 || facts.VoterAnswered() {
		return ""
	}
	var v Voting // it counts each voter that may run as alive
	for _, seen := range facts.Members[i].awaited.Survey {
		if !seen.Learner {
			v = v.With(seen.State != recovery.Stopped && seen.State != recovery.Off)
		}
	}
	if v.Serves() {
		return ""
	}
	return fmt.Sprintf("quorum is lost: no leader, and etcd runs on %d of %d voters, but %d are needed", v.Alive, v.Voters, v.Quorum())
}

// joinNext returns the next step for voters that run, but form no quorum: the repair of their peer URLs if that is
// the cause, and otherwise the general one.
func joinNext(facts Facts, general string) string {
	if slices.ContainsFunc(facts.Members, func(m Member) bool { return !m.Learner && m.hasMovedPeer() }) {
		return listedURLsNext
	}
	return general
}

// Stalled describes a cluster in which enough voters answer but too few serve reads, as during an
// election. The number of voters that are alive would suggest that the others have stopped. It also
// describes a load balancer that serves no reads. It returns "" for any other cluster.
func Stalled(facts Facts) string {
	v := VotingOf(facts.Members)
	answering := v.Voters - v.Unseen
	failed := slices.ContainsFunc(facts.Members, func(m Member) bool { return m.Reads != nil && m.Reads.Error != "" })
	if failed && facts.HasBalancer() && !ReadsServed(facts) {
		return "quorum is probably lost: reads through the load balancer fail"
	}
	if v.Serves() || answering < v.Quorum() || !failed {
		return ""
	}
	return fmt.Sprintf("%d of %d voters answer, reads fail on %d", answering, v.Voters, answering-v.Alive)
}

// Hidden describes a cluster that serves reads, and therefore has quorum, although this host sees too few of its voters. They
// may be behind a firewall, or may have returned just now. It returns "" for any other cluster.
func Hidden(facts Facts) string {
	v := VotingOf(facts.Members)
	if (v.Alive == 0 && !facts.HasBalancer()) || v.Serves() || !ReadsServed(facts) {
		return ""
	}
	if v.Alive == 0 {
		return "has quorum, but this host reaches only a load balancer"
	}
	return fmt.Sprintf("has quorum, but this host sees only %d of %d voters alive", v.Alive, v.Voters)
}

// neededVoters returns which of the silent voters must be started for quorum.
func neededVoters(silent []string, needed int) string {
	slices.Sort(silent)
	last := len(silent) - 1
	some := strings.Join(silent[:last], ", ")
	switch {
	case last == 0:
		return silent[0]
	case needed == 1:
		return some + " or " + silent[last]
	case needed == len(silent):
		return some + " and " + silent[last]
	}
	return fmt.Sprintf("%d of %s and %s", needed, some, silent[last])
}
