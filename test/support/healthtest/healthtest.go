// Package healthtest runs clusters for the tests of judging and of maintenance.
package healthtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/content"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// Start runs a cluster for the length of the test.
func Start(t *testing.T, members int, configure func(int, *embed.Config)) *embedded.Cluster {
	t.Helper()
	return etcdtest.Start(t, embedded.Options{Members: members, Configure: configure})
}

// Connect opens a client for the length of the test.
func Connect(t *testing.T, endpoints ...string) *clientv3.Client {
	t.Helper()
	client, err := Open(t.Context(), endpoints...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// Open opens a client that waits for a slow machine.
func Open(ctx context.Context, endpoints ...string) (*clientv3.Client, error) {
	return etcd.Dial(ctx, etcd.Config{Endpoints: endpoints, DialTimeout: time.Minute, FailFast: true})
}

// Access returns the access to the clusters of tests.
func Access() ask.Access {
	return ask.Access{
		Dial:   func(ctx context.Context, endpoint string) (ask.Client, error) { return Open(ctx, endpoint) },
		Ping:   ask.Pinger(nil, new(net.Dialer).DialContext),
		Scrape: ask.Scraper(http.DefaultClient, nil),
	}
}

// Put writes a key, again where a change of leader lost it.
func Put(t *testing.T, c *clientv3.Client, key, value string) {
	t.Helper()
	Poll(t, "a write", func() (bool, any) {
		_, err := c.Put(t.Context(), key, value)
		return err == nil, err
	})
}

// Healthy repeats the check until the cluster is healthy, and returns the report. A loaded machine can
// cause an election at any time.
func Healthy(t *testing.T, d ask.Access, endpoints []string, opts cluster.Options) verdict.Report {
	t.Helper()
	opts.Timeout = cmp.Or(opts.Timeout, time.Minute)
	var got verdict.Report
	Poll(t, "a healthy cluster", func() (bool, any) {
		var err error
		got, err = health.Check(t.Context(), d, endpoints, opts)
		return err == nil && got.Verdict == verdict.Healthy, fmt.Sprintf("%s, %v: %+v %+v", got.Verdict, err, got.Problems, got.Gaps)
	})
	return got
}

// Consistency compares the members until the result is known. On a loaded machine, a member
// may not answer in time.
func Consistency(t *testing.T, endpoints []string) (got content.Consistency, err error) {
	t.Helper()
	Poll(t, "a comparison of all members", func() (bool, any) {
		got, err = content.CheckConsistency(t.Context(), Access(), endpoints, content.ConsistencyOptions{Timeout: time.Minute})
		return err == nil || errors.Is(err, content.ErrDiffers), fmt.Sprintf("%v: %+v", err, got.Gaps)
	})
	return got, err
}

// Poll waits for a condition. After a timeout, it shows the last result.
func Poll(t *testing.T, what string, check func() (bool, any)) {
	t.Helper()
	deadline := time.Now().Add(90 * time.Second) // as long as etcdtest.Until
	for {
		ok, seen := check()
		if ok {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("never seen: %s; last: %+v", what, seen)
		}
		select {
		case <-t.Context().Done():
			t.Fatal(t.Context().Err())
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// Leader returns the index of the leading member.
func Leader(t *testing.T, servers *embedded.Cluster) (index int) {
	t.Helper()
	Poll(t, "a leader", func() (bool, any) {
		for _, m := range servers.Members {
			if m.ID() == 0 {
				continue
			}
			status, err := Connect(t, m.Endpoint()).Status(t.Context(), m.Endpoint())
			if err != nil || status.Leader == 0 {
				return false, err
			}
			index = slices.IndexFunc(servers.Members, func(o *embedded.Member) bool { return o.ID() == status.Leader })
			return index >= 0, status
		}
		return false, "no member runs"
	})
	return index
}

// Lenient are limits that a loaded machine keeps.
func Lenient() cluster.Limits {
	return cluster.Limits{Latency: time.Minute, Fsync: time.Minute, Commit: time.Minute}
}
