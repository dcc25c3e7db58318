package health_test

import (
	"context"
	"errors"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/problem"
)

// answering is a healthy member. It delays its reads until a handshake has started, so that both
// run at the same time.
type answering struct{ handshake <-chan struct{} }

func (a answering) Get(ctx context.Context, _ string, _ ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	select {
	case <-a.handshake:
	case <-ctx.Done():
	}
	return &clientv3.GetResponse{Header: header()}, ctx.Err()
}

func (answering) MemberList(context.Context, ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	return &clientv3.MemberListResponse{Header: header(), Members: []*pb.Member{{ID: 1, Name: "m1", ClientURLs: []string{"https://m1:2379"}}}}, nil
}

func (answering) Status(context.Context, string) (*clientv3.StatusResponse, error) {
	return &clientv3.StatusResponse{Header: header(), Leader: 1}, nil
}

func (answering) HashKV(context.Context, string, int64) (*clientv3.HashKVResponse, error) {
	return nil, errors.New("not supported")
}

func (answering) AlarmList(context.Context) (*clientv3.AlarmResponse, error) {
	return &clientv3.AlarmResponse{Header: header()}, nil
}

// header returns the header of every answer.
func header() *pb.ResponseHeader { return &pb.ResponseHeader{ClusterId: 1, MemberId: 1} }

func (answering) Close() error { return nil }

// Goroutines that gather evidence must not write to shared data. With the race detector, this test
// fails if a failed handshake reads the probe while another goroutine writes to it.
func TestFailedEvidenceBecomesAGap(t *testing.T) {
	t.Parallel()
	handshake := make(chan struct{})
	facts, err := ask.Gather(t.Context(), ask.Access{
		Dial: func(context.Context, string) (ask.Client, error) { return answering{handshake}, nil },
		Handshake: func(context.Context, string) ([]cluster.Certificate, error) {
			close(handshake)
			return nil, errors.New("refused")
		},
		Scrape: func(context.Context, string) (cluster.Samples, error) { return nil, errors.New("no page") },
	}, []string{"https://m1:2379"}, cluster.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if m := facts.Members[0]; m.Reads == nil || m.Reads.Count == 0 {
		t.Errorf("member %+v, want its reads", m)
	}
	reasons := map[problem.Group]string{}
	for _, g := range facts.Gaps {
		reasons[g.Group] = g.Member + ": " + g.Reason
	}
	if reasons[problem.GroupCerts] != "m1: refused" || reasons[problem.GroupMetrics] != "m1: no page" {
		t.Errorf("gaps %+v, want one for the certificates and one for the metrics", facts.Gaps)
	}
}
