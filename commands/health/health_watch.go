package health

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/clipperhouse/displaywidth"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	topcmd "github.com/etcdkit/etcdkit/commands/top"
	"github.com/etcdkit/etcdkit/commands/top/screen"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// healthWatch repeats a check until the user ends it. The signal sets the exit code, not the last
// verdict.
type healthWatch struct {
	a         *app.App
	every     time.Duration
	bandwidth topcmd.Bandwidth
	check     func(ctx context.Context) (verdict.Report, error)
}

// runHealthOrTop opens top for --watch on a terminal, unless top would ignore one of the settings.
func runHealthOrTop(ctx context.Context, a *app.App, cmd *cobra.Command, opts healthOptions) error {
	fits := opts.watch >= topcmd.MinInterval && a.OutTTY && a.Format == output.Simple && !a.Wide()
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		fits = fits && (f.Value.String() == f.DefValue || slices.Contains([]string{"watch", "bandwidth", "metrics-urls", "quota-backend-bytes"}, f.Name))
	})
	if fits {
		err := topcmd.ShowTop(ctx, a, topcmd.Options{Interval: opts.watch, ReadOnly: true, Bandwidth: opts.bandwidth, MetricsURLs: opts.metricsURLs, Quota: opts.Quota})
		if !errors.Is(err, topcmd.ErrNoScreen) {
			return err
		}
	}
	opts.planSample(cmd.Flags().Changed)
	return runHealth(ctx, a, opts)
}

// watchHealth repeats the check. As in top, a member that hangs does not delay the report on the others.
func watchHealth(ctx context.Context, a *app.App, access ask.Access, endpoints []string, opts healthOptions) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	opts.Shown = "health"
	supervised := live.Supervised(ctx, access, live.Patience(opts.Timeout), opts.Timeout)
	var known []cluster.Member
	return healthWatch{a, opts.watch, opts.bandwidth, func(ctx context.Context) (verdict.Report, error) {
		report, err := checkHealth(ctx, a, supervised(known), endpoints, opts)
		known, opts.Previous = report.Members, membersOf(report)
		return report, err
	}}.run(ctx)
}

// run shows the last report on a page of the terminal. In a pipe, it prints one line at each
// change, or every report as a document for programs.
func (h healthWatch) run(ctx context.Context) error {
	h.a.Endless()
	forPeople := h.a.Format == output.Simple || h.a.Format == output.Table
	switch {
	case !forPeople:
		return h.repeat(ctx, func(r verdict.Report, ok bool) error {
			return h.a.Print(healthResult(r, h.a.Global.ReachedContext(), ok))
		})
	case h.a.OutTTY:
		release := topcmd.HoldMessages(h.a)
		defer release()
		terminal, err := h.a.OpenFullScreen()
		if err == nil {
			defer terminal.Close()
			return h.onScreen(ctx, terminal)
		}
	}
	last := ""
	return h.repeat(ctx, func(r verdict.Report, _ bool) error {
		state := stateOf(r)
		if state == last {
			return nil
		}
		last = state
		return h.a.Print(output.Result{Simple: func(w io.Writer) { output.Text(w, 2, changeLine(r)) }})
	})
}

// repeat checks until ctx ends or show fails.
func (h healthWatch) repeat(ctx context.Context, show func(r verdict.Report, ok bool) error) error {
	for {
		report, err := h.check(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil && !isVerdict(err) {
			return app.Judged(err)
		}
		if err := show(report, err == nil); err != nil {
			return err
		}
		if err := sleep.For(ctx, h.every); err != nil {
			return err
		}
	}
}

func (h healthWatch) onScreen(ctx context.Context, terminal screen.Terminal) error {
	key, err := screen.ShowPages(ctx, terminal, int(h.bandwidth), func(ctx context.Context, show func(screen.Page)) error {
		show(func(int, int) []string { return []string{"Waiting for the first check.   q quit"} })
		return h.repeat(ctx, func(r verdict.Report, _ bool) error {
			show(func(columns, rows int) []string { return h.page(r, columns, rows) })
			return nil
		})
	})
	if key == "ctrl+c" { // the terminal does not send the signal
		return &cli.SignalError{Signal: syscall.SIGINT}
	}
	return err
}

// page returns the time and the report. If the terminal is too small, the end of the findings is
// missing, but never the verdict.
func (h healthWatch) page(r verdict.Report, columns, rows int) []string {
	var text strings.Builder
	screen := output.Screen(&text, columns)
	if h.a.Wide() {
		screen = output.AllColumns(screen)
	}
	if h.a.Color() {
		screen = output.Colored(screen)
	}
	_ = h.a.Format.Print(screen, healthView(r, h.a.Global.ReachedContext()).ForPeople())
	var lines []string
	for line := range strings.Lines(text.String()) {
		lines = append(lines, continued(strings.TrimSuffix(line, "\n"), columns)...)
	}
	head := []string{output.Abridge(fmt.Sprintf("%s, every %s   q quit", output.Time(r.Time), output.Duration(h.every)), columns), ""}
	verdictAt := len(lines)
	for verdictAt > 0 && lines[verdictAt-1] != "" {
		verdictAt--
	}
	if room := rows - len(head) - 1 - (len(lines) - verdictAt); room < verdictAt {
		lines = slices.Concat(lines[:max(room, 0)], []string{"..."}, lines[verdictAt:])
	}
	return append(head, lines...)
}

// continued breaks a command that is wider than the screen, so that a shell still reads it as one.
func continued(line string, columns int) []string {
	plain := regexp.MustCompile(`\x1b\[\d+m`).ReplaceAllString(line, "")
	if displaywidth.String(plain) <= columns {
		return []string{line}
	}
	return output.SplitWords(plain, columns)
}

// stateOf returns what must change before a pipe gets another line. Measurements change all the time.
func stateOf(r verdict.Report) string {
	parts := []string{string(r.Verdict), healthSummary(r)}
	for _, p := range r.Problems {
		if p.Severity != problem.Info {
			parts = append(parts, fmt.Sprint(p.Severity, p.Member, p.Group))
		}
	}
	return strings.Join(parts, "\n")
}

// changeLine describes the whole state in one line.
func changeLine(r verdict.Report) string {
	parts := []string{healthSummary(r)}
	for _, f := range problem.Findings(r.Problems) {
		for _, e := range f.Lines {
			if f.Severity != problem.Info {
				parts = append(parts, e.String())
			}
		}
	}
	for _, g := range problem.JoinGaps(r.Gaps) {
		if g.Required && r.Verdict == verdict.Unknown {
			parts = append(parts, fmt.Sprintf("cannot check %s: %s", g.Group, g.Reason))
		}
	}
	return fmt.Sprintf("%s %s: %s", output.Time(r.Time), strings.ToUpper(string(r.Verdict)), strings.Join(parts, "; "))
}
