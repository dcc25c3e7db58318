package cluster

import (
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
)

// Options selects the evidence to gather, and what is required. The zero value asks every
// member for its status.
type Options struct {
	Timeout time.Duration   // of each request; 0 means DefaultTimeout
	Reads   int             // linearizable reads through each voter; 0 means DefaultReads
	Sample  time.Duration   // between two readings of the metrics; 0 reads them only if the quota is not known otherwise
	Hash    bool            // compare the members' hashes
	Only    bool            // ask only the given endpoints
	Quota   int64           // in bytes, for servers that do not report their quota; 0 means unknown
	Require []problem.Group // required evidence, in addition to what is always required
	Strict  bool            // treat degraded as unhealthy
	Limits  Limits
	// FindsSplit makes several clusters at the endpoints a problem, and no error, if one lists an endpoint of the others.
	FindsSplit bool
	NoSpace    bool // an armed NOSPACE alarm and a used-up quota are expected

	// SlowSyncs is the severity of a sample that has fewer WAL fsyncs than Limits.SampleCount, of which at least three took
	// more than twice Limits.Fsync. With "", such a sample is not judged.
	SlowSyncs problem.Severity
	// MaxSample is the time up to which such a sample continues if it has only one or two slow fsyncs.
	MaxSample time.Duration
	// SpreadReads reads through each voter at least twice a second, for the whole Sample. Reads is then the minimum.
	SpreadReads bool

	// Shown is the command that repeats the check and shows its result: "health", "top", or "" if it runs once. The
	// next steps do not suggest this command.
	Shown string

	// Previous is an earlier result. The metrics then cover the time since it, and only members
	// without earlier metrics need a Sample. The members that answered then are asked first, instead of the given
	// endpoints, unless Only is set. If nobody returns the member list, the members keep their names.
	Previous *Facts

	SharedEndpoints []string // endpoints at which several members have answered in the first attempt of this check
}

const (
	// DefaultTimeout is the time limit of one request.
	DefaultTimeout = 5 * time.Second
	// DefaultReads is the number of linearizable reads through each voter.
	DefaultReads = 5
)

// RequestTimeout returns the time limit of one request.
func (o Options) RequestTimeout() time.Duration {
	if o.Timeout > 0 {
		return o.Timeout
	}
	return DefaultTimeout
}
