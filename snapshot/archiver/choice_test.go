package archiver

import (
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// answersOf returns the answers of a cluster whose members are named by letters. Each one answers at the endpoint with its name.
func answersOf(cluster uint64, revision int64, members, answering string) (all []answer) {
	var list []*pb.Member
	for _, name := range members {
		list = append(list, &pb.Member{ID: uint64(name), ClientURLs: []string{string(name)}})
	}
	for _, name := range answering {
		all = append(all, answer{string(name), identity{cluster, uint64(name)}, revision, list})
	}
	return all
}

// A cluster ID does not prove who answers: the first member gets the same ID again if it starts with an empty disk. Members belong
// together if they list each other.
func TestWhichEndpointsAreUsed(t *testing.T) {
	t.Parallel()
	old := func(answering string) []answer { return answersOf(1, 100, "abc", answering) }
	empty, twin := answersOf(2, 1, "c", "c"), answersOf(1, 1, "c", "c")
	for name, tc := range map[string]struct {
		probes [][]answer
		want   string
	}{
		"a silent member stays":                    {[][]answer{old("ab")}, "a b c"},
		"another cluster is skipped":               {[][]answer{append(old("a"), empty...)}, "a b"},
		"so is one with the same ID":               {[][]answer{append(twin, old("a")...)}, "a b"},
		"a twin with more revisions is skipped":    {[][]answer{append(answersOf(1, 900, "c", "c"), old("a")...)}, "a b"},
		"a larger one does not take over":          {[][]answer{append(old("a"), answersOf(2, 900, "bc", "bc")...)}, "a"},
		"a stranger stays one in an outage":        {[][]answer{append(old("ab"), empty...), empty}, "a b"},
		"so does one with the same ID":             {[][]answer{append(old("ab"), twin...), twin}, "a b"},
		"a restored cluster is used":               {[][]answer{nil, empty}, "c"},
		"the old one returns, even in a tie":       {[][]answer{empty, append(old("a"), empty...)}, "a"},
		"the old one returns beside its twin":      {[][]answer{twin, append(twin, old("a")...)}, "a b"},
		"an old member does not replace a cluster": {[][]answer{answersOf(2, 50, "bc", "bc"), append(answersOf(1, 100, "a", "a"), answersOf(2, 50, "bc", "bc")...)}, "b c"},
		"a restored cluster outlasts the old one":  {[][]answer{empty, append(old("ab"), empty...), empty}, "c"},
		"a stranger takes over the members":        {[][]answer{append(old("ab"), empty...), answersOf(2, 5, "bc", "bc")}, "b c"},
	} {
		e := newEndpoints([]string{"a", "b", "c"})
		e.update(old("abc"))
		for _, answers := range tc.probes {
			e.update(answers)
		}
		if got := strings.Join(e.own(), " "); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestOnlyALongSilenceRemovesAnEndpoint(t *testing.T) {
	t.Parallel()
	e, now := newEndpoints([]string{"a"}), time.Now()
	for _, step := range []struct {
		after              time.Duration
		members, answering string
		all, used          string
	}{
		{0, "abc", "a", "[a b c]", "[a]"},
		{0, "abc", "ab", "[a b c]", "[a b]"},
		{time.Hour, "b", "b", "[a b c]", "[a b]"},
		{forgetAfter + time.Second, "b", "b", "[a b]", "[a b]"},
	} {
		chosen, _, _ := e.update(answersOf(1, 1, step.members, step.answering))
		e.addMembers(chosen, now.Add(step.after))
		if fmt.Sprint(e.list()) != step.all || fmt.Sprint(e.own()) != step.used {
			t.Errorf("%+v: asking %q, using %q", step, e.list(), e.own())
		}
	}
}

func TestABaseDuringAReconnectNeedsTheLockAsProof(t *testing.T) {
	t.Parallel()
	var s state
	s.end.Lineage = "l"
	for logged, want := range map[string]string{"": "", "other": "", "l": "l"} {
		if got := s.continued(logged); got != want {
			t.Errorf("the lock belongs to %q: continues %q, want %q", logged, got, want)
		}
	}
}

func TestARegularBaseDoesNotEndAGap(t *testing.T) {
	t.Parallel()
	var s state
	s.apply(plan.Found{Reason: plan.Compacted})
	s.apply(plan.BaseSaved{For: plan.SaveBeside}, baseStored{&repository.Manifest{Lineage: "l"}})
	if !s.Need.Has(plan.Gap) {
		t.Error("the next base would count as the first one of the archive")
	}
}
