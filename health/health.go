// Package health judges an etcd cluster: it gathers evidence from every member and reaches one
// verdict. Package maintain changes the cluster.
//
// Only the gathering talks to servers, through interfaces of this package. The judgement is a
// pure function of the gathered facts. No check passes without evidence: missing evidence is
// listed as a gap, and a gap in required evidence makes the verdict unknown.
//
// Other programs can rely on what the example of [Check] uses.
// All else may change in any release.
package health

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Sentinels for callers that choose an exit code.
var (
	// ErrUnhealthy is the verdict unhealthy, or the verdict degraded with Options.Strict.
	ErrUnhealthy = errors.New("the cluster is not healthy")
	// ErrUnknown means that required evidence is missing.
	ErrUnknown = errors.New("the cluster's health is unknown")
)

// Verdict is the judgement of a cluster.
type Verdict string

// The verdicts. Unknown means that required evidence is missing.
const (
	Healthy   Verdict = "healthy"
	Degraded  Verdict = "degraded"
	Unhealthy Verdict = "unhealthy"
	Unknown   Verdict = "unknown"
)

// Severity is the effect of a problem on the verdict.
type Severity string

// A critical problem makes a cluster unhealthy, a warning makes it degraded, and Info does not
// change the verdict.
const (
	Critical Severity = "critical"
	Warning  Severity = "warning"
	Info     Severity = "info"
)

// Kind names a kind of evidence.
type Kind string

// The checks. Evidence for reach, leader, quota and alarms is required from every member that
// answers, the others only with Options.Require.
const (
	KindReach   Kind = "reach"
	KindLeader  Kind = "leader"
	KindQuota   Kind = "quota"
	KindAlarms  Kind = "alarms"
	KindQuorum  Kind = "quorum"
	KindReads   Kind = "reads"
	KindLag     Kind = "lag"
	KindVersion Kind = "version"
	KindSpace   Kind = "space"
	KindCerts   Kind = "certs"
	KindMetrics Kind = "metrics"
	KindHash    Kind = "hash"
	KindMembers Kind = "members"

	KindResources Kind = "resources"
	KindHistory   Kind = "history"
	KindSettings  Kind = "settings"

	kindFsync Kind = "fsync" // only of gaps; requiring the metrics does not require writes
)

// Problem is one finding with its evidence and the next step.
type Problem struct {
	Severity Severity `json:"severity"`
	Member   string   `json:"member"` // name, or endpoint if the name is unknown; "" for the cluster
	Check    Kind     `json:"check"`
	// Code says which problem it is. Unlike the evidence, it stays the same in later releases.
	Code     problem.Code `json:"code"`
	Evidence string       `json:"evidence"`
	// Advice is what to do. Next and Steps are empty until Rendered derives them from it.
	Advice hint.Ways `json:"-"`
	Next   string    `json:"next"` // a command or an instruction
	// Steps are the next step as values. Only the problems of common incidents have them.
	Steps hint.Steps `json:"steps,omitempty"`
	// ExpiresIn is the remaining life of a certificate that expires soon.
	ExpiresIn time.Duration `json:"-"`
	// Ended means that a monitor still lists the problem, although it no longer counts.
	Ended bool `json:"-"`
}

// NewProblem returns a problem of the cluster, with the check that belongs to its code.
func NewProblem(s Severity, code problem.Code, evidence, next string) Problem {
	return Problem{Severity: s, Check: Kind(code.Check()), Code: code, Evidence: evidence, Advice: hint.Text(next)}
}

// WithSteps returns the problem with these steps as its advice.
func (p Problem) WithSteps(steps ...hint.Step) Problem { return p.WithAdvice(hint.Only(steps...)) }

// WithAdvice returns the problem with other advice.
func (p Problem) WithAdvice(advice hint.Ways) Problem {
	p.Advice = advice
	return p
}

// Rendered returns the problem with Next and Steps, which are the forms in which its advice is printed.
func (p Problem) Rendered() Problem {
	p.Next, p.Steps = p.Advice.String(), p.Advice.Flat()
	return p
}

// Gap is missing evidence.
type Gap struct {
	Member   string `json:"member"`
	Check    Kind   `json:"check"`
	Reason   string `json:"reason"`
	Required bool   `json:"required"`
}

// Describe returns the reason, after the name of the member if the gap belongs to one.
func (g Gap) Describe() string { return strings.TrimPrefix(g.Member+": "+g.Reason, ": ") }

// Report is the judged cluster.
type Report struct {
	Verdict  Verdict   `json:"verdict"`
	Problems []Problem `json:"problems"`
	Upgrade  *Upgrade  `json:"upgrade,omitempty"` // set by upgrade.Judge
	Facts
}

// Upgrade is whether the cluster is ready for an upgrade.
type Upgrade struct {
	To    string `json:"to"`
	Ready bool   `json:"ready"`
}

// Facts is the gathered evidence, before any judgement.
type Facts struct {
	Time    time.Time `json:"time"`
	Cluster Cluster   `json:"cluster"`
	Members []Member  `json:"members"`
	Gaps    []Gap     `json:"gaps"`

	first  *firstCluster // nil until a check has read a member list
	others []OtherAnswer // see withoutOtherClusters
	local  Local

	former   recovery.Survey // the peers that this node has known, and that its cluster does not list
	past     distro.Past     // read only with former
	replaces []string        // IDs of the clusters that a restore has replaced with this one; read only in a split
	diverged *divergence     // nil unless the revisions prove different data
}

// Cluster is the state of the cluster as a whole.
type Cluster struct {
	ID        uint64  `json:"id"`
	IDHex     string  `json:"idHex"`
	Leader    string  `json:"leader"` // label of the leader, "" without one
	Voters    int     `json:"voters"`
	Learners  int     `json:"learners"`
	Answering int     `json:"answering"` // voters that answered
	Alive     int     `json:"alive"`     // voters that serve a linearizable read and know the leader
	Quorum    int     `json:"quorum"`
	CanLose   int     `json:"canLose"` // number of further voter failures that the cluster tolerates
	Hash      *Hashes `json:"hash,omitempty"`
	// Replacing are the member replacements in progress.
	Replacing []Replacement `json:"replacing,omitempty"`
}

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

	// identified is true after an answer with a member ID.
	identified bool

	LoginFailed   bool `json:"-"` // etcd has refused the user name or password
	MayAwaitLogin bool `json:"-"` // it is silent, perhaps only because the login waits for quorum
	IsLeaderless  bool `json:"-"` // it has not answered the login, and has said without one that it has no leader

	label string // replaces a name that several members share
	alias string // an endpoint of the caller that leads to the address of a client URL; see joinAliases
	hint  string // next step for Error, "" if unknown
	cause cause  // of Error

	second  *recovery.Sighting // another cluster at its address, or nil
	awaited *recovery.Wait     // nil unless it waits or is leaderless, and has named its peers

	wasLeader   bool // it lost the leadership during the check
	hidesCutOff bool // a member without a leader has answered through this load balancer
}

// Label returns the name of the member, or else its endpoint or its ID.
func (m Member) Label() string {
	if m.label != "" {
		return m.label
	}
	if m.Name != "" {
		return oneLine(m.Name)
	}
	if m.Endpoint != "" {
		return oneLine(m.Endpoint)
	}
	return m.IDHex
}

// oneLine escapes the line breaks of a name. In a next step, a line of its own would be taken for a command.
func oneLine(name string) string { return strings.ReplaceAll(name, "\n", `\n`) }

// Named returns the name and the ID of the member, for plans and questions: names are not
// unique.
func (m Member) Named() string {
	switch {
	case m.IDHex == "":
		return m.Label()
	case m.Name == "":
		return m.IDHex
	default:
		return oneLine(m.Name) + " (" + m.IDHex + ")"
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
	if m.Listed && m.hangs() { // the member list confirms the port
		return etcd.HungNext
	}
	return m.advice()
}

func (m Member) advice() string { return cmp.Or(m.hint, "check the etcd log on that host") }

// Status is a member's view of itself and of its leader.
type Status struct {
	Version        string   `json:"version"`
	StorageVersion string   `json:"storageVersion,omitempty"`
	LeaderID       uint64   `json:"leaderID"` // 0 without one
	LeaderIDHex    string   `json:"leaderIDHex"`
	Term           uint64   `json:"raftTerm"`
	Index          uint64   `json:"raftIndex"`
	Applied        uint64   `json:"raftAppliedIndex"`
	Revision       int64    `json:"revision"`
	Learner        bool     `json:"learner"`
	SizeBytes      int64    `json:"dbSizeBytes"`
	InUseBytes     int64    `json:"dbInUseBytes"`
	QuotaBytes     int64    `json:"quotaBytes"` // 0 if unknown, negative if disabled
	Alarms         []Alarm  `json:"alarms"`
	Errors         []string `json:"errors"` // errors in the status that are not alarms

	// QuotaAssumed means that QuotaBytes is that of another member, because this one does not report it.
	QuotaAssumed bool `json:"quotaAssumed,omitempty"`

	DowngradeTarget string `json:"downgradeTarget,omitempty"` // the version of an enabled downgrade

	ReadAt time.Time `json:"-"` // later than the time of the report if a silent member has delayed it
}

// Fragmented returns the unused share of the database file.
func (s Status) Fragmented() float64 {
	if s.SizeBytes <= 0 {
		return 0
	}
	return float64(s.SizeBytes-s.InUseBytes) / float64(s.SizeBytes)
}

// QuotaUsed returns the size of the database file as a share of the quota, or 0 if the quota is
// unknown or disabled.
func (s Status) QuotaUsed() float64 {
	if s.QuotaBytes <= 0 {
		return 0
	}
	return float64(s.SizeBytes) / float64(s.QuotaBytes)
}

// The alarms of etcd.
const (
	AlarmNoSpace = "NOSPACE"
	AlarmCorrupt = "CORRUPT"
)

// Alarm is one alarm that a member reports.
type Alarm struct {
	Kind     string `json:"kind"` // NOSPACE, CORRUPT
	MemberID uint64 `json:"memberID"`
}

// MarshalJSON implements json.Marshaler. It adds the ID in hexadecimal, because jq rounds large
// numbers.
func (a Alarm) MarshalJSON() ([]byte, error) {
	type plain Alarm
	return json.Marshal(struct {
		plain
		MemberIDHex string `json:"memberIDHex"`
	}{plain(a), output.ID(a.MemberID)})
}

// Reads is the result of several linearizable reads through a member.
type Reads struct {
	Count         int     `json:"count"` // successful reads
	MinSeconds    float64 `json:"minSeconds"`
	MedianSeconds float64 `json:"medianSeconds"`
	MaxSeconds    float64 `json:"maxSeconds"`
	Error         string  `json:"error,omitempty"` // of the read that failed
	Denied        bool    `json:"-"`               // the last read was confirmed, but has returned no result to the caller

	byLearner bool  // the read failed because the member is a learner
	revision  int64 // at the last read; 0 if it is unknown
	byOther   bool  // another member answered, so this member's state is unknown
	elsewhere bool  // the other member belongs to this cluster, which therefore has quorum
}

// Check gathers the facts and judges them. The report is complete even with an error, which is
// ErrUnhealthy, ErrUnknown, or the error that ended the gathering.
func Check(ctx context.Context, doors Doors, endpoints []string, opts Options) (Report, error) {
	facts, err := Gather(ctx, doors, endpoints, opts)
	if err != nil {
		return Report{Verdict: Unknown, Problems: []Problem{}, Facts: facts}, err
	}
	report := Judge(facts, opts)
	for i, p := range report.Problems {
		report.Problems[i] = p.Rendered()
	}
	return report, report.Err(opts.Strict)
}

// Err returns the verdict as an error. Healthy returns nil, and so does degraded unless strict.
func (r Report) Err(strict bool) error {
	warned := slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.Severity == Warning })
	switch {
	case r.Verdict == Unhealthy, strict && warned:
		return fmt.Errorf("%w: %s", ErrUnhealthy, r.worst())
	case r.Verdict == Unknown:
		return fmt.Errorf("%w: %s", ErrUnknown, r.missing())
	default:
		return nil
	}
}

// worst describes the most severe problem.
func (r Report) worst() string {
	if len(r.Problems) == 0 {
		return string(r.Verdict)
	}
	p := r.Problems[0]
	return strings.TrimPrefix(p.Member+": "+p.Evidence, ": ")
}

// missing describes the first gap in required evidence.
func (r Report) missing() string {
	if r.Cluster.Answering == 0 && !slices.ContainsFunc(r.Members, func(m Member) bool { return m.Reachable }) {
		return "no endpoint answered"
	}
	for _, g := range r.Gaps {
		if g.Required {
			return strings.TrimPrefix(g.Member+": ", ": ") + "cannot check " + string(g.Check) + ": " + g.Reason
		}
	}
	return "required evidence is missing"
}
