package peerports_test

import (
	"os"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

// The file has keys of each resource that the API server and the controller manager of 1.34 have written into an empty etcd.
func TestWhichKeysANewControlPlaneWrites(t *testing.T) {
	t.Parallel()
	written, err := os.ReadFile("testdata/new-control-plane.txt")
	if err != nil {
		t.Fatal(err)
	}
	pattern := peerports.NewKeys()
	for key := range strings.FieldsSeq(string(written)) {
		if !pattern.MatchString(key) {
			t.Errorf("%s counts as data", key)
		}
	}
	for _, key := range []string{
		"state", "etcdkit/continues/0000000000000001", "/registry/namespaces/shop", "/registry/namespaces/default-2", "/registry/secrets/kube-system/s",
		"/registry/configmaps/kube-system/kubeadm-config", "/registry/clusterroles/editor", "/registry/pods/default/etcd-0", "/registry/deployments/kube-system/coredns",
	} {
		if pattern.MatchString(key) {
			t.Errorf("%s does not count as data", key)
		}
	}
}

func TestWhichClustersAreEmpty(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		status  *peerports.Status
		isEmpty bool
	}{
		"at revision 1":            {&peerports.Status{Revision: 1, RaftIndex: 4}, true},
		"with a new control plane": {&peerports.Status{Revision: 300, RaftIndex: 350, IsNew: true}, true},
		"with other keys":          {&peerports.Status{Revision: 2, RaftIndex: 5}, false},
		"made by a restore":        {&peerports.Status{Revision: 300, RaftIndex: 4, IsNew: true}, false},
		"without a status":         {nil, false},
	} {
		seen := peerports.Observation{Members: []peerports.Peer{factstest.PeerOf(0)}, Status: tc.status}
		if got := (peerports.Side{Nodes: peerports.Scan{seen}}).IsEmpty(); got != tc.isEmpty {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
