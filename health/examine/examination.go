// Package examine finds the problems of a cluster from all the evidence: its members, the node on which the
// program runs, that node's log, and the backups. The commands health and top, the health job and the report of slowlog
// all get their verdict here.
//
// Examine gathers the evidence, runs the list of checks over it, and derives the verdict from their problems. A check
// only reads the evidence. To add one, give its problem a code in package problem, and list the check in checks.go.
//
// The guards of maintenance use health.Judge alone, so that the trouble which they repair cannot hold them up.
package examine

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/diagnosis"
	"github.com/etcdkit/etcdkit/health/examine/lookback"
	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// An Examiner examines one cluster, once or repeatedly. Its examinations run one at a time.
type Examiner struct {
	Root machine.Root
	Node distro.Node // the etcd that was found on this machine, or the zero value
	Now  func() time.Time

	// MayBeOtherCluster means that the caller has named the endpoints. Node then counts only if its member is found there.
	MayBeOtherCluster    bool
	IsAnonymous          bool   // the caller shows no credentials
	ShowsNodeCertificate bool   // the caller logs in only with the certificate of Node
	CAFile               string // the CA that this run trusts for the certificates of the servers
	// UnreachedNext, if set, is the next step for a cluster of which no member answers.
	UnreachedNext string

	// IsDeciding means that the verdict starts or holds up an action, as in a script that waits for it. Only the checks
	// that block then run.
	IsDeciding bool
	// UpgradeTo, if set, is the minor version with which the settings and the WAL of the node are compared.
	UpgradeTo string
	// IsLive means that a person watches repeated examinations. They renew the slow evidence only now and then.
	IsLive bool

	Sources Sources

	mu      sync.Mutex
	slow    slowEvidence     // of the last examination that has read it
	process lookback.Process // at the end of the last examination
}

// Sources are the parts of the evidence that other domains read.
type Sources interface {
	// Peers returns the endpoints of the other members of the node's cluster, as far as they answer.
	Peers(ctx context.Context) []string
	// Fetch reads a page at the client port of a member to its end.
	Fetch(ctx context.Context, endpoint, path string) error
	// Data looks into the data directory of a stopped member.
	Data(ctx context.Context, n distro.Node) diagnosis.Data
	// Unfinished returns what a node command has left undone.
	Unfinished(ctx context.Context, known diagnosis.Known) []health.Problem
	// Stored returns what the files of a node say about its member.
	Stored(ctx context.Context, n distro.Node) recovery.ThisNode
	// MissingWrite returns the revision of the last write in the data of a node if the cluster at an endpoint lacks it, or 0.
	MissingWrite(ctx context.Context, n distro.Node, endpoint string) int64
	// Position reads from the files of a member how far it has followed its cluster.
	Position(ctx context.Context, n distro.Node) (diagnosis.Position, error)
	// Backups returns the default repository, without opening it.
	Backups() diagnosis.Backups
	// LocateBackups returns a function that reads a repository, and that may run beside a check.
	LocateBackups(repository string) LatestBackup
}

// Examine is health.Check with all the evidence. The report is complete even with an error, which is the verdict, or the
// error that has ended the gathering.
func (x *Examiner) Examine(ctx context.Context, doors health.Doors, endpoints []string, opts health.Options) (health.Report, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	e, err := x.gather(ctx, doors, endpoints, opts)
	if err != nil {
		return health.Report{Verdict: health.Unknown, Problems: []health.Problem{}, Facts: e.members.Facts}, err
	}
	report := health.Report{Problems: []health.Problem{}, Facts: e.members.Facts}
	report.Gaps = append(report.Gaps, e.gaps...)
	for _, c := range checks() {
		if c.role == blocks || !x.IsDeciding {
			report.Problems = append(report.Problems, c.find(e)...)
		}
	}
	e.advise(report.Problems)
	report.Conclude()
	if hasOutage(report) { // its report has to fit on a screen
		report.Problems = slices.DeleteFunc(report.Problems, lookback.IsNote)
	}
	return report, cmp.Or(report.Err(opts.Strict), e.ownOutage)
}

// hasOutage reports whether the verdict is bad, or a member that was asked is down.
func hasOutage(r health.Report) bool {
	if r.Verdict == health.Unhealthy || r.Verdict == health.Unknown {
		return true
	}
	return slices.ContainsFunc(r.Members, func(m health.Member) bool { return m.Asked() && !m.Life().Alive })
}
