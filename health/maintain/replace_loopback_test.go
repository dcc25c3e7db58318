package maintain

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// All members advertise the same loopback URL, at which only the local one answers.
func TestLongAReplacementThatThisHostCannotFinishIsRefused(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers := etcdtest.NewServers(t, etcdtest.ServerOptions{Program: reference.Etcd37, Members: 3})
	local := servers.Members[0]
	for _, s := range servers.Members {
		s.AddFlags("--advertise-client-urls", local.Endpoint)
	}
	servers.Start()
	tools := (&serverWorld{world: &world{t: t}}).tools()
	remote := servers.Members[1]
	remoteClient := etcdtest.Client(t, remote.Endpoint)
	etcdtest.Until(t, "the remote member leads", func(ctx context.Context) bool {
		status, err := remoteClient.Status(ctx, remote.Endpoint)
		if err != nil {
			return false
		}
		for _, s := range servers.Members {
			_, _ = etcdtest.Client(t, s.Endpoint).MoveLeader(ctx, status.Header.MemberId) // only the leader accepts it
		}
		return status.Leader == status.Header.MemberId
	})
	for old, want := range map[*etcdtest.Server]string{local: "node of another member", remote: "move-leader", servers.Members[2]: ""} {
		opts := ReplaceOptions{Old: old.Name, Name: "new", PeerURLs: []string{old.PeerURL}, DryRun: true}
		_, err := Replace(t.Context(), tools, []string{local.Endpoint}, opts)
		if errors.Is(err, ErrRefused) != (want != "") || !strings.Contains(hint.Of(err), want) {
			t.Errorf("replace %s: %v, with the hint %q; want the hint %q", old.Name, err, hint.Of(err), want)
		}
	}
}
