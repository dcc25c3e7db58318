// Package examine finds the problems of a cluster from all the evidence: its members, the node on which the
// program runs, that node's log, and the backups. The commands health and top, the health job and the report of slowlog
// all get their verdict here.
//
// Examine calls three functions: gather reads the evidence, find runs the checks of checks.go over it, and advise decides
// the advice of each problem. Only the first one reads files or sends requests.
//
// A problem that the answers of the members prove, and that should hold up maintenance, belongs in verdict.Judge instead.
// The safety checks of maintenance use that alone, so that the trouble which they repair cannot hold them up.
package examine

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/examine/lookback"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// An Examiner examines one cluster, once or repeatedly. Its examinations run one at a time.
type Examiner struct {
	Root machine.Root
	Node distro.Node // the etcd of this machine, or the zero value unless it belongs to the cluster
	Now  func() time.Time

	// Unread is why the files of the etcd on this machine could not be read, or "".
	Unread string

	IsAnonymous          bool   // the caller shows no credentials
	UsesEtcdOfNode       bool   // an endpoint is the member of Node, so its peers may answer in its place
	ShowsNodeCertificate bool   // the caller logs in only with the certificate of Node
	CAFile               string // the CA that this run trusts for the certificates of the servers
	// HTTP reaches the client ports of the members.
	HTTP *http.Client
	// UnreachedNext, if set, is the next step for a cluster of which no member answers.
	UnreachedNext string

	// IsDeciding means that the verdict starts or holds up an action, as in a script that waits for it. Only the checks
	// that block then run.
	IsDeciding bool
	// UpgradeTo, if set, is the minor version with which the settings and the WAL of the node are compared.
	UpgradeTo string
	// IsJob means that the report goes to people who may not know what an operator is doing on the node.
	IsJob bool
	// IsLive means that a person watches repeated examinations. They renew the slow evidence only now and then.
	IsLive bool

	mu      sync.Mutex
	slow    slowEvidence     // of the last examination that has read it
	process lookback.Process // at the end of the last examination
}

// Inputs are the evidence of one examination that only the floors above can read.
type Inputs struct {
	Job     ondisk.Unfinished
	Backups thisnode.Backups
	// FailedBackups are the backup jobs of this node whose last run has failed.
	FailedBackups []FailedBackup
	// CompareKeys, if set, compares the encryption keys of this node's API server with those of the others.
	CompareKeys func(context.Context) KeyMismatch
	// HasOwnEncryption means that "secrets encrypt" has set up the API server of this node.
	HasOwnEncryption bool
	// OpenBackups opens their store, which can take as long as any request to it. It is nil without a repository,
	// and if IsDeciding. withRole allows a request to the metadata service of a cloud.
	OpenBackups func(ctx context.Context, withRole bool) (store.Store, error)
}

// KeyMismatch says that an API server cannot read the Secrets that another one writes. In the zero value, none is known.
type KeyMismatch struct {
	Evidence string
	Repair   hint.Steps
	// NotCompared says why the keys of some API servers were not compared, or is "".
	NotCompared string
}

// Examine is health.Check with all the evidence, but leaves it to the caller to render the advice. The report is complete
// even with an error, which is the verdict, or the error that has ended the gathering.
func (x *Examiner) Examine(ctx context.Context, access ask.Access, endpoints []string, opts cluster.Options, given Inputs) (verdict.Report, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	e, err := x.gather(ctx, access, endpoints, opts, given)
	report := verdict.Report{Verdict: verdict.Unknown, Problems: []problem.Problem{}, Facts: e.members.Facts}
	if err != nil {
		return report, err
	}
	report.Problems, report.Gaps = withKeysFirst(advise(e, find(e))), append(report.Gaps, e.gaps...)
	report.Conclude()
	failure := cmp.Or(report.Err(opts.Strict), e.explainedOutage())
	if x.IsJob && failure != nil && e.known.State == thisnode.Silent && e.files().WasStopped(x.Node.Etcd) {
		failure = e.leaveToOperator(&report, failure)
	}
	return report, failure
}

// leaveToOperator replaces all advice for a node that was stopped on purpose. A start could spoil a restore.
func (e *evidence) leaveToOperator(report *verdict.Report, failure error) error {
	const next = "change nothing while that work goes on; if it has ended, run health on this node"
	for i := range report.Problems {
		report.Problems[i].Advice = hint.Text(next)
	}
	return hint.Replace(fmt.Errorf(`this node was stopped on purpose, by "node stop" at %s: %w`, output.Time(e.files().StoppedAt(e.Node.Etcd)), failure), next)
}
