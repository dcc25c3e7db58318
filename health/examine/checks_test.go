package examine

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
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
