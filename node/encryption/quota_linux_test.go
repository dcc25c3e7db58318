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
	var asked []string
	opts.CheckQuota = func(_ context.Context, key string) error {
		asked = append(asked, key)
		return refuse("no room")
	}
	wantRefusal := func(opts Options) {
		t.Helper()
		before := c.fingerprint()
		p, err := c.nodes[0].plan(t.Context(), opts)
		must(t, err)
		defer p.Close()
		if err := p.GuardQuota(t.Context()); !errors.Is(err, maintain.ErrRefused) || c.fingerprint() != before || asked[len(asked)-1] != "" {
			t.Fatalf("got %v for the keys %q, or something has changed", err, asked)
		}
	}
	wantRefusal(opts)
	outcome, err := c.nodes[0].try(t.Context(), opts) // as if the room were used up after the plan
	if !errors.Is(err, maintain.ErrRefused) || c.secrets["a"] != "" || asked[1] != outcome.Key {
		t.Fatalf("got %v for the keys %q, and %v", err, asked, c.secrets)
	}
	c.nodes[0].step(c.stores())
	c.wantEncrypted(1)
	opts.Rotate = true // all Secrets lack the next key
	wantRefusal(opts)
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
