package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

// relation is how the source of a restore relates to this node.
type relation struct {
	members   []Peer // of the source
	clusterID string // of the source, or ""

	sharesMember  bool // a name or a peer URL
	sharesHistory bool
	nodeHasData   bool // with keys that can be read

	sourceRole, nodeRole role
}

// isForeign reports whether nothing connects the source with this node.
func (r relation) isForeign() bool { return !r.sharesMember && !r.sharesHistory }

// relate compares a source that has been read with the data and the settings of this node.
func (m *Machine) relate(ctx context.Context, source Source) relation {
	contents := source.Contents
	history := m.historyOf(ctx, contents)
	own := history.oldest
	r := relation{
		members: ondisk.PeersOf(source.Members), clusterID: contents.ClusterID, nodeHasData: len(own) > 0,
		sourceRole: roleOf(contents.oldest, m.keyPrefix("")), nodeRole: roleOf(own, m.keyPrefix("")),
	}
	if r.nodeRole == noKubernetes && m.APIServer.Manager != distro.Unmanaged {
		r.nodeRole = mainStore
	}
	known := slices.Concat([]Peer{{Name: m.MemberName, PeerURLs: m.PeerURLs}}, ondisk.PeersOf(m.files().Members(ctx)), m.files().InitialPeers())
	r.sharesMember = shareMember(known, r.members)
	r.sharesHistory = history.isShared
	return r
}

// ownHistory is what the data of this node says about a source.
type ownHistory struct {
	oldest   []mvccdb.Origin
	isShared bool
}

// historyOf reads the whole database of this node, but only once for a source.
func (m *Machine) historyOf(ctx context.Context, c *Contents) *ownHistory {
	if c.own == nil {
		oldest := m.oldestKeys(ctx)
		c.own = &ownHistory{oldest, shareHistory(oldest, c.oldest) || c.ClusterID == output.ID(m.files().Identity(ctx).Cluster)}
	}
	return c.own
}

func shareMember(ours, theirs []Peer) bool {
	for _, our := range ours {
		for _, their := range theirs {
			hasSameName := our.Name != "" && our.Name == their.Name
			if hasSameName || sharesAddress(our.PeerURLs, their.PeerURLs) {
				return true
			}
		}
	}
	return false
}

// belongsHere checks that a source is meant for this node. Once its data is restored, that is decided.
func (m *Machine) belongsHere(source Source) precondition {
	return func(ctx context.Context, p *Plan) error {
		if source.Contents == nil || p.Job.IsDone(distro.RestoreData) {
			return nil
		}
		return m.relate(ctx, source).judge(p, m.Force)
	}
}

// judge refuses a source that would replace data to which it does not belong, and notes in the plan what follows from
// the relation.
//
// A foreign source has three uses. The operator may have chosen the wrong one. The node may replace the lost cluster of
// the source, whose members must then have ended. Or, with --force alone, the node gets a copy, and they may go on.
func (r relation) judge(p *Plan, force bool) error {
	if r.sourceRole == eventsOnly && r.nodeRole == mainStore {
		return hint.With(refuse("the source has only events of Kubernetes, so it is from a second etcd, but this one stores all other objects"),
			"select a backup of the main etcd; the etcd for events needs no restore, because events expire within hours")
	}
	job := p.Job
	isDeclared := len(job.Continues) > 0
	p.MayContinue = r.clusterID != "" && !r.sharesHistory && !isDeclared
	if !r.isForeign() {
		if p.MayContinue && r.nodeHasData {
			p.warn("the data of this node has another history than the source, as after a new installation; "+
				"the backups of the source follow the new cluster only if you confirm that, at the question or with --continues %s", r.clusterID)
		}
		return nil
	}

	foreign := "the source is foreign: " + r.describe() + " shares no member name, peer URL or history with this node"
	isRestore := job.Procedure == Restore
	isNamedLost := slices.ContainsFunc(r.members, job.isLost)
	replacesIt := isDeclared || isNamedLost
	switch {
	case isRestore && force && !replacesIt:
		p.warn("%s; this node gets a copy, and the members of that cluster are not asked", foreign)
		p.MayContinue = false
		p.isCopy = true
		return nil
	case isRestore && r.nodeHasData && !isDeclared && !force:
		return hint.With(refuse("%s, which has the data of another cluster", foreign), "%s", r.waysForForeignSource())
	}
	p.warn("%s; that is normal on a new machine, but check that it is the cluster that you mean", foreign)
	p.foreign = r.members
	return nil
}

func (r relation) describe() string {
	cluster := "its cluster"
	if r.clusterID != "" {
		cluster = "cluster " + r.clusterID
	}
	if names := namesOf(r.members); names != "" {
		return fmt.Sprintf("%s (%s)", cluster, output.Printable(names))
	}
	return cluster
}

func (r relation) waysForForeignSource() string {
	alternatives := "check that it is the source that you mean"
	if r.clusterID != "" {
		alternatives += "\nif that cluster is lost, and this node was reinstalled to replace it, add --continues " + r.clusterID
	}
	return alternatives + "\nto replace the data of this node anyway, add --force"
}

// membersToAsk returns the members of the source that must have ended before the new cluster starts.
func (p *Plan) membersToAsk(source Source) []mvccdb.Member {
	if p.isCopy {
		return nil
	}
	return source.Members
}

// refuseOthersAndSource is refuseOthers with another next step if the cluster of a foreign source runs. That is more
// likely a sign of the wrong source than of nodes that should be stopped.
func (m *Machine) refuseOthersAndSource(ctx context.Context, p *Plan) error {
	refusal := m.refuseOthers(ctx, p)
	if !errors.Is(refusal, ErrRefused) {
		return refusal
	}
	listens := atOnce(m.others(p.foreign), func(member Peer) bool { return m.look(ctx, member).state == listening })
	if !slices.Contains(listens, true) {
		return refusal
	}
	next := "the source is foreign, and its cluster still runs: check that it is the source that you mean\n" +
		"this node can take the place of that cluster only after its end"
	if p.Job.Procedure == Restore {
		next += "; for a copy beside it, use --force without --continues and --lost"
	}
	return hint.Replace(refusal, "%s", next)
}
