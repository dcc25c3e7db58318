package browse

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/objects/columns"
)

func TestWhichObjectsAreFailing(t *testing.T) {
	t.Parallel()
	for row, want := range map[string]bool{
		"pods 1/1 Running": false, "pods 0/1 Completed": false, "pods 0/1 Pending": false, "pods 0/1 Init:0/2": false, "pods 0/1 SchedulingGated": false,
		"pods - (encrypted)": false, "pods 0/1 CrashLoopBackOff": true, "pods 0/1 OutOfcpu": true, "pods 0/1 Init:ExitCode:2": true,
		"nodes - NotReady,SchedulingDisabled": true, "nodes - Ready,SchedulingDisabled": false, "persistentvolumes - Released": false,
		"deployments.apps 0/1 -": true, "deployments.apps 0/0 -": false, "deployments.apps 1/2 -": false,
	} {
		f := strings.Fields(row)
		if got := isFailing(f[0], []columns.Column{{Title: "ready"}, {Title: "status"}}, []Cell{{Text: f[1]}, {Text: f[2]}}); got != want {
			t.Errorf("%s: got %t", row, got)
		}
	}
	for desired, want := range map[string]bool{"0": false, "3": true} {
		if got := isFailing("daemonsets.apps", []columns.Column{{Title: "desired"}, {Title: "ready"}}, []Cell{{Text: desired}, {Text: "0"}}); got != want {
			t.Errorf("0 of %s replicas: got %t", desired, got)
		}
	}
}
