package etcdlog

import (
	"strings"
	"time"
)

// voteWindow is how long a message about a vote or a transfer belongs to the next change of the leader.
const voteWindow = 5 * time.Second

// firstLeadersTerm is the term of the first election. A new cluster begins in term 1, without a leader.
const firstLeadersTerm = 2

// leaders follows the messages of raft on one member, to tell elections from planned changes of the leader.
//
// The old and the new leader both report a transfer. The other members report only the vote. They can recognize a
// transfer nevertheless, because it is the only vote that no pre-vote precedes, unless etcd runs with --pre-vote=false.
type leaders struct {
	term       uint64 // of the last leader
	isStarting bool   // the member has seen no leader since its start
	isAlone    bool
	noPreVotes bool
	campaigns  int // since the last leader
	preVote    time.Time
	transfer   time.Time
}

func (l *leaders) start(f fields) {
	*l = leaders{isStarting: true, noPreVotes: f.value("pre-vote") == "false"}
}

// observe returns the event for a message of raft, and an event of the kind Other for all other messages.
func (l *leaders) observe(m Message) Event {
	has := func(text string) bool { return strings.Contains(m.Text, text) }
	switch {
	case has(" switched to configuration "):
		_, voters, _ := strings.Cut(m.Text, "voters=(")
		voters, _, _ = strings.Cut(voters, ")")
		l.isAlone = len(strings.Fields(voters)) == 1
	case !has("term"):
	case strings.HasPrefix(m.Text, "raft.node: ") && !has(" lost leader "):
		return l.newLeader(m)
	case has("is starting a new election"):
		l.isStarting = l.isStarting || strings.HasSuffix(m.Text, " at term 1")
		return l.campaign()
	case has("starts to transfer leadership"), has("received MsgTimeoutNow"):
		l.transfer = m.Time
	case has("MsgPreVote"):
		l.preVote = m.Time
	case has("received a MsgVote message with higher term"):
		if l.lacksPreVote(m.Time) {
			l.transfer = m.Time
		}
	}
	return Event{}
}

// lacksPreVote reports whether a vote at this time cannot be an election, because no pre-vote has preceded it.
func (l *leaders) lacksPreVote(at time.Time) bool {
	return !l.noPreVotes && at.Sub(l.preVote) > voteWindow
}

// hasMissedVote reports whether a follower has gone directly from one leader to the next. Entries and votes use
// different connections, so the first entry of a new leader can overtake its request for the vote.
func hasMissedVote(text string) bool {
	own, rest, isDirect := strings.Cut(strings.TrimPrefix(text, "raft.node: "), " changed leader from ")
	wasLeader := strings.HasPrefix(rest, own+" ")
	return isDirect && !wasLeader
}

// campaign recognizes a member that is cut off. Recent versions of etcd wait for a silent peer without a timeout,
// so this can be the only sign. Two attempts are normal, because votes can split.
func (l *leaders) campaign() Event {
	l.campaigns++
	if l.campaigns < 3 || l.isStarting { // the first member to start has to wait for the others
		return Event{}
	}
	return Event{Kind: Isolated}
}

// newLeader reads "A elected leader B at term 5" or "A changed leader from B to C at term 5".
func (l *leaders) newLeader(m Message) Event {
	before, term, _ := strings.Cut(m.Text, " at term ")
	e := Event{Kind: Election, Term: uint64(leadingNumber(term)), Peer: before[strings.LastIndexByte(before, ' ')+1:]} //nolint:gosec // it is not negative
	switch {
	case e.Term == 0 || e.Term == l.term: // the member has found its leader again
		l.campaigns = 0
		return Event{}
	case l.isStarting, e.Term == firstLeadersTerm: // a log that is cut can lack the start
		e.Kind = Join
	case m.Time.Sub(l.transfer) <= voteWindow, hasMissedVote(m.Text) && l.lacksPreVote(m.Time):
		e.Kind = Transfer
	}
	*l = leaders{term: e.Term, noPreVotes: l.noPreVotes, isAlone: l.isAlone}
	return e
}
