//go:build full

package kube_test

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/kubetest"
)

// The kube commands read from the etcd of an API server what the API server says.
func TestKubeCommandsOfAnAPIServer(t *testing.T) {
	t.Parallel()
	c := kubetest.Start(t)
	c.Fill(t)
	live := func(args ...string) string {
		t.Helper()
		code, out, errs := clitest.KubeRun(t, "", append(args, "--endpoints", c.Etcd.Endpoints()[0], "--command-timeout", clitest.Patience)...)
		if code != 0 {
			t.Errorf("kube %q: exit code %d\n%s", args, code, errs)
		}
		return out
	}
	for resource := range strings.SplitSeq(c.NamespacedResources(t), ",") {
		want := namesOf(c.Kubectl(t, "get -A -o name "+resource, ""))
		if got := namesOf(live("get", resource, "-A", "-o", "name")); !slices.Equal(got, want) {
			t.Errorf("kube get %s found %q, want %q", resource, got, want)
		}
	}
	if table := squeeze(live("get", "replicasets", "-n", "shop", "-o", "wide")); !strings.Contains(table, "kube-controller-manager") {
		t.Errorf("the last writer is missing in\n%s", table)
	}
	history := live("history", "deployment", "web", "-n", "shop")
	for _, word := range []string{"created", "updated", "kubectl-client-side-apply", "kube-controller-manager"} {
		if !strings.Contains(history, word) {
			t.Errorf("the history does not contain %q:\n%s", word, history)
		}
	}
	usage := live("du", "--top", "200")
	for _, word := range []string{"clusterroles.rbac.authorization.k8s.io", "ranges (", "deployments.apps", "widgets.example.com"} {
		if !strings.Contains(usage, word) {
			t.Errorf("kube du does not contain %q:\n%s", word, usage)
		}
	}
	checkWriters(t, c, live)
}

// namesOf returns the names in the output of get -o name, sorted.
func namesOf(output string) (names []string) {
	for line := range strings.FieldsSeq(output) {
		names = append(names, path.Base(line))
	}
	slices.Sort(names)
	return names
}

// checkWriters changes an object all the time and looks for it in the busiest ones.
func checkWriters(t *testing.T, c *kubetest.ControlPlane, live func(...string) string) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; ctx.Err() == nil; i++ {
			_, _ = c.Shell(t.Context(), fmt.Sprintf("kubectl annotate --overwrite configmap/settings -n shop changed=%d", i), "")
		}
	}()
	out := live("writers", "--for", "10s", "-o", "json")
	stop()
	<-done
	if !json.Valid([]byte(out)) || !strings.Contains(out, "configmaps") || !strings.Contains(out, "kubectl-annotate") {
		t.Errorf("kube writers does not show the object that was written:\n%s", out)
	}
}
