package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
)

// LeaderID returns the ID of the leader according to the member with the highest term.
func LeaderID(members []Member) (id uint64) {
	var term uint64
	for _, m := range members {
		if m.Status != nil && m.Status.LeaderID != 0 && m.Status.Term >= term {
			id, term = m.Status.LeaderID, m.Status.Term
		}
	}
	return id
}

// VoterAnswered reports whether any member has answered that is not a learner.
func (f Facts) VoterAnswered() bool {
	return slices.ContainsFunc(f.Members, func(m Member) bool { return m.Reachable && !m.Learner })
}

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
