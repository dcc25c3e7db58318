package node_test

import (
	"sync"
	"testing"
)

// "member replace" prints "node rejoin", which needs the maintenance lock.
func TestAMemberMovesToANewMachineWhileTheReplacementWaits(t *testing.T) {
	if !isolated(t) {
		return
	}
	old := newCluster(t, 1, true)[0]
	fresh := &machine{t: t, name: "cp2", address: "10.0.0.2", root: t.TempDir(), systemd: true}
	fresh.install([]string{"initial-cluster=cp2=https://10.0.0.2:2380"})
	for _, name := range []string{"ca.crt", "server.crt", "server.key"} {
		fresh.write(pki+name, old.read(pki+name))
	}
	fresh.write("/run/stopped", "")
	fresh.link("add")
	go fresh.supervise()
	t.Cleanup(fresh.powerOff)

	var replacement sync.WaitGroup
	var code int
	var out string
	replacement.Go(func() {
		code, _, out = old.run("member replace cp1 --name cp2 --peer-urls https://10.0.0.2:2380 --deadline 3m")
	})
	defer replacement.Wait()
	old.await("member list", "https://10.0.0.2:2380")
	fresh.want(0, rejoin+" --endpoints https://10.0.0.1:2379")
	replacement.Wait()
	if code != 0 || !hasAll(out, []string{"etcdkit node rejoin --endpoints", "etcdkit job apply", "endpoints of clients", "cp2 has replaced cp1", "etcdkit job remove NAME"}) {
		t.Fatalf("the replacement has ended with exit code %d", code)
	}
	wantVoters(t, "first", fresh)
	fresh.want(0, "get --prefix etcdkit/", "!etcdkit/lock", "!replace")
}
