package verdict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// lostQuorum reports a cluster that has no quorum.
func (j *judge) lostQuorum() {
	why, next := LostQuorum(j.facts)
	if why == "" {
		return
	}
	j.lost = true
	hasReplaced := func(s peerports.Observation) bool {
		return s.Status != nil && slices.Contains(s.Status.Replaces, j.facts.Cluster.IDHex)
	}
	if slices.ContainsFunc(j.facts.Rivals(), hasReplaced) { // to start the other nodes would not bring them back
		why, next = why+"; a restore has replaced this cluster", cluster.SplitNext
	}
	j.find(problem.Critical, "", problem.QuorumLost, next, "%s", why)
}

func (j *judge) leader() {
	leaders := map[uint64][]string{}
	for _, m := range j.facts.Members {
		if m.Status == nil {
			continue
		}
		if m.Balancer && m.Reads.Served() && (m.HidesCutOff || m.Status.LeaderID == 0) {
			j.find(problem.Warning, m.Label(), problem.NoLeader, behindBalancerNext, "a member behind this load balancer has no leader: its clients get errors or old data")
		}
		switch {
		case m.Status.LeaderID != 0:
			leaders[m.Status.LeaderID] = append(leaders[m.Status.LeaderID], m.Label())
		case !j.lost && !m.Balancer: // the reads of a load balancer have a problem of their own
			j.find(problem.Critical, m.Label(), problem.NoLeader, cutOffNext, "the member has no leader but accepts clients: they get errors or old data")
		}
	}
	if len(leaders) > 1 {
		var views []string
		for id, who := range leaders {
			views = append(views, fmt.Sprintf("%s according to %s", output.ID(id), strings.Join(who, ", ")))
		}
		slices.Sort(views)
		j.find(problem.Critical, "", problem.DifferentLeaders, "check the network between the members (peer URLs); if one was started with --force-new-cluster, stop it or all others",
			"the members follow different leaders: %s", strings.Join(views, "; "))
	}
}

// tolerance reports that a cluster with two voters is not redundant.
func (j *judge) tolerance() {
	if v := cluster.VotingOf(j.facts.Members); v.Voters != 2 || v.Alive != 2 {
		return
	}
	next := "add a third member:\n  etcdkit member add NAME --peer-urls URL"
	if i := slices.IndexFunc(j.facts.Members, func(m cluster.Member) bool { return m.Listed && m.Learner }); i >= 0 {
		m := j.facts.Members[i]
		next = "a third member is being added; give it a vote when it has caught up:" + hint.Command("etcdkit", "member", "promote", m.IDHex, "--wait")
		if r := j.facts.Cluster.ReplacementBy(m); r != nil {
			next = r.Next()
		}
	}
	j.find(problem.Info, "", problem.TwoVoters, next, "2 voters tolerate 0 failures: a quorum of 2 needs both")
}

// evenVoters reports a voter that adds no tolerance. Two voters have a note of their own, and a replacement passes
// through an even number.
func (j *judge) evenVoters() {
	v := cluster.VotingOf(j.facts.Members)
	isEven := v.Voters > 2 && v.Voters%2 == 0
	isChanging := len(j.facts.Cluster.Replacing) > 0 || j.facts.Cluster.Learners > 0
	if !isEven || isChanging {
		return
	}
	if v.Alive == v.Voters { // otherwise a removal could cost the quorum
		j.find(problem.Info, "", problem.EvenVoters, "add or remove a member, so that the number of voters is odd",
			"%d voters tolerate %s, like %d, but each write waits for one more", v.Voters, output.Count(v.CanLose(), "failure"), v.Voters-1)
	}
}

// hidden reports a quorum that this host cannot see. It comes first, because it explains why members do not answer.
func (j *judge) hidden() {
	if voting := cluster.VotingOf(j.facts.Members); voting.Voters > 0 && !voting.Serves() && cluster.ReadsServed(j.facts) && j.askedAll() && !j.lacksList() && !j.facts.HasBalancer() {
		j.find(problem.Warning, "", problem.QuorumHidden, ElsewhereNext, "linearizable reads succeed, but this host sees only %s", voting)
	}
}

// quorum judges whether enough voters are alive.
func (j *judge) quorum() {
	voting := cluster.VotingOf(j.facts.Members)
	if voting.Voters == 0 {
		j.gap("", problem.GroupReach, "no endpoint returned the member list")
		if j.answered() && !j.facts.VoterAnswered() {
			j.find(problem.Warning, "", problem.OnlyALearner, "pass the endpoint of a voter with --endpoints", "only a learner answers, and a learner does not return the member list")
		}
	}
	if voting.Voters == 0 || j.lacksList() {
		if slices.ContainsFunc(j.facts.Members, func(m cluster.Member) bool { return m.Cause == cluster.CauseNoUser }) {
			j.find(problem.Warning, "", problem.LoginRefused, "set --user and a password, or use a client certificate whose common name is a user", "authentication is enabled, but no user was given")
		}
		return
	}
	if cluster.ReadsServed(j.facts) && j.askedAll() && voting.Serves() && voting.CanLose() == 0 && voting.Alive < voting.Voters {
		next := cluster.AliveFirst(j.facts)
		if j.opts.Shown == "" {
			next += "; then watch:\n  etcdkit health --watch"
		}
		j.find(problem.Warning, "", problem.QuorumNeedsAll, next, "the quorum needs every voter that is still alive: the next failure stops the cluster")
	}
}

// ElsewhereNext is the next step for a cluster that has quorum although this host cannot see
// enough voters.
const ElsewhereNext = "linearizable reads succeed, so the cluster has quorum: pass the endpoints of the other members with --endpoints, or run this command on a host that can reach their advertised URLs"

// LostQuorum returns why the cluster has no quorum, and the next step. It returns "" if the
// cluster has quorum, or may have it: if a read succeeded, if not all voters were asked, or if
// no voter answered.
func LostQuorum(facts cluster.Facts) (why, next string) {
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
			if !m.Refused() { // the process may exist, but hang
				action, mayRun = "start or resume", mayRun+1
			}
		}
	}
	v := cluster.VotingOf(facts.Members)
	answering := v.Voters - len(silent) - len(waiting)
	verb := "answer"
	if answering == 1 {
		verb = "answers"
	}
	switch {
	case !failed || cluster.ReadsServed(facts):
		return "", ""
	case answering < v.Quorum():
		why = "quorum is lost"
		if mayRun >= v.Quorum() && slices.ContainsFunc(facts.Listed(), cluster.Member.Hangs) {
			why += ", or the others are cut off from " + strings.Join(seen, ", ")
		}
		why += fmt.Sprintf(": %d of %d voters %s, %d are needed", answering, v.Voters, verb, v.Quorum())
		for _, m := range facts.Listed() {
			if next := handshakeNext(facts, m); next != "" && !m.Learner {
				return why, next
			}
		}
		if missing := v.Quorum() - answering - len(waiting); missing > 0 {
			return why, action + " etcd on " + neededVoters(silent, missing) + "\nif that is impossible, see \"Quorum is lost\" in:" + hint.Topic("recovery")
		}
		return why, "etcd runs on " + neededVoters(waiting, len(waiting)) + ", but cannot join: " + joinNext(facts, peersNext)
	case cluster.LeaderID(facts.Members) == 0:
		next := joinNext(facts, "check the network between the members (peer URLs), and their etcd logs")
		if len(silent) > 0 { // one more voter may be enough
			next = action + " etcd on " + neededVoters(silent, 1) + "; if that does not help, " + next
		}
		return fmt.Sprintf("the cluster has no leader: %d of %d voters %s, but cannot elect one", answering, v.Voters, verb), next
	}
	return "", ""
}

// lostBehindLogin is LostQuorum for members that accept no login without a leader. Their peer ports show who runs.
func lostBehindLogin(facts cluster.Facts) (why string) {
	i := slices.IndexFunc(facts.Members, func(m cluster.Member) bool { return m.IsLeaderless && m.Awaited != nil })
	if i < 0 || facts.VoterAnswered() {
		return ""
	}
	var v cluster.Voting // it counts each voter that may run as alive
	for _, seen := range facts.Members[i].Awaited.Scan {
		if !seen.Learner {
			v = v.With(seen.State != peerports.Stopped && seen.State != peerports.Off)
		}
	}
	if v.Serves() {
		return ""
	}
	return fmt.Sprintf("quorum is lost: no leader, and etcd runs on %d of %d voters, but %d are needed", v.Alive, v.Voters, v.Quorum())
}

// joinNext returns the next step for voters that run, but form no quorum: the repair of their peer URLs if that is
// the cause, and otherwise the general one.
func joinNext(facts cluster.Facts, general string) string {
	if slices.ContainsFunc(facts.Members, func(m cluster.Member) bool { return !m.Learner && m.HasMovedPeer() }) {
		return listedURLsNext
	}
	return general
}

// Stalled describes a cluster in which enough voters answer but too few serve reads, as during an
// election. The number of voters that are alive would suggest that the others have stopped. It also
// describes a load balancer that serves no reads. It returns "" for any other cluster.
func Stalled(facts cluster.Facts) string {
	v := cluster.VotingOf(facts.Members)
	answering := v.Voters - v.Unseen
	failed := slices.ContainsFunc(facts.Members, func(m cluster.Member) bool { return m.Reads != nil && m.Reads.Error != "" })
	if failed && facts.HasBalancer() && !cluster.ReadsServed(facts) {
		return "quorum is probably lost: reads through the load balancer fail"
	}
	if v.Serves() || answering < v.Quorum() || !failed {
		return ""
	}
	return fmt.Sprintf("%d of %d voters answer, reads fail on %d", answering, v.Voters, answering-v.Alive)
}

// Hidden describes a cluster that serves reads, and therefore has quorum, although this host sees too few of its voters. They
// may be behind a firewall, or may have returned just now. It returns "" for any other cluster.
func Hidden(facts cluster.Facts) string {
	v := cluster.VotingOf(facts.Members)
	if (v.Alive == 0 && !facts.HasBalancer()) || v.Serves() || !cluster.ReadsServed(facts) {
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
