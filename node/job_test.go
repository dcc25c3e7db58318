package node

import (
	"reflect"
	"testing"

	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestHealthReadsTheRecordOfAJob(t *testing.T) {
	t.Parallel()
	job := &Job{
		root: machinetest.New(t), Version: ondisk.JobVersion, Procedure: Rejoin, Stamp: "20260131T180000Z", Done: []distro.Action{distro.SetAside},
		Peers: []Peer{cp(2), cp(8)}, SourcePeers: []Peer{cp(8)}, Lost: []string{"cp2"}, Continues: []string{"c"}, ClusterID: 7,
	}
	want := ondisk.Record{
		Version: job.Version, Procedure: "rejoin", Stamp: job.Stamp, Done: job.Done,
		Peers: job.Peers, SourcePeers: job.SourcePeers, Lost: job.Lost, Continues: job.Continues, ClusterID: job.ClusterID,
	}
	if err := job.save(); err != nil || !reflect.DeepEqual(ondisk.Records(job.root), []ondisk.Record{want}) {
		t.Errorf("got %+v (%v), want %+v", ondisk.Records(job.root), err, want)
	}
}
