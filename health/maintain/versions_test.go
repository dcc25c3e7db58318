package maintain_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// serverTools returns the tools for a cluster of upstream's servers, which have their own metrics.
func serverTools(t *testing.T, endpoints []string) maintain.Tools {
	t.Helper()
	return maintain.Tools{
		Dial: func(ctx context.Context, endpoint string) (ask.Client, error) {
			return healthtest.Open(ctx, endpoint)
		},
		Scrape: ask.Scraper(http.DefaultClient, nil),
		Operate: func(_ context.Context, endpoint string) (maintain.Operator, error) {
			return healthtest.Open(t.Context(), endpoint)
		},
		Lock: func(ctx context.Context, ttl time.Duration) (maintain.Lock, error) {
			return maintain.AcquireLock(ctx, healthtest.Connect(t, endpoints...), ttl)
		},
		LocalLock: func() (maintain.Lock, error) { return noLock{}, nil },
	}
}

// Checks every supported version, uses up its quota and recovers it. etcd 3.5 reports its quota only
// in the metrics (etcd-io/etcd#17872).
func TestTheNewestVersionIsJudgedAndRecovered(t *testing.T) {
	t.Parallel()
	checkJudgedAndRecovered(t, reference.Etcd37)
}

func TestLongOlderVersionsAreJudgedAndRecovered(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	checkJudgedAndRecovered(t, reference.OlderServers()...)
}

func checkJudgedAndRecovered(t *testing.T, programs ...reference.Program) {
	for _, program := range programs {
		t.Run(string(program), func(t *testing.T) {
			t.Parallel()
			servers := etcdtest.StartServers(t, etcdtest.ServerOptions{
				Program: program, Members: 3, Flags: []string{fmt.Sprintf("--quota-backend-bytes=%d", smallQuota)},
			})
			endpoints := servers.Endpoints()
			tools := serverTools(t, endpoints)
			report := healthtest.Healthy(t, tools.Doors, endpoints[:1], cluster.Options{Hash: true, Sample: 50 * time.Millisecond, Limits: healthtest.Lenient()})
			if len(report.Members) != 3 {
				t.Fatalf("%d members, want three: %+v", len(report.Members), report.Members)
			}
			for _, m := range report.Members {
				if m.Status.QuotaBytes != smallQuota || !strings.HasSuffix(string(program), m.Status.Version) {
					t.Errorf("%s: quota %d, version %s; want %d, that of %s", m.Name, m.Status.QuotaBytes, m.Status.Version, smallQuota, program)
				}
			}

			client := healthtest.Connect(t, endpoints...)
			fillUp(t, client, func(int) string { return "/registry/pods/a" })
			healthtest.Poll(t, "unhealthy for the alarm", func() (bool, any) {
				report, err := health.Check(t.Context(), tools.Doors, endpoints, cluster.Options{Timeout: time.Minute, Limits: healthtest.Lenient()})
				return errors.Is(err, verdict.ErrUnhealthy), report.Problems
			})
			got, err := maintain.Recover(healthtest.Patient(t), tools, endpoints, maintain.RecoverOptions{Keep: 1, ReadsUsage: true})
			if err != nil {
				t.Fatal(err)
			}
			if got.Lock != "local" {
				t.Fatalf("lock %s, steps %+v", got.Lock, got.Steps)
			}
			healthtest.Put(t, client, "a", "1")

			out, err := maintain.Defrag(healthtest.Patient(t), tools, endpoints, maintain.DefragOptions{All: true, Compact: true})
			if err != nil {
				t.Fatal(err)
			}
			if out.Lock != "etcd" {
				t.Errorf("defrag: lock %s, steps %+v", out.Lock, out.Steps)
			}
		})
	}
}

// A member that sends a snapshot is not defragmented, because this would block it until the end of
// the snapshot.
func TestDefragWaitsForSnapshots(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	endpoints := servers.Endpoints()
	client := healthtest.Connect(t, endpoints...)
	for i := range 40 {
		healthtest.Put(t, client, fmt.Sprint("k", i), strings.Repeat("x", 1<<20))
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stream, err := client.Snapshot(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	tools := serverTools(t, endpoints)
	out, err := maintain.Defrag(healthtest.Patient(t), tools, endpoints, maintain.DefragOptions{All: true, GateTimeout: time.Second})
	if !errors.Is(err, maintain.ErrRefused) || len(out.Steps) != 0 {
		t.Errorf("while the snapshot is read: %v, steps %s; want a refusal", err, done(out))
	}
	cancel()
	_ = stream.Close()
	out, err = maintain.Defrag(healthtest.Patient(t), tools, endpoints, maintain.DefragOptions{All: true})
	if err != nil {
		t.Errorf("afterwards: %v, steps %s", err, done(out))
	}
}
