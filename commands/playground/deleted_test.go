package playground_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/objects/sample"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// The playground has a namespace that was deleted, so that giving it back can be tried at once.
func TestTheDeletedNamespaceOfThePlaygroundCanBeGivenBack(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	c, err := sample.NewCluster(time.Now())
	if err == nil {
		err = c.Fill(t.Context(), client)
	}
	if err != nil {
		t.Fatal(err)
	}
	whole, err := c.Delete(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	args := []string{"-n", sample.Deleted, "--clean", "--endpoints", cluster.Endpoints()[0]}
	rev := fmt.Sprint("--rev ", whole)
	if code, _, errs := clitest.KubeRun(t, "", append([]string{"extract", filepath.Join(t.TempDir(), "x")}, args...)...); code != 1 || !strings.Contains(errs, rev) {
		t.Errorf("exit code %d, want 1 and %s\n%s", code, rev, errs)
	}
	code, out, errs := clitest.KubeRun(t, "", append([]string{"extract", filepath.Join(t.TempDir(), "x"), "--rev", fmt.Sprint(whole)}, args...)...)
	if code != 0 || !strings.Contains(out, "wrote 4 objects") || !strings.Contains(out, "00-cluster") || strings.Contains(out, "create namespace") {
		t.Errorf("exit code %d\n%s%s", code, out, errs)
	}

	// Controllers can go on writing into a namespace that is gone.
	if _, err := client.Put(t.Context(), "/registry/configmaps/campaign/late", `{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"late","namespace":"campaign"}}`); err != nil {
		t.Fatal(err)
	}
	code, out, errs = clitest.KubeRun(t, "", append([]string{"extract", filepath.Join(t.TempDir(), "x")}, args...)...)
	if code != 0 || !strings.Contains(out, "  kubectl create namespace campaign\n  kubectl apply ") {
		t.Errorf("without the namespace: exit code %d\n%s%s", code, out, errs)
	}
}
