package encryption

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestTheQuotaIsCheckedBeforeTheKeyAndBeforeTheRewrite(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	opts := c.stores()
	opts.CheckQuota = func(context.Context, string) error { return refuse("no room") }
	c.nodes[0].wantRefusal(opts, "no room")

	opts.CheckQuota = func(_ context.Context, key string) error {
		if key == "" {
			return nil
		}
		return refuse("no room any more")
	}
	if _, err := c.nodes[0].try(t.Context(), opts); !errors.Is(err, maintain.ErrRefused) || c.secrets["a"] != "" {
		t.Fatalf("got %v, and %v", err, c.secrets)
	}
	c.nodes[0].step(c.stores())
	c.wantEncrypted(1)
}

func TestNoSpaceIsNotBlamedOnAWebhook(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.isFull = true
	_, err := c.nodes[0].try(t.Context(), c.stores())
	if next := hint.Of(err); err == nil || !strings.Contains(err.Error(), "NOSPACE") || !strings.Contains(next, "alarm recover") || strings.Contains(next, "webhook") {
		t.Errorf("got %v\n%s", err, next)
	}
}

func TestOnlySecretsWithoutTheKeyNeedRoom(t *testing.T) {
	t.Parallel()
	client := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	data := strings.Repeat("x", 100_000)
	for key, value := range map[string]string{
		"secrets/a/plain": data, "secrets/a/old": "k8s:enc:secretbox:v1:old:" + data, "secrets/a/new": "k8s:enc:secretbox:v1:new:" + data, "pods/a/b": data,
	} {
		_, err := client.Put(t.Context(), "/registry/"+key, value)
		must(t, err)
	}
	for key, want := range map[string]int64{"": 3, "new": 2} {
		load, err := RewriteLoad(t.Context(), &keyspace.Cluster{Client: client, Timeout: 2 * time.Minute}, nil, key)
		if err != nil || load.Bytes/100_000 != want {
			t.Errorf("key %q: %d bytes, %v; want %d Secrets", key, load.Bytes, err, want)
		}
	}
}
