package health_test

import (
	"context"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

// A learner serves no linearizable read and is not defragmented. That is neither
// a failure nor a reason to leave out the members after it.
func TestALearnerIsNoFailure(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{Members: 1})
	s := &clitest.Session{T: t, Endpoint: cluster.Endpoints()[0], Client: etcdtest.Client(t, cluster.Endpoints()...)}
	peer, learner := "http://"+porttest.Reserve(t), "http://"+porttest.Reserve(t)
	if got := s.Run("member", "add", "m2", "--peer-urls", peer); got.Code != 0 {
		t.Fatal(got)
	}
	startMember(t, "m2", peer, learner, cluster.Members[0].Name()+"="+cluster.Members[0].PeerURL()+",m2="+peer)
	etcdtest.Until(t, "the learner is listed with its URL", func(context.Context) bool {
		return strings.Contains(s.Run("member", "list").Out, learner)
	})
	for _, want := range []struct {
		args string
		code int
		out  string
	}{
		{"endpoint health --cluster", 0, learner + " is healthy: the learner has applied entry"},
		{"defrag --cluster", 0, "Skipped etcd member[" + learner + "]"},
		{"defrag --endpoints " + learner + "," + s.Endpoint, 1, "Finished defragmenting etcd member[" + s.Endpoint + "]"},
		{"endpoint health --endpoints " + learner, 4, "was not judged: its health is unknown: it is a learner"},
	} {
		if got := s.Run(strings.Fields(want.args)...); got.Code != want.code || !strings.Contains(got.Out, want.out) {
			t.Errorf("%s: %+v; want %d and %q", want.args, got, want.code, want.out)
		}
	}
}

// startMember starts a member that was added, for the length of the test.
func startMember(t *testing.T, name, peer, client, initial string) {
	t.Helper()
	parse := func(text string) []url.URL {
		u, err := url.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		return []url.URL{*u}
	}
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir, cfg.InitialCluster, cfg.ClusterState = name, filepath.Join(t.TempDir(), name), initial, embed.ClusterStateFlagExisting
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = parse(peer), parse(peer)
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = parse(client), parse(client)
	cfg.UnsafeNoFsync, cfg.ZapLoggerBuilder = true, embed.NewZapLoggerBuilder(zap.NewNop())
	server, err := embed.StartEtcd(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
}
