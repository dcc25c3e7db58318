package cluster

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/diagnosis"
	"github.com/etcdkit/etcdkit/internal/diagnosis/lookback"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// judgesOnlyPresent reports whether the caller decides about a next step, which must not be held up by trouble that is over.
func (o healthOptions) judgesOnlyPresent() bool { return o.wait > 0 || o.upgrade.to != "" }

// nodeEvidence is what lookBack needs from the beginning of a check.
type nodeEvidence struct {
	process lookback.Process
	recent  func() lookback.Recent // nil if the messages of this node's etcd do not count
	backups *comparison
}

// beginLookBack reads the process of this node's etcd, and starts to read its messages and its backups, until ctx ends.
func beginLookBack(ctx context.Context, a *app.App, doors health.Doors, endpoint string, opts healthOptions) nodeEvidence {
	root, node := a.Machine, a.Global.Found
	evidence := nodeEvidence{process: lookback.ReadProcess(root, node), backups: beginComparison(ctx, a, doors, endpoint, opts)}
	if node.LocalURL != "" && !opts.judgesOnlyPresent() {
		evidence.recent = lookback.StartRecent(ctx, root, node, a.Now())
	}
	return evidence
}

// lookBack adds the findings of the backups and of package lookback to a report, and returns the new verdict.
func lookBack(ctx context.Context, a *app.App, report *health.Report, opts healthOptions, before nodeEvidence, verdict error) error {
	known, own := knownOf(a, *report, opts)
	// A loss comes after the problems of the check, because those may lead to members that still have the data.
	found := before.backups.problems(ctx, report, known, own)
	var after lookback.Process
	if own != "" {
		after = lookback.ReadProcess(a.Machine, known.Node)
		found = append(found, lookback.Limits(own, before.process, after)...)
	}
	if !opts.judgesOnlyPresent() {
		if known.State == diagnosis.Answers && before.recent != nil { // otherwise askNode has explained its silence
			found = append(found, recentTrouble(a, report, before.recent(), own)...)
		}
		found = slices.Concat(found, lookback.Throttled(own, after), lookback.Counters(*report))
	}
	if own != "" {
		found = append(found, lookback.NoFsync(own, known.Node.EtcdFlags)...)
	}
	if isAnonymous(a) {
		found = append(found, lookback.OpenAccess(*report, own, known.Node.EtcdFlags)...)
	}
	if hasOutage(*report) { // its report has to fit on a screen
		found = slices.DeleteFunc(found, lookback.IsNote)
	}
	report.Problems = append(report.Problems, found...)
	health.SortProblems(report.Problems)
	warns := slices.ContainsFunc(found, func(p health.Problem) bool { return p.Severity == health.Warning })
	if !warns || report.Verdict != health.Healthy {
		return verdict
	}
	report.Verdict = health.Degraded
	return cmp.Or(report.Err(opts.Strict), verdict)
}

// recentTrouble returns what the messages of this node's etcd show. If they cannot be read, it adds a gap to the report.
func recentTrouble(a *app.App, report *health.Report, recent lookback.Recent, own string) []health.Problem {
	if recent.Unread != "" {
		report.Gaps = append(report.Gaps, health.Gap{Member: own, Check: health.KindHistory, Reason: recent.Unread})
	}
	return recent.Problems(own, a.Now())
}

// isAnonymous reports whether the check has shown no credentials.
func isAnonymous(a *app.App) bool {
	conn, _ := a.Connection() // the check has used it
	return conn.Auth == etcd.Auth{} && conn.TLS.Cert == ""
}

// hasOutage reports whether the verdict is bad, or a member that was asked is down.
func hasOutage(r health.Report) bool {
	if r.Verdict == health.Unhealthy || r.Verdict == health.Unknown {
		return true
	}
	return slices.ContainsFunc(r.Members, func(m health.Member) bool { return m.Asked() && !m.Life().Alive })
}
