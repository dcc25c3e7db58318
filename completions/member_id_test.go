package completions_test

import (
	"context"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/completions"
)

// smallID has a member whose ID begins with zeros, which a real server has only by chance.
type smallID struct{ completions.Cluster }

func (smallID) MemberList(context.Context, ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	return &clientv3.MemberListResponse{Members: []*pb.Member{{ID: 0x670dfaebdcc99c, Name: "m1"}}}, nil
}

func TestMemberIDsHave16Digits(t *testing.T) {
	t.Parallel()
	got, err := completions.MemberIDs(t.Context(), smallID{})
	if want := []string{"00670dfaebdcc99c\tm1"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
