package ctl

import (
	"io"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/test/support/screens"
)

func TestScreens(t *testing.T) {
	tr := &tree{App: app.New("etcdkit", cli.Native, &cli.Env{Out: io.Discard, Err: io.Discard, OutTTY: true})}
	members := &pb.MemberListResponse{}
	var statuses []endpointStatus
	var healths, failures []endpointHealth
	for i, name := range []string{"m3", "m1", "m2"} {
		id := uint64(0x9068250378499157) + uint64(i)
		endpoint := "https://10.0.0." + name[1:] + ":2379"
		members.Members = append(members.Members, &pb.Member{
			ID: id, Name: name, ClientURLs: []string{endpoint}, PeerURLs: []string{"https://10.0.0." + name[1:] + ":2380"},
		})
		statuses = append(statuses, endpointStatus{Endpoint: endpoint, Status: &pb.StatusResponse{
			Header: &pb.ResponseHeader{MemberId: id}, Version: "3.7.3", StorageVersion: "3.7.0", DbSize: 48 << 20, DbSizeInUse: 31 << 20,
			DbSizeQuota: 2 << 30, Leader: 0x9068250378499158, RaftTerm: 4, RaftIndex: 4200, RaftAppliedIndex: 4200,
		}})
		healths = append(healths, endpointHealth{Endpoint: endpoint, Health: true, Took: "2.1ms", took: 2100 * time.Microsecond})
		failures = append(failures, endpointHealth{Endpoint: endpoint, Error: endpoint + ": the certificate is signed by an unknown authority"})
	}
	for name, r := range map[string]result{
		"member-list":            tr.memberListResult(members),
		"endpoint-status":        tr.statusResult(statuses),
		"endpoint-health":        tr.healthResult(healths, true),
		"endpoint-health-failed": tr.healthResult(failures, false),
		"lease-list":             detailedLeases(&clientv3.LeaseLeasesResponse{}, []leaseDetail{{ID: 0x326954, GrantedTTL: 60, TTL: 42, Keys: 1}, {ID: 0x326955, GrantedTTL: 15, TTL: 9}}),
	} {
		t.Run(name, func(t *testing.T) { screens.Check(t, name, tr.native(r)) })
	}
}

func TestAScriptReadsTheLinesOfEtcdctl(t *testing.T) {
	tr := &tree{App: app.New("etcdkit", cli.Native, &cli.Env{Out: io.Discard, Err: io.Discard})}
	if r := tr.native(tr.memberListResult(&pb.MemberListResponse{})); r.Simple == nil {
		t.Error("a pipe gets a table")
	}
}
