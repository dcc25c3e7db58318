package objects

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
)

func TestWrites(t *testing.T) {
	t.Parallel()
	began := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	w := NewWrites([]string{"/registry"}, began)
	lease := `{"kind":"Lease","apiVersion":"coordination.k8s.io/v1","metadata":{"managedFields":[{"manager":"kubelet"}]}}`
	for i := range 3 {
		w.Add(&keyspace.Record{Key: []byte("/registry/leases/kube-node-lease/n1"), Value: []byte(lease), Version: int64(i + 1)})
	}
	w.Add(&keyspace.Record{Key: []byte("/registry/leases/kube-node-lease/n1"), Deleted: true})
	w.Add(&keyspace.Record{Key: []byte("compact_rev_key"), Value: []byte("7"), Version: 9})
	w.Add(&keyspace.Record{Key: []byte("/app/a"), Value: []byte("b"), Version: 2})
	if so := w.Rates(began.Add(time.Second)); so.Total.Writes != 6 || so.Period != time.Second {
		t.Errorf("the period so far has %+v", so)
	}
	r := w.Take(began.Add(2 * time.Second))
	const want = "2s {6 1 1} " +
		"[leases.coordination.k8s.io 4 compact_rev_key 1 (not Kubernetes) 1] " +
		"[kube-node-lease 4  1] " +
		"[leases.coordination.k8s.io kube-node-lease/n1 4 compact_rev_key 1 /app/a 1] " +
		"[kubelet 3 (deletions) 1 (unknown) 1]"
	names := func(rates []Rate) (all []any) {
		for _, r := range rates {
			all = append(all, r.Name, r.Writes)
		}
		return all
	}
	got := fmt.Sprint(r.Period, " {", r.Total.Writes, " ", r.Total.Created, " ", r.Total.Deleted, "} ",
		names(r.Resources), " ", names(r.Namespaces), " ", names(r.Objects), " ", names(r.Managers))
	if got != want {
		t.Errorf("got\n%s, want\n%s", got, want)
	}
	if next := w.Take(began.Add(3 * time.Second)); next.Total.Writes != 0 || next.Period != time.Second || len(next.Objects) != 0 {
		t.Errorf("the next period has %+v", next)
	}
}

// replacer decrypts every value to the same one.
type replacer string

func (r replacer) Open(context.Context, kube.Key, []byte, []byte) ([]byte, error) {
	return []byte(r), nil
}

func TestWritersOfEncryptedObjects(t *testing.T) {
	t.Parallel()
	sealed := &keyspace.Record{Key: []byte("/registry/secrets/a/b"), Value: []byte("k8s:enc:aescbc:v1:key1:" + strings.Repeat("x", 32))}
	secret := replacer(`{"kind":"Secret","apiVersion":"v1","metadata":{"managedFields":[{"manager":"helm"}]}}`)
	for want, opener := range map[string]Opener{encryptedWriter: nil, "helm": secret} {
		w := NewWrites([]string{"/registry"}, time.Time{})
		w.Writer = WriterOf(t.Context(), opener)
		w.Add(sealed)
		if got := w.Rates(time.Time{}).Managers; len(got) != 1 || got[0].Name != want {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}
