package node

import (
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/smalldisk"
)

func TestNewDataMayCountOnTheBlocksOfRootOnlyIfEtcdRunsAsRoot(t *testing.T) {
	t.Parallel()
	m := &Machine{}
	m.DataDir = filepath.Join(smalldisk.OnlyForRoot(t, 0), "etcd")
	for user, fits := range map[string]bool{"0": true, "12345": false} {
		m.Etcd.User = user
		if err := judgeRoom(&Plan{}, m.roomFor(&Job{}, 1<<20)); (err == nil) != fits {
			t.Errorf("etcd runs as %s: %v", user, err)
		}
	}
}
