package examine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/advice"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/examine/lookback"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/health/verdict"
)

// evidence is all that a check may read.
type evidence struct {
	*Examiner
	Inputs
	slowEvidence

	members verdict.Report // what the members have answered, with the problems that verdict.Judge finds in it
	own     string         // the label of this node's member, or ""
	known   thisnode.Known
	// ownOutage is the failure of an examination in which only other members have answered, whatever they say.
	ownOutage error
	// before and after are the process of this node's etcd at both ends of the time that the examination covers.
	before, after lookback.Process
	pressure      pressure
}

// slowEvidence takes programs, large files or a store to read.
type slowEvidence struct {
	readAt time.Time
	readIn situation

	node      thisnode.Facts
	diagnosis thisnode.Result
	wal       []problem.Problem // before an upgrade
	recent    lookback.Recent
	backup    comparison
	overview  advice.Overview // its scan is nil while all members serve
	looks     failedLooks
	quota     quotaUse
	edits     manifestEdits
	keys      KeyMismatch
	gaps      []problem.Gap

	ownPeerPort     peerports.Scan // nil unless the member of this node answers
	otherPeerPorts  peerports.Scan // nil unless that port has rejected the certificate of this node
	isAPIServerHeld bool
	yetToJoin       []peerports.Peer // after a restore on this node
}

// A situation is what the slow evidence depends on. If it changes, that evidence is read again at once.
type situation struct {
	own       thisnode.State
	hasQuorum bool
	isFull    bool
	voters    int
	silent    string // the members that show no sign of life
}

// renewal is how long a live view keeps its slow evidence.
const renewal = 30 * time.Second

func (x *Examiner) gather(ctx context.Context, access ask.Access, endpoints []string, opts cluster.Options, given Inputs) (*evidence, error) {
	e := &evidence{Examiner: x, Inputs: given, before: x.process}
	if !x.IsLive || opts.Previous == nil {
		e.before = lookback.ReadProcess(x.Root, x.Node, x.Now())
	}
	var early *earlyEvidence
	if !x.IsLive || x.Now().Sub(x.slow.readAt).Abs() >= renewal {
		early = e.beginEarly(ctx, access, endpoints[0], opts)
	}
	var timedOut sync.Map
	if err := e.askMembers(ctx, noteScrapeTimeouts(access, &timedOut), endpoints, opts); err != nil {
		return e, err
	}
	e.findOwnMember(opts)
	if e.own != "" {
		e.after, e.pressure = lookback.ReadProcess(x.Root, x.Node, x.Now()), readPressure(x.Root)
	}

	now := situation{e.known.State, e.known.HasQuorum, slices.ContainsFunc(e.members.Problems, isAboutQuota), e.members.Cluster.Voters, fmt.Sprint(e.silentMembers())}
	if early == nil && now != x.slow.readIn {
		early = e.beginEarly(ctx, access, endpoints[0], opts)
	}
	e.slowEvidence = x.slow
	if early != nil {
		e.slowEvidence = slowEvidence{readAt: x.Now(), readIn: now}
		if e.after.IsHidden {
			e.gap(e.own, problem.GroupResources, "the limits of etcd's cgroup are not visible from here: run health on the host")
		}
		e.takeOverview(ctx, access, opts)
		e.askOwnPeerPort(ctx, access, opts)
		e.findRejections()
		e.readNode(ctx, opts, <-early.drift)
		e.finishEarly(ctx, early, opts)
		if !x.IsDeciding {
			e.yetToJoin = e.readYetToJoin(ctx)
			timeout := cmp.Or(opts.Timeout, cluster.DefaultTimeout)
			e.looks, e.quota = e.lookAgain(ctx, access, &timedOut, timeout), e.measureQuota(ctx, access, timeout)
			e.edits = e.readManifestEdits(ctx, access, timeout)
		}
	}
	x.slow, x.process = e.slowEvidence, e.after
	return e, context.Cause(ctx)
}

// askMembers checks the cluster at the endpoints. If nothing answers there, it tries the peers that the files of this node name.
func (e *evidence) askMembers(ctx context.Context, access ask.Access, endpoints []string, opts cluster.Options) error {
	opts.FindsSplit = true
	facts, err := ask.Gather(ctx, access, endpoints, opts)
	if err == nil && !opts.Only && !HasAnswer(facts) && len(facts.Listed()) == 0 && e.UsesEtcdOfNode {
		if others := e.servingPeers(ctx, access, opts); len(others) > 0 {
			e.ownOutage = ownMemberDown{e.Node.LocalURL}
			opts.Previous = nil
			facts, err = ask.Gather(ctx, access, others, opts)
		}
	}
	e.members.Facts = facts
	if err == nil {
		e.members = verdict.Judge(facts, opts)
	}
	return err
}

func (e *evidence) servingPeers(ctx context.Context, access ask.Access, opts cluster.Options) []string {
	return e.files().ServingPeers(ctx, func(endpoint string) ([]*pb.Member, error) {
		client, err := access.Dial(ctx, endpoint)
		if err != nil {
			return nil, err
		}
		defer client.Close()
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(opts.Timeout, cluster.DefaultTimeout))
		defer cancel()
		list, err := client.MemberList(ctx, clientv3.WithSerializable()) // it needs no quorum
		if err != nil {
			return nil, err
		}
		return list.Members, nil
	})
}

func (x *Examiner) files() ondisk.Files { return ondisk.Files{Root: x.Root, Node: x.Node} }

// HasAnswer reports whether any member has answered.
func HasAnswer(facts cluster.Facts) bool {
	return slices.ContainsFunc(facts.Members, func(m cluster.Member) bool { return m.Reachable })
}

// ownMemberDown is a bad verdict, even if the cluster is only degraded.
type ownMemberDown struct{ endpoint string }

func (d ownMemberDown) Error() string {
	return "the etcd of this node does not answer at " + d.endpoint
}

func (ownMemberDown) Is(target error) bool { return target == verdict.ErrUnhealthy }

// explainedOutage returns ownOutage with what the files of this node show.
func (e *evidence) explainedOutage() error {
	if e.ownOutage == nil || e.diagnosis.Why == "" {
		return e.ownOutage
	}
	return fmt.Errorf("%w: %s", e.ownOutage, e.diagnosis.Why)
}

// findOwnMember notes what the answers of the members say about this node.
func (e *evidence) findOwnMember(opts cluster.Options) {
	k := thisnode.Known{
		Node: e.Node, Now: e.Now(), CertExpiry: cmp.Or(opts.Limits.CertExpiry, cluster.DefaultLimits().CertExpiry),
		CAFile: e.CAFile, ShowsNodeCertificate: e.ShowsNodeCertificate,
		HasPeers: len(e.members.Members) > 1, HasQuorum: cluster.ReadsServed(e.members.Facts),
	}
	for _, m := range e.members.Members {
		for _, c := range m.Certs {
			k.Presented = append(k.Presented, thisnode.Certificate{Subject: c.Subject, Issuer: c.Issuer, NotAfter: c.NotAfter})
		}
		isOwn := e.Node.IsLocal(m.Endpoint) || cluster.SharesURL(m.PeerURLs, e.Node.PeerURLs)
		if m.Listed && !isOwn {
			k.Others = append(k.Others, m)
		}
		if e.Node.LocalURL == "" || !isOwn || !m.Asked() || k.State == thisnode.Answers {
			continue
		}
		e.own, k.State = m.Label(), thisnode.Silent
		k.Member = m
		if m.Reachable {
			k.State = thisnode.Answers
		}
		if m.Status != nil {
			k.InUseBytes = m.Status.InUseBytes
		}
	}
	if k.State == thisnode.Silent && HasAnswer(e.members.Facts) && !opts.Only {
		e.ownOutage = ownMemberDown{e.Node.LocalURL}
	}
	e.known = k
}

// readNode reads the files of this node, and the data of its member if that is silent.
func (e *evidence) readNode(ctx context.Context, opts cluster.Options, drift thisnode.Drift) {
	known := e.known
	if known.Node.Name != "" {
		known.Drift = drift
	}
	if e.Unread != "" {
		e.gap("", problem.GroupNode, e.Unread)
	}
	if known.State == thisnode.Silent {
		known.Data, known.Backups = e.readData(ctx, opts), e.Backups
	}
	known.Holding, known.IsHeld = e.overview.Own.Holding, e.overview.Own.IsHeld
	known.WasStopped = e.files().WasStopped(e.Node.Etcd)
	e.node = thisnode.Gather(ctx, e.Root, known)
	e.diagnosis = thisnode.Judge(e.node)
	e.isAPIServerHeld = e.files().WasStopped(e.Node.APIServer)
	if e.UpgradeTo != "" {
		e.readForUpgrade(ctx)
	}
}

// readData gives up early in a live view, which a large database would otherwise freeze.
func (e *evidence) readData(ctx context.Context, opts cluster.Options) thisnode.Data {
	if !e.IsLive {
		return e.files().Inspect(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, live.Patience(opts.Timeout))
	defer cancel()
	data := e.files().Inspect(ctx)
	if ctx.Err() != nil {
		e.gap(e.own, problem.GroupNode, "its data directory is too large for a live view: run health once")
		return thisnode.Data{}
	}
	return data
}

// earlyEvidence is read while the members are asked, because it does not depend on their answers.
type earlyEvidence struct {
	drift  chan thisnode.Drift
	keys   chan KeyMismatch       // nil if the keys of the API servers do not count
	recent func() lookback.Recent // nil if the messages of this node's etcd do not count
	backup *pendingComparison     // nil if the backups do not count
}

func (e *evidence) beginEarly(ctx context.Context, access ask.Access, endpoint string, opts cluster.Options) *earlyEvidence {
	early := &earlyEvidence{drift: make(chan thisnode.Drift, 1)}
	go func() { early.drift <- thisnode.ReadDrift(ctx, e.Root, e.Node, e.Now()) }()
	if e.Node.LocalURL != "" && !e.IsDeciding {
		early.recent = lookback.StartRecent(ctx, e.Root, e.Node, e.Now())
	}
	if e.CompareKeys != nil && !e.IsDeciding {
		early.keys = make(chan KeyMismatch, 1)
		go func() { early.keys <- e.CompareKeys(ctx) }()
	}
	if e.OpenBackups != nil {
		early.backup = e.beginComparison(ctx, access, endpoint, opts)
	}
	return early
}

func (e *evidence) finishEarly(ctx context.Context, early *earlyEvidence, opts cluster.Options) {
	// Without quorum, no API server serves Secrets, and the answers can take long. A stopped node may not see the quorum.
	if early.keys != nil && (e.known.HasQuorum || e.known.State == thisnode.Silent) {
		e.keys = <-early.keys
		if e.keys.NotCompared != "" {
			e.gap(e.own, problem.GroupNode, e.keys.NotCompared)
		}
	}
	if early.backup != nil {
		e.compareWithBackups(ctx, early.backup, opts)
	}
	if early.recent != nil && e.known.State == thisnode.Answers { // otherwise the diagnosis explains its silence
		e.recent = early.recent()
		if e.recent.Unread != "" {
			e.gap(e.own, problem.GroupHistory, e.recent.Unread)
		}
	}
}

func (e *evidence) gap(member string, check problem.Group, reason string) {
	e.gaps = append(e.gaps, problem.Gap{Member: member, Group: check, Reason: reason})
}
