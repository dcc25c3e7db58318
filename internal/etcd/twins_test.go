package etcd_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

func TestFindTwins(t *testing.T) {
	t.Parallel()
	list := func(member uint64, names string) *clientv3.MemberListResponse {
		resp := &clientv3.MemberListResponse{Header: &pb.ResponseHeader{ClusterId: 7, MemberId: member}}
		for name := range strings.FieldsSeq(names) {
			resp.Members = append(resp.Members, &pb.Member{Name: name})
		}
		return resp
	}
	type answers = []*clientv3.MemberListResponse // the last one repeats; without any, the endpoint is silent
	for name, tc := range map[string]struct {
		a, b, c answers
		want    []string
	}{
		"three clusters":              {answers{list(1, "m1")}, answers{list(1, "m2")}, answers{list(1, "m3")}, []string{"a", "b", "c"}},
		"two clusters, and silence":   {answers{list(1, "m1")}, nil, answers{list(1, "m3")}, []string{"a", "c"}},
		"one member at two addresses": {a: answers{list(1, "m1 m2")}, b: answers{list(1, "m2 m1")}},
		"a member that lags":          {a: answers{list(1, "m1 m2 m3")}, b: answers{list(2, "m1 m2")}},
		"a change between answers":    {a: answers{list(1, "m1"), list(1, "m1 m2")}, b: answers{list(1, "m1 m2")}},
		"two changes":                 {a: answers{list(1, "m1"), list(1, "m1 m2 m3")}, b: answers{list(1, "m1 m2")}},
		"two gRPC proxies":            {a: answers{list(0, "p1")}, b: answers{list(0, "p2")}},
	} {
		left := map[string]answers{"a": tc.a, "b": tc.b, "c": tc.c}
		var mu sync.Mutex
		twins := etcd.FindTwins(t.Context(), []string{"a", "b", "c"}, func(_ context.Context, endpoint string) (*clientv3.MemberListResponse, error) {
			mu.Lock()
			defer mu.Unlock()
			next := left[endpoint]
			if len(next) == 0 {
				return nil, errors.New("silent")
			}
			if len(next) > 1 {
				left[endpoint] = next[1:]
			}
			return next[0], nil
		})
		var got []string
		for _, twin := range twins {
			got = append(got, twin.Endpoint)
		}
		if !slices.Equal(got, tc.want) || errors.Is(twins.Err(), etcd.ErrTwoClusters) != (tc.want != nil) {
			t.Errorf("%s: got %q and %v, want %q", name, got, twins.Err(), tc.want)
		}
	}
}

func TestTwinsNameAnUnstartedMemberAndTheSteps(t *testing.T) {
	t.Parallel()
	err := etcd.FindTwins(t.Context(), []string{"a", "b"}, func(_ context.Context, endpoint string) (*clientv3.MemberListResponse, error) {
		members := []*pb.Member{{Name: endpoint}, {PeerURLs: []string{"http://c:2380"}}}
		return &clientv3.MemberListResponse{Header: &pb.ResponseHeader{MemberId: 1}, Members: members}, nil
	}).Err()
	if !strings.Contains(err.Error(), "an unstarted member (http://c:2380)") || !strings.Contains(hint.Of(err), "etcdkit help troubleshooting") {
		t.Errorf("got %q and %q", err, hint.Of(err))
	}
}
