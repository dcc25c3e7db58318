package slowlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/logfiles"
	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/slowlog"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// logs reads the logs of the members into one analysis.
type logs struct {
	app        *app.App
	since      time.Time
	analysis   *slowlog.Analysis
	sources    []source
	histograms []slowlog.Histogram
	problems   []thisnode.LogProblem
	examine    string // the command that explains them
}

// analyze reads the files, or else the log of this node.
func analyze(ctx context.Context, a *app.App, files []string, since time.Time) (findings, error) {
	a.SaveMemory()
	l := logs{app: a, since: since, analysis: slowlog.NewAnalysis()}
	var err error
	if len(files) > 0 {
		err = l.readFiles(ctx, files)
	} else {
		err = l.readDefault(ctx)
	}
	if ctx.Err() != nil {
		return findings{}, context.Cause(ctx)
	}
	if err != nil {
		return findings{}, err
	}
	report, hasEvents := l.analysis.Report()
	if !hasEvents {
		return findings{}, cli.CannotTell(hint.With(fmt.Errorf("found no message of etcd since %s", output.Time(l.since)), "pass an earlier --since"))
	}
	return findings{Sources: l.sources, Report: report, Histograms: append([]slowlog.Histogram{}, l.histograms...), Fault: l.fault()}, nil
}

// readDefault reads the log of this node, or standard input. On a node, it does not read a pipe: ssh gives every
// command one, which never ends.
func (l *logs) readDefault(ctx context.Context) error {
	input := inputMode(l.app.In)
	if input.IsRegular() {
		return l.readFiles(ctx, []string{logfiles.StandardInput})
	}
	isPipe := input&fs.ModeNamedPipe != 0
	err := l.readNode(ctx)
	switch {
	case errors.Is(err, etcdlog.ErrNoLog) && isPipe:
		l.app.Note("this machine has no messages of etcd; reading standard input")
		return l.readFiles(ctx, []string{logfiles.StandardInput})
	case errors.Is(err, etcdlog.ErrNoLog):
		return cli.CannotTell(hint.With(err, "run the command on a node of the cluster, or pass the messages of its members:%s", hint.Command("etcdkit", "slowlog", "FILE")))
	case isPipe:
		l.app.Note("standard input was not read; to read it, pass - as the FILE")
	}
	return err
}

func inputMode(in io.Reader) fs.FileMode {
	if file, ok := in.(interface{ Stat() (fs.FileInfo, error) }); ok {
		if info, err := file.Stat(); err == nil {
			return info.Mode()
		}
	}
	return fs.ModeIrregular
}

// findNode returns the etcd of this machine, whichever cluster the settings select. It can return a node of which
// little is known, because the files of a pod are found without it.
func (l *logs) findNode() (distro.Node, error) {
	global := l.app.Global
	if global.Typed("endpoints") || global.Typed("context") {
		l.app.Note("slowlog reads the messages on this machine; --endpoints and --context only select the cluster for --report")
	}
	if global.Discover == "none" {
		return distro.Node{}, etcdlog.ErrNoLog
	}
	node, err := distro.Find(l.app.Machine, global.Discover)
	if err != nil && global.Discover != distro.Auto {
		return node, cli.Usage(err)
	}
	return node, nil
}

func (l *logs) readNode(ctx context.Context) error {
	node, err := l.findNode()
	if err != nil {
		return err
	}
	since := l.since
	if since.IsZero() {
		since = l.app.Now().Add(-24 * time.Hour)
	}
	var tracker thisnode.LogTracker
	label := cmp.Or(node.MemberName, "this node")
	reader := etcdlog.Reader{Since: since, Visit: l.analysis.Member(label), VisitLine: tracker.Add}
	place, err := reader.ReadNode(ctx, l.app.Machine, node)
	switch {
	case errors.Is(err, etcdlog.ErrNoLog):
		return err
	case errors.Is(err, fs.ErrPermission):
		return hint.With(fmt.Errorf("read %s: %w", place, err), "run etcdkit as root")
	case err != nil:
		return fmt.Errorf("read %s: %w", place, err)
	case reader.Lines.Understood == 0:
		err = fmt.Errorf("found no message of etcd in %s since %s", place, output.Time(since))
		return cli.CannotTell(hint.With(err, "pass an earlier --since, and run etcdkit as root"))
	}
	l.histograms, err = readHistograms(ctx, node)
	if err != nil && ctx.Err() == nil {
		l.app.Note("the metrics of this member were not read: %v", err)
	}
	l.since, l.examine = since, "etcdkit health"
	l.problems = slices.DeleteFunc(tracker.Problems(node.MemberName, label), func(p thisnode.LogProblem) bool { return !p.Lasts })
	l.sources = append(l.sources, sourceOf(place, reader.Lines))
	return nil
}

func (l *logs) readFiles(ctx context.Context, paths []string) error {
	found, err := logfiles.Find(ctx, l.app, paths, false)
	if err != nil {
		return err
	}
	for _, log := range found {
		reader := etcdlog.Reader{Since: l.since, Visit: l.analysis.Member(log.Label)}
		problems, err := log.Read(ctx, l.app, &reader, false)
		if errors.Is(err, logfiles.ErrSeveralMembers) {
			l.app.Warn("%v, which count as one; %s", err, hint.Of(err))
		} else if err != nil {
			return err
		}
		l.problems = append(l.problems, problems...)
		l.sources = append(l.sources, sourceOf(log.Label, reader.Lines))
	}
	l.examine = hint.ShellLine(append([]string{"etcdkit", "health", "--logs"}, paths...)...)
	return l.checkUnderstood()
}

// checkUnderstood fails if no file has a message of etcd, and warns of single files without one.
func (l *logs) checkUnderstood() error {
	if slices.ContainsFunc(l.sources, func(s source) bool { return s.Understood > 0 }) {
		for _, s := range l.sources {
			if s.Understood == 0 {
				l.app.Warn("%s has no message of etcd", s.Name)
			}
		}
		return nil
	}
	err := logfiles.NotUnderstood(totalLines(l.sources).Unknown, sourceNames(l.sources))
	if fault := l.fault(); fault != nil { // a wrong flag ends etcd before its first message
		return hint.Replace(err, "%s; for the cause, run:\n%s", fault.Evidence, hint.Indent+fault.Command)
	}
	return err
}

// fault returns the worst problem that is not about speed, or nil. A stop and a peer that is down are everyday events.
func (l *logs) fault() *fault {
	thisnode.SortLogProblems(l.problems)
	for _, p := range l.problems {
		what := map[problem.Code]string{
			problem.LogFailure: "a fatal error", problem.LogNoQuorum: "a member without a leader", problem.LogOtherCluster: "another cluster",
		}[p.Code]
		if what != "" && (p.Lasts || p.Code != problem.LogNoQuorum) { // an election that has ended is a slow period
			return &fault{p.Code, "the log of " + p.Member + " shows " + what, l.examine}
		}
	}
	return nil
}
