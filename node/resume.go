package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

// Begin returns the unfinished job of the same command, or a new one. It changes nothing.
func (m *Machine) Begin(ctx context.Context, procedure Procedure, source string) (*Job, error) {
	open, outdated, err := m.openJob(ctx)
	if err != nil {
		return nil, err
	}
	if open != nil && open.Procedure == procedure && open.Source == source {
		open.rewind()
		return open, nil
	}
	if err := open.refuseOtherCommand(); err != nil {
		return nil, err
	}
	for now := m.Now(); ; now = now.Add(time.Second) {
		job := &Job{root: m.Root, Version: ondisk.JobVersion, Procedure: procedure, Source: source, Stamp: now.UTC().Format(ondisk.StampLayout), closes: outdated}
		isTaken := exists(job.folder()) || exists(job.aside(m.dataFolders()[0]))
		if !isTaken && (outdated == nil || outdated.Stamp != job.Stamp) {
			return job, nil
		}
	}
}

// openJob returns the job that an earlier run has left: as open if it can go on, and otherwise as outdated. Both can be nil.
func (m *Machine) openJob(ctx context.Context) (open, outdated *Job, err error) {
	job, err := unfinished(m.Root)
	if job == nil {
		return nil, nil, err
	}
	now := m.situation(ctx, job)
	why := job.whyOutdated(now)
	if why == "" || ctx.Err() != nil {
		job.onlyWaits = job.Procedure == Restore && job.IsDone(distro.StartEtcd) && now.awaitsAPIServer
		return job, nil, context.Cause(ctx)
	}
	if job.Procedure == Restore && why == inService {
		m.tell(fmt.Sprintf("the %s was interrupted, but %s", job, why))
		return nil, job, nil
	}
	m.tell(fmt.Sprintf("the %s does not go on, because %s; this command closes it, and does its own work in full", job, why))
	return nil, job, nil
}

// close moves a job to the records, and deletes the restored data that it has not put in place.
func (m *Machine) close(job *Job) error {
	if job == nil {
		return nil
	}
	return errors.Join(job.finish(), m.removeStaged(job))
}

// situation is where a node is now.
type situation struct {
	etcdIsHeld, apiServerIsHeld bool // see local.Files.IsHeld
	hasWAL                      bool
	data                        peerports.Data
	etcdAnswers                 bool
	isVoter                     bool // the member of data has a vote in the cluster of the job
	// awaitsAPIServer means that etcd serves sound data, and that the API server of this node does not work yet.
	awaitsAPIServer bool
}

func (m *Machine) situation(ctx context.Context, job *Job) situation {
	s := situation{etcdIsHeld: m.files().IsHeld(m.Etcd), apiServerIsHeld: m.files().IsHeld(m.APIServer)}
	if !m.Operable() {
		return s
	}
	s.hasWAL = m.hasWAL()
	s.data = m.files().Identity(ctx)
	if s.etcdIsHeld || s.apiServerIsHeld {
		return s
	}
	own := m.ask(ctx, Peer{PeerURLs: m.PeerURLs})
	s.etcdAnswers = own.Err == nil
	if job.Procedure == Rejoin {
		answered := m.ports().Ask(ctx, job.Peers...).Answered()
		answered = append(answered, own) // last, because a member that joins does not know at first that it is a learner
		if i := slices.IndexFunc(answered, func(a answer) bool { return a.Cluster == job.ClusterID }); i >= 0 {
			member := m.own(answered[i].Members)
			s.isVoter = isVoter(member) && member.ID == s.data.Member
		}
	}
	s.awaitsAPIServer = s.etcdAnswers && m.awaitsAPIServer(ctx)
	return s
}

func (m *Machine) awaitsAPIServer(ctx context.Context) bool {
	if m.APIServer.Manager == distro.Unmanaged || m.alarm(ctx) == cluster.AlarmCorrupt {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	_, err := listMembers(ctx, m.Client.At(m.LocalURL))
	if err != nil && !isDenied(err) {
		return false
	}
	_, err = apiserver.Check(ctx, m.APIAddress, m.readFile)
	return err != nil
}

const inService = "the node has been in service since"

// whyOutdated returns how the node has left the state in which the job left it, or "".
//
// The steps that are done are only worth something in that state. If the node has run since, data that the job has
// restored lacks later writes, and data that it has fetched may be damaged by now. A command that only finished the
// job would report a restore or a rejoin that it has not done.
func (j *Job) whyOutdated(now situation) string {
	if j.Procedure == Rebuild { // it cannot begin anew on a machine that is half a node
		return ""
	}
	if !j.IsDone(distro.SetAside) {
		leftEtcdStopped := j.IsDone(distro.StopEtcd) || j.hasChanged()
		apiServerIsBack := j.IsDone(distro.StopAPIServer) && !now.apiServerIsHeld
		if !now.etcdIsHeld && (leftEtcdStopped || apiServerIsBack) {
			return "the node was started again"
		}
		return ""
	}
	isOtherCluster := now.data.Cluster != 0 && now.data.Cluster != j.ClusterID
	isOldMember := j.OldMemberID != 0 && now.data.Member == j.OldMemberID
	hadNewData := j.IsDone(distro.PlaceData) || j.IsDone(distro.StartEtcd)
	switch {
	case isOtherCluster || isOldMember:
		return "the node has other data now"
	case hadNewData && !now.hasWAL:
		return "its data is gone"
	case now.etcdIsHeld || now.apiServerIsHeld || now.awaitsAPIServer:
		return ""
	case j.hasMadeVoter(now):
		return inService
	}
	return ""
}

// hasMadeVoter reports whether the member with the new data has become a voter. Somebody else may have done the last step.
func (j *Job) hasMadeVoter(now situation) bool {
	if j.Procedure == Rejoin {
		return j.IsDone(distro.Promote) || now.isVoter
	}
	return j.IsDone(distro.StartEtcd) || now.etcdAnswers
}

// rewind forgets the steps whose effect may have ended since the last run.
func (j *Job) rewind() {
	again := []distro.Action{distro.AwaitLearner, distro.StartEtcd, distro.Promote, distro.StartAPIServer}
	if !j.IsDone(distro.SetAside) {
		again = append(again, distro.StopAPIServer, distro.StopEtcd)
	}
	if j.Procedure == Rejoin && !j.IsDone(distro.StartEtcd) {
		again = append(again, distro.Configure) // etcd joins only with the current list of members
	}
	j.Done = slices.DeleteFunc(j.Done, func(a distro.Action) bool { return slices.Contains(again, a) })
}

// hasChanged reports whether the job has done more than to stop the node.
func (j *Job) hasChanged() bool {
	harmless := []distro.Action{distro.CheckMachine, distro.AwaitLearner, distro.StopAPIServer, distro.StopEtcd}
	return slices.ContainsFunc(j.Done, func(a distro.Action) bool { return !slices.Contains(harmless, a) })
}

// refuseOtherCommand returns an error if the job, which can be nil, has done more than to stop the node.
func (j *Job) refuseOtherCommand() error {
	if j == nil || !j.hasChanged() {
		return nil
	}
	return hint.WithSteps(refuse("a %s of this node is unfinished", j.Procedure), j.alternatives()...)
}

// ways returns the two ways out of an unfinished job.
func (j *Job) alternatives() hint.Steps {
	line := []string{"etcdkit", "node", string(j.Procedure)}
	if j.Source != "" {
		line = append(line, j.Source)
	}
	finish := hint.Step{Where: hint.On(hint.ThisNode), Why: "finish the " + string(j.Procedure) + ", with the same flags as before", Command: hint.ShellLine(line...)}
	if j.onlyWaits {
		finish = finishRestore()
	}
	return hint.Steps{finish}.Or(hint.Step{Why: "give it up", Command: j.giveUp()})
}

// deadEnd is an error after which the same command alone cannot finish the job. Its next step says how to go on.
type deadEnd struct{ error }

func (e deadEnd) Unwrap() error { return e.error }

// adviseResuming adds to the error of a run how to finish the job, and how to give it up.
func (j *Job) adviseResuming(err error) error {
	const again = "to finish, run the same command again"
	if _, isDeadEnd := errors.AsType[deadEnd](err); err == nil || isDeadEnd {
		return err
	}
	if j.Procedure == Restart && len(j.Done) > 0 {
		return hint.Append(err, "this node may be stopped; "+again+", or only start it:\n"+hint.Indent+startCommand)
	}
	if j.Stamp == "" {
		return hint.Append(err, again)
	}
	return hint.Append(err, again+"; to give up:\n"+hint.Indent+j.giveUp())
}

// giveUp returns the command that ends the unfinished job. Until a rejoin has removed the old member, the quorum may
// need that member, so it must not be stopped.
func (j *Job) giveUp() string {
	if j.Procedure == Rejoin && !j.hasChanged() {
		return startCommand
	}
	return AbandonCommand
}
