package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/internal/damage"
	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/rescue"
)

// explainDamage looks into the data directory of this node if its etcd does not answer. If the directory is damaged,
// that is the cause, and starting etcd again would only destroy evidence.
func explainDamage(ctx context.Context, a *app.App, report *health.Report) {
	node := a.Global.Found
	at := slices.IndexFunc(report.Members, func(m health.Member) bool {
		isOwn := health.WithoutScheme(m.Endpoint) == health.WithoutScheme(node.LocalURL) || health.SharesURL(m.PeerURLs, node.PeerURLs)
		return !m.Reachable && isOwn
	})
	if at < 0 || node.DataDir == "" || damage.InUse(node.DataDir) {
		return
	}
	source := rescue.Source{Path: node.DataDir}
	defer a.Waiting(0, "the check of %s", node.DataDir)()
	found, err := rescue.Diagnose(ctx, source)
	if err != nil || len(found) == 0 || damage.InUse(node.DataDir) {
		return
	}
	evidence, next := fmt.Sprintf("its data directory is damaged: %s: %s", found[0].Path, found[0].What), damage.Advice(ctx, a, source)
	label := report.Members[at].Label()
	i := slices.IndexFunc(report.Problems, func(p health.Problem) bool { return p.Check == health.KindReach && p.Member == label })
	if i < 0 {
		report.Problems = append(report.Problems, health.Problem{Severity: health.Warning, Member: label, Check: health.KindReach, Evidence: evidence, Next: next})
		return
	}
	report.Problems[i].Evidence, report.Problems[i].Next = report.Problems[i].Evidence+"; "+evidence, next
}
