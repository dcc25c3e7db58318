//go:build nodes

package nodes_test

import (
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"strings"
)

const schedulerManifest = "/etc/kubernetes/manifests/kube-scheduler.yaml"

// wantWorkingCluster checks that all machines are voters of one cluster, which has the data and serves its users.
func (o *operator) wantWorkingCluster() {
	o.t.Helper()
	want := o.mark
	if o.wasWarned && o.backedUp != "" {
		want = o.backedUp
	}
	for _, m := range o.machines {
		m.await(fmt.Sprintf("etcdkit health --sample 0 | grep -E '%d of %[1]d voters? alive'", len(o.machines)))
		if o.hasKubernetes {
			m.wantMark(want) // it is in a Secret
			continue
		}
		m.await("etcdkit put written-on " + m.name)
		if got := m.await("etcdkit get mark --print-value-only 2>/dev/null"); want != "" && got != want {
			o.t.Fatalf("%s has the state %q, want %q", m.name, got, want)
		}
	}
	if o.hasKubernetes {
		o.wantWorkingSchedulers()
	}
}

// addSchedulers gives the second node a scheduler until the test ends. Usually only the first one has one.
func (s *site) addSchedulers() {
	s.t.Helper()
	s.cp2.write(schedulerManifest, s.cp1.run("cat "+schedulerManifest))
	s.t.Cleanup(func() { must(s.t, os.RemoveAll(s.cp2.path(schedulerManifest))) })
	s.cp2.await("pidof kube-scheduler")
}

// wantWorkingSchedulers starts a pod with each scheduler while the others are stopped. So any of them could take over
// from a leader, and the test need not wait for a lease to end.
func (o *operator) wantWorkingSchedulers() {
	o.t.Helper()
	schedulers := slices.DeleteFunc(slices.Clone(o.machines), func(m *machine) bool {
		_, err := os.Stat(m.path(schedulerManifest))
		return err != nil
	})
	if len(schedulers) == 0 {
		o.t.Fatal("no node has a scheduler")
	}
	for _, m := range schedulers {
		signalOthers := func(signal string) {
			for _, other := range schedulers {
				if other != m {
					other.await("kill -" + signal + " $(pidof kube-scheduler)")
				}
			}
		}
		name := "after-" + strings.ToLower(rand.Text()[:6])
		signalOthers("STOP")
		m.startPod(name)
		signalOthers("CONT")
		m.run(m.kubectl("delete deployment " + name))
	}
}
