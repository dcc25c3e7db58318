package examine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
)

func TestAnotherNodeThatAnswersAsThisOneIsReported(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		answersAt            string
		servesPeers, isFound bool
	}{
		"a copy":                          {answersAt: "https://b:2379", isFound: true},
		"at the URL that it advertises":   {answersAt: "https://a:2379"},
		"at another address of this node": {answersAt: "https://b:2379", servesPeers: true},
	} {
		e := &evidence{ownOutage: ownMemberDown{"https://127.0.0.1:2379"}}
		e.known.Member = cluster.Member{
			Reachable: true, Endpoint: tc.answersAt, ClientURLs: []string{"https://a:2379"}, Peers: []cluster.Peer{{Answers: tc.servesPeers}},
		}
		found := answersElsewhere(e)
		if isFound := len(found) == 1 && strings.HasPrefix(found[0].Advice.String(), "on b,"); isFound != tc.isFound {
			t.Errorf("%s: the problems are %+v", name, found)
		}
	}
}

func TestTheRepairOfTheKeysComesBeforeTheCommandThatItHoldsUp(t *testing.T) {
	t.Parallel()
	for next, want := range map[string]string{
		"etcdkit node rejoin": "[critical disk critical keys critical down]",
		"etcdkit node start":  "[critical disk critical keys critical down]",
		"read its log":        "[critical disk critical down warning keys]",
	} {
		var got []string
		for _, p := range withKeysFirst([]problem.Problem{
			problem.New(problem.Critical, problem.DiskFull, "disk", "free space"),
			problem.New(problem.Critical, problem.NoAnswer, "down", next),
			problem.New(problem.Warning, problem.APIServerKeysDiffer, "keys", "copy the file"),
		}) {
			got = append(got, string(p.Severity), p.Evidence)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s: got %v, want %s", next, got, want)
		}
	}
}
