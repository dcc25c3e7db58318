package ondisk

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

const (
	// JobDir has the unfinished job of the node commands, and a folder for each job with its record and the settings from before it.
	JobDir = "/var/lib/etcdkit-node"
	// JobFile is the unfinished job.
	JobFile = JobDir + "/job.json"
	// JobVersion changes when an older etcdkit could no longer finish a job. A file without a version has the format of version 1.
	JobVersion = 1
	// StampLayout is the form of the time at which a job began.
	StampLayout = "20060102T150405Z"

	rejoin = "rejoin" // the procedure that makes no cluster
)

// A Record is what the file of a job says about the clusters of its node. Package node writes it, and describes the fields.
type Record struct {
	Version     int
	Procedure   string
	Stamp       string
	Done        []distro.Action
	Peers       []peerports.Peer
	SourcePeers []peerports.Peer
	Lost        []string
	Continues   []string
	ClusterID   uint64
}

// RecordFiles returns where the jobs of a node can be, the newest first.
func RecordFiles(root machine.Root) []string {
	paths := []string{JobFile}
	entries, _ := os.ReadDir(root.Path(JobDir)) // a node that has had no job lacks the folder
	for _, entry := range slices.Backward(entries) {
		paths = append(paths, filepath.Join(JobDir, entry.Name(), filepath.Base(JobFile)))
	}
	return paths
}

// Records returns the jobs of a node that can be read, the newest first.
func Records(root machine.Root) (all []Record) {
	for _, path := range RecordFiles(root) {
		var r Record
		if raw, err := regular.ReadFile(root.Path(path), maxFileBytes); err == nil && json.Unmarshal(raw, &r) == nil && r.Version <= JobVersion {
			all = append(all, r)
		}
	}
	return all
}

// ownPeers returns the peers of a job that have been peers of this node. After a rehearsal with the backup of another
// cluster, that cluster rightly goes on running.
func (r Record) ownPeers() []peerports.Peer {
	if len(r.Continues) > 0 {
		return r.Peers
	}
	return slices.DeleteFunc(slices.Clone(r.Peers), func(p peerports.Peer) bool { return p.IsAmong(r.SourcePeers) })
}

// restoredCluster returns the cluster of the newest job that has one, unless that job has only joined it.
func restoredCluster(newestFirst []Record) uint64 {
	i := slices.IndexFunc(newestFirst, func(r Record) bool { return r.ClusterID != 0 })
	if i < 0 || newestFirst[i].Procedure == rejoin {
		return 0
	}
	return newestFirst[i].ClusterID
}

// Unfinished is a job that can go on. Package node decides that. In the zero value, there is none.
type Unfinished struct {
	Name         string // as in a sentence
	IsRestore    bool
	Alternatives hint.Steps // finish it, or give it up
	Err          error      // why its file cannot be read
}
