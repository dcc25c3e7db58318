package thisnode

import (
	"cmp"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
)

// A LogTracker follows the log of one member, to find out why etcd did not start, lost its quorum or met another cluster.
// It keeps only the latest trouble of each kind, so its memory does not grow with the log.
type LogTracker struct {
	File string // that is being read

	end time.Time // of the last line that has a time
	// followsOtherProgram means that a plain line may not be etcd's, as in the output of "minikube logs".
	followsOtherProgram bool
	followsMessage      bool
	isHosted            bool // k3s or RKE2 has written a line

	member       string // the ID in the last message that has one
	hasRestarted bool   // since that message, and later than it
	isOfSeveral  bool

	failure    episode
	isCrashing bool    // further fatal lines follow from the first one
	signal     episode // that has stopped the present run
	crash      crash   // whose stack is being read
	lastError  episode // the last message, if it has no level, so that only its place shows whether it is fatal

	troubles [troubleKinds]episode
	warnings map[string]*episode // of the present run, by their text without numbers
	slowness episode             // the warnings about speed

	hasHadLeader   bool
	leaderless     episode
	pastLeaderless episode
	otherCluster   episode
	peers          map[string]*episode // by the ID of the peer
	rejections     episode             // of peers' certificates

	search textSearch
}

// Quote says where a log shows something.
type Quote struct {
	File string    `json:"file"`
	Line int64     `json:"line"`          // from 1
	Time time.Time `json:"time,omitzero"` // absent if the line has none
}

// An episode is trouble that one or more lines show. Its count is 0 if there is none.
type episode struct {
	Quote         // the first line
	text   string // of that line, or its error
	count  int
	last   time.Time // of the last line, or else of the nearest one before it that has a time
	stamp  time.Time // see etcdlog.Line
	isOver bool

	hasOwnTime bool // the first line has a time
	isOfHost   bool // k3s or RKE2 has written it
	isStanding bool // etcd reports it only once, so it lasts until a message ends it
}

func (s *LogTracker) extend(e *episode, l *etcdlog.Line, text string) {
	if e.count == 0 || e.isOver {
		*e = s.episodeAt(l, text)
		return
	}
	e.count++
	e.last = cmp.Or(l.Time, s.end)
}

func (s *LogTracker) episodeAt(l *etcdlog.Line, text string) episode {
	e := episode{Quote: Quote{s.File, l.Number, l.Time}, text: strings.Clone(text), count: 1, last: cmp.Or(l.Time, s.end), stamp: l.Stamp, hasOwnTime: !l.Time.IsZero()}
	if l.IsText { // the zone is unknown
		e.Time = time.Time{}
	}
	return e
}

// Add takes the next line.
func (s *LogTracker) Add(l *etcdlog.Line) {
	s.followMember(l)
	if l.Time.After(s.end) || (l.IsText && !l.Time.IsZero()) { // a time without a year begins again in January
		s.end = l.Time
	}
	s.followStack(l)
	if l.Text == "" {
		s.addPlain(l)
		return
	}
	s.followsOtherProgram, s.followsMessage = false, true
	if !l.Time.IsZero() && l.Time.Sub(s.failure.last) > etcdlog.SameCrash { // an excerpt can lack the first lines of a run
		s.isCrashing = false
	}
	if text := l.Fatal(); text != "" {
		s.addFailure(s.episodeAt(l, text))
		return
	}
	s.followLastError(l)
	s.addTrouble(l)
	switch l.Text {
	case "Running: ", "starting an etcd server":
		s.isCrashing, s.signal, s.warnings = false, episode{}, nil
	case "received signal; shutting down":
		s.extend(&s.signal, l, l.Field("signal"))
	case "ready to serve client requests":
		s.addLeader()
		s.search.forget()
		s.failure.isOver = s.failure.isOver || !s.isCrashing
	case "failed to publish local member to cluster through raft": // after seven seconds without a leader
		s.addAttempt(l, fewestElections)
	case "request cluster ID mismatch", "request sent was ignored due to cluster ID mismatch", "request sent was ignored by remote peer due to cluster ID mismatch":
		s.extend(&s.otherCluster, l, l.Field("remote-peer-cluster-id"))
	case "prober detected unhealthy status", "failed to reach the peer URL", "peer became inactive (message send to peer failed)":
		s.addPeerError(l, cmp.Or(l.Field("remote-peer-id"), l.Field("remote-member-id"), l.Field("peer-id")))
		s.addWarning(l)
	case "peer became active", "removed remote peer":
		delete(s.peers, cmp.Or(l.Field("peer-id"), l.Field("removed-remote-peer-id")))
		s.warnings = nil
	case "rejected connection on peer endpoint", "rejected connection":
		// Older versions do not name the port, but only the check of a peer has this error.
		isOfPeer := l.Text != "rejected connection" || strings.Contains(l.Field("error"), "does not match any of DNSNames")
		if _, isFault := handshakeFaultOf(l.Field("error")); isFault && isOfPeer {
			s.extend(&s.rejections, l, l.Field("error"))
		}
		s.addWarning(l)
	default:
		s.addRaft(l)
		s.addWarning(l)
	}
}

// followMember notices the messages of a second member. The ID of one member changes only with a restart, as in a rejoin.
func (s *LogTracker) followMember(l *etcdlog.Line) {
	if l.Text == "starting an etcd server" && !l.Time.Before(s.end) {
		s.hasRestarted = true
	}
	if id := l.Field("local-member-id"); id != "" && id != "0" {
		if id != s.member {
			s.isOfSeveral = s.isOfSeveral || (s.member != "" && !s.hasRestarted)
			s.member = strings.Clone(id)
		}
		s.hasRestarted = false
	}
}

// IsOfSeveralMembers reports whether the log mixes members. The leader of one would then hide the lost quorum of another.
func (s *LogTracker) IsOfSeveralMembers() bool { return s.isOfSeveral }

func (s *LogTracker) addRaft(l *etcdlog.Line) {
	switch {
	case strings.HasPrefix(l.Text, "raft.node: ") && !strings.Contains(l.Text, " lost leader "):
		s.addLeader()
	case strings.Contains(l.Text, " is starting a new election at term "):
		s.addAttempt(l, 1)
	case s.leaderless.count == 0 && strings.Contains(l.Text, "Vote request to "): // an excerpt can begin in an election
		s.addAttempt(l, 1)
	}
}

// fewestElections is the number of attempts that shows a lost quorum. Two are normal, because votes can split.
const fewestElections = 3

// lacksLeader reports whether the log ends without a leader. One attempt is enough for an excerpt that shows none at all.
func (s *LogTracker) lacksLeader() bool {
	return s.leaderless.count >= fewestElections || (s.leaderless.count > 0 && !s.hasHadLeader)
}

// addAttempt counts a search for a leader. A member that has come so far has got past an earlier failure.
func (s *LogTracker) addAttempt(l *etcdlog.Line, elections int) {
	s.extend(&s.leaderless, l, l.Text)
	s.leaderless.count += elections - 1
	if s.leaderless.count >= fewestElections && !s.isCrashing {
		s.failure.isOver = true
	}
}

func (s *LogTracker) addLeader() {
	isFirstElection := strings.HasSuffix(s.leaderless.text, " at term 1") // the first member has to wait for the others
	if s.leaderless.count >= fewestElections && !isFirstElection {
		s.pastLeaderless = s.leaderless
		s.pastLeaderless.isOver = true
	}
	s.leaderless, s.hasHadLeader, s.warnings = episode{}, true, nil
}

func (s *LogTracker) addPeerError(l *etcdlog.Line, peer string) {
	const mostPeers = 16
	failure := l.Field("error")
	if failure == "" || (s.peers[peer] == nil && len(s.peers) >= mostPeers) {
		return
	}
	if s.peers == nil {
		s.peers = map[string]*episode{}
	}
	if s.peers[peer] == nil {
		s.peers[strings.Clone(peer)] = &episode{}
	}
	e := s.peers[peer]
	s.extend(e, l, failure)
	if e.text != failure { // the first error is often only the end of a connection
		latest := s.episodeAt(l, failure)
		e.Quote, e.text = latest.Quote, latest.text
	}
}
