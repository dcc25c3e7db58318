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

func TestMachinesThatDoNotAnswerAreStartedIfNoPeerRuns(t *testing.T) {
	t.Parallel()
	for _, mayBeOff := range []bool{false, true} {
		var f Facts
		f.Node = distro.Node{Etcd: distro.Service{Manager: distro.Systemd}, MemberName: "b", DataDir: "/var/lib/etcd", PeerURLs: []string{"http://b:2380"}}
		f.Standing = Standing{Data: RemovedData, MayBeOff: mayBeOff}
		steps := f.stepsFromStanding()
		if slices.ContainsFunc(steps, func(s hint.Step) bool { return s.Chore == distro.StartMachines }) != mayBeOff {
			t.Errorf("a machine may be off: %t, and the advice is\n%s", mayBeOff, steps)
		}
	}
}

func TestANodeWithTheLastDataIsNotLeftWithoutAStep(t *testing.T) {
	t.Parallel()
	var f Facts
	f.Node = distro.Node{Etcd: distro.Service{Manager: distro.Systemd}, MemberName: "b", DataDir: "/var/lib/etcd", PeerURLs: []string{"http://b:2380"}}
	steps := f.replace("add it again")
	if last := steps[len(steps)-1]; !last.Or || last.If != "" || last.Command == "" {
		t.Errorf("the advice is\n%s", steps)
	}
}

func TestACopyJoinsAClusterOfOneOnlyIfThatHasTheData(t *testing.T) {
	t.Parallel()
	for _, isOwnersNode := range []bool{true, false} {
		var f Facts
		f.Node = distro.Node{Etcd: distro.Service{Manager: distro.Systemd}, MemberName: "b", DataDir: "/var/lib/etcd", PeerURLs: []string{"http://b:2380"}}
		f.Standing = Standing{Data: CopiedData, Peers: JoinableCluster, AreOneMember: true, Answering: hint.OnNodes("a")}
		f.Standing.Owner.RunsOtherCluster = isOwnersNode
		steps := f.afterCopyHasEnded()
		if last := steps[len(steps)-1]; steps[0].If != distro.StartedWithData("a") || !last.Or || last.If != "" {
			t.Errorf("it runs on the node of the owner: %t, and the advice is\n%s", isOwnersNode, steps)
		}
	}
}

func TestACopyBesideSeveralClustersAsksOnlyANodeOfItsOwn(t *testing.T) {
	t.Parallel()
	for ownClusterRuns, want := range map[bool]string{true: healthCommand, false: distro.UnknownWayForward()[0].Command} {
		var f Facts
		f.Node = distro.Node{Etcd: distro.Service{Manager: distro.Systemd}, MemberName: "b", DataDir: "/var/lib/etcd", PeerURLs: []string{"http://b:2380"}}
		f.Standing = Standing{Data: CopiedData, Peers: SeveralClusters, IsBesideOtherCluster: true, OwnClusterRuns: ownClusterRuns, BestInformed: "c"}
		f.Standing.Owner.RunsOtherCluster = ownClusterRuns
		if steps := f.afterCopyHasEnded(); len(steps) != 1 || steps[0].Command != want {
			t.Errorf("its own cluster runs: %t, and the advice is\n%s", ownClusterRuns, steps)
		}
	}
}
