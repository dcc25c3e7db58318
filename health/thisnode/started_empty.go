package thisnode

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/advice"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Backup is the latest backup of the cluster.
type Backup struct {
	// Source names exactly this backup, because a job may save the empty cluster at any time. It is latest if the operator must
	// choose between this backup and other data in the repository.
	Source   string
	Clusters []string // the IDs that a restored cluster continues
	Revision int64
	Time     time.Time

	// Loss is set if a job has already saved the cluster without its data, or if most keys have vanished since this backup.
	// LossNext says how to restore the data, or to accept its loss.
	Loss, LossNext string
}

// Position is how far a member has followed its cluster.
type Position struct {
	ClusterID uint64
	Revision  int64
	RaftIndex uint64
}

// restoreArguments returns what follows "etcdkit node restore".
func (b Backup) restoreArguments() []string {
	return []string{b.Source, "--continues", strings.Join(b.Clusters, ",")}
}

// MayHaveStartedEmpty reports whether the etcd of a node may have lost data that no backup shows yet.
//
// Only a start can take the revision back, and etcd touches its member directory at each start. A day later, the backup job
// has saved the cluster.
func MayHaveStartedEmpty(n distro.Node, now time.Time) bool {
	if n.LocalURL == "" {
		return false
	}
	member, err := os.Stat(datadir.At(n.DataDir).Member)
	return err == nil && now.Sub(member.ModTime()) < 24*time.Hour
}

// CompareWith returns a problem if the backups show a loss, or if the revision of the cluster is below that of its backup.
func (k Known) CompareWith(revision int64, b Backup) []problem.Problem {
	if b.Loss != "" {
		return k.backupIsAhead(hint.Text(b.LossNext), b.Loss)
	}
	if revision >= b.Revision {
		return nil
	}
	steps := k.restoreFrom(b.restoreArguments()...).Or(hint.Step{
		If: "you have reinstalled the cluster on purpose", Why: "take a backup, which prints how to accept the new data",
		Command: hint.ShellLine("etcdkit", "snapshot", "save", k.Backups.Repository),
	})
	return k.backupIsAhead(hint.Only(steps...), fmt.Sprintf("DATA WAS LOST: the cluster is at revision %d, but its backup of %s has revision %d", revision, output.Time(b.Time), b.Revision))
}

// AsSource returns a backup with what its restore needs on this node.
func (k Known) AsSource(b Backup) *advice.Backup {
	return &advice.Backup{Time: b.Time, Arguments: b.restoreArguments(), Preparation: k.fetchKey(), Refusal: refusalOf(b.Source)}
}

// backupIsAhead is only a warning, because a cluster that was reinstalled on purpose looks the same.
func (k Known) backupIsAhead(lastResort hint.Alternatives, evidence string) []problem.Problem {
	if k.lacksStorage() { // the data is probably where etcd does not see it
		return nil
	}
	found := problem.New(problem.Warning, problem.DataLost, evidence, "").WithSteps(distro.AfterDataLoss(lastResort.Usual.Steps...)...)
	found.Group, found.Advice.IsText = problem.GroupNode, lastResort.IsText
	return []problem.Problem{found}
}
