package snapshot

import (
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

func TestLossesAreGroupedWithTheMostUrgentFirst(t *testing.T) {
	t.Parallel()
	losses := []rescueLoss{
		{Key: "/registry/leases/kube-node-lease/n1", Kind: rescue.LostWrite},
		{Key: "/registry/rolebindings/shop/admin", Kind: rescue.Doubtful, MayBeDeleted: true},
		{Key: "/registry/rolebindings/shop/view", Kind: rescue.Doubtful},
		{Key: "/app/users/7/name", Kind: rescue.LostDeletion},
		{Key: "flag", Kind: rescue.Doubtful},
	}
	for i, l := range losses {
		if key, ok := kube.Locate(kube.UsualPrefixes(), []byte(l.Key)); ok {
			losses[i].Resource = key.GroupResource()
		}
	}
	want := []rescueGroup{
		{"rolebindings.rbac.authorization.k8s.io", 0, 1, 1, reviewAccess},
		{"/app/users/", 1, 0, 0, compareObjects},
		{"(no prefix)", 0, 0, 1, compareObjects},
		{"leases.coordination.k8s.io", 1, 0, 0, selfRepairs},
	}
	if got := groupLosses(losses); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
