package diagnosis

import (
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

func TestDroppedMembersAreStoppedBeforeANodeJoins(t *testing.T) {
	t.Parallel()
	for name, standing := range map[string]Standing{
		"removed":         {Data: RemovedData},
		"with more data":  {Data: ForeignData, IsAhead: true},
		"with other data": {Data: ForeignData},
	} {
		var f Facts
		f.Node = distro.Node{Etcd: distro.Service{Manager: distro.Systemd}, MemberName: "b", DataDir: "/var/lib/etcd", PeerURLs: []string{"http://b:2380"}}
		standing.Peers, standing.Dropped = JoinableCluster, []string{"c"}
		f.Standing = standing
		steps := f.stepsFromStanding()
		stop := slices.IndexFunc(steps, func(s hint.Step) bool { return s.If == distro.StillHasEtcd("c") })
		join := slices.IndexFunc(steps, func(s hint.Step) bool { return s.Command == distro.RejoinCommand })
		if stop < 1 || join != stop+1 || steps[stop].Or || steps[join].Or {
			t.Errorf("%s: the advice is\n%s", name, steps)
		}
	}
}
