package health_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/smalldisk"
)

func TestDefragRefusesACopyThatDoesNotFitTheDiskOfThisNode(t *testing.T) {
	t.Parallel()
	disk, member := smalldisk.WithEtcd(t)
	describe, run := nodeOf(t, member)
	describe(member.PeerURL)
	client := etcdtest.Client(t, member.Endpoint)
	var revision int64
	for range 12 {
		put, err := client.Put(t.Context(), "big", strings.Repeat("x", 1<<20))
		if err != nil {
			t.Fatal(err)
		}
		revision = put.Header.Revision
	}
	etcdtest.Until(t, "a large database", func(ctx context.Context) bool {
		status, err := client.Status(ctx, member.Endpoint)
		return err == nil && status.DbSizeInUse > 12<<20
	})
	disk.Leave(10 << 20)
	for _, flags := range []string{"", "--force --ignore-space", "--endpoints " + member.Endpoint} {
		run(5, "defrag "+flags, "the defragmented copy of")
	}
	if _, err := client.Compact(t.Context(), revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	run(0, "defrag", fmt.Sprintf("Finished defragmenting etcd member[%s]", member.Endpoint)) // although nobody has written since
}
