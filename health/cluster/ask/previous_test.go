package ask

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
)

// Repeated checks must survive the member that the caller named.
func TestTheNextCheckAsksWhoAnswered(t *testing.T) {
	t.Parallel()
	member := func(name string, listed, reachable bool) cluster.Member {
		return cluster.Member{Name: name, Endpoint: "http://" + name, Listed: listed, Reachable: reachable}
	}
	m1, m4, down := member("m1", true, true), member("m4", true, true), member("m2", true, false)
	stranger, named := member("m3", false, true), member("m1", false, true)
	for name, tc := range map[string]struct {
		last *cluster.Facts
		want string
	}{
		"nothing yet":                      {nil, "http://m1"},
		"one of two answered":              {&cluster.Facts{Cluster: cluster.Cluster{ID: 1}, Members: []cluster.Member{m1, down}}, "http://m1"},
		"another one answered":             {&cluster.Facts{Cluster: cluster.Cluster{ID: 1}, Members: []cluster.Member{m4, down}}, "http://m4"},
		"a member has split off":           {&cluster.Facts{Cluster: cluster.Cluster{ID: 1}, Members: []cluster.Member{m4, down, stranger}}, "http://m4 http://m3"},
		"a stranger that the caller named": {&cluster.Facts{Cluster: cluster.Cluster{ID: 1}, Members: []cluster.Member{m4, named}}, "http://m4 http://m1"},
		"nobody returned the list":         {&cluster.Facts{Members: []cluster.Member{m4, down}}, "http://m1 http://m4 http://m2"},
		"nobody answered":                  {&cluster.Facts{Members: []cluster.Member{down}}, "http://m1 http://m2"},
	} {
		if got := strings.Join(nextEndpoints(tc.last, []string{"http://m1"}), " "); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

// The list of an earlier check says nothing about another cluster at the same endpoint.
func TestOnlyKnownMembersAreRecalled(t *testing.T) {
	t.Parallel()
	previous := &cluster.Facts{Members: []cluster.Member{{Listed: true, ID: 1, Name: "m1", Endpoint: "http://m1"}, {Listed: true, ID: 2, Name: "m2", Endpoint: "http://m2"}}}
	for id, want := range map[uint64]int{1: 2, 2: 2, 3: 0} {
		got := cluster.Facts{Members: recall([]cluster.Member{{ID: id, Endpoint: "http://m1", Reachable: true}}, nil, previous)}.Listed()
		if len(got) != want || (want > 0 && !got[id-1].Reachable) {
			t.Errorf("member %d answers: recalled %+v, want %d members", id, got, want)
		}
	}
	if got := recall([]cluster.Member{{Endpoint: "http://m2", Reachable: true}}, nil, previous); len(got) != 2 || !got[1].Reachable || got[1].Name != "m2" {
		t.Errorf("a member that refuses its status: recalled %+v", got)
	}
}

// After --force-new-cluster, the other voters can return as a second cluster. A removed member cannot.
func TestAQuorumThatHasLeftTheListIsStillAsked(t *testing.T) {
	t.Parallel()
	var all []cluster.Member
	for i, name := range []string{"m1", "m2", "m3"} {
		all = append(all, cluster.Member{ID: uint64(i + 1), Endpoint: name, Listed: true, Reachable: true})
	}
	for left, want := range map[int]string{1: "m1 m2 m3", 2: "m1 m2"} {
		var last *cluster.Facts
		for _, members := range [][]cluster.Member{all, all[:left], all[:left]} {
			f := &cluster.Facts{Cluster: cluster.Cluster{ID: 1}, Members: members}
			f.KeepFirst(last)
			last = f
		}
		if got := strings.Join(nextEndpoints(last, []string{"m1"}), " "); got != want {
			t.Errorf("%d voters left: asked %s, want %s", left, got, want)
		}
		if silent := withoutFormerMembers(last, []*probe{{Endpoint: "m3"}}); left == 1 && len(silent) > 0 {
			t.Error("a silent former member is a problem")
		}
	}
}
