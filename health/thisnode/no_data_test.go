package thisnode

import (
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestAMessageAboutRemovedDataIsNoCause(t *testing.T) {
	t.Parallel()
	for age, want := range map[time.Duration]string{time.Hour: "has stored nothing", -time.Hour: "is damaged"} {
		ended := time.Now().Add(-age).UTC().Format(time.RFC3339Nano)
		root := fstest.MapFS{"var/log/pods/kube-system_etcd-cp1_01/etcd/0.log": {Data: []byte(ended + " stderr F panic: walpb: crc mismatch\n")}}
		node := distro.Node{DataDir: t.TempDir(), Etcd: distro.Service{Manager: distro.Kubelet}}
		got := Judge(Gather(t.Context(), machinetest.New(t, root), Known{Node: node, Now: time.Now(), State: Silent, Data: Data{IsEmpty: true}}))
		if !strings.Contains(got.Why, want) || !strings.Contains(got.Why, "crc mismatch") {
			t.Errorf("etcd has ended %s before its directory changed: %q lacks %q or the message", age, got.Why, want)
		}
	}
}
