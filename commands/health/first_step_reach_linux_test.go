package health_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

// replace runs the step that replaces a stopped member without data, and starts the member when it has been added.
func (p *patient) replace(m *etcdtest.Server, step string) {
	p.t.Helper()
	done := make(chan error, 1)
	go func() {
		out, err := paste(p.t, p.Members[0].Endpoint, p.dir, step+" --yes")
		if err != nil {
			err = fmt.Errorf("%s: %w\n%s", step, err, out)
		}
		done <- err
	}()
	p.finds("", "is being added")
	m.AddFlags("--initial-cluster", p.InitialCluster(), "--initial-cluster-state=existing", "--force-new-cluster=false")
	m.Start()
	if err := <-done; err != nil {
		p.t.Fatal(err)
	}
	p.recovers("3 of 3 voters alive")
}

func TestLongTheFirstStepWorksForAMemberWithAnEmptyDisk(t *testing.T) {
	need.SecondTier(t)
	p := newPatient(t)
	m := p.Members[2]
	p.wipe(m)
	m.AddFlags("--initial-cluster", "m3="+m.PeerURL)
	m.Start()
	steps := commandsIn(p.finds("", "UNHEALTHY", "ANOTHER CLUSTER", "on m3, stop etcd", "!no leader", "!read failed"))
	p.run(0, strings.Replace(steps[0], "split-", t.TempDir()+"/", 1), "from "+m.Endpoint)
	p.wipe(m)
	p.replace(m, steps[1])
}

func TestLongTheFirstStepWorksForAForcedNewCluster(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	p := patientOf(t, etcdtest.ServerOptions{Members: 3, Elections: true, PeerProxies: true})
	p.run(0, "etcdkit move-leader m1")
	m := p.Members[2]
	m.Stop()
	m.CutPeers() // otherwise it tells the others that they have been removed, and they end
	m.AddFlags("--force-new-cluster")
	m.Start()
	p.finds("--endpoints "+strings.Join(p.Endpoints(), ","), "UNHEALTHY")
	p.finds("", "UNHEALTHY", "follow different leaders", "stop it or all others")
	p.wipe(m)
	m.MendPeers()
	p.replace(m, p.firstStep("", "m3: no answer"))
}

func TestLongTheFirstStepWorksForSharedNamesAndURLs(t *testing.T) {
	need.SecondTier(t)
	p := newPatient(t)
	m := p.Members[2]
	restart := func(name, url string) {
		m.Stop()
		m.AddFlags("--name", name, "--advertise-client-urls", url)
		m.Start()
	}
	restart("m2", p.Members[1].Endpoint)
	p.finds("", "DEGRADED", "advertises only loopback", "1 seen only through")
	p.finds("--endpoints "+m.Endpoint, "DEGRADED", "3 of 3", `2 members have the name "m2"`, "as their only client URL")
	restart("m3", m.Endpoint)
	p.recovers("3 of 3")
}

func TestLongTheFirstStepWorksForMembersThatThisHostCannotReach(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	p := patientOf(t, etcdtest.ServerOptions{Members: 3, Advertise: []string{"http://127.0.0.1:1", "http://127.0.0.1:2", "http://127.0.0.1:3"}})
	p.finds("", "DEGRADED", "this host sees only", "pass the endpoints of the other members", "!member replace")
	p.finds("--endpoints "+healthtest.StartBalancer(t, p.Endpoints()), "DEGRADED", "is a load balancer", "pass the address of each member", "!member replace")
	all := "--endpoints " + strings.Join(p.Endpoints(), ",")
	p.finds(all+","+porttest.Reserve(t), "HEALTHY: ", "!UNHEALTHY", "belongs to no member")
	p.finds(all, "HEALTHY: ", "!UNHEALTHY", "3 of 3")
}

func TestLongTheFirstStepWorksForTheWrongEndpointOrUser(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	p := patientOf(t, etcdtest.ServerOptions{})
	learner := p.Join(t)
	p.add(p.client.MemberAddAsLearner, learner.PeerURL)
	learner.Start()
	p.finds("--endpoints "+learner.Endpoint, "UNKNOWN", "only a learner answers", "pass the endpoint of a voter")
	p.run(0, p.firstStep("", "has no vote"))
	etcdtest.EnableAuth(t, p.client, "right")
	p.finds("", "UNKNOWN", "no user was given", "set --user")
	p.finds("--user root:wrong", "UNKNOWN", "login refused", "password")
	p.finds("--user root:right", "HEALTHY: ", "!UNHEALTHY")
}

func TestLongTheFirstStepWorksForAnOnlyMemberThatHasMoved(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	p := patientOf(t, etcdtest.ServerOptions{})
	m, moved := p.Members[0], "http://"+porttest.Reserve(t)
	m.Stop()
	m.AddFlags("--listen-peer-urls", moved, "--initial-advertise-peer-urls", moved)
	m.Start()
	p.run(0, strings.Replace(p.firstStep("", "no other member could join"), "URL", moved, 1))
	p.recovers("!member update")
}
