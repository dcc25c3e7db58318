package maintain

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

const (
	noList       = "the endpoints do not return the member list"
	askVoterNext = "learners and proxies cannot return it: pass the endpoint of a voter with --endpoints"
)

// MembersKnown returns ErrUnknown with the cause at each endpoint, if none of them returned the member list. Without it, nothing is
// known about quorum.
func MembersKnown(facts cluster.Facts) error {
	if len(facts.Listed()) > 0 {
		return nil
	}
	if len(facts.Members) == 0 {
		return hint.With(fmt.Errorf("%w: %s", verdict.ErrUnknown, noList), askVoterNext)
	}
	what := "no endpoint answered"
	var causes, steps []string
	for _, m := range facts.Members {
		if m.Status != nil {
			what = noList
		}
		cause, next := whyNoList(facts, m)
		causes = append(causes, etcd.Shown([]string{m.Endpoint})[0]+": "+cause)
		if !slices.Contains(steps, next) {
			steps = append(steps, next)
		}
	}
	return hint.With(fmt.Errorf("%w: %s: %s", verdict.ErrUnknown, what, strings.Join(causes, "\n")), "%s", strings.Join(steps, "\n"))
}

// whyNoList returns why an endpoint has not returned the member list, and the next step.
func whyNoList(facts cluster.Facts, m cluster.Member) (cause, next string) {
	cause = m.Error
	if i := slices.IndexFunc(facts.Gaps, func(g problem.Gap) bool { return g.Group == problem.GroupMembers && g.Member == m.Label() }); i >= 0 {
		cause = cmp.Or(cause, facts.Gaps[i].Reason)
	}
	switch {
	case isTimeout(cause):
		return "timed out", "if the cluster is slow, raise --command-timeout; to find out whether a member hangs:" + hint.Command("etcdkit", "health")
	case m.Error != "":
		return cause, m.Next()
	case m.Learner, strings.Contains(cause, "learner"), strings.Contains(cause, "proxy"):
		return cmp.Or(cause, "it is a learner"), askVoterNext
	}
	return cause, "find the cause:" + hint.Command("etcdkit", "health")
}

// isTimeout reports whether the text of an error means that an answer did not come in time. Facts contain only that text.
func isTimeout(text string) bool {
	signs := []string{"deadline exceeded", "request timed out", etcd.ErrHung.Error(), etcd.ErrFellSilent.Error()}
	return slices.ContainsFunc(signs, func(sign string) bool { return strings.Contains(text, sign) })
}

// isStall reports whether a request has failed only because the cluster did not answer.
func isStall(err error) bool {
	return err != nil && (errors.Is(err, verdict.ErrUnknown) || isTimeout(err.Error()))
}
