package node_test

import (
	"os"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func TestLongAClusterWithThePackagedEtcd34(t *testing.T) {
	need.SecondTier(t)
	if !isolatedWith(t, reference.Etcd34) {
		return
	}
	all := newCluster(t, 3, true)
	cp1, cp2, cp3 := all[0], all[1], all[2]
	for _, m := range all { // the node commands ask this binary for its version
		m.write(etcdUnit, "[Service]\nEnvironmentFile=/etc/default/etcd\nExecStart="+os.Getenv(inRig)+"\n")
	}
	cp1.await(lenientHealth+" --hash", "3.4.", "3 of 3 voters", "hashes: equal")
	cp1.want(1, "auth status", "needs etcd 3.5")
	cp1.want(0, save)
	cp1.want(0, "snapshot verify /var/lib/backups/ --level restored")
	cp1.want(0, "snapshot restore /var/lib/backups/latest --data-dir /var/lib/copy --name copy", "etcd 3.4 or 3.5")
	cp1.want(0, "del state")
	cp1.await("defrag-all --all --yes")

	cp2.want(0, stop)
	cp3.want(0, stop)
	cp2.refuses(rejoin+" --command-timeout 2s", "have no quorum, or do not serve") // 3.4 lists its members without one
	cp1.want(0, restore+" --api-servers-stopped", "!version")
	cp2.want(0, rejoin)
	cp3.interrupt(rejoin, len(cp3.result(rejoin+" --dry-run").Steps))
	cp1.want(0, "member promote cp3 --wait --deadline 2m")
	cp3.want(0, stop)
	cp3.want(0, start)
	wantVoters(t, "first", all...)
}
