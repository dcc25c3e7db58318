package health

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

func TestTheFirstAdviceForAMemberThatIsAlone(t *testing.T) {
	t.Parallel()
	const own, other, third = 1, 2, 3
	roster := etcd.Roster{Cluster: other}
	for _, name := range []string{"a", "b", "c"} {
		roster.Members = append(roster.Members, etcd.RosterMember{Name: name, PeerURLs: []string{"https://" + name}})
	}
	led, leaderless := &Status{LeaderID: 2, Revision: 900}, &Status{Revision: 900}
	ids := func(id uint64) []string { return []string{output.ID(id)} }
	for name, tc := range map[string]struct {
		peers                      string
		status                     *Status
		restoredHere               bool
		ownReplaces, otherReplaces []string

		stops  string
		isSure bool
		saves  uint64
	}{
		"the others have a leader":       {peers: "b", status: led, stops: "a", saves: own},
		"a majority runs":                {peers: "b c", stops: "a", saves: own},
		"a majority runs without leader": {peers: "b c", status: leaderless, stops: "b, c", saves: other},
		"only one other runs":            {peers: "b", stops: "b"},
		"restored on this node":          {peers: "b c", status: led, restoredHere: true, stops: "b, c", isSure: true, saves: other},
		"joined a restored cluster":      {peers: "b c", status: led, ownReplaces: ids(other), stops: "b, c", isSure: true, saves: other},
		"restored again elsewhere":       {peers: "b", status: led, restoredHere: true, otherReplaces: ids(own), stops: "a", isSure: true, saves: own},
		"both sides were restored":       {peers: "b", status: led, restoredHere: true, otherReplaces: ids(third), stops: "a", saves: own},
	} {
		j := &judge{facts: Facts{Members: []Member{{Name: "a", Listed: true, Reachable: true, Status: &Status{Revision: 5}}}, replaces: tc.ownReplaces}}
		j.facts.Cluster.ID = own
		j.facts.local.Node.Advice.Stop = "stop"
		for peer := range strings.FieldsSeq(tc.peers) {
			seen := sighting{Roster: roster, url: "https://" + peer, status: tc.status, replaces: tc.otherReplaces}
			j.facts.former = append(j.facts.former, formerPeer{sighting: seen, relation: leftBehind, precedesRestore: tc.restoredHere})
		}
		j.formerPeers()
		got := j.problems[0]
		steps := got.Advice()
		if (steps[0].If == "") != tc.isSure || !strings.Contains(steps[0].Why, "will be lost") || !strings.Contains(got.Next, "\notherwise, if ") {
			t.Errorf("%s: the advice is %q", name, got.Next)
		}
		if tc.saves != 0 {
			if !strings.HasSuffix(steps[0].Command, "snapshot save split-"+output.ID(tc.saves)+".db") {
				t.Errorf("%s: the first command is %q", name, steps[0].Command)
			}
			steps = steps[1:]
		}
		if steps[0].Command != "stop" || steps[0].Where.String() != tc.stops {
			t.Errorf("%s: want a stop on %s, got %+v", name, tc.stops, steps[0])
		}
		if strings.HasSuffix(got.Evidence, "its revision is 900, and this node's is 5") != (tc.status != nil) {
			t.Errorf("%s: the evidence is %q", name, got.Evidence)
		}
	}
}

func TestNoNodeIsSentToJoinAClusterThatRunsOnACopy(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		nameOfA       string
		isOtherMember bool
	}{
		"the copy has published its name": {nameOfA: "b"},
		"the copy has just started":       {nameOfA: "a", isOtherMember: true},
	} {
		seen := sighting{url: "https://b:2380", status: &Status{LeaderID: 3, Revision: 900}, isOtherMember: tc.isOtherMember}
		seen.Roster = etcd.Roster{Cluster: 2, Members: []etcd.RosterMember{
			{ID: 1, Name: tc.nameOfA, PeerURLs: []string{"https://a:2380"}},
			{ID: 2, Name: "b", PeerURLs: []string{"https://b:2380"}},
			{ID: 3, Name: "c", PeerURLs: []string{"https://c:2380"}},
		}}
		j := &judge{facts: Facts{
			Members: []Member{{Name: "a", Listed: true, Reachable: true, Status: &Status{Revision: 5}}},
			former:  []formerPeer{{sighting: seen, relation: leftBehind}},
		}}
		j.facts.local.Node = distro.Node{Etcd: distro.Service{Manager: distro.Systemd}, DataDir: "/var/lib/etcd", PeerURLs: []string{"https://a:2380"}}
		j.formerPeers()
		if next := j.problems[0].Next; !strings.Contains(next, "it is unknown") || !strings.Contains(next, "on b,") || strings.Contains(next, "rejoin") {
			t.Errorf("%s: the advice is %q", name, next)
		}
	}
}

func TestNoNodeIsSentToJoinAClusterWithoutRoom(t *testing.T) {
	t.Parallel()
	at := func(hosts string, hasStarted bool) (members []etcd.RosterMember) {
		for host := range strings.FieldsSeq(hosts) {
			m := etcd.RosterMember{PeerURLs: []string{"https://" + host}}
			if hasStarted {
				m.Name = host
			}
			members = append(members, m)
		}
		return members
	}
	for name, tc := range map[string]struct {
		isOwn                         bool
		running, silent, neverStarted string
		isJoined                      bool
	}{
		"a member has never started":         {running: "b c", neverStarted: "d"},
		"three others make up for it":        {running: "b c e", neverStarted: "d", isJoined: true},
		"a member of this cluster is down":   {isOwn: true, running: "b c", silent: "d"},
		"a member of the other was not seen": {running: "b c", silent: "d", isJoined: true},
		"only the node that joins is down":   {isOwn: true, running: "b c", silent: "a", isJoined: true},
	} {
		kept := side{isOwn: tc.isOwn, hasQuorum: true, running: at(tc.running, true)}
		kept.listed = slices.Concat(kept.running, at(tc.silent, true), at(tc.neverStarted, false))
		j := new(judge)
		j.facts.local.Node = distro.Node{Etcd: distro.Service{Manager: distro.Systemd}, DataDir: "/var/lib/etcd", PeerURLs: []string{"https://a"}}
		steps := j.join(kept, "it", side{listed: at("a", true), running: at("a", true)})
		if strings.Contains(steps.String(), distro.RejoinCommand) != tc.isJoined {
			t.Errorf("%s: the advice is\n%s", name, steps)
		}
	}
}

func TestASlowFormerPeerIsAwaitedOrListedAsNotChecked(t *testing.T) {
	t.Parallel()
	slow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(knockTimeout + knockTimeout/5)
		w.Header().Set("X-Etcd-Cluster-ID", "2")
		_, _ = w.Write([]byte("[]"))
	}))
	defer slow.Close()
	doors := Doors{AskPeer: func(ctx context.Context, u string) (etcd.Roster, error) {
		return etcd.AskPeer(ctx, &http.Transport{DisableKeepAlives: true}, u)
	}}
	late := askPeersWithin(t.Context(), doors, []string{slow.URL}, time.Millisecond)[0]
	j := &judge{facts: Facts{former: []formerPeer{{sighting: late, relation: relate(late, &clientv3.MemberListResponse{}, distro.Past{}, nil)}}}}
	j.formerPeers()
	j.require()
	if len(j.problems) > 0 || len(j.facts.Gaps) != 1 || j.facts.Gaps[0].Required {
		t.Errorf("want only an optional gap, got %v and %v", j.problems, j.facts.Gaps)
	}
	for range 10 { // a starved machine may not connect in time
		if askPeersWithin(t.Context(), doors, []string{slow.URL}, time.Minute)[0].Cluster == 2 {
			return
		}
	}
	t.Error("a peer that has accepted the connection was not awaited")
}

func TestTwinsAreTwoSidesAlsoAfterAnUpdate(t *testing.T) {
	t.Parallel()
	twinAt := func(url, listed string) sighting {
		return sighting{url: url, Roster: etcd.Roster{Cluster: 7, Members: []etcd.RosterMember{{ID: defaultMemberID, PeerURLs: []string{listed}}}}}
	}
	updated := twinAt("http://a:2380", "http://a:2380")
	for _, other := range []sighting{twinAt("http://b:2380", defaultPeerURL), twinAt("http://b:2380", "http://b:2380")} {
		if updated.isSame(other) || other.isSame(updated) {
			t.Errorf("a and the twin that lists %s are one side", other.Members[0].PeerURLs)
		}
	}
}
