package thisnode

import (
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestTheKubeletOfRKE2HasItsOwnLog(t *testing.T) {
	t.Parallel()
	const log = "/rke2/agent/logs/kubelet.log"
	for line, want := range map[string]string{
		pullError: "2027-01-04 04:38:11 UTC: ErrImagePull",
		strings.Replace(pullError, "E0104", "E1231", 1): "2026-12-31 04:38:11 UTC: ErrImagePull",
		backOff: "",
	} {
		root := machinetest.New(t, fstest.MapFS{log[1:]: {Data: []byte("\nE01\n" + line + "\n")}})
		n := distro.Node{KubeletLog: log, SettingsFiles: []string{"/rke2/config"}}
		f := Facts{Node: n, State: Silent, Now: time.Date(2027, 1, 4, 5, 0, 0, 0, time.UTC), isStopped: true}
		f.readEnding(t.Context(), root, nil)
		r := Judge(f)
		if !strings.Contains(r.Why, want) || strings.Contains(r.Advice.String(), "/rke2/agent/images") != (want != "") {
			t.Errorf("got %q and %q, want %q", r.Why, r.Advice, want)
		}
	}
}
