package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// Member is one member, or an endpoint that does not belong to a listed member.
type Member struct {
	Name       string   `json:"name"`
	ID         uint64   `json:"id"`
	IDHex      string   `json:"idHex"`
	Endpoint   string   `json:"endpoint"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
	Listed     bool     `json:"listed"` // in the cluster's member list
	Learner    bool     `json:"learner"`
	Reachable  bool     `json:"reachable"`
	Error      string   `json:"error,omitempty"`                  // why the member is not reachable, or refused its status
	FromList   bool     `json:"endpointFromMemberList,omitempty"` // the endpoint comes from the member list, not from the caller
	// Balancer marks an endpoint at which several members answer. Status and Reads come from any of them.
	Balancer bool `json:"loadBalancer,omitempty"`
	// OtherAnswers are answers of other members at this member's URLs.
	OtherAnswers []OtherAnswer `json:"otherAnswers,omitempty"`
	// LoopbackOnly marks a member that can only be asked on its own node. Link is the evidence about it, or nil.
	LoopbackOnly bool  `json:"loopbackOnly,omitempty"`
	Link         *Link `json:"link,omitempty"`
	// Waiting marks a member that runs, but has not joined a quorum since its start.
	Waiting bool `json:"waitsForPeers,omitempty"`
	// Peers are the results at its peer URLs.
	Peers []Peer `json:"peers,omitempty"`

	Status  *Status       `json:"status"`            // nil without an answer
	Reads   *Reads        `json:"reads,omitempty"`   // nil on learners
	Metrics *Metrics      `json:"metrics,omitempty"` // nil without /metrics
	Certs   []Certificate `json:"certificates,omitempty"`
	// Replication is the progress of a learner; nil on voters.
	Replication *Replication `json:"replication,omitempty"`

	// Identified is true after an answer with a member ID.
	Identified bool `json:"-"`

	LoginFailed   bool `json:"-"` // etcd has refused the user name or password
	MayAwaitLogin bool `json:"-"` // it is silent, perhaps only because the login waits for quorum
	IsLeaderless  bool `json:"-"` // it has not answered the login, and has said without one that it has no leader

	UniqueLabel string `json:"-"` // replaces a name that several members share
	Alias       string `json:"-"` // an endpoint of the caller that leads to the address of a client URL
	Hint        string `json:"-"` // next step for Error, "" if unknown
	Cause       Cause  `json:"-"` // of Error

	SecondCluster *peerports.Observation `json:"-"` // another cluster at its address, or nil
	Awaited       *peerports.Wait        `json:"-"` // nil unless it waits or is leaderless, and has named its peers

	WasLeader   bool `json:"-"` // it lost the leadership during the check
	HidesCutOff bool `json:"-"` // a member without a leader has answered through this load balancer
}

// Label returns the name of the member, or else its endpoint or its ID.
func (m Member) Label() string {
	if m.UniqueLabel != "" {
		return m.UniqueLabel
	}
	if m.Name != "" {
		return OneLine(m.Name)
	}
	if m.Endpoint != "" {
		return OneLine(m.Endpoint)
	}
	return m.IDHex
}

// OneLine escapes the line breaks of a name. In a next step, a line of its own would be taken for a command.
func OneLine(name string) string { return strings.ReplaceAll(name, "\n", `\n`) }

// Named returns the name and the ID of the member, for plans and questions: names are not
// unique.
func (m Member) Named() string {
	switch {
	case m.IDHex == "":
		return m.Label()
	case m.Name == "":
		return m.IDHex
	default:
		return OneLine(m.Name) + " (" + m.IDHex + ")"
	}
}

// OtherAnswer is an answer of another member at a member's URL.
type OtherAnswer struct {
	URL          string `json:"url"`
	MemberID     uint64 `json:"memberID"`
	MemberIDHex  string `json:"memberIDHex"`
	ClusterIDHex string `json:"clusterIDHex"`
}

func (o OtherAnswer) String() string {
	if o.MemberID == 0 {
		return fmt.Sprintf("%s leads to cluster %s", o.URL, o.ClusterIDHex)
	}
	return fmt.Sprintf("%s leads to member %s of cluster %s", o.URL, o.MemberIDHex, o.ClusterIDHex)
}

// MarshalJSON implements json.Marshaler. It adds whether the member is alive, with the evidence.
func (m Member) MarshalJSON() ([]byte, error) {
	type plain Member
	life := m.Life()
	return json.Marshal(struct {
		plain
		Alive         bool   `json:"alive"`
		AliveEvidence string `json:"aliveEvidence"`
	}{plain(m), life.Alive, life.Evidence})
}

// Next returns the next step for a member that does not answer.
func (m Member) Next() string {
	switch {
	case !m.Listed || !m.Hangs(): // only the member list confirms the port
		return m.HintOrDefault()
	case strings.HasSuffix(m.Hint, etcd.StalledNext):
		return etcd.StalledNext
	}
	return etcd.HungNext
}

// HintOrDefault returns the hint for the error of the member, or a general one.
func (m Member) HintOrDefault() string { return cmp.Or(m.Hint, "check the etcd log on that host") }

// InRoster returns the entry of the member in a member list.
func (m Member) InRoster() etcd.RosterMember {
	return etcd.RosterMember{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.Learner}
}
