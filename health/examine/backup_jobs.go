package examine

import (
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// FailedBackup is a backup job of this node whose last run has failed.
type FailedBackup struct {
	Job    string
	Time   time.Time
	Reason string // as the job has recorded it, or ""

	Endpoints  []string // that the job uses, if it has any
	IsOfNode   bool     // the job saves the etcd that it finds on this node
	IsSelected bool     // the job finds its endpoints as this examination does
}

// isSavedBy reports whether a job saves the examined cluster.
func (e *evidence) isSavedBy(job FailedBackup) bool {
	isUsedByJob := func(m cluster.Member) bool {
		return cluster.SharesURL(job.Endpoints, append([]string{m.Endpoint}, m.ClientURLs...))
	}
	return job.IsSelected || (job.IsOfNode && e.own != "") || slices.ContainsFunc(e.members.Members, isUsedByJob)
}

// failedBackups returns notes, because etcd itself is well. Without quorum, the failure says nothing new.
func failedBackups(e *evidence) (notes []problem.Problem) {
	if !e.known.HasQuorum {
		return nil
	}
	for _, failed := range e.FailedBackups {
		if !e.isSavedBy(failed) {
			continue
		}
		evidence := "the backup job " + failed.Job + " of this node has failed at " + output.Time(failed.Time)
		if failed.Reason != "" {
			evidence += ": " + failed.Reason
		}
		list := hint.Step{Where: hint.On(hint.ThisNode), Why: "show the jobs and their last results", Command: "etcdkit job list"}
		notes = append(notes, problem.New(problem.Info, problem.BackupJobFailed, output.Printable(evidence), "").WithSteps(list))
	}
	return notes
}
