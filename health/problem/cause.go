package problem

// A Cause is something from which a problem can follow: another problem, or a fault. While it is there, the problem gets
// its advice, and both are shown as one. For example, Cause{Code: PeerPortClosed, If: SameMember} in the row of NoLeader
// advises opening the port of a member that has no leader, instead of restarting it.
type Cause struct {
	Code  Code  // "" for a fault
	Fault Fault // "" for a problem
	If    Condition
}

// A Fault is a state of the cluster for which package advice has one list of steps.
type Fault string

// The faults.
const (
	Split        Fault = "split"         // there are several clusters, or a copy of a member's data
	NoQuorum     Fault = "no-quorum"     // too few voters run
	MemberAbsent Fault = "member-absent" // the cluster has quorum without a member on another node
	NodeIsOut    Fault = "node-is-out"   // the cluster has quorum without this node
	VoterLacking Fault = "voter-lacking" // all voters run, and their number is even
)

// A Condition says when a problem follows from a cause that is there.
type Condition int

// The conditions.
const (
	Always            Condition = iota
	SameMember                  // the cause concerns the member that has the problem
	SameRunningMember           // as SameMember, and this node shows no other reason for its silence
	OnlyVoterDown               // the cause concerns the only voter that is down
	AtLeastWarning              // the problem is more than a note
	OnlyCritical                // the problem is critical
)

// Causes returns what the problem can follow from.
func (c Code) Causes() []Cause { return c.row().Causes }

// from returns the causes that are problems, and have the same condition.
func from(condition Condition, codes ...Code) (causes []Cause) {
	for _, code := range codes {
		causes = append(causes, Cause{Code: code, If: condition})
	}
	return causes
}

// during returns the causes that are faults, and have the same condition.
func during(condition Condition, faults ...Fault) (causes []Cause) {
	for _, fault := range faults {
		causes = append(causes, Cause{Fault: fault, If: condition})
	}
	return causes
}
