package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

// Repeated checks must survive the member that the caller named.
func TestTheNextCheckAsksWhoAnswered(t *testing.T) {
	t.Parallel()
	member := func(name string, listed, reachable bool) Member {
		return Member{Name: name, Endpoint: "http://" + name, Listed: listed, Reachable: reachable}
	}
	m1, m4, down := member("m1", true, true), member("m4", true, true), member("m2", true, false)
	stranger, named := member("m3", false, true), member("m1", false, true)
	for name, tc := range map[string]struct {
		last *Facts
		want string
	}{
		"nothing yet":                      {nil, "http://m1"},
		"one of two answered":              {&Facts{Cluster: Cluster{ID: 1}, Members: []Member{m1, down}}, "http://m1"},
		"another one answered":             {&Facts{Cluster: Cluster{ID: 1}, Members: []Member{m4, down}}, "http://m4"},
		"a member has split off":           {&Facts{Cluster: Cluster{ID: 1}, Members: []Member{m4, down, stranger}}, "http://m4 http://m3"},
		"a stranger that the caller named": {&Facts{Cluster: Cluster{ID: 1}, Members: []Member{m4, named}}, "http://m4 http://m1"},
		"nobody returned the list":         {&Facts{Members: []Member{m4, down}}, "http://m1 http://m4 http://m2"},
		"nobody answered":                  {&Facts{Members: []Member{down}}, "http://m1 http://m2"},
	} {
		if got := strings.Join(tc.last.next([]string{"http://m1"}), " "); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

// The list of an earlier check says nothing about another cluster at the same endpoint.
func TestOnlyKnownMembersAreRecalled(t *testing.T) {
	t.Parallel()
	previous := &Facts{Members: []Member{{Listed: true, ID: 1, Name: "m1", Endpoint: "http://m1"}, {Listed: true, ID: 2, Name: "m2", Endpoint: "http://m2"}}}
	for id, want := range map[uint64]int{1: 2, 2: 2, 3: 0} {
		got := Facts{Members: recall([]Member{{ID: id, Endpoint: "http://m1", Reachable: true}}, nil, previous)}.Listed()
		if len(got) != want || (want > 0 && !got[id-1].Reachable) {
			t.Errorf("member %d answers: recalled %+v, want %d members", id, got, want)
		}
	}
	if got := recall([]Member{{Endpoint: "http://m2", Reachable: true}}, nil, previous); len(got) != 2 || !got[1].Reachable || got[1].Name != "m2" {
		t.Errorf("a member that refuses its status: recalled %+v", got)
	}
}

// After an outage, the first member that is started looks as if it hangs.
func TestAMemberThatWaitsForQuorumIsNotRestarted(t *testing.T) {
	t.Parallel()
	report := Judge(Facts{Members: []Member{
		{Listed: true, ID: 1, Name: "m1", ClientURLs: []string{"http://m1"}, Error: "refused", cause: causeRefused},
		{Listed: true, ID: 2, Name: "m2", ClientURLs: []string{"http://m2"}, Error: "silent", hint: etcd.HungNext, cause: causeHung},
	}}, Options{})
	if !slices.ContainsFunc(report.Problems, func(p Problem) bool { return p.Member == "m2" && p.Advice.String() == startingNext }) {
		t.Errorf("%+v", report.Problems)
	}
}

// After --force-new-cluster, the other voters can return as a second cluster. A removed member cannot.
func TestAQuorumThatHasLeftTheListIsStillAsked(t *testing.T) {
	t.Parallel()
	var all []Member
	for i, name := range []string{"m1", "m2", "m3"} {
		all = append(all, Member{ID: uint64(i + 1), Endpoint: name, Listed: true, Reachable: true})
	}
	for left, want := range map[int]string{1: "m1 m2 m3", 2: "m1 m2"} {
		var last *Facts
		for _, members := range [][]Member{all, all[:left], all[:left]} {
			f := &Facts{Cluster: Cluster{ID: 1}, Members: members}
			f.keepFirst(last)
			last = f
		}
		if got := strings.Join(last.next([]string{"m1"}), " "); got != want {
			t.Errorf("%d voters left: asked %s, want %s", left, got, want)
		}
		if silent := last.withoutFormerMembers([]*probe{{Member: Member{Endpoint: "m3"}}}); left == 1 && len(silent) > 0 {
			t.Error("a silent former member is a problem")
		}
	}
}
