package verdict

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
)

// loginNext is the next step for a silent member if no login has succeeded. It may be the last member that runs.
const loginNext = "a login needs quorum, so this member may only be waiting for the others: start those first"

// notJoinedNext is the next step for an endpoint of no member at which nothing listens.
const notJoinedNext = "if its node has yet to join this cluster, as after a restore, run health there, which prints how; otherwise, check --endpoints"

const startNext = "start etcd there"

// startingNext is the next step for a silent member while others are stopped.
const startingNext = "start the other members first: after a start, etcd answers no client until it has quorum"

// mayAwaitQuorum reports whether no voter answers, and at least one other endpoint has no running etcd.
func (j *judge) mayAwaitQuorum() bool {
	return !j.facts.VoterAnswered() && slices.ContainsFunc(j.facts.Members, func(m cluster.Member) bool { return m.Refused() && !m.Learner })
}

// isBehindBalancer reports whether a member shares an endpoint that it does not advertise with another one of its cluster.
func (j *judge) isBehindBalancer(m cluster.Member) bool {
	o := m.OtherAnswers[0]
	return len(m.ClientURLs) > 0 && !cluster.HasURL(m.ClientURLs, o.URL) && o.ClusterIDHex == j.facts.Cluster.IDHex
}

// isDownWithQuorum reports whether the others serve without a member whose node has no etcd running. If a copy of its data
// has overwritten its client URL, only its peer URL leads to that node.
func (j *judge) isDownWithQuorum(m cluster.Member) bool {
	isDown := m.Refused() || m.Cause == cluster.CauseUnreachable
	if m.InRoster().HasNameOfCopy(j.facts.Roster().Members) {
		isDown = !m.ServesPeers()
	}
	return isDown && j.facts.Local.Node.Operable() && !j.mayLackQuorum()
}

// reach judges which members answer.
func (j *judge) reach() {
	for _, m := range j.facts.Members {
		if m.MayAwaitLogin && !j.answered() {
			m.Hint = loginNext
		} else if m.Hangs() && j.mayAwaitQuorum() {
			m.Hint = startingNext
		} else if m.Listed {
			m.Hint = m.Next()
		}
		if leader := j.facts.Cluster.Leader; m.WasLeader && leader != "" {
			j.find(problem.Info, "", problem.LeaderReplaced, "the election needs no action", "the leader changed from %s to %s during this check", m.Label(), leader)
		}
		switch {
		case !m.Asked():
		case m.SecondCluster != nil:
			j.secondCluster(m)
		case m.LoopbackOnly:
			j.loopbackOnly(m)
		case m.IsLeaderless && j.lost:
		case m.IsLeaderless:
			j.find(problem.Critical, m.Label(), problem.NoLeader, "if most members are down, start them; otherwise, "+cutOffNext,
				"the member has no leader, so it accepts no login: quorum is lost, or it is cut off")
		case m.Waiting:
			j.waiting(m)
		case m.Reachable:
			for _, o := range m.OtherAnswers {
				j.find(problem.Info, m.Label(), problem.SharedURL, "no action is needed if members share this URL on purpose; etcdkit asks each member at its own URL",
					"at %s, which this member advertises, another member answers: %s", o.URL, j.who(o))
			}
		case len(m.OtherAnswers) > 0 && j.isDownWithQuorum(m): // its client URL is that of a former copy
			j.missing(m)
		case len(m.OtherAnswers) > 0 && !slices.ContainsFunc(m.OtherAnswers, func(o cluster.OtherAnswer) bool {
			return cluster.WithoutScheme(o.URL) == cluster.WithoutScheme(m.Endpoint)
		}):
			j.find(problem.Critical, m.Label(), problem.OtherMemberAnswers, m.HintOrDefault(), "%s; at %s, which this member also advertises, another member answers: %s",
				noAnswer(m), m.OtherAnswers[0].URL, j.who(m.OtherAnswers[0]))
		case len(m.OtherAnswers) > 0 && j.isBehindBalancer(m):
			j.find(problem.Critical, m.Label(), problem.OtherMemberAnswers, "if this endpoint is a load balancer, pass the address of each member with --endpoints",
				"not seen: at %s, another member answers now: %s", m.OtherAnswers[0].URL, j.who(m.OtherAnswers[0]))
		case len(m.OtherAnswers) > 0:
			o, next := m.OtherAnswers[0], "give the member its own client URL (--advertise-client-urls); until then, pass its address with --endpoints"
			if o.ClusterIDHex != "" && o.ClusterIDHex != j.facts.Cluster.IDHex {
				next = "clients of this URL use ANOTHER CLUSTER: if the member was restored, or started with an empty disk, " + cluster.SplitNext + "\notherwise, " + next
			}
			j.find(problem.Critical, m.Label(), problem.OtherMemberAnswers, next,
				"not seen: at %s, which this member advertises, another member answers: %s", o.URL, j.who(o))
		case m.Listed && len(m.ClientURLs) == 0:
			j.neverStarted(m)
		case m.Cause == cluster.CauseBalanced:
			j.find(problem.Warning, m.Label(), problem.LoadBalancer, balancerNext, "not seen: %s", m.Error)
		case m.Listed && j.facts.HasBalancer():
			j.find(problem.Warning, m.Label(), problem.NoAnswer, balancerNext, "%s", noAnswer(m))
		case m.Listed && j.facts.Cluster.ReplacementOf(m) != nil:
			r := j.facts.Cluster.ReplacementOf(m)
			j.find(problem.Warning, m.Label(), problem.NoAnswer, cluster.OneLine(r.Name)+" is replacing this member: "+r.Next(), "%s", noAnswer(m))
		case m.Listed:
			j.missing(m)
		case m.LoginFailed:
			j.find(problem.Warning, m.Label(), problem.LoginRefused, m.Hint, "%s", noAnswer(m))
		case j.facts.Cluster.Voters == 0: // no member is known
			j.find(problem.Warning, m.Label(), problem.NoAnswer, cmp.Or(m.Hint, "check --endpoints"), "no answer: %s", m.Error)
		case j.isStale(m):
			j.find(problem.Info, m.Label(), problem.StaleEndpoint, "if its member was removed or replaced, omit it from --endpoints",
				"this endpoint belongs to no member, and does not answer: %s", m.Error)
		default:
			if m.Refused() { // how its etcd listens does not matter until it is a member
				m.Hint = notJoinedNext
			}
			j.find(problem.Warning, m.Label(), problem.NoAnswer, cmp.Or(m.Hint, "check --endpoints"),
				"no answer, and the endpoint belongs to no known member: %s", m.Error)
		}
	}
}

// isStale reports whether nothing runs at an endpoint of no member, and the cluster is complete without it. The voters must
// be at least three and outnumber such endpoints, because a restored or emptied member looks like a complete cluster before the others join.
func (j *judge) isStale(m cluster.Member) bool {
	listed := j.facts.Listed()
	isGone := m.Refused() || m.Cause == cluster.CauseUnreachable
	isComplete := !j.mayLackQuorum() && !j.facts.HasBalancer() && !slices.ContainsFunc(listed, func(m cluster.Member) bool { return !m.Reachable })
	return isGone && isComplete && j.facts.Cluster.Voters > max(len(j.facts.Members)-len(listed), 2)
}

// missing reports a member of the member list that does not answer.
func (j *judge) missing(m cluster.Member) {
	next := m.HintOrDefault()
	switch seemsDown := m.Refused() && !(j.facts.MayBeHidden(m) && cluster.MayLive(j.facts, m)); {
	case seemsDown:
		next = startNext
	case j.facts.MayBeHidden(m):
		next += "\nif only this host cannot reach the advertised URL, use another host or other --endpoints"
	}
	j.find(problem.Warning, m.Label(), problem.NoAnswer, next, "%s", noAnswer(m))
}

// noAnswer says where a member does not answer, and why. It avoids reporting the missing answer twice.
func noAnswer(m cluster.Member) string {
	switch {
	case m.Cause == cluster.CauseHung:
		return m.Endpoint + " accepts connections but does not respond"
	case m.Cause == cluster.CauseSilent:
		return m.Endpoint + " does not respond"
	case m.LoginFailed:
		return "login refused at " + m.Endpoint + ": " + m.Error
	}
	return "no answer at " + m.Endpoint + ": " + m.Error
}

// mayLackQuorum reports whether quorum is lost, or no voter has answered all requests.
func (j *judge) mayLackQuorum() bool { return j.lost || !j.facts.VoterAnswered() || j.lacksList() }

// answered reports whether any member answered.
func (j *judge) answered() bool {
	return slices.ContainsFunc(j.facts.Members, func(m cluster.Member) bool { return m.Reachable })
}

// who returns the name and ID of the member that answered.
func (j *judge) who(o cluster.OtherAnswer) string {
	for _, m := range j.facts.Members {
		if m.ID == o.MemberID && (o.ClusterIDHex == "" || o.ClusterIDHex == j.facts.Cluster.IDHex) { // an empty disk can give the same member ID
			return m.Named()
		}
	}
	if o.MemberID == 0 {
		return "one of cluster " + o.ClusterIDHex
	}
	return "member " + o.MemberIDHex + " of cluster " + o.ClusterIDHex
}

// lacksList reports whether the members, if any, are known only from an earlier check.
func (j *judge) lacksList() bool { return slices.ContainsFunc(j.facts.Gaps, problem.Gap.IsMemberList) }

// askedAll reports whether every member was asked.
func (j *judge) askedAll() bool {
	return !slices.ContainsFunc(j.facts.Members, func(m cluster.Member) bool { return !m.Asked() })
}

// namesApart reports members that share a name or their only client URL.
func (j *judge) namesApart() {
	names, urls := map[string][]cluster.Member{}, map[string][]cluster.Member{}
	for _, m := range j.facts.Members {
		if m.Listed && m.Name != "" {
			names[m.Name] = append(names[m.Name], m)
		}
		if m.Listed && len(m.ClientURLs) == 1 && !m.LoopbackOnly {
			urls[cluster.WithoutScheme(m.ClientURLs[0])] = append(urls[cluster.WithoutScheme(m.ClientURLs[0])], m)
		}
	}
	for _, m := range j.facts.Members { // in the order of the list
		if same := names[m.Name]; len(same) > 1 && same[0].ID == m.ID {
			j.find(problem.Warning, "", problem.SameName, "use the IDs of these members in commands, and give each one a unique --name at its next restart",
				"%d members have the name %q: %s", len(same), m.Name, Names(same))
		}
		if len(m.ClientURLs) != 1 {
			continue
		}
		if same := urls[cluster.WithoutScheme(m.ClientURLs[0])]; len(same) > 1 && same[0].ID == m.ID {
			j.find(problem.Warning, "", problem.SameClientURL, "give each member its own client URL with --advertise-client-urls",
				"%d members advertise %s as their only client URL: %s", len(same), m.ClientURLs[0], Names(same))
		}
	}
}

// Names returns the names and IDs of the members, separated by commas.
func Names(members []cluster.Member) string {
	parts := make([]string, len(members))
	for i, m := range members {
		parts[i] = m.Named()
	}
	return strings.Join(parts, ", ")
}
