package diagnosis

import (
	"os"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Backup is the latest backup of the cluster.
type Backup struct {
	Source   string   // names exactly this backup, because a job may save the empty cluster at any time
	Clusters []string // the IDs that a restored cluster continues
	Revision int64
	Time     time.Time
}

// MayHaveStartedEmpty reports whether a working cluster is worth comparing with its backups, which costs requests to the store.
//
// Only a start can lose the data, and etcd touches its member directory at each start. A day later, the backup job and
// "snapshot age" have reported the loss. A restored cluster is behind its backups on purpose: it shows by a revision above
// its raft index, because an entry creates at most one revision.
func (k Known) MayHaveStartedEmpty() bool {
	if k.Backups.Repository == "" || !k.HasQuorum {
		return false
	}
	status := k.Member.Status
	if status == nil || uint64(status.Revision) > status.Index {
		return false
	}
	member, err := os.Stat(datadir.At(k.Node.DataDir).Member)
	return err == nil && k.Now.Sub(member.ModTime()) < 24*time.Hour
}

// CompareWith returns a problem if the revision of the cluster is below that of its backup.
func (k Known) CompareWith(revision int64, b Backup) []health.Problem {
	if revision >= b.Revision {
		return nil
	}
	steps := hint.Steps{{If: "the data disks are not mounted", Why: "stop etcd on all nodes, mount them, and start it again"}}
	steps = steps.Or(hint.Step{If: distro.OthersHaveData, Where: hint.On(hint.AnotherNode), Why: "follow the advice of", Command: "etcdkit health"})
	steps = steps.Or(k.restoreFrom(b.Source, "--continues", strings.Join(b.Clusters, ","))...)
	steps = steps.Or(hint.Step{
		If: "you have reinstalled the cluster on purpose", Why: "take a backup, which prints how to accept the new data",
		Command: hint.ShellLine("etcdkit", "snapshot", "save", k.Backups.Repository),
	})
	return advise(health.Warning, steps, "DATA WAS LOST: the cluster is at revision %d, but its backup of %s has revision %d",
		revision, output.Time(b.Time), b.Revision)
}
