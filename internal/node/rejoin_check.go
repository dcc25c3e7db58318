package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/datadir/raftlog"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

// check finds the cluster to join, and applies all guards of a rejoin.
func (j *joining) check(ctx context.Context, p *Plan) error {
	answered, err := j.findCluster(ctx)
	if err != nil {
		return err
	}
	if first := answered[0]; j.job.IsDone(distro.SetAside) && j.own(first.members).isVoter() { // the quorum may need this node
		j.isPromoted, p.Next = true, j.afterRejoin(first.members)
		return j.refuseChangedCluster(first.clusterID)
	}
	cluster, err := j.findVoters(ctx, answered)
	if err != nil {
		return err
	}
	if err := j.refuseUnreachableList(cluster, answered); err != nil {
		return err
	}
	p.Next = j.afterRejoin(cluster.members)
	if j.job.IsDone(distro.RemoveMember) {
		return j.refuseChangedCluster(cluster.clusterID)
	}
	j.job.ClusterID, j.job.OldMemberID = cluster.clusterID, j.oldMember(cluster, j.identity(ctx))
	if err := j.guardRestore(j.ask(ctx, Peer{PeerURLs: j.PeerURLs}), j.replacedClusters(), answered); err != nil {
		return err
	}
	if _, err := j.WithFlags(j.Root, j.flagsToJoin(cluster.members)); err != nil {
		return err
	}
	err = withClient(ctx, j.voters, func(client *clientv3.Client) error {
		if err := j.checkPermission(ctx, client); err != nil {
			return err
		}
		if err := j.previewGuard(ctx, cluster.members); err != nil {
			return err
		}
		if revision := j.missingWrite(ctx, client); revision != 0 {
			p.warn("the cluster lacks the last write of this node, at revision %d; writes that only this node has stay only in its old data", revision)
		}
		return j.refuseOtherHistory(ctx, client, p)
	})
	isExplained := errors.Is(err, ErrRefused) || hint.Of(err) != "" || ctx.Err() != nil
	if err == nil || isExplained {
		return err
	}
	return hint.With(fmt.Errorf("check cluster %s before joining it: %w", output.ID(cluster.clusterID), err),
		"nothing was changed; a member may have stopped just now, so check the cluster:%s", hint.Command("etcdkit", "health"))
}

// refuseUnreachableList refuses a cluster that lists a member at an address of loopback, as after a restore without flags. A
// new member must name all others exactly as the list does, and would then look for that one on its own machine.
func (j *joining) refuseUnreachableList(cluster answer, answered []answer) error {
	member, correct := j.unreachableMember(cluster, answered)
	if correct == nil {
		return nil
	}
	return hint.WithSteps(refuse("the cluster lists %s at %s, which this node cannot reach", member.Name, member.PeerURLs[0]),
		append(correct, hint.Step{Where: hint.On(hint.ThisNode), Why: "run the same command again"})...)
}

// unreachableMember returns a member that a cluster lists at an address of loopback, and the step that corrects that, or nil.
func (m *Machine) unreachableMember(cluster answer, answered []answer) (Peer, hint.Steps) {
	for _, member := range cluster.members {
		if len(member.PeerURLs) == 0 || m.owns(member.PeerURLs) || len(m.others([]Peer{member})) > 0 {
			continue
		}
		actual := "URL"
		if len(cluster.members) == 1 {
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
func (j *joining) guardRestore(own answer, replaced []uint64, answered []answer) error {
	wanted := answered[0].clusterID
	servesOther := own.err == nil && own.clusterID != wanted
	if !servesOther || !slices.Contains(replaced, wanted) {
		return nil
	}
	undoes := fmt.Sprintf("this node serves cluster %s, which has replaced cluster %s here, so a rejoin undoes that restore",
		output.ID(own.clusterID), output.ID(wanted))
	if j.Force {
		j.plan.warn("%s", undoes)
		return nil
	}
	old := placeOf(peersIn(answered))
	keepRestore := hint.Steps{
		{Where: old, Why: "stop the node; the writes of the old cluster since the split will be lost", Command: j.Advice.Stop},
		{Where: old, Why: "join the restored cluster when all have stopped", Command: distro.RejoinCommand},
	}
	return hint.WithSteps(refuse("%s", undoes), keepRestore.Or(hint.Step{If: "the restore was a mistake", Why: "add --force, which loses the writes since then"})...)
}

// replacedClusters returns the IDs of the clusters whose data this node has set aside.
func (m *Machine) replacedClusters() (ids []uint64) {
	for _, dir := range m.generations() {
		if id, err := raftlog.ClusterID(m.walOf(dir)); err == nil && dir != m.data() {
			ids = append(ids, id)
		}
	}
	return ids
}

// doubtEndpoints returns the first advice if the cluster is not the expected one: a typed address is the likeliest cause.
func (j *joining) doubtEndpoints() string {
	if len(j.Client.Endpoints) == 0 {
		return ""
	}
	return "first check --endpoints, which may name a member of an unrelated cluster\n"
}

// oldMember returns the ID of the member to remove, or 0.
func (j *joining) oldMember(cluster answer, stored identity) uint64 {
	own := j.own(cluster.members)
	isUnused := own.Learner && own.Name == "" && own.ID != stored.memberID // "member add" or "member replace" waits for it
	if own.ID != 0 && !isUnused {
		return own.ID
	}
	// The node has a new address. With another name, its disk is a copy of that of another node.
	hasMoved := slices.ContainsFunc(cluster.members, func(p Peer) bool { return p.ID == stored.memberID && p.Name == j.MemberName })
	if hasMoved && stored.clusterID == cluster.clusterID {
		return stored.memberID
	}
	return 0
}

// findCluster returns the answers of the members of the one cluster that this node can join.
func (j *joining) findCluster(ctx context.Context) ([]answer, error) {
	answered, err := j.findPeers(ctx)
	if err != nil {
		return nil, err
	}
	return answered, j.refuseTwoClusters(answered)
}

// thatCount returns the answers without those of unrelated clusters, and without those that --force overrides.
func (j *joining) thatCount(k knownPeers, answered []answer) []answer {
	var wanted uint64
	if i := slices.IndexFunc(answered, func(a answer) bool { return !k.isFormer(a.Peer) && j.recognizes(k, a) }); i >= 0 {
		wanted = answered[i].clusterID
	} else {
		k.former = nil // the cluster to join is that of former peers, so none of them can be ignored
	}
	others := peersIn(j.otherClusters(j.plan, k, answered, wanted))
	return slices.DeleteFunc(answered, func(a answer) bool { return a.clusterID != wanted && !hasAddress(others, a.Peer) })
}

// findPeers asks all nodes that this one knows, and those that they know.
func (j *joining) findPeers(ctx context.Context) ([]answer, error) {
	var named []Peer
	listed := j.listAt(ctx, j.Client.Endpoints)
	for _, a := range listed {
		if isDenied(a.err) {
			return nil, needsRoot(a.err)
		}
		named = append(named, a.members...)
	}
	known := j.knownPeers(ctx, j.others(named, j.job.Peers, j.peers(ctx)))
	answered, failed := j.askAll(ctx, known.all())
	answered = j.thatCount(known, answered)
	all := known.current
	for _, a := range answered {
		all = j.others(all, a.members)
	}
	j.job.Peers = all
	unasked := slices.DeleteFunc(slices.Clone(all), func(p Peer) bool { return hasAddress(known.all(), p) })
	if more, _ := j.askAll(ctx, unasked); len(more) > 0 {
		answered = j.thatCount(j.knownPeers(ctx, all), append(answered, more...))
	}
	if len(answered) > 0 || ctx.Err() != nil {
		return answered, context.Cause(ctx)
	}
	err := refuse("no other member answers")
	if len(known.all()) == 0 && len(j.Client.Endpoints) == 0 {
		err = refuse("neither the data nor the settings of this node name another member")
	}
	for _, a := range failed {
		err = errors.Join(err, fmt.Errorf("%s: %w", a.Name, a.err))
	}
	err = adviseOnTLS(err, append(failed, j.diagnosed(ctx, j.Client.Endpoints, listed)...))
	return nil, hint.With(err, "if the cluster runs, name one of its members:%s\notherwise, %s",
		hint.Command("etcdkit", "node", "rejoin", "--endpoints", "https://HOST:2379"), startOrRestore)
}

const startOrRestore = "start the other nodes, or restore the cluster:\n" + hint.Indent + "etcdkit node restore SOURCE --dry-run"

func (j *joining) listAt(ctx context.Context, endpoints []string) []answer {
	ctx, cancel := context.WithTimeout(ctx, j.Timeout)
	defer cancel()
	return atOnce(endpoints, func(endpoint string) answer {
		a, err := listMembers(ctx, j.Client.At(endpoint))
		a.err = err
		return a
	})
}

func (j *joining) refuseTwoClusters(answered []answer) error {
	a, b, areTwo := twoClustersIn(answered)
	if !areTwo {
		return nil
	}
	return hint.With(refuse("%s and %s answer for two clusters: %s with %s, and %s with %s", a.Name, b.Name,
		output.ID(a.clusterID), output.Count(len(a.members), "member"), output.ID(b.clusterID), output.Count(len(b.members), "member")),
		"%son each node of the wrong cluster, stop etcd:\n%s", j.doubtEndpoints(), hint.Indent+j.Advice.Stop)
}

// twoClustersIn also compares the members: a first node that starts empty gets its old cluster ID, and all restores without
// flags get the same one.
func twoClustersIn(answered []answer) (a, b answer, areTwo bool) {
	for _, a := range answered {
		for _, b := range answered {
			isAlone := len(a.members) == 1 && sharesAddress(a.members[0].PeerURLs, a.PeerURLs) && !sharesAddress(a.members[0].PeerURLs, b.PeerURLs)
			areTwins := len(a.members) == 1 && len(b.members) == 1 && a.members[0].Name != b.members[0].Name
			if a.clusterID != b.clusterID || isAlone || areTwins {
				return a, b, true
			}
		}
	}
	return a, b, false
}

// findVoters selects the endpoints through which the members are changed, and returns the answer of one.
func (j *joining) findVoters(ctx context.Context, answered []answer) (cluster answer, err error) {
	endpoints := slices.Clone(j.Client.Endpoints)
	for _, a := range answered {
		for _, p := range j.others(a.members) {
			if sharesAddress(p.PeerURLs, a.PeerURLs) {
				endpoints = append(endpoints, p.ClientURLs...)
			}
		}
	}
	var serving []string
	listed := j.listAt(ctx, endpoints)
	for i, a := range listed {
		switch {
		case isDenied(a.err):
			return cluster, needsRoot(a.err)
		case a.err != nil:
			err = errors.Join(err, fmt.Errorf("%s: %w", endpoints[i], a.err))
		case a.clusterID == answered[0].clusterID && a.ID != j.own(a.members).ID && !slices.Contains(serving, endpoints[i]):
			cluster, serving = a, append(serving, endpoints[i])
		}
	}
	j.voters = j.Client.At(serving...)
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
	default:
		return hint.With(refuse("%s, so one of them may have started empty", lack),
			"%sif this node has the right data, stop the other nodes, and restore from it:%s\nif the cluster at %s has it, add --force",
			j.doubtEndpoints(), hint.Command("etcdkit", "node", "restore", j.rightData()), strings.Join(j.voters.Endpoints, ", "))
	}
	return nil
}

// rightData returns the source that has the keys of oldestKeys.
func (j *joining) rightData() string {
	if all := j.generations(); len(all) > 0 && all[0] != j.data() {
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
	return hint.Steps{{If: distro.NodeWasStopped, Where: placeOf(missing), Why: "join the cluster too", Command: j.rejoinThroughThisNode()}, checkHealth()}
}
