package ask

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// allMembers is what a slow check waits for.
const allMembers = "all members to answer"

// Gather asks all members at the same time. The results are in the order of the member list,
// followed by endpoints that do not belong to a listed member.
func Gather(ctx context.Context, access Access, endpoints []string, opts cluster.Options) (cluster.Facts, error) {
	if len(endpoints) == 0 {
		return cluster.Facts{}, errors.New("gather facts: no endpoint given")
	}
	if !opts.Only {
		endpoints = nextEndpoints(opts.Previous, endpoints)
	}
	return gatherAt(ctx, access, endpoints, opts)
}

// gatherAt is Gather for the final list of endpoints. It starts again, once, if it has taken a load balancer for a member.
func gatherAt(ctx context.Context, access Access, endpoints []string, opts cluster.Options) (cluster.Facts, error) {
	facts := cluster.Facts{Time: access.now().UTC(), Members: []cluster.Member{}, Gaps: []problem.Gap{}, Local: access.Local}
	answered := progress.Waiting(ctx, allMembers)
	defer answered()
	given := contact(ctx, access, endpoints, opts)
	if !opts.Only {
		given, facts.OtherClusters = withoutOtherClusters(opts.Previous, given)
	}
	if opts.FindsSplit {
		given = keepOneSide(&facts, given, opts)
	}
	given, twinsErr := separateTwins(ctx, &facts, given, opts)
	probes := given
	defer func() { closeAll(slices.Concat(given, probes)) }()
	if err := cmp.Or(oneCluster(given), twinsErr); err != nil {
		facts.Members = membersOf(given)
		return facts, err
	}
	list := newestList(given)
	if list != nil {
		probes = withoutFormerMembers(opts.Previous, attach(ctx, access, given, list, opts))
	} else {
		probes = markBalancers(opts.Previous, given)
	}
	if i := slices.IndexFunc(slices.Concat(given, probes), func(p *probe) bool { return p.final != nil }); i >= 0 {
		return facts, slices.Concat(given, probes)[i].final
	}
	awaitSameLeader(ctx, access, probes, opts)
	answered()                // the sample takes its time in a healthy cluster, too
	var asking sync.WaitGroup // former peers may be off, so they are asked during the sample
	asking.Go(func() { addFormerPeers(ctx, &facts, access, list, opts) })
	examineAll(ctx, access, given, probes, list, opts)
	asking.Wait()
	facts.Diverged = compareRevisions(ctx, probes, opts)
	confirmQuorum(ctx, access, probes, opts)
	if replicate(ctx, probes, opts) != nil && ctx.Err() == nil { // the voters may have failed meanwhile
		refreshStatus(ctx, access, probes, opts)
		confirmQuorum(ctx, access, probes, opts)
	}
	hashes, hashGaps := hashAndRecheck(ctx, access, probes, list, opts)
	if missed := missedBalancers(probes, list, opts); len(missed) > 0 && ctx.Err() == nil {
		opts.SharedEndpoints = missed
		return gatherAt(ctx, access, endpoints, opts)
	}
	if list == nil {
		facts.Gaps = append(facts.Gaps, problem.Gap{Group: problem.GroupMembers, Reason: "no endpoint returned the member list"})
	} else {
		addOtherClusters(ctx, &facts, access, probes, list, opts)
		askAboutLoopback(ctx, access, probes, output.ID(list.Header.GetClusterId()), opts)
	}
	assumeQuota(probes)
	facts.Members = membersOf(probes)
	for _, p := range probes {
		facts.Gaps = append(facts.Gaps, p.gaps...)
	}
	if list == nil {
		facts.Members = recall(facts.Members, facts.Gaps, opts.Previous)
	}
	facts.Cluster = summarize(facts.Members, list)
	facts.KeepFirst(opts.Previous)
	facts.Cluster.Replacing = replacing(ctx, probes, opts)
	facts.Cluster.Hash, facts.Gaps = hashes, append(facts.Gaps, hashGaps...)
	if errors.Is(ctx.Err(), context.Canceled) {
		return facts, context.Cause(ctx) // members may be missing only because of the cancellation
	}
	return facts, nil
}

// assumeQuota gives the smallest quota of the cluster to the members that do not report theirs.
// etcd 3.5 has it only in its metrics, which many distributions serve only on the member's own node.
func assumeQuota(probes []*probe) {
	var smallest *probe
	for _, p := range probes {
		reports := p.Listed && p.Status != nil && p.Status.QuotaBytes > 0
		if reports && (smallest == nil || p.Status.QuotaBytes < smallest.Status.QuotaBytes) {
			smallest = p
		}
	}
	for _, p := range probes {
		if smallest != nil && p.Listed && p.Status != nil && p.Status.QuotaBytes == 0 {
			p.Status.QuotaBytes, p.Status.QuotaAssumed = smallest.Status.QuotaBytes, true
			p.gap(problem.GroupSpace, "its quota is assumed to be that of %s", smallest.Label())
		}
	}
}

// hashAndRecheck compares the hashes if opts asks for it. That can take minutes, and members can fail.
func hashAndRecheck(ctx context.Context, access Access, probes []*probe, list *clientv3.MemberListResponse, opts cluster.Options) (*cluster.Hashes, []problem.Gap) {
	if !opts.Hash {
		return nil, nil
	}
	hashes, gaps := compareHashes(ctx, probes, summarize(membersOf(probes), list).Voters)
	if ctx.Err() == nil {
		refreshStatus(ctx, access, probes, opts)
		confirmQuorum(ctx, access, probes, opts)
	}
	return hashes, gaps
}

// examineAll examines each member, and again at its own URL if another member has answered for it.
func examineAll(ctx context.Context, access Access, given, probes []*probe, list *clientv3.MemberListResponse, opts cluster.Options) {
	asked := endpointsOf(given) // read before probes move to other endpoints
	each(probes, func(p *probe) {
		p.examine(ctx, access, opts)
		shared := p.Listed && !opts.Only && p.Reads != nil && p.Reads.ByOther
		if shared && p.moveToOwnURL(ctx, access, list.Header.GetClusterId(), asked, opts) {
			p.examine(ctx, access, opts)
		}
	})
}

// membersOf returns the facts of all probes.
func membersOf(probes []*probe) []cluster.Member {
	out := []cluster.Member{}
	for _, p := range probes {
		p.PeerURLs, p.ClientURLs = append([]string{}, p.PeerURLs...), append([]string{}, p.ClientURLs...) // never null in JSON
		out = append(out, p.Member)
	}
	return out
}

// each runs fn on all probes at the same time.
func each(probes []*probe, fn func(*probe)) {
	var wg sync.WaitGroup
	for _, p := range probes {
		wg.Go(func() { fn(p) })
	}
	wg.Wait()
}

func closeAll(probes []*probe) {
	for _, p := range probes {
		if p.client != nil {
			_ = p.client.Close() // the client only read
		}
	}
}

// contact asks the given endpoints, each one once.
func contact(ctx context.Context, access Access, endpoints []string, opts cluster.Options) []*probe {
	var probes []*probe
	for _, ep := range endpoints {
		if !slices.ContainsFunc(probes, func(p *probe) bool { return cluster.WithoutScheme(p.Endpoint) == cluster.WithoutScheme(ep) }) {
			probes = append(probes, &probe{Endpoint: ep})
		}
	}
	each(probes, func(p *probe) { p.ask(ctx, access, opts) })
	if !opts.Only && newestList(probes) == nil {
		each(probes, func(p *probe) { p.askPastLearner(ctx, access, opts) })
	}
	return probes
}

// newestList returns the member list of the member that has applied the most entries. The lists
// are serializable, so a member that lags returns an old one.
func newestList(probes []*probe) *clientv3.MemberListResponse {
	var best *probe
	for _, p := range probes {
		if p.list != nil && (best == nil || p.applied() > best.applied()) {
			best = p
		}
	}
	if best == nil {
		return nil
	}
	return best.list
}

func (p *probe) applied() uint64 {
	if p.Status == nil {
		return 0
	}
	return p.Status.Applied
}

// awaitSameLeader asks again while the members disagree about the leader, which is normal for a
// moment after an election.
func awaitSameLeader(ctx context.Context, access Access, probes []*probe, opts cluster.Options) {
	const tries, pause = 3, 300 * time.Millisecond
	for range tries {
		if followSameLeader(probes) {
			return
		}
		if sleep.For(ctx, pause) != nil {
			return
		}
		refreshStatus(ctx, access, probes, opts)
	}
}

// refreshStatus rereads the status of the members that have answered.
func refreshStatus(ctx context.Context, access Access, probes []*probe, opts cluster.Options) {
	each(probes, func(p *probe) {
		if p.Status == nil {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, opts.RequestTimeout())
		defer cancel()
		if err := p.status(ctx); err != nil {
			other, isOther := errors.AsType[*otherMemberError](err)
			p.shared = p.shared || (isOther && other.Cluster == p.who.cluster)
			p.markUnreachable()
			p.explain(ctx, access, err)
		}
	})
}

// confirmQuorum asks again if reads succeeded although a voter has failed. The check has waited for that voter
// or for the sample since then, so the others may have elected a new leader or lost their quorum.
func confirmQuorum(ctx context.Context, access Access, probes []*probe, opts cluster.Options) {
	members := membersOf(probes)
	failed := slices.ContainsFunc(members, func(m cluster.Member) bool {
		unsampled := opts.Sample > 0 && access.Scrape != nil && m.Metrics == nil
		return m.Listed && !m.Learner && m.Asked() && (!m.Life().Alive || unsampled)
	})
	if !failed || ctx.Err() != nil || !cluster.ReadsServed(cluster.Facts{Members: members}) {
		return
	}
	old, agreed := cluster.LeaderID(members), followSameLeader(probes)
	refreshStatus(ctx, access, probes, opts)
	silent := slices.IndexFunc(probes, func(p *probe) bool { return p.Listed && p.ID == old && !p.Reachable && p.Asked() })
	if agreed || silent >= 0 { // otherwise the check has already timed out
		awaitSameLeader(ctx, access, probes, opts)
	}
	if silent >= 0 {
		probes[silent].WasLeader = cluster.LeaderID(membersOf(probes)) != old
	}
	each(probes, func(p *probe) { p.confirmReads(ctx, opts) })
}

// followSameLeader reports whether all members that answered follow the same leader.
func followSameLeader(probes []*probe) bool {
	var leader uint64
	for _, p := range probes {
		switch {
		case p.Status == nil:
			continue
		case p.Status.LeaderID == 0:
			return false
		case leader == 0:
			leader = p.Status.LeaderID
		case leader != p.Status.LeaderID:
			return false
		}
	}
	return true
}

func summarize(members []cluster.Member, list *clientv3.MemberListResponse) cluster.Cluster {
	v := cluster.VotingOf(members)
	c := cluster.Cluster{Voters: v.Voters, Alive: v.Alive, Quorum: v.Quorum(), CanLose: v.CanLose()}
	if list != nil {
		c.ID = list.Header.GetClusterId()
	}
	c.IDHex = output.ID(c.ID)
	leader := cluster.LeaderID(members)
	for _, m := range members {
		switch {
		case m.Listed && m.Learner:
			c.Learners++
		case m.Listed && m.Reachable:
			c.Answering++
		}
		if leader != 0 && m.ID == leader {
			c.Leader = m.Label()
		}
	}
	return c
}

// withinTimeout runs one request with DefaultTimeout. Without a timeout, a member without quorum would
// never answer.
func withinTimeout[T any](ctx context.Context, ask func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.DefaultTimeout)
	defer cancel()
	return ask(ctx)
}
