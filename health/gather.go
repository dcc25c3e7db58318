package health

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// Client is the part of *clientv3.Client that gathering uses on one member.
type Client interface {
	Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error)
	MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error)
	Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error)
	HashKV(ctx context.Context, endpoint string, rev int64) (*clientv3.HashKVResponse, error)
	AlarmList(ctx context.Context) (*clientv3.AlarmResponse, error)
	Close() error
}

// Doors are the functions that reach a cluster. Only Dial is required. Evidence that needs one
// of the others becomes a gap without it.
type Doors struct {
	// Dial opens a client for exactly one endpoint. It may return before it is connected.
	Dial func(ctx context.Context, endpoint string) (Client, error)
	// LogsIn means that Dial logs in with a password, which etcd answers only with quorum.
	LogsIn bool
	// IsLeaderless, if set, reports whether the member at an endpoint says without a login that it has no leader.
	IsLeaderless func(ctx context.Context, endpoint string) bool
	// Final, if set, reports whether an error of Dial is unrelated to the member, for
	// example a refusal by the caller. Such an error ends the gathering.
	Final func(err error) bool
	// Explain, if set, replaces the error of an endpoint that did not answer
	// with one that names the cause.
	Explain func(ctx context.Context, endpoint string, err error) error
	// Scrape reads the metrics page of the member at a client URL.
	Scrape func(ctx context.Context, clientURL string) (Samples, error)
	// Handshake returns the certificates in use at a URL, including the caller's own. With
	// it, a check also tries the peer URLs.
	Handshake func(ctx context.Context, url string) ([]Certificate, error)
	// Knock returns nil if a server answers at a URL, even if it refuses the caller.
	Knock func(ctx context.Context, url string) error
	// AskPeer returns the cluster of the member at a peer URL. It is used only with Handshake and Knock.
	AskPeer func(ctx context.Context, peerURL string) (etcd.Roster, error)
	// Addresses, if set, returns the addresses with ports to which a URL leads, or nil if they are unknown.
	Addresses func(ctx context.Context, url string) []string
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Local is what the caller knows from the files of its own node.
	Local Local
}

// Local describes the member on the node of the caller. Its fields are empty if they are unknown.
type Local struct {
	Endpoint string
	PeerURLs []string // those that the member is configured to advertise
	// Node has the steps that start, replace and restore members. The zero value selects those of a bare etcd.
	Node distro.Node
	// Past, if set, returns the peers and the clusters that the node has known.
	Past func() distro.Past
}

// serves reports whether a member was asked at the local endpoint.
func (l Local) serves(m Member) bool {
	return l.Endpoint != "" && HasURL([]string{l.Endpoint}, m.Endpoint)
}

func (d Doors) now() time.Time {
	if d.Now != nil {
		return d.Now()
	}
	return time.Now()
}

// Options selects the evidence to gather, and what is required. The zero value asks every
// member for its status.
type Options struct {
	Timeout time.Duration // of each request; 0 means DefaultTimeout
	Reads   int           // linearizable reads through each voter; 0 means DefaultReads
	Sample  time.Duration // between two readings of the metrics; 0 reads them only if the quota is not known otherwise
	Hash    bool          // compare the members' hashes
	Only    bool          // ask only the given endpoints
	Quota   int64         // in bytes, for servers that do not report their quota; 0 means unknown
	Require []Kind        // required evidence, in addition to what is always required
	Strict  bool          // treat degraded as unhealthy
	Limits  Limits
	NoSpace bool // an armed NOSPACE alarm and a used-up quota are expected

	// SlowSyncs is the severity of a sample that has fewer WAL fsyncs than Limits.SampleCount, of which at least three took
	// more than twice Limits.Fsync. With "", such a sample is not judged.
	SlowSyncs Severity
	// MaxSample is the time up to which such a sample continues if it has only one or two slow fsyncs.
	MaxSample time.Duration
	// SpreadReads reads through each voter at least twice a second, for the whole Sample. Reads is then the minimum.
	SpreadReads bool

	// Shown is the command that repeats the check and shows its result: "health", "top", or "" if it runs once. The
	// next steps do not suggest this command.
	Shown string

	// Previous is an earlier result. The metrics then cover the time since it, and only members
	// without earlier metrics need a Sample. The members that answered then are asked first, instead of the given
	// endpoints, unless Only is set. If nobody returns the member list, the members keep their names.
	Previous *Facts

	shared []string // endpoints at which several members have answered in the first attempt of this check
}

// allMembers is what a slow check waits for.
const allMembers = "all members to answer"

const (
	// DefaultTimeout is the time limit of one request.
	DefaultTimeout = 5 * time.Second
	// DefaultReads is the number of linearizable reads through each voter.
	DefaultReads = 5
)

func (o Options) timeout() time.Duration {
	if o.Timeout > 0 {
		return o.Timeout
	}
	return DefaultTimeout
}

// Gather asks all members at the same time. The results are in the order of the member list,
// followed by endpoints that do not belong to a listed member.
func Gather(ctx context.Context, doors Doors, endpoints []string, opts Options) (Facts, error) {
	if len(endpoints) == 0 {
		return Facts{}, errors.New("gather facts: no endpoint given")
	}
	if !opts.Only {
		endpoints = opts.Previous.next(endpoints)
	}
	return gatherAt(ctx, doors, endpoints, opts)
}

// gatherAt is Gather for the final list of endpoints. It starts again, once, if it has taken a load balancer for a member.
func gatherAt(ctx context.Context, doors Doors, endpoints []string, opts Options) (Facts, error) {
	facts := Facts{Time: doors.now().UTC(), Members: []Member{}, Gaps: []Gap{}, local: doors.Local}
	answered := progress.Waiting(ctx, allMembers)
	defer answered()
	given := contact(ctx, doors, endpoints, opts)
	if !opts.Only {
		given, facts.others = opts.Previous.withoutOtherClusters(given)
	}
	given, twinsErr := facts.separateTwins(ctx, given, opts)
	probes := given
	defer func() { closeAll(slices.Concat(given, probes)) }()
	if err := cmp.Or(oneCluster(given), twinsErr); err != nil {
		facts.Members = membersOf(given)
		return facts, err
	}
	list := newestList(given)
	if list != nil {
		probes = opts.Previous.withoutFormerMembers(attach(ctx, doors, given, list, opts))
	} else {
		probes = opts.Previous.markBalancers(given)
	}
	if i := slices.IndexFunc(slices.Concat(given, probes), func(p *probe) bool { return p.final != nil }); i >= 0 {
		return facts, slices.Concat(given, probes)[i].final
	}
	awaitSameLeader(ctx, doors, probes, opts)
	answered()                // the sample takes its time in a healthy cluster, too
	var asking sync.WaitGroup // former peers may be off, so they are asked during the sample
	asking.Go(func() { facts.addFormerPeers(ctx, doors, list, opts) })
	examineAll(ctx, doors, given, probes, list, opts)
	asking.Wait()
	facts.diverged = compareRevisions(ctx, probes, opts)
	confirmQuorum(ctx, doors, probes, opts)
	if replicate(ctx, probes, opts) != nil && ctx.Err() == nil { // the voters may have failed meanwhile
		refreshStatus(ctx, doors, probes, opts)
		confirmQuorum(ctx, doors, probes, opts)
	}
	hashes, hashGaps := hashAndRecheck(ctx, doors, probes, list, opts)
	if missed := missedBalancers(probes, list, opts); len(missed) > 0 && ctx.Err() == nil {
		opts.shared = missed
		return gatherAt(ctx, doors, endpoints, opts)
	}
	if list == nil {
		facts.Gaps = append(facts.Gaps, Gap{Check: KindMembers, Reason: "no endpoint returned the member list"})
	} else {
		facts.addOtherClusters(ctx, doors, probes, list, opts)
		askAboutLoopback(ctx, doors, probes, output.ID(list.Header.GetClusterId()), opts)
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
	facts.keepFirst(opts.Previous)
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
			p.gap(KindSpace, "its quota is assumed to be that of %s", smallest.Label())
		}
	}
}

// hashAndRecheck compares the hashes if opts asks for it. That can take minutes, and members can fail.
func hashAndRecheck(ctx context.Context, doors Doors, probes []*probe, list *clientv3.MemberListResponse, opts Options) (*Hashes, []Gap) {
	if !opts.Hash {
		return nil, nil
	}
	hashes, gaps := compareHashes(ctx, probes, summarize(membersOf(probes), list).Voters)
	if ctx.Err() == nil {
		refreshStatus(ctx, doors, probes, opts)
		confirmQuorum(ctx, doors, probes, opts)
	}
	return hashes, gaps
}

// examineAll examines each member, and again at its own URL if another member has answered for it.
func examineAll(ctx context.Context, doors Doors, given, probes []*probe, list *clientv3.MemberListResponse, opts Options) {
	asked := endpointsOf(given) // read before probes move to other endpoints
	each(probes, func(p *probe) {
		p.examine(ctx, doors, opts)
		shared := p.Listed && !opts.Only && p.Reads != nil && p.Reads.byOther
		if shared && p.moveToOwnURL(ctx, doors, list.Header.GetClusterId(), asked, opts) {
			p.examine(ctx, doors, opts)
		}
	})
}

// membersOf returns the facts of all probes.
func membersOf(probes []*probe) []Member {
	out := []Member{}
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
func contact(ctx context.Context, doors Doors, endpoints []string, opts Options) []*probe {
	var probes []*probe
	for _, ep := range endpoints {
		if !slices.ContainsFunc(probes, func(p *probe) bool { return WithoutScheme(p.Endpoint) == WithoutScheme(ep) }) {
			probes = append(probes, &probe{Member: Member{Endpoint: ep}})
		}
	}
	each(probes, func(p *probe) { p.ask(ctx, doors, opts) })
	if !opts.Only && newestList(probes) == nil {
		each(probes, func(p *probe) { p.askPastLearner(ctx, doors, opts) })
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
func awaitSameLeader(ctx context.Context, doors Doors, probes []*probe, opts Options) {
	const tries, pause = 3, 300 * time.Millisecond
	for range tries {
		if followSameLeader(probes) {
			return
		}
		if sleep.For(ctx, pause) != nil {
			return
		}
		refreshStatus(ctx, doors, probes, opts)
	}
}

// refreshStatus rereads the status of the members that have answered.
func refreshStatus(ctx context.Context, doors Doors, probes []*probe, opts Options) {
	each(probes, func(p *probe) {
		if p.Status == nil {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, opts.timeout())
		defer cancel()
		if err := p.status(ctx); err != nil {
			other, isOther := errors.AsType[*otherMemberError](err)
			p.shared = p.shared || (isOther && other.Cluster == p.who.cluster)
			p.markUnreachable()
			p.explain(ctx, doors, err)
		}
	})
}

// confirmQuorum asks again if reads succeeded although a voter has failed. The check has waited for that voter
// or for the sample since then, so the others may have elected a new leader or lost their quorum.
func confirmQuorum(ctx context.Context, doors Doors, probes []*probe, opts Options) {
	members := membersOf(probes)
	failed := slices.ContainsFunc(members, func(m Member) bool {
		unsampled := opts.Sample > 0 && doors.Scrape != nil && m.Metrics == nil
		return m.Listed && !m.Learner && m.Asked() && (!m.Life().Alive || unsampled)
	})
	if !failed || ctx.Err() != nil || !ReadsServed(Facts{Members: members}) {
		return
	}
	old, agreed := LeaderID(members), followSameLeader(probes)
	refreshStatus(ctx, doors, probes, opts)
	silent := slices.IndexFunc(probes, func(p *probe) bool { return p.Listed && p.ID == old && !p.Reachable && p.Asked() })
	if agreed || silent >= 0 { // otherwise the check has already timed out
		awaitSameLeader(ctx, doors, probes, opts)
	}
	if silent >= 0 {
		probes[silent].wasLeader = LeaderID(membersOf(probes)) != old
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

// WithoutScheme returns the endpoint without its scheme and trailing slash.
func WithoutScheme(endpoint string) string {
	if _, rest, ok := strings.Cut(endpoint, "://"); ok {
		endpoint = rest
	}
	return strings.TrimSuffix(endpoint, "/")
}

func summarize(members []Member, list *clientv3.MemberListResponse) Cluster {
	v := VotingOf(members)
	c := Cluster{Voters: v.Voters, Alive: v.Alive, Quorum: v.Quorum(), CanLose: v.CanLose()}
	if list != nil {
		c.ID = list.Header.GetClusterId()
	}
	c.IDHex = output.ID(c.ID)
	leader := LeaderID(members)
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

// LeaderID returns the ID of the leader according to the member with the highest term.
func LeaderID(members []Member) (id uint64) {
	var term uint64
	for _, m := range members {
		if m.Status != nil && m.Status.LeaderID != 0 && m.Status.Term >= term {
			id, term = m.Status.LeaderID, m.Status.Term
		}
	}
	return id
}

// withinTimeout runs one request with DefaultTimeout. Without a timeout, a member without quorum would
// never answer.
func withinTimeout[T any](ctx context.Context, ask func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	return ask(ctx)
}
