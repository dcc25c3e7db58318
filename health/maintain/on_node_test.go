package maintain

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
)

func TestANodeIsAdvisedToRejoin(t *testing.T) {
	t.Parallel()
	down := cluster.Member{ID: 1, Name: "cp1", Listed: true}
	other := cluster.Member{ID: 2, Name: "cp2", Listed: true, Status: &cluster.Status{Alarms: []cluster.Alarm{{Kind: cluster.AlarmCorrupt, MemberID: 1}}}}
	facts := healthtest.OnNode(t, cluster.Facts{Members: []cluster.Member{down, other}})
	_, notAlive := (&replacement{new: &down}).planned(facts)
	for _, err := range []error{refuseIfCorrupt(facts), notAlive} {
		if next := hint.Of(err); !strings.Contains(next, "on cp1") || !strings.Contains(next, "node rejoin") || strings.Contains(next, "member replace") {
			t.Errorf("%v: the next step is %q", err, next)
		}
	}
}
