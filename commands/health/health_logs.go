package health

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/logfiles"
	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/examine"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/slowlog"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// logPaths accepts the further paths of --logs, which a shell passes as arguments.
func logPaths(cmd *cobra.Command, args []string) error {
	if !cmd.Flags().Changed("logs") {
		return watchInterval(cmd, args)
	}
	var others []string
	cmd.Flags().Visit(func(f *pflag.Flag) {
		selectsCluster := slices.Contains([]string{"endpoints", "context", "all-contexts", "discover"}, f.Name)
		if f.Name != "logs" && (selectsCluster || cmd.LocalNonPersistentFlags().Lookup(f.Name) != nil) {
			others = append(others, "--"+f.Name)
		}
	})
	if others != nil {
		return fmt.Errorf("--logs reads only files, so it cannot be used with %s", strings.Join(others, ", "))
	}
	return nil
}

// runHealthOfLogs examines logs. It must not connect, or look at this machine: the logs come from elsewhere.
func runHealthOfLogs(ctx context.Context, a *app.App, paths []string) error {
	logs, err := logfiles.Find(ctx, a, paths, true)
	if err != nil {
		return err
	}
	report := examine.LogReport{Problems: []thisnode.LogProblem{}}
	analysis := slowlog.NewAnalysis()
	var unread []string
	var unknownLines int64
	for _, log := range logs {
		reader := etcdlog.Reader{Visit: analysis.Member(log.Label), HasTextEvents: true}
		problems, err := log.Read(ctx, a, &reader, true)
		if err != nil {
			return err
		}
		understood, unknown := reader.Lines.Understood+reader.Lines.Text, reader.Lines.Unknown-reader.Lines.Text
		if understood == 0 && problems == nil {
			unread, unknownLines = append(unread, log.Label), unknownLines+unknown
		}
		report.Problems = append(report.Problems, problems...)
		report.Logs = append(report.Logs, examine.Log{Name: log.Label, Files: log.Files, Understood: understood, Unknown: unknown})
	}
	if len(unread) == len(logs) {
		return hint.Replace(logfiles.NotUnderstood(unknownLines, strings.Join(unread, ", ")),
			"the text has no known error of another program either; on a node of the cluster, run:%s", hint.Command("etcdkit", "health"))
	}
	for _, label := range unread {
		a.Warn("%s has no message of etcd", label)
	}
	speed, _ := analysis.Report() // without events, it has no periods
	report.Problems = thisnode.JoinLogs(report.Problems, speed)
	result := report.Conclude()
	return errors.Join(a.Print(logsView(report)), app.Judged(result))
}

func logsView(r examine.LogReport) output.Result {
	return output.Result{JSON: logsResult{LogReport: r}, Simple: func(w io.Writer) {
		var labels []string
		var understood, unknown int64
		for _, log := range r.Logs {
			labels, understood, unknown = append(labels, log.Name), understood+log.Understood, unknown+log.Unknown
		}
		read := output.Count(int(understood), "message") + " of etcd"
		if understood == 0 { // a crash or a wrong flag has no message
			read = output.Count(int(unknown), "line")
		}
		output.Text(w, 0, fmt.Sprintf("Read %s from %s.", read, output.Printable(strings.Join(labels, ", "))))
		var problems []problem.Problem
		for _, p := range r.Problems {
			problems = append(problems, p.Problem)
		}
		writeProblems(w, problems)
		fmt.Fprintln(w)
		if r.Verdict != verdict.Unknown {
			output.Text(w, 0, strings.ToUpper(string(r.Verdict))+" at the end of the logs; the cluster itself was not checked")
			return
		}
		output.Text(w, 0, "UNKNOWN: "+r.Doubt()+"; to check the cluster itself, run health on a node, and for slow periods, slowlog")
	}}
}

// logsResult is the JSON of health --logs.
type logsResult struct {
	examine.LogReport
	OK bool `json:"ok"` // always false, because the exit code is never 0
}
