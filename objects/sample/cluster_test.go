package sample_test

import (
	"context"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/objects/sample"
)

// store keeps the last value of each key.
type store struct {
	values map[string]string
}

func (s store) Put(_ context.Context, key, value string, _ ...clientv3.OpOption) (*clientv3.PutResponse, error) {
	s.values[key] = value
	return &clientv3.PutResponse{}, nil
}

func (store) Grant(context.Context, int64) (*clientv3.LeaseGrantResponse, error) {
	return &clientv3.LeaseGrantResponse{ID: 1}, nil
}

func TestCluster(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 21, 12, 0, 0, 0, time.UTC)
	c, err := sample.NewCluster(now)
	if err != nil {
		t.Fatal(err)
	}
	filled := store{values: make(map[string]string)}
	if err := c.Fill(t.Context(), filled); err != nil {
		t.Fatal(err)
	}
	database := filled.values["/registry/example.com/databases/payments/ledger"]
	for _, want := range []string{`"creationTimestamp":"2026-11-01T12:00:00Z"`, `"lastProbe":"2026-12-21T12:00:00Z"`} {
		if !strings.Contains(database, want) {
			t.Errorf("no %s in %s", want, database)
		}
	}
	config, err := kube.ParseEncryptionConfig(c.EncryptionConfig())
	if err != nil {
		t.Fatal(err)
	}
	opener, encrypted, plain := kube.NewOpener(config, nil), 0, 0
	for key, value := range filled.values {
		parsed, ok := kube.ParseKey(sample.Prefix, []byte(key))
		if !ok {
			t.Errorf("%s is not a key of Kubernetes", key)
		}
		if parsed.Resource != "secrets" {
			continue
		}
		if !strings.HasPrefix(value, "k8s:enc:") {
			plain++
		} else if _, err := opener.Open(t.Context(), parsed, []byte(key), []byte(value)); err != nil {
			t.Errorf("%s: %v", key, err)
		} else {
			encrypted++
		}
	}
	if encrypted < 6 || plain < 3 {
		t.Errorf("%d encrypted Secrets and %d in clear text, want both", encrypted, plain)
	}
}
