package maintain_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/content"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
)

// A common copy-and-paste mistake: every member advertises the URL of the first one. The answers of
// the first member must not count for the others.
func TestMembersThatAdvertiseOneURL(t *testing.T) {
	t.Parallel()
	var listen []string
	servers := healthtest.Start(t, 3, func(i int, cfg *embed.Config) {
		etcdtest.Elections(i, cfg)
		listen = append(listen, cfg.ListenClientUrls[0].String())
		if i > 0 {
			cfg.AdvertiseClientUrls[0].Host = strings.TrimPrefix(listen[0], "http://")
		}
	})
	// The page of metrics covers all servers of this process, and can be slow under the race detector.
	opts := cluster.Options{Hash: true, Timeout: time.Minute, Limits: healthtest.Lenient()}
	healthtest.Poll(t, "three members at their own addresses", func() (bool, any) {
		got, err := health.Check(t.Context(), healthtest.Access(), listen, opts)
		return err == nil && got.Cluster.Alive == 3 && got.Cluster.Hash.Result == cluster.HashesEqual && got.Verdict == verdict.Degraded, got
	})

	servers.Members[2].Stop()
	var got verdict.Report
	healthtest.Poll(t, "the stopped member, by the connections of the first", func() (bool, any) { // the stopped one may have led
		var err error
		got, err = health.Check(t.Context(), healthtest.Access(), listen[:1], opts)
		return err == nil && got.Verdict == verdict.Degraded && got.Cluster.Alive == 2 && got.Cluster.CanLose == 0 &&
			got.Problems[0].Member == "m3" && got.Problems[0].Evidence == "m1 has no connection to it", got
	})
	blind := healthtest.Access()
	blind.Scrape = nil
	if got, _ := health.Check(t.Context(), blind, listen[:1], opts); got.Cluster.Alive > 1 || got.Verdict == verdict.Healthy {
		t.Errorf("without metrics: %s, %d alive; want no member alive without evidence", got.Verdict, got.Cluster.Alive)
	}
	for _, p := range got.Problems {
		if strings.Contains(p.Advice.String(), "snapshot restore") {
			t.Errorf("the next step is a restore although reads succeed: %+v", p)
		}
	}
	if c, err := content.Compare(t.Context(), healthtest.Access(), listen[:1], opts); !errors.Is(err, content.ErrNotCompared) {
		t.Errorf("compare: %v, %+v; want ErrNotCompared", err, c.Hashes)
	}
	out, err := maintain.Defrag(healthtest.Patient(t), toolsFor(t, servers), listen[:1], maintain.DefragOptions{All: true})
	if !errors.Is(err, maintain.ErrRefused) || len(out.Steps) > 0 {
		t.Errorf("defragment: %v, steps %s; want a refusal", err, done(out))
	}
}

func TestEndpointsOfTwoClustersAreRefused(t *testing.T) {
	t.Parallel()
	one, two := healthtest.Start(t, 1, nil), healthtest.Start(t, 1, nil)
	both := []string{one.Endpoints()[0], two.Endpoints()[0]}
	tools := toolsFor(t, one)
	_, checked := health.Check(t.Context(), healthtest.Access(), both, cluster.Options{Timeout: time.Minute})
	_, compared := content.CheckConsistency(t.Context(), healthtest.Access(), both, content.ConsistencyOptions{Timeout: time.Minute})
	_, defragmented := maintain.Defrag(healthtest.Patient(t), tools, both, maintain.DefragOptions{All: true})
	_, recovered := maintain.Recover(healthtest.Patient(t), tools, both, maintain.RecoverOptions{})
	_, replaced := maintain.Replace(healthtest.Patient(t), tools, both, maintain.ReplaceOptions{Old: "m1", Name: "m2", PeerURLs: []string{"http://127.0.0.1:1"}})
	_, _, moved := maintain.MoveToAny(healthtest.Patient(t), tools, both)
	for what, err := range map[string]error{
		"health": checked, "consistency": compared, "defrag-all": defragmented, "recover": recovered, "replace": replaced, "move-leader": moved,
	} {
		if !errors.Is(err, etcd.ErrTwoClusters) {
			t.Errorf("%s: %v, want ErrTwoClusters", what, err)
		}
	}
	for _, c := range both {
		resp, err := healthtest.Connect(t, c).Get(t.Context(), "\x00")
		if err != nil {
			t.Fatal(err)
		}
		if resp.Header.Revision != 1 {
			t.Errorf("%s is at revision %d; want nothing written", c, resp.Header.Revision)
		}
	}
}
