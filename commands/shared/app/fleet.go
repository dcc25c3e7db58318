package app

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// ContextVariable stands for the name of the context in the arguments of a command that
// runs for several contexts.
const ContextVariable = "{context}"

// clustersAtOnce limits how many clusters are asked at the same time.
const clustersAtOnce = 8

// A Fleet is a command that can run for several contexts, and shows one table.
type Fleet struct {
	// Routine reports whether the row of a successful run has no news, so that --quiet hides it.
	// It is nil for a command whose table is the answer.
	Routine func(row []string) bool
	Header  []string
	// OwnStatus means that each row begins with a verdict, which replaces the status from the exit code.
	// Header has no title for the verdict.
	OwnStatus bool
	// Rows returns the rows of one context from the JSON of its run.
	Rows func(result []byte) ([][]string, error)
	// Problems returns what is wrong with one cluster, from the JSON and the error of its run. Both may be
	// empty. Problems is nil for a command that does not check the cluster itself.
	Problems func(result []byte, failure Problem) []Problem
	// Check refuses flags and arguments that make no sense for several contexts.
	Check    func(cmd *cobra.Command, args []string) error
	Optional []string          // columns that a narrow terminal omits
	Shared   map[string]string // see output.Result
}

// A Problem of a context is shown below the table, with its next step.
type Problem struct{ Text, Next string }

// SetFleet declares that cmd can run for several contexts.
func (a *App) SetFleet(cmd *cobra.Command, f Fleet) {
	if a.fleets == nil {
		a.fleets = map[*cobra.Command]Fleet{}
	}
	a.fleets[cmd] = f
}

// checkFleet refuses several contexts for a command that works on one cluster.
func (a *App) checkFleet(cmd *cobra.Command) error {
	if len(a.Global.Several) == 0 {
		return nil
	}
	if !a.HasFleet(cmd) || a.Rerun == nil {
		return cli.Usage(hint.With(fmt.Errorf("%s works on one context, got %d", cmd.CommandPath(), len(a.Global.Several)),
			"only health, endpoint status and snapshot age accept several contexts"))
	}
	if a.Global.PasswordFile == "-" {
		return cli.Usage(hint.With(errors.New("--password-file - works on one context"), "name a file with the password, or set password-file in each context"))
	}
	for _, flag := range []string{"endpoints", "discovery-srv"} {
		if cmd.Flags().Changed(flag) { // one cluster would get the credentials of all, and answer for all
			return cli.Usage(hint.With(fmt.Errorf("--%s selects one cluster, but the command runs for several contexts", flag), "omit --%s, or name one context", flag))
		}
	}
	return nil
}

// HasFleet reports whether cmd accepts several contexts.
func (a *App) HasFleet(cmd *cobra.Command) bool {
	_, ok := a.fleets[cmd]
	return ok
}

// contextRun is the result of a command for one context.
type contextRun struct {
	Context  string          `json:"context"`
	ExitCode int             `json:"exitCode"`
	Error    string          `json:"error,omitempty"`
	Hint     string          `json:"hint,omitempty"`
	Result   json.RawMessage `json:"result,omitempty"`
}

// runFleet runs the command for each context at the same time and prints the results
// side by side. The exit code is the worst one.
func (a *App) runFleet(ctx context.Context, cmd *cobra.Command, args []string) error {
	fleet := a.fleets[cmd]
	if fleet.Check != nil {
		if err := fleet.Check(cmd, args); err != nil {
			return cli.Usage(err)
		}
	}
	if a.Format == output.Fields || a.Format == output.Protobuf {
		return cli.Usagef("invalid output format %q for several contexts: want simple, table, wide, json or yaml", a.Format)
	}
	runs := make([]contextRun, len(a.Global.Several))
	answered := a.Waiting(2*longWait, "all clusters to answer") // health takes a second for its sample
	var g errgroup.Group
	g.SetLimit(clustersAtOnce)
	for i, name := range a.Global.Several {
		g.Go(func() error {
			runs[i] = a.runContext(ctx, name)
			return nil
		})
	}
	_ = g.Wait() // errors are in the results
	answered()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	table, err := fleet.table(runs)
	if err != nil {
		return err
	}
	err = a.Print(output.Result{
		JSON: struct {
			Contexts []contextRun `json:"contexts"`
			OK       bool         `json:"ok"` // true exactly if the exit code is 0
		}{runs, worst(runs) == ExitOK},
		Table:    func() ([]string, [][]string) { return append([]string{"context", "status"}, fleet.Header...), table },
		Routine:  fleet.Routine != nil && worst(runs) == ExitOK && !slices.ContainsFunc(table, func(row []string) bool { return !fleet.Routine(fleet.own(row)) }),
		Optional: fleet.Optional,
		Shared:   fleet.Shared,
		After:    func(w io.Writer) { a.printProblems(w, fleet, runs) },
	})
	if code := worst(runs); err == nil && code != ExitOK {
		return &cli.ChildExit{Code: code}
	}
	return err
}

// runContext runs this command line for one context and returns what it prints.
func (a *App) runContext(ctx context.Context, name string) contextRun {
	var out, errs bytes.Buffer
	env := cli.Unattended(a.Env, &out, &errs)
	line := make([]string, 0, len(a.Line)+3)
	for _, arg := range a.Line {
		line = append(line, strings.ReplaceAll(arg, ContextVariable, name))
	}
	end := slices.Index(line, "--")
	if end < 0 {
		end = len(line)
	}
	line = slices.Insert(line, end, "--context="+settings.NoContexts, "--context="+name, "--all-contexts=false", "--no-headers=false", "--write-out=json") // the last value of a flag counts
	run := contextRun{Context: name, ExitCode: a.Rerun(ctx, env, line)}
	if result := bytes.TrimSpace(out.Bytes()); json.Valid(result) {
		run.Result = result
	}
	for message := range strings.Lines(errs.String()) {
		var f failure
		if json.Unmarshal([]byte(message), &f) == nil && f.Error != "" {
			run.Error, run.Hint = f.Error, f.Hint
			continue
		}
		if hint.IsCommand(message) {
			_, _ = io.WriteString(a.Err, message)
		} else {
			a.printMessage("", name+": "+strings.TrimSpace(strings.TrimPrefix(message, a.Name+": ")))
		}
	}
	return run
}

// InContext returns an App for another context of the same configuration file, and fills the flags of
// the command in fs. Other typed flags and the password in the variables do not apply to it, because they
// belong to this cluster. It never reads from the terminal.
func (a *App) InContext(name string, fs *pflag.FlagSet) (*App, error) {
	other := New(a.Name, a.Dialect, cli.Unattended(a.Env, a.Out, a.Err))
	other.ShareDiscovery(a)
	other.Global.Bind(fs, a.Dialect)
	other.Global.SecondCluster = true
	line := []string{"--context=" + name}
	if a.Global.ConfigFile != "" {
		line = append(line, "--config="+a.Global.ConfigFile)
	}
	if err := fs.Parse(line); err != nil {
		return nil, err
	}
	if err := other.Global.Fill(fs, other.Env); err != nil {
		return nil, err
	}
	return other, checkValues(fs)
}

// table returns the rows of all contexts. A context without a result has one row.
func (f Fleet) table(runs []contextRun) (rows [][]string, err error) {
	for _, run := range runs {
		status := "failed"
		switch run.ExitCode {
		case ExitOK:
			status = "ok"
		case ExitVerdict:
			status = "bad"
		case ExitCannotTell:
			status = "unknown"
		}
		cells := [][]string{slices.Repeat([]string{"-"}, len(f.Header))}
		if run.Result != nil {
			cells, err = f.Rows(run.Result)
			if err != nil {
				return nil, fmt.Errorf("context %s: %w", run.Context, err)
			}
		}
		for _, row := range cells {
			if f.OwnStatus && run.Result != nil {
				status, row = row[0], row[1:]
			}
			rows = append(rows, append([]string{run.Context, status}, row...))
		}
	}
	return rows, nil
}

// own returns those cells of a table row that Rows has supplied.
func (f Fleet) own(row []string) []string {
	if f.OwnStatus {
		return row[1:]
	}
	return row[2:]
}

// printProblems writes a paragraph for each context with problems.
func (a *App) printProblems(w io.Writer, fleet Fleet, runs []contextRun) {
	for _, run := range runs {
		problems := []Problem{{run.Error, run.Hint}}
		if fleet.Problems != nil {
			problems = fleet.Problems(run.Result, problems[0])
		}
		printed, hasCommand, label := false, false, ""
		for _, p := range problems {
			if p.Text == "" {
				continue
			}
			if !printed {
				fmt.Fprintln(w)
			}
			output.Lead(w, 4, output.Strong, run.Context+":", " "+p.Text)
			label = "  next: "
			if p.Next != "" {
				output.Advice(w, label, p.Next)
				label = "  "
			}
			printed = true
			hasCommand = hasCommand || hasOwnCommand(p.Next)
		}
		if printed && !hasCommand && fleet.Problems != nil {
			output.Advice(w, label, "check this cluster:"+a.commandFor(run.Context, "etcdkit", "health"))
		}
	}
}

// commandFor returns a command for a context of the same configuration file, as a next step.
func (a *App) commandFor(name string, words ...string) string {
	words = append(words, "--context", name)
	if a.Global.ConfigFile != "" {
		words = append(words, "--config", a.Global.ConfigFile)
	}
	return hint.Command(words...)
}

// worst returns the exit code of the whole run.
func worst(runs []contextRun) int {
	for _, code := range []int{ExitVerdict, ExitCannotTell, ExitFailed, ExitGuard, ExitUsage} {
		if slices.ContainsFunc(runs, func(r contextRun) bool { return r.ExitCode == code }) {
			return code
		}
	}
	return ExitOK
}

// CheckFleet refuses flags that make no sense for several contexts: a live view, and one
// metrics file that all runs would overwrite.
func CheckFleet(cmd *cobra.Command, _ []string) error {
	if f := cmd.Flags().Lookup("watch"); f != nil && f.Changed {
		return errors.New("--watch works on one context")
	}
	if f := cmd.Flags().Lookup("metrics-file"); f != nil && f.Changed && !strings.Contains(f.Value.String(), ContextVariable) {
		return hint.With(errors.New("--metrics-file names one file for all contexts"), "add %s to the name of the file", ContextVariable)
	}
	return nil
}
