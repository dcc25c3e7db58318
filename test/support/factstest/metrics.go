package factstest

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
)

// PageBefore is a metrics page at the beginning of a sample.
const PageBefore = `# TYPE etcd_disk_wal_fsync_duration_seconds histogram
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} 90
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.002"} 100
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 100
etcd_disk_wal_fsync_duration_seconds_sum 0.1
etcd_disk_wal_fsync_duration_seconds_count 100
# TYPE etcd_server_leader_changes_seen_total counter
etcd_server_leader_changes_seen_total 3
# TYPE etcd_server_quota_backend_bytes gauge
etcd_server_quota_backend_bytes 2.147483648e+09
# TYPE etcd_network_peer_round_trip_time_seconds histogram
etcd_network_peer_round_trip_time_seconds_bucket{To="a1",le="0.1"} 4
etcd_network_peer_round_trip_time_seconds_bucket{To="a1",le="+Inf"} 4
etcd_network_peer_round_trip_time_seconds_sum{To="a1"} 0.1
etcd_network_peer_round_trip_time_seconds_count{To="a1"} 4
# TYPE grpc_server_started_total counter
grpc_server_started_total{grpc_method="Snapshot",grpc_service="etcdserverpb.Maintenance",grpc_type="server_stream"} 5
grpc_server_started_total{grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"} 50
# TYPE grpc_server_handled_total counter
grpc_server_handled_total{grpc_code="OK",grpc_method="Snapshot",grpc_service="etcdserverpb.Maintenance",grpc_type="server_stream"} 3
grpc_server_handled_total{grpc_code="Canceled",grpc_method="Snapshot",grpc_service="etcdserverpb.Maintenance",grpc_type="server_stream"} 1
`

// Page parses a metrics page.
func Page(t *testing.T, text string) cluster.Samples {
	t.Helper()
	samples, err := cluster.ParseMetrics(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return samples
}
