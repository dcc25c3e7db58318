package cluster

// A Cause is the reason for a member's Error. Checks decide by the cause; the error and its hint are only shown.
type Cause int

// The causes.
const (
	CauseOther       Cause = iota
	CauseRefused           // nothing listens at the endpoint
	CauseUnreachable       // the host does not answer at all
	CauseHung              // the port accepts a new connection, but does not respond
	CauseSilent            // a connection that has worked no longer responds
	CauseBalanced          // the member advertises only a load balancer
	CauseNoUser            // authentication is enabled, but the request had no user
	CauseTLS               // one side has rejected the certificate of the other
)

// Refused reports whether no process listens at the member's endpoint.
func (m Member) Refused() bool { return m.Cause == CauseRefused }

// Hangs reports whether the member's process seems to exist, but does not respond.
func (m Member) Hangs() bool { return m.Cause == CauseHung || m.Cause == CauseSilent }

// NotAsked is the error of members that do not belong to the given endpoints. It is a fixed value, not a
// message: programs read it in JSON, and set it in the facts that they pass to [Judge].
const NotAsked = "not asked"

// Asked reports whether the check has tried to reach the member.
func (m Member) Asked() bool { return m.Error != NotAsked }
