package cluster

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/internal/damage"
	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/upgrade"
	"github.com/etcdkit/etcdkit/internal/diagnosis"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/node"
	"github.com/etcdkit/etcdkit/internal/problem"
	"github.com/etcdkit/etcdkit/internal/store"
)

// askNode adds to a report what the files of this node say, and returns the new verdict.
func askNode(ctx context.Context, a *app.App, report *health.Report, opts healthOptions, verdict error) error {
	known, own := knownOf(a, *report, opts)
	examinesData := known.State == diagnosis.Silent && opts.watch == 0 // it takes too long to repeat
	if examinesData {
		known.Data = damage.Examine(ctx, a, known.Node)
		known.Backups = backupsOf(a)
	}
	facts := diagnosis.Gather(ctx, a.Machine, known)
	result := diagnosis.Judge(facts)
	machine := machineOf(a, known.Node)
	result.Findings = append(result.Findings, machine.Findings(ctx, known)...)
	if examinesData && !result.HasCause {
		machine.AddPeersView(ctx, &result)
	}
	if opts.upgrade.to != "" && len(report.Members) > 0 {
		result.Findings = append(result.Findings, diagnosis.JudgeUpgrade(known.Node, opts.upgrade.to)...)
		noteUnseenFlags(report, known.Node, own)
		result.Findings = append(result.Findings, judgeWALs(ctx, report, known, opts.upgrade.to)...)
	}
	answers := slices.ContainsFunc(report.Members, func(m health.Member) bool { return m.Reachable })
	for i := range report.Problems {
		p := &report.Problems[i]
		hasShownCerts := func(m health.Member) bool { return m.Label() == p.Member && len(m.Certs) > 0 }
		isAboutCerts := p.Check == health.KindCerts || (!answers && slices.ContainsFunc(report.Members, hasShownCerts))
		switch {
		case isAboutCerts && result.RenewCA != nil:
			*p = report.DeferRestart(p.WithSteps(result.RenewCA...))
		case p.Code == problem.CertificateExpires: // the files of the node make the steps precise
			*p = p.WithSteps(facts.RenewalFor(p.Member)...)
			if p.Severity == health.Warning {
				*p = report.DeferRestart(*p)
			}
		case p.Check == health.KindReach && !answers && a.DefaultEndpoint() != "" && a.Global.ReachNext() != "": // discovery may have failed
			*p = p.WithSteps(hint.Prose(a.Global.ReachNext())...)
		}
	}
	explainSilence(report, own, result)
	addFindings(report, own, result.Findings, answers)
	if !answers || len(result.Findings) == 0 {
		return verdict
	}
	return cmp.Or(report.Err(opts.Strict), verdict)
}

// backupsOf returns the default repository, without opening it.
func backupsOf(a *app.App) diagnosis.Backups {
	repo, err := a.Global.DefaultRepository(a.Env)
	if err != nil {
		return diagnosis.Backups{}
	}
	backups := diagnosis.Backups{Repository: repo.Location, Latest: store.WithSlash(repo.Location) + "latest"}
	keys := a.Global.File.Repositories[strings.TrimPrefix(repo.Location, "@")].Settings["identity"].Values
	if len(keys) != 1 || !filepath.IsAbs(keys[0]) { // the restore says which key it needs
		return backups
	}
	if _, err := os.Stat(keys[0]); errors.Is(err, os.ErrNotExist) {
		backups.MissingKey = keys[0]
	}
	return backups
}

// machineOf returns this machine as the node commands see it.
func machineOf(a *app.App, found distro.Node) *node.Machine {
	client := etcd.Config{DialTimeout: a.Global.Conn.DialTimeout, TLS: found.TLS, Log: a.Logger()}
	client.TLS.InsecureTransport = true // unless the endpoint or a certificate asks for TLS
	return &node.Machine{Root: a.Machine, Node: found, Client: client, Timeout: a.Global.CommandTimeout}
}

// knownOf returns what a report says about this node, and the label of its member.
func knownOf(a *app.App, report health.Report, opts healthOptions) (known diagnosis.Known, own string) {
	node := a.Global.Found
	conn, _ := a.Connection() // the check has used it
	known = diagnosis.Known{Now: a.Now(), CertExpiry: opts.Limits.CertExpiry, CAFile: conn.TLS.CACert, HasPeers: len(report.Members) > 1}
	known.HasQuorum = health.ReadsServed(report.Facts)
	for _, m := range report.Members {
		for _, c := range m.Certs {
			known.Presented = append(known.Presented, diagnosis.Certificate{Subject: c.Subject, Issuer: c.Issuer, NotAfter: c.NotAfter})
		}
		isOwn := health.WithoutScheme(m.Endpoint) == health.WithoutScheme(node.LocalURL) || health.SharesURL(m.PeerURLs, node.PeerURLs)
		if node.LocalURL == "" || !isOwn || !m.Asked() || known.State == diagnosis.Answers {
			continue
		}
		own, known.State = m.Label(), diagnosis.Silent
		known.Member = m
		if m.Reachable {
			known.State = diagnosis.Answers
		}
		if m.Status != nil {
			known.InUseBytes = m.Status.InUseBytes
		}
	}
	if own != "" || !a.Global.Typed("endpoints") { // otherwise it may be another cluster
		known.Node = node
	}
	return known, own
}

// explainSilence adds the cause to the problem that the member of this node does not answer.
func explainSilence(report *health.Report, own string, result diagnosis.Result) {
	if result.Why == "" {
		return
	}
	i := slices.IndexFunc(report.Problems, func(p health.Problem) bool { return p.Check == health.KindReach && p.Member == own })
	if i < 0 {
		i, report.Problems = len(report.Problems), append(report.Problems, health.Problem{Severity: health.Warning, Member: own, Check: health.KindReach, Code: problem.NoAnswer})
	}
	p := &report.Problems[i]
	p.Evidence = strings.TrimPrefix(p.Evidence+"; "+result.Why, "; ")
	*p = p.WithSteps(result.Next...)
}

// addFindings puts the findings before the problems of the same severity, which they may cause. If no member
// answers, the verdict stays unknown.
func addFindings(report *health.Report, own string, findings []health.Problem, answers bool) {
	for i, p := range findings {
		p.Member = own
		if p.Check == health.KindCerts && p.Severity == health.Warning {
			p = report.DeferRestart(p)
		}
		report.Problems = slices.Insert(report.Problems, i, p)
		switch {
		case p.Severity == health.Critical && answers:
			report.Verdict = health.Unhealthy
		case p.Severity == health.Warning && report.Verdict == health.Healthy:
			report.Verdict = health.Degraded
		}
	}
	health.SortProblems(report.Problems)
}

func noteUnseenFlags(report *health.Report, node distro.Node, own string) {
	for _, m := range report.Members {
		if m.Listed && (m.Label() != own || node.EtcdFlags == nil) {
			report.Gaps = append(report.Gaps, health.Gap{
				Member: m.Label(), Check: upgrade.Kind, Reason: "etcd's flags cannot be seen from here: run this check on each node, as root and without --endpoints",
			})
		}
	}
}

// judgeWALs returns the problems in the WAL of this node's member, and notes in the report whose WAL was not checked.
func judgeWALs(ctx context.Context, report *health.Report, known diagnosis.Known, to string) (found []health.Problem) {
	for _, m := range report.Listed() {
		if !diagnosis.MayHaveOldRequests(m, to) {
			continue
		}
		why := "run this check on each node, as root and without --endpoints"
		if m.ID == known.Member.ID {
			var err error
			found, err = diagnosis.JudgeWAL(ctx, known.Node, m.ID)
			if err == nil {
				continue
			}
			why = err.Error()
		}
		report.Gaps = append(report.Gaps, health.Gap{
			Member: m.Label(), Check: upgrade.Kind, Reason: "the WAL was not checked for requests of etcd 3.5, on which 3.7 crashes: " + why,
		})
	}
	return found
}
