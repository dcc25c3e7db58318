package recovery

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

func TestTheStateOfAPeerPort(t *testing.T) {
	t.Parallel()
	ports := Ports{Timeout: time.Hour, AskPeer: func(ctx context.Context, url string) (etcd.Roster, error) {
		return etcd.AskPeer(ctx, &http.Transport{DisableKeepAlives: true}, url)
	}}
	serve := func(handler http.HandlerFunc) string {
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		return server.URL
	}
	ctx, timeOut := context.WithCancel(t.Context())
	hanging := serve(func(_ http.ResponseWriter, r *http.Request) { timeOut(); <-r.Context().Done() })
	if got := ports.askURLs(ctx, hanging)[0].State; got != Hangs {
		t.Errorf("a port that stays silent has the state %d", got)
	}

	refusing := serve(http.NotFound)
	if got := ports.askURLs(t.Context(), refusing)[0].State; got != Unclear {
		t.Errorf("another program has the state %d", got)
	}
	ports.Knock = func(context.Context, string) error { return nil }
	if got := ports.askURLs(t.Context(), refusing)[0]; got.State != Runs || got.Err == nil {
		t.Errorf("a member that refuses this host is seen as %+v", got)
	}

	for failure, want := range map[error]State{syscall.ECONNREFUSED: Stopped, syscall.EHOSTUNREACH: Off} {
		dialer := &net.Dialer{Control: func(string, string, syscall.RawConn) error { return failure }}
		ports.AskPeer = func(ctx context.Context, url string) (etcd.Roster, error) {
			return etcd.AskPeer(ctx, &http.Transport{DialContext: dialer.DialContext}, url)
		}
		if got := ports.askURLs(t.Context(), refusing)[0].State; got != want {
			t.Errorf("%v gives the state %d, want %d", failure, got, want)
		}
	}
}

func TestAPeerThatHasAcceptedTheConnectionIsAwaited(t *testing.T) {
	t.Parallel()
	const patience = 200 * time.Millisecond
	slow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(2 * patience)
		w.Header().Set("X-Etcd-Cluster-ID", "2")
		_, _ = w.Write([]byte("[]"))
	}))
	defer slow.Close()
	ports := Ports{Timeout: time.Hour, Patience: patience, AskPeer: func(ctx context.Context, url string) (etcd.Roster, error) {
		return etcd.AskPeer(ctx, &http.Transport{DisableKeepAlives: true}, url)
	}}
	for range 50 { // a starved machine may not connect in time
		if ports.askURLs(t.Context(), slow.URL)[0].Cluster == 2 {
			return
		}
	}
	t.Error("it was not awaited")
}

// around returns the survey of cp2, whose files name only cp1. The other nodes run these clusters.
func around(t *testing.T, clusters map[int]etcd.Roster, callers ...int) Survey {
	ports := Ports{Timeout: time.Hour, AskPeer: func(_ context.Context, url string) (etcd.Roster, error) {
		for i, cluster := range clusters {
			if peerOf(i).PeerURLs[0] == url {
				return cluster, nil
			}
		}
		return etcd.Roster{}, syscall.ECONNREFUSED
	}}
	k := Known{Node: kubeadmNode(peerOf(1)), Past: distro.Past{Names: []string{"cp1", "cp2"}}}.With(Former, peerOf(0))
	for _, i := range callers {
		k = k.With(Caller, Peer{PeerURLs: peerOf(i).PeerURLs})
	}
	return ports.AskAround(t.Context(), k)
}

func restoredWithoutFlags(name string) etcd.Roster {
	return etcd.Roster{Cluster: 0xd, Members: []Peer{{ID: etcd.DefaultMemberID, Name: name, PeerURLs: []string{etcd.DefaultPeerURL}}}}
}

func TestWhichAnswersHaveToDoWithThisNode(t *testing.T) {
	t.Parallel()
	old := etcd.Roster{Cluster: oldCluster, Members: []Peer{peerOf(0), peerOf(1), peerOf(2)}}
	without := etcd.Roster{Cluster: oldCluster, Members: []Peer{peerOf(0), peerOf(2)}}
	shop := etcd.Roster{Cluster: 0x5, Members: []Peer{{ID: 7, Name: "shop", PeerURLs: peerOf(0).PeerURLs}, peerOf(3)}}
	for name, tc := range map[string]struct {
		clusters map[int]etcd.Roster
		callers  []int
		want     string
	}{
		"a member that has joined later":      {clusters: map[int]etcd.Roster{0: old, 2: restoredWithoutFlags("cp3")}, want: "cp1, cp3"},
		"a reused address is not followed":    {clusters: map[int]etcd.Roster{0: shop, 3: shop}},
		"a caller that lists this node":       {clusters: map[int]etcd.Roster{2: old}, callers: []int{2}, want: "cp3"},
		"a caller that only has a known name": {clusters: map[int]etcd.Roster{2: without}, callers: []int{2}},
	} {
		if got := around(t, tc.clusters, tc.callers...).Answered().related().Place().String(); got != tc.want {
			t.Errorf("%s: the answers of %q count, want %q", name, got, tc.want)
		}
	}
}

func TestOnlyAKnownNodeGetsThePassword(t *testing.T) {
	t.Parallel()
	old := etcd.Roster{Cluster: oldCluster, Members: []Peer{peerOf(1), peerOf(2), peerOf(3)}}
	s := around(t, map[int]etcd.Roster{0: restoredWithoutFlags("cp1"), 2: old, 3: old}, 2)
	dialed := make(chan string, len(s))
	ports := Ports{Timeout: time.Hour, LogsIn: true, Knock: func(context.Context, string) error { return nil }}
	ports.Dial = func(_ context.Context, endpoint string) (Client, error) {
		dialed <- endpoint
		return nil, syscall.ECONNREFUSED
	}
	ports.Inquire(t.Context(), s)
	if len(s.Answered()) != 3 || len(dialed) != 1 || <-dialed != peerOf(0).ClientURLs[0] {
		t.Errorf("the survey is %+v, and not only cp1 was dialed", s)
	}
}

func TestWhichAnswersComeFromAnotherCluster(t *testing.T) {
	t.Parallel()
	at := func(i int, cluster uint64, members ...Peer) Sighting {
		return Sighting{Peer: peerOf(i), Roster: etcd.Roster{Cluster: cluster, Members: members}}
	}
	twin := func(i int, listed string) Sighting {
		return at(i, 0xd, Peer{ID: etcd.DefaultMemberID, Name: peerOf(i).Name, PeerURLs: []string{listed}})
	}
	cp1, cp2, cp3 := peerOf(0), peerOf(1), peerOf(2)
	for name, tc := range map[string]struct {
		a, b     Sighting
		areOther bool
	}{
		"two members":                           {a: at(0, 1, cp1, cp2), b: at(1, 1, cp1, cp2)},
		"one has not heard of a new member":     {a: at(0, 1, cp1, cp2, cp3), b: at(1, 1, cp1, cp2)},
		"one has just started":                  {a: at(0, 1, cp1, cp2), b: at(1, 1)},
		"one replays the list of the first one": {a: at(0, 1, cp1, cp2), b: at(1, 1, cp1)},
		"a single member with two addresses":    {a: at(0, 1, cp1), b: at(1, 1, cp1)},
		"another ID":                            {at(0, 1, cp1, cp2), at(1, 2, cp1, cp2), true},
		"the first one has started empty":       {at(0, 1, cp1), at(1, 1, cp1, cp2), true},
		"the same, after its removal":           {at(0, 1, cp1), at(1, 1, cp2, cp3), true},
		"two restores without flags":            {twin(0, etcd.DefaultPeerURL), twin(1, etcd.DefaultPeerURL), true},
		"the same, after an update":             {twin(0, cp1.PeerURLs[0]), twin(1, cp2.PeerURLs[0]), true},
	} {
		if tc.a.IsOtherCluster(tc.b) != tc.areOther || tc.b.IsOtherCluster(tc.a) != tc.areOther {
			t.Errorf("%s: want %t", name, tc.areOther)
		}
	}
	if _, _, areTwo := (Survey{at(0, 1, cp1), at(1, 1, cp1)}).TwoClusters(); !areTwo {
		t.Error("a node may join a single member beside its copy")
	}
}

func TestWhichClustersAdmitANode(t *testing.T) {
	t.Parallel()
	runs, stopped := node{state: Runs, data: oldData}, node{state: Stopped, data: oldData}
	for name, tc := range map[string]struct {
		others  []node
		extra   extraMember
		version string
		admits  bool
	}{
		"all others run":             {others: []node{runs, runs}, admits: true},
		"one of two is down":         {others: []node{runs, stopped}},
		"a voter has never started":  {others: []node{runs, runs}, extra: addedVoter},
		"a learner is in the way":    {others: []node{runs, runs}, extra: addedLearner},
		"one of four is down":        {others: []node{runs, runs, runs, stopped}, admits: true},
		"the same with an old patch": {others: []node{runs, runs, runs, stopped}, version: "3.5.21"},
	} {
		s := world{nodes: append([]node{stopped}, tc.others...), extra: tc.extra}.surveyFrom(0)
		for _, seen := range s.Answered() {
			seen.Status.Version = tc.version
		}
		if got := s.Sides()[0].Admits(s[:1]); got != tc.admits {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestACopyThatHasJustStartedKeepsOtherNodesFromJoining(t *testing.T) {
	t.Parallel()
	runs := node{state: Runs, data: oldData}
	s := world{nodes: []node{{state: Stopped, data: noData}, runs, runs}}.surveyFrom(0)
	s[2].Status.Member = s[1].ID // it has not published its name yet
	if s.Sides()[0].Admits(s[:1]) {
		t.Error("the cluster admits a node, although one of its two votes comes from a copy")
	}
}

func TestAnOverwrittenNameDoesNotLeadToTheCopy(t *testing.T) {
	t.Parallel()
	listed := world{nodes: []node{{data: oldData}, {data: copyOfFirstNode}, {data: oldData}}}.oldMembers()
	got := Others(kubeadmNode(peerOf(2)), listed)
	if len(got) != 2 || got[0].Name != "10.0.0.1" || got[1].Name != "cp2" || slices.Equal(got[0].ClientURLs, peerOf(1).ClientURLs) {
		t.Errorf("the peers are %+v", got)
	}
}
