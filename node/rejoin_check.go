package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

// check finds the cluster to join, and applies all guards of a rejoin.
func (j *joining) check(ctx context.Context, p *Plan) error {
	answered, err := j.findCluster(ctx)
	if err = cmp.Or(j.refuseOnRestoredNode(ctx, answered), err); err != nil {
		return err
	}
	if first := answered[0]; j.job.IsDone(distro.SetAside) && isVoter(j.own(first.Members)) { // the quorum may need this node
		j.isPromoted, p.Next = true, j.afterRejoin(first.Members)
		return j.refuseChangedCluster(first.Cluster)
	}
	cluster, err := j.findVoters(ctx, answered)
	if err != nil {
		return err
	}
	if err := j.refuseUnreachableList(cluster, answered); err != nil {
		return err
	}
	p.Next = j.afterRejoin(cluster.Members)
	if j.job.IsDone(distro.RemoveMember) {
		return j.refuseChangedCluster(cluster.Cluster)
	}
	j.job.ClusterID, j.job.OldMemberID = cluster.Cluster, j.oldMember(cluster, j.files().Identity(ctx))
	if err := j.guardRestore(j.ask(ctx, Peer{PeerURLs: j.PeerURLs}), j.files().ReplacedClusters(), answered); err != nil {
		return err
	}
	if _, err := j.WithFlags(j.Root, j.flagsToJoin(cluster.Members)); err != nil {
		return err
	}
	err = withClient(ctx, j.voters, func(client *clientv3.Client) error {
		if err := j.checkPermission(ctx, client); err != nil {
			return err
		}
		if err := j.previewGuard(ctx, cluster.Members); err != nil {
			return err
		}
		if revision := j.files().MissingWrite(ctx, client, j.Timeout); revision != 0 {
			p.warn("the cluster lacks the last write of this node, at revision %d; writes that only this node has stay only in its old data", revision)
		}
		return j.refuseOtherHistory(ctx, client, p)
	})
	isExplained := errors.Is(err, ErrRefused) || hint.Of(err) != "" || ctx.Err() != nil
	if err == nil || isExplained {
		return err
	}
	return hint.With(fmt.Errorf("check cluster %s before joining it: %w", output.ID(cluster.Cluster), err),
		"nothing was changed; a member may have stopped just now, so check the cluster:%s", hint.Command("etcdkit", "health"))
}

// refuseOnRestoredNode refuses a rejoin that was meant for the other nodes of a restore. If another cluster answers, the
// other guards decide.
func (j *joining) refuseOnRestoredNode(ctx context.Context, answered peerports.Scan) error {
	namesOtherHost := slices.ContainsFunc(j.Client.Endpoints, func(url string) bool { return etcd.HostOf(url) != etcd.HostOf(j.PeerURLs[0]) })
	if j.Force || j.job.hasChanged() || (len(answered) == 0 && namesOtherHost) || j.restoreOfData(ctx) == nil {
		return nil
	}
	own := j.ask(ctx, Peer{PeerURLs: j.PeerURLs})
	if own.Err != nil || len(answered.Of(own.Cluster)) < len(answered) {
		return nil
	}
	const isDone = "this node is done: it runs the restored cluster"
	switch missing := j.files().YetToJoin(ctx, own.Roster, j.Now()); {
	case len(missing) > 0:
		return hint.WithSteps(refuse("%s; yet to join: %s", isDone, namesOf(missing)),
			hint.Step{Where: placeOf(missing), Why: "join this cluster", Command: j.RejoinThroughThisNode()})
	case j.isAlone(own.Members):
		return hint.WithSteps(refuse("%s, as its only member", isDone),
			hint.Step{If: "another node is to join", Why: "run this there", Command: j.RejoinThroughThisNode()})
	}
	return nil
}

// refuseUnreachableList refuses a cluster that lists a member at an address of loopback, as after a restore without flags. A
// new member must name all others exactly as the list does, and would then look for that one on its own machine.
func (j *joining) refuseUnreachableList(cluster answer, answered peerports.Scan) error {
	member, correct := j.unreachableMember(cluster, answered)
	if correct == nil {
		return nil
	}
	return hint.WithSteps(refuse("the cluster lists %s at %s, which this node cannot reach", member.Name, member.PeerURLs[0]),
		append(correct, hint.Step{Where: hint.On(hint.ThisNode), Why: "run the same command again"})...)
}

// unreachableMember returns a member that a cluster lists at an address of loopback, and the step that corrects that, or nil.
func (m *Machine) unreachableMember(cluster answer, answered peerports.Scan) (Peer, hint.Steps) {
	for _, member := range cluster.Members {
		if len(member.PeerURLs) == 0 || m.owns(member.PeerURLs) || len(m.others([]Peer{member})) > 0 {
			continue
		}
		actual := "URL"
		if len(cluster.Members) == 1 {
			actual = answered[0].PeerURLs[0]
		}
		return member, hint.Steps{{
			Where: placeOf([]Peer{member}), Why: "correct its peer URL", Command: hint.ShellLine("etcdkit", "member", "update", output.ID(member.ID), "--peer-urls", actual),
		}}
	}
	return Peer{}, nil
}

// guardRestore refuses to end the cluster that this node serves for the sake of one that it has replaced. That happens when
// nodes come back that a restore took for lost, and the operator types rejoin on the wrong side. own is the answer of this node.
func (j *joining) guardRestore(own answer, replaced []uint64, answered peerports.Scan) error {
	wanted := answered[0].Cluster
	servesOther := own.Err == nil && own.Cluster != wanted
	if !servesOther || !slices.Contains(replaced, wanted) {
		return nil
	}
	undoes := fmt.Sprintf("this node serves cluster %s, which has replaced cluster %s here, so a rejoin undoes that restore",
		output.ID(own.Cluster), output.ID(wanted))
	if j.Force {
		j.plan.warn("%s", undoes)
		return nil
	}
	old := answered.Place()
	keepRestore := hint.Steps{
		{Where: old, Why: "stop the node; the writes of the old cluster since the split will be lost", Command: j.Advice.Stop},
		{Where: old, Why: "join the restored cluster when all have stopped", Command: distro.RejoinCommand},
	}
	return hint.WithSteps(refuse("%s", undoes), keepRestore.Or(hint.Step{If: distro.RestoreWasMistake, Why: "add --force, which loses the writes since then"})...)
}

// doubtEndpoints returns the first advice if the cluster is not the expected one: a typed address is the likeliest cause.
func (j *joining) doubtEndpoints() string {
	if len(j.Client.Endpoints) == 0 {
		return ""
	}
	return "first check --endpoints, which may name a member of an unrelated cluster\n"
}

// oldMember returns the ID of the member to remove, or 0.
func (j *joining) oldMember(cluster answer, stored peerports.Data) uint64 {
	own := j.own(cluster.Members)
	isUnused := own.Learner && own.Name == "" && own.ID != stored.Member // "member add" or "member replace" waits for it
	if own.ID != 0 && !isUnused {
		return own.ID
	}
	// The node has a new address. With another name, its disk is a copy of that of another node.
	hasMoved := slices.ContainsFunc(cluster.Members, func(p Peer) bool { return p.ID == stored.Member && p.Name == j.MemberName })
	if hasMoved && stored.Cluster == cluster.Cluster {
		return stored.Member
	}
	return 0
}

// thatCount returns the answers without those of unrelated clusters, and without those that --force overrides.
func (j *joining) thatCount(answered peerports.Scan) peerports.Scan {
	i := slices.IndexFunc(answered, func(a answer) bool { return a.Tie == peerports.Current && !a.IsUnrelated })
	if i < 0 { // the cluster to join is that of former peers, so --force ignores none of their answers
		for i := range answered {
			answered[i].Tie = peerports.Current
		}
		return j.otherClusters(j.plan, answered, 0)
	}
	return append(answered.Of(answered[i].Cluster), j.otherClusters(j.plan, answered, answered[i].Cluster)...)
}

// findCluster returns the answers of the members of the one cluster that this node can join.
func (j *joining) findCluster(ctx context.Context) (peerports.Scan, error) {
	var named []Peer
	listed := j.listAt(ctx, j.Client.Endpoints)
	for _, a := range listed {
		if isDenied(a.Err) {
			return nil, needsRoot(a.Err)
		}
		named = append(named, a.Members...)
	}
	j.job.Peers = j.others(named, j.job.Peers, j.files().Peers(ctx))
	scan := j.ports().AskAround(ctx, j.files().KnownPeers(ctx, j.job.Peers))
	answered, failed := j.thatCount(scan.Answered()), scan.Failed()
	for _, a := range answered {
		j.job.Peers = j.others(j.job.Peers, a.Members)
	}
	if len(answered) > 0 || ctx.Err() != nil {
		return answered, cmp.Or(context.Cause(ctx), j.refuseTwoClusters(answered))
	}
	err := refuse("no other member answers")
	if len(scan) == 0 && len(j.Client.Endpoints) == 0 {
		err = refuse("neither the data nor the settings of this node name another member")
	}
	for _, a := range failed {
		err = errors.Join(err, fmt.Errorf("%s: %w", a.Name, a.Err))
	}
	err = adviseOnTLS(err, append(failed, j.diagnosed(ctx, j.Client.Endpoints, listed)...))
	return nil, hint.With(err, "if the cluster runs, name one of its members:%s\notherwise, %s",
		hint.Command("etcdkit", "node", "rejoin", "--endpoints", "https://HOST:2379"), startOrRestore)
}

const startOrRestore = "start the other nodes, or restore the cluster:\n" + hint.Indent + "etcdkit node restore SOURCE --dry-run"

func (j *joining) listAt(ctx context.Context, endpoints []string) peerports.Scan {
	ctx, cancel := context.WithTimeout(ctx, j.Timeout)
	defer cancel()
	return atOnce(endpoints, func(endpoint string) answer {
		a, err := listMembers(ctx, j.Client.At(endpoint))
		a.Err = err
		return a
	})
}

func (j *joining) refuseTwoClusters(answered peerports.Scan) error {
	a, b, areTwo := answered.TwoClusters()
	if !areTwo {
		return nil
	}
	return hint.With(refuse("%s and %s answer for two clusters: %s with %s, and %s with %s", a.Name, b.Name,
		output.ID(a.Cluster), output.Count(len(a.Members), "member"), output.ID(b.Cluster), output.Count(len(b.Members), "member")),
		"%son each node of the wrong cluster, stop etcd:\n%s", j.doubtEndpoints(), hint.Indent+j.Advice.Stop)
}

// findVoters selects the endpoints through which the members are changed, and returns the answer of one.
func (j *joining) findVoters(ctx context.Context, answered peerports.Scan) (cluster answer, err error) {
	endpoints := slices.Clone(j.Client.Endpoints)
	for _, a := range answered {
		for _, p := range j.others(a.Members) {
			if sharesAddress(p.PeerURLs, a.PeerURLs) {
				endpoints = append(endpoints, p.ClientURLs...)
			}
		}
	}
	var serving []string
	listed := j.listAt(ctx, endpoints)
	for i, a := range listed {
		switch {
		case isDenied(a.Err):
			return cluster, needsRoot(a.Err)
		case a.Err != nil:
			err = errors.Join(err, fmt.Errorf("%s: %w", endpoints[i], a.Err))
		case a.Cluster == answered[0].Cluster && a.ID != j.own(a.Members).ID && !slices.Contains(serving, endpoints[i]):
			cluster, serving = a, append(serving, endpoints[i])
		}
	}
	j.voters = j.Client.At(serving...)
	j.lock.through = j.voters
	if serving != nil || ctx.Err() != nil {
		return cluster, context.Cause(ctx)
	}
	err = errors.Join(refuse("the other members have no quorum, or do not serve this node"), err)
	return cluster, hint.With(adviseOnTLS(err, j.diagnosed(ctx, endpoints, listed)), "%s", startOrRestore)
}

// checkPermission sends a request that changes nothing, and needs the same role as a change of members.
func (j *joining) checkPermission(ctx context.Context, client *clientv3.Client) error {
	ctx, cancel := context.WithTimeout(ctx, j.Timeout)
	defer cancel()
	_, err := client.RoleList(ctx)
	if isDenied(err) {
		return needsRoot(err)
	}
	return err
}

func needsRoot(err error) error {
	return hint.With(refuse("this user may not change members: %v", err), "add --user with a user who has the role root")
}

// refuseOtherHistory returns an error if the cluster lacks the oldest keys of this node.
func (j *joining) refuseOtherHistory(ctx context.Context, client *clientv3.Client, p *Plan) error {
	oldest := j.oldestKeys(ctx)
	if len(oldest) == 0 {
		p.warn("the keys of the cluster were not compared, because this node has none that can be read")
		return nil
	}
	shares, err := j.sharesOrigins(ctx, client, oldest)
	lack := fmt.Sprintf("cluster %s lacks the oldest keys of this node", output.ID(j.job.ClusterID))
	switch {
	case etcd.Is(err, rpctypes.ErrCorrupt):
		p.warn("the keys of the cluster were not compared, because it has the alarm CORRUPT")
	case err != nil || shares:
		return err
	case j.Force:
		p.warn("%s", lack)
	case j.files().HasOnlyNewKeys(ctx):
		return hint.With(refuse("%s, which has started empty, and has only the keys of a new control plane", lack),
			"%sto join the cluster at %s, add --force; those keys stay in member.old", j.doubtEndpoints(), strings.Join(j.voters.Endpoints, ", "))
	default:
		return hint.With(refuse("%s, so one of them may have started empty", lack),
			"%sif this node has the right data, stop the other nodes, and restore from it:%s\nif the cluster at %s has it, add --force",
			j.doubtEndpoints(), hint.Command("etcdkit", "node", "restore", j.rightData()), strings.Join(j.voters.Endpoints, ", "))
	}
	return nil
}

// rightData returns the source that has the keys of oldestKeys.
func (j *joining) rightData() string {
	if all := j.files().Generations(); len(all) > 0 && all[0] != j.data() {
		return all[0].Member
	}
	return j.DataDir
}

// sharesOrigins reports whether the cluster has created the same keys. Every new cluster of Kubernetes
// creates the same names, often at the same revisions, but with other UIDs.
func (j *joining) sharesOrigins(ctx context.Context, client *clientv3.Client, oldest []mvccdb.Origin) (bool, error) {
	alike, different := 0, 0
	for _, origin := range oldest {
		once, cancel := context.WithTimeout(ctx, j.Timeout)
		resp, err := client.Get(once, string(origin.Key))
		cancel()
		switch {
		case err != nil:
			return false, err
		case len(resp.Kvs) == 0: // it may have been deleted, or created after the restored backup
		case origin.UID == nil:
			if resp.Kvs[0].CreateRevision == origin.CreateRevision {
				alike++
			}
		case bytes.Contains(resp.Kvs[0].Value, origin.UID):
			return true, nil
		default:
			different++
		}
	}
	return alike > different, nil
}

// afterRejoin names the nodes that were members with this one, and are none of the cluster.
func (j *joining) afterRejoin(members []Peer) hint.Steps {
	missing := slices.DeleteFunc(slices.Clone(j.job.Peers), func(p Peer) bool {
		return slices.ContainsFunc(members, func(member Peer) bool { return sharesAddress(member.PeerURLs, p.PeerURLs) })
	})
	if len(missing) == 0 {
		return hint.Steps{checkHealth()}
	}
	return hint.Steps{{If: distro.NodeWasStopped, Where: placeOf(missing), Why: "join the cluster too", Command: j.RejoinThroughThisNode()}, checkHealth()}
}
