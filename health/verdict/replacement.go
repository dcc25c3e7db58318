package verdict

import (
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
)

// neverStarted reports a member that has been added but not started.
func (j *judge) neverStarted(m cluster.Member) {
	where := strings.Join(m.PeerURLs, ", ")
	switch r := j.facts.Cluster.ReplacementBy(m); {
	case r != nil:
		j.find(problem.Warning, m.Label(), problem.NeverStarted, "start etcd there; the replacement then continues. If its command was interrupted, resume it:"+r.ResumeCommand(),
			"%s is being added at %s to replace %s, and has never started", r.Name, where, r.OldName)
	case m.Learner:
		j.find(problem.Warning, m.Label(), problem.NeverStarted, startNext, "this learner is being added at %s, and has never started", where)
	default:
		j.find(problem.Warning, m.Label(), problem.NeverStarted, startNext, "%s", m.Error)
	}
}
