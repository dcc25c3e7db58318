package ask

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

func causeOf(err error) cluster.Cause {
	switch {
	case errors.Is(err, etcd.ErrConnectionRefused):
		return cluster.CauseRefused
	case errors.Is(err, etcd.ErrConnectionTimedOut), errors.Is(err, syscall.EHOSTUNREACH):
		return cluster.CauseUnreachable
	case errors.Is(err, etcd.ErrHung):
		return cluster.CauseHung
	case errors.Is(err, etcd.ErrFellSilent):
		return cluster.CauseSilent
	case etcd.IsTLSError(err):
		return cluster.CauseTLS
	case strings.HasSuffix(err.Error(), rpctypes.ErrUserEmpty.Error()): // gRPC delivers only etcd's text
		return cluster.CauseNoUser
	}
	return cluster.CauseOther
}

// probe gathers the facts about one endpoint.
type probe struct {
	cluster.Member
	who    identity // the member that answered; before the first answer, the expected one
	client Client
	list   *clientv3.MemberListResponse
	gaps   []problem.Gap
	final  error // an error that ends the gathering

	listRefused bool     // by a learner; behind a load balancer, the status can come from another member
	shared      bool     // other members answer at the endpoint, too
	common      []string // the URLs that several members advertise
	home        *probe   // the failed attempt to reach the member at its own URLs, or nil
}

// errNotWanted is the reason of a gap in evidence that was not requested.
var errNotWanted = errors.New("not collected")

func (p *probe) gap(c problem.Group, format string, args ...any) {
	p.gaps = append(p.gaps, problem.Gap{Member: p.Label(), Group: c, Reason: fmt.Sprintf(format, args...)})
}

// ask reads the member's status and its member list. Afterwards the client accepts answers only
// from the member that answered first.
func (p *probe) ask(ctx context.Context, access Access, opts cluster.Options) {
	ctx, cancel := context.WithTimeout(ctx, opts.RequestTimeout())
	defer cancel()
	client, err := p.dial(ctx, access, opts)
	if other, ok := errors.AsType[*UnexpectedClusterError](err); ok && (p.FromList || (opts.Previous != nil && opts.Previous.FirstCluster != nil)) {
		err = &otherMemberError{URL: p.Endpoint, Cluster: other.Got}
	}
	if err != nil {
		if access.Final != nil && access.Final(err) {
			p.final = err
		}
		p.explain(ctx, access, err)
		return
	}
	identified := &identifiedClient{client, p.Endpoint, p.who}
	p.client = identified
	if err := p.status(ctx); err != nil {
		p.Reachable = Denied(err)
		p.explain(ctx, access, err)
		if !p.Reachable {
			return
		}
	}
	if p.Status != nil && p.Status.QuotaBytes == 0 {
		p.Status.QuotaBytes = opts.Quota
	}
	// A serializable list does not need quorum.
	list, err := client.MemberList(ctx, clientv3.WithSerializable())
	switch {
	case err == nil && list.Header.GetClusterId() == 0:
		err = errors.New("this is a gRPC proxy, which lists only itself; pass the endpoints of the members")
	case err == nil && !p.Identified: // the status was refused
		p.identify(list.Header)
	case err == nil: // behind a proxy, any member of the cluster can answer
		err = identity{cluster: p.who.cluster}.check(p.Endpoint, list.Header)
	}
	identified.who, p.listRefused = p.who, etcd.RefusedByLearner(err)
	switch {
	case err != nil && p.Learner: // learners do not return the member list
		return
	case err != nil:
		p.gap(problem.GroupMembers, "list members: %v", err)
		return
	}
	p.list = list
}

// dial opens a client. An endpoint of the caller may be a load balancer, unless an earlier check has found a member there.
func (p *probe) dial(ctx context.Context, access Access, opts cluster.Options) (Client, error) {
	if before := opts.Previous; p.FromList || (before != nil && before.HasMemberAt(p.Endpoint) && !before.HasBalancerAt(p.Endpoint)) {
		return access.Dial(ctx, p.Endpoint)
	}
	return dialHedged(ctx, access, p.Endpoint, opts.RequestTimeout())
}

// explain stores the cause of a failed answer, and the next step.
func (p *probe) explain(ctx context.Context, access Access, err error) {
	if other, ok := errors.AsType[*otherMemberError](err); ok {
		p.otherAnswered(other)
		p.Error = err.Error()
		return
	}
	if access.Explain != nil {
		// ctx may have timed out already, so finding the cause has its own timeout.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		err = access.Explain(ctx, p.Endpoint, err)
	}
	p.Error, p.Hint = etcd.Cause(err).Error(), hint.Of(err)
	p.Cause, p.LoginFailed = causeOf(err), etcd.Is(err, rpctypes.ErrAuthFailed)
	p.MayAwaitLogin = access.LogsIn && p.client == nil && (etcd.IsSilent(err) || p.Hangs())
}

// identify stores the IDs of the member that answered.
func (p *probe) identify(h *pb.ResponseHeader) {
	if p.Balancer || p.who.check(p.Endpoint, h) != nil || h.GetMemberId() == 0 {
		return
	}
	p.who, p.Identified = identity{h.GetMemberId(), h.GetClusterId()}, true
	p.ID, p.IDHex = p.who.member, output.ID(p.who.member)
}

func (p *probe) otherAnswered(e *otherMemberError) {
	p.OtherAnswers = append(p.OtherAnswers, e.answer())
}

// markUnreachable marks a member that stopped answering as not reachable. Its earlier reads no longer prove a quorum.
func (p *probe) markUnreachable() {
	p.Reachable, p.Identified, p.Status, p.Reads = false, false, nil, nil
	p.gaps = nil // the outage explains the gaps
}

// status reads the member's status. It keeps a quota that is known from another source.
func (p *probe) status(ctx context.Context) error {
	resp, err := p.client.Status(ctx, p.Endpoint)
	if err != nil {
		return err
	}
	p.Reachable = true
	p.identify(resp.Header)
	if !p.Listed && !p.Balancer {
		p.Learner = resp.IsLearner
	}
	quota := resp.DbSizeQuota
	if p.Status != nil && quota == 0 {
		quota = p.Status.QuotaBytes
	}
	p.Status = statusOf(resp)
	p.Status.QuotaBytes, p.Status.ReadAt = quota, time.Now()
	return nil
}

func statusOf(resp *clientv3.StatusResponse) *cluster.Status {
	s := &cluster.Status{
		Version: resp.Version, StorageVersion: resp.StorageVersion,
		LeaderID: resp.Leader, LeaderIDHex: output.ID(resp.Leader),
		Term: resp.RaftTerm, Index: resp.RaftIndex, Applied: resp.RaftAppliedIndex,
		Revision: resp.Header.Revision, Learner: resp.IsLearner,
		SizeBytes: resp.DbSize, InUseBytes: resp.DbSizeInUse, QuotaBytes: resp.DbSizeQuota,
		Alarms: []cluster.Alarm{}, Errors: []string{},
	}
	if d := resp.DowngradeInfo; d != nil && d.Enabled {
		s.DowngradeTarget = d.TargetVersion
	}
	for _, e := range resp.Errors {
		if alarm, ok := parseAlarm(e); ok {
			s.Alarms = append(s.Alarms, alarm)
		} else {
			s.Errors = append(s.Errors, e)
		}
	}
	return s
}

// parseAlarm reads an alarm from the errors of a status, which need no quorum. They are
// protobuf messages as text, with any number of spaces.
func parseAlarm(text string) (cluster.Alarm, bool) {
	var alarm cluster.Alarm
	for field := range strings.FieldsSeq(strings.ReplaceAll(text, ":", ": ")) {
		switch {
		case strings.HasSuffix(field, ":"):
			continue
		case pb.AlarmType_value[field] != 0:
			alarm.Kind = field
		default:
			id, err := strconv.ParseUint(field, 10, 64)
			if err != nil {
				return cluster.Alarm{}, false
			}
			alarm.MemberID = id
		}
	}
	return alarm, alarm.Kind != ""
}

// examine gathers reads, metrics and certificates at the same time. The goroutines only read the
// probe; their results are stored after all have ended.
func (p *probe) examine(ctx context.Context, access Access, opts cluster.Options) {
	if !p.Reachable {
		p.examineSilent(ctx, access, opts)
		p.addWait(ctx, access, opts)
		return
	}
	var wg sync.WaitGroup
	var (
		metrics      *cluster.Metrics
		scrapeErr    error
		reads        *cluster.Reads
		certs        []cluster.Certificate
		peers        []cluster.Peer
		certFailures []error
	)
	// Before 3.6, etcd reports its quota only in the metrics.
	if p.Balancer {
		opts.Sample = 0 // two pages would come from different members
	}
	if opts.Sample > 0 || (p.Status != nil && p.Status.QuotaBytes == 0) {
		wg.Go(func() { metrics, scrapeErr = p.scrape(ctx, access, opts) })
	} else {
		scrapeErr = errNotWanted
	}
	if !p.Learner {
		wg.Go(func() { reads = p.read(ctx, opts) })
	}
	wg.Go(func() { certs, peers, certFailures = p.handshakes(ctx, access, opts) })
	wg.Wait()
	if reads != nil && reads.ByLearner && !p.Listed { // it has refused its status, which would have shown that
		p.Learner, reads = true, nil
	}
	p.Metrics, p.Reads, p.Certs, p.Peers = metrics, reads, certs, peers
	if scrapeErr != nil {
		p.gap(problem.GroupMetrics, "%v", scrapeErr)
	}
	for _, err := range certFailures {
		p.gap(problem.GroupCerts, "%v", err)
	}
	if p.Status != nil && p.Status.QuotaBytes == 0 && p.Metrics != nil {
		p.Status.QuotaBytes = p.Metrics.QuotaBytes
	}
	if p.Balancer {
		p.HidesCutOff = reads.Served() && p.reachesCutOff(ctx, opts)
		p.Metrics, p.gaps = nil, slices.DeleteFunc(p.gaps, func(g problem.Gap) bool { return g.Group == problem.GroupMetrics })
		p.gap(problem.GroupMetrics, "each request to a load balancer can reach another member")
	}
}
