package kube

import (
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/keyspace/usage"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/test/support/screens"
)

func TestScreens(t *testing.T) {
	for name, r := range map[string]output.Result{
		"kube-writers": {Simple: sampleWriters().simple},
		"kube-du":      {Simple: sampleUsage().simple},
	} {
		t.Run(name, func(t *testing.T) { screens.Check(t, name, r) })
	}
}

func sampleWriters() writersView {
	leases := writeRate{Name: "leases.coordination.k8s.io", Writes: 300, Created: 2, Deleted: 1, PerSec: 30, Flow: 15 << 10}
	total := leases
	total.Name = "all"
	return writersView{Total: total, Resources: []writeRate{leases}, Managers: []writeRate{{Name: "kubelet", Writes: 290, PerSec: 29, Flow: 14 << 10}}}
}

func sampleUsage() kubeUsage {
	u := &usage.Usage{Total: usage.Use{Keys: 149, Bytes: 150_000, ManagedBytes: 80_000, Revisions: 445, HistoryBytes: 240_000}}
	u.Resources = []usage.Use{
		{Name: "databases.example.com", Keys: 3, Bytes: 2_600, ManagedBytes: 1_300, Revisions: 211, HistoryBytes: 183_000},
		{Name: "customresourcedefinitions.apiextensions.k8s.io", Keys: 1, Bytes: 147_400, ManagedBytes: 78_700, Revisions: 1, HistoryBytes: 0},
	}
	u.Heaviest = []usage.KeyUse{
		{Key: "/registry/example.com/databases/payments/ledger", Live: true, Bytes: 2500, HistoryBytes: 170_000}, {Key: "/registry/pods/shop/web", Live: true, Bytes: 2500},
	}
	u.Kubernetes = []string{"/registry"}
	return kubeUsageOf(u, sources.DatabaseSize{Bytes: 664 << 10, InUseBytes: 600 << 10, QuotaBytes: 2 << 30}, kubeDuFlags{by: "resource", top: 20})
}
