package top

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	configcmd "github.com/etcdkit/etcdkit/commands/config"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/commands/shared/healthcheck"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/snapshot"
	"github.com/etcdkit/etcdkit/commands/top/screen"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/examine/lookback"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/browse"
)

const topHelp = `Shows a cluster live: its verdict, the growth of the database, the lag and disk
latency of each member, and problems with their next steps. Other panels list
requests, writers, leases, watchers, slow operations, and the stored objects.
Press ? for the keys, c to switch to another context, and a for the commands
that fit the selected row, such as a backup or a defragmentation. They run
inside the view, which asks before each one that changes something.

The view needs only a connection to etcd, and works over slow links. Without a
terminal, -o json prints one line per interval.

Exit codes: 0 ended by the user or by --count; 1 failed; 2 wrong usage.`

// MinInterval limits the load that the view puts on a cluster.
const MinInterval = 500 * time.Millisecond

// Options are the settings of top.
type Options struct {
	Interval    time.Duration
	count       int
	Bandwidth   Bandwidth
	ReadOnly    bool
	MetricsURLs []string
	Quota       int64
	prefixes    []string
}

// NewCmd returns the command "top".
func NewCmd(a *app.App) *cobra.Command {
	var opts Options
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing(),
		Use:         "top",
		Short:       "Watch a cluster live: members, problems and writers",
		Long:        topHelp,
		Example:     "  etcdkit top\n  etcdkit top --interval 10s\n  etcdkit top -o json --count 1",
		Args:        cobra.NoArgs,
		RunE:        a.Run(func(ctx context.Context, _ []string) error { return runTop(ctx, a, opts) }),
	}
	f := cmd.Flags()
	f.DurationVar(&opts.Interval, "interval", 2*time.Second, "time between two measurements")
	f.IntVar(&opts.count, "count", 0, "with -o json: number of measurements; 0 to continue until Ctrl-C")
	f.BoolVar(&opts.ReadOnly, "read-only", false, "run no command that changes the cluster or a repository")
	settings.Env(f, "read-only")
	opts.Bandwidth.Bind(f, "")
	bindTopCluster(f, &opts)
	return app.Formats(cmd, output.Simple, output.JSON)
}

// Bandwidth is the most that a live view sends to the terminal, in bytes per second. 0 is the default.
type Bandwidth int

// Bind defines the flag. condition is the beginning of its help.
func (b *Bandwidth) Bind(f *pflag.FlagSet, condition string) {
	f.Var(b, "bandwidth", condition+"maximum output per second (default 4KB, and more for a new page if the link is fast)")
	settings.Env(f, "bandwidth")
}

// of returns the limit for a terminal, and whether that is a multiplexer. A multiplexer answers at once even if its user is
// behind a slow link, so that link cannot be measured. su, sudo and ssh from a jump host remove its variables, but not TERM.
func (b *Bandwidth) of(env *cli.Env) (limit int, multiplexed bool) {
	isSet := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return env.Getenv(name) != "" })
	}
	term, here := env.Getenv("TERM"), isSet("TMUX", "STY", "ZELLIJ")
	multiplexed = here || strings.HasPrefix(term, "tmux") || strings.HasPrefix(term, "screen")
	if *b == 0 && multiplexed && (!here || isSet("SSH_CONNECTION", "SSH_TTY", "SUDO_USER")) {
		return screen.DefaultBandwidth, true
	}
	return int(*b), multiplexed
}

// Type implements pflag.Value.
func (b *Bandwidth) Type() string { return "size" }

func (b *Bandwidth) String() string {
	if *b == 0 {
		return ""
	}
	return fmt.Sprintf("%gKB", float64(*b)/1000)
}

// Set implements pflag.Value.
func (b *Bandwidth) Set(s string) error {
	var size flagvalue.Bytes
	if err := size.Set(s); err != nil || size < screen.MinBandwidth {
		return errors.New("want at least 1KB, such as 4KB or 1MB")
	}
	*b = Bandwidth(min(size, math.MaxInt32))
	return nil
}

// bindTopCluster defines the flags that describe one cluster.
func bindTopCluster(f *pflag.FlagSet, o *Options) {
	f.StringSliceVar(&o.MetricsURLs, "metrics-urls", nil, "URLs of the members' metrics, matched by host, or HOST:PORT=URL for one client URL (default /metrics at each client URL)")
	f.Int64Var(&o.Quota, "quota-backend-bytes", 0, "quota in bytes of members that do not report one (etcd 3.5 without metrics)")
	f.StringSliceVar(&o.prefixes, "etcd-prefix", nil, "etcd prefix of the Kubernetes objects, such as /registry (default found from the keys)")
	settings.Env(f, "metrics-urls")
}

func runTop(ctx context.Context, a *app.App, opts Options) error {
	switch {
	case opts.Interval < MinInterval:
		return cli.Usagef("invalid --interval %s: want at least %s", opts.Interval, output.Duration(MinInterval))
	case opts.count < 0 || (opts.count > 0 && a.Format != output.JSON):
		return cli.Usagef("invalid --count %d: want a number of measurements with -o json", opts.count)
	case a.Format == output.JSON:
		a.Endless()
		return printTop(ctx, a, opts)
	case !a.OutTTY:
		return noScreen()
	}
	return ShowTop(ctx, a, opts)
}

// ErrNoScreen means that the output cannot show a full screen.
var ErrNoScreen = errors.New("top needs a terminal")

func noScreen() error {
	return cli.Usage(hint.With(ErrNoScreen, "use -o json to print one line per interval"))
}

// monitor returns the measurements of the cluster.
func (o Options) monitor(ctx context.Context, a *app.App) (*live.Monitor, error) {
	access, endpoints, err := a.Access(ctx, o.MetricsURLs)
	if err != nil {
		return nil, err
	}
	x, err := healthcheck.New(ctx, a, nil)
	if err != nil {
		return nil, err
	}
	x.IsLive = true
	check := func(ctx context.Context, access ask.Access, endpoints []string, opts cluster.Options) (verdict.Report, error) {
		report, err := x.Examine(ctx, access, endpoints, opts)
		report.Problems = lookback.ForScreen(report)
		return report, err
	}
	const reads = 3 // for each member and measurement: they count as its requests, too
	return &live.Monitor{Access: access, Endpoints: endpoints, Check: check, Patience: live.Patience(a.Global.CommandTimeout), Options: cluster.Options{
		Timeout: a.Global.CommandTimeout, Sample: time.Second, Reads: reads, Quota: o.Quota,
	}}, nil
}

// adviseTick is App.AdviseNext, and also names the default endpoint if nothing answers there.
func adviseTick(a *app.App, t *live.Tick, endpoints []string) (nextStep func(string) string) {
	if tried := a.DefaultEndpoint(); tried != "" && !t.Answered() && len(t.Problems) > 0 {
		t.Problems[0].Advice = t.Problems[0].Advice.After(hint.Step{Why: "no endpoint given; tried " + tried})
	}
	return a.AdviseNext(&t.Report, endpoints)
}

// printTop prints one line of JSON for each measurement.
func printTop(ctx context.Context, a *app.App, opts Options) error {
	m, err := opts.monitor(ctx, a)
	if err != nil {
		return err
	}
	a.Endless()
	enough, printed := errors.New("printed --count lines"), 0
	err = m.Run(ctx, opts.Interval, func(t *live.Tick) error {
		adviseTick(a, t, m.Endpoints)
		if err := a.Format.Print(a.Selecting(a.Out), output.Result{JSON: t}); err != nil {
			return err
		}
		printed++
		if printed == opts.count {
			return enough
		}
		return nil
	})
	if errors.Is(err, enough) {
		return nil
	}
	return app.Unread(app.Judged(err))
}

// endpointsByContext returns the endpoints of each context in a configuration file.
func endpointsByContext(file *settings.File) map[string]string {
	all := map[string]string{}
	for _, c := range configcmd.ContextViews(file, "") {
		all[c.Name] = strings.Join(c.Endpoints, ", ")
	}
	return all
}

// ShowTop shows the view until the user quits.
func ShowTop(ctx context.Context, a *app.App, opts Options) error {
	defer HoldMessages(a)()
	if !opts.ReadOnly && a.ReadOnly() { // --read-only=false also applies to the commands that the view runs
		a.Environ = append(slices.Clip(a.Environ), settings.ReadOnlyVariable+"=false")
	}
	source, err := opts.source(ctx, a)
	if err != nil {
		return err
	}
	terminal, err := a.OpenFullScreen()
	if err != nil {
		return noScreen()
	}
	defer terminal.Close()
	env := *a.Env // the end of the view changes the original
	p := &screen.Program{
		Terminal: terminal,
		Interval: opts.Interval,
		ReadOnly: opts.ReadOnly,
		Home:     a.Getenv("HOME"),
		Screen:   screen.Screen{Colour: a.Color(), ASCII: !showsUnicode(a)},
		Source:   source,
		Contexts: endpointsByContext(a.Global.File),
		ReadContexts: func() map[string]string {
			file, err := settings.Load(a.Global.ConfigFile, &env)
			if err != nil {
				return nil
			}
			return endpointsByContext(file)
		},
		Open: func(ctx context.Context, name string) (screen.Source, error) { return opts.sourceIn(ctx, a, name) },
	}
	p.Bandwidth, p.Multiplexed = opts.Bandwidth.of(&env)
	command, err := p.Run(ctx)
	out, closeErr := env.Out, terminal.Close()
	if closeErr != nil { // a write could block forever
		out = io.Discard
	}
	if code := p.Finish(out); code != 0 { // it has printed its error
		return &cli.ChildExit{Code: code}
	}
	if err != nil || command == "" {
		return app.Judged(err)
	}
	if closeErr != nil {
		return closeErr
	}
	output.Commands(a.Screen(a.Out), command) // in one line, for a triple click
	return nil
}

// source returns the feeds of the selected cluster.
func (o Options) source(ctx context.Context, a *app.App) (screen.Source, error) {
	monitor, err := o.monitor(ctx, a)
	if err != nil {
		return screen.Source{}, err
	}
	run, err := RunnerOf(a)
	if err != nil {
		return screen.Source{}, err
	}
	monitor.Options.Shown = "top"
	panels := &panelSource{}
	repo, err := a.Global.DefaultRepository(a.Env) // snapshot save reports another error itself
	if errors.Is(err, settings.ErrNoRepository) {
		repo.Location = screen.LocalRepository
	}
	return screen.Source{
		Endpoints: strings.Join(monitor.Endpoints, ", "),
		Context:   a.Global.ContextInUse(),
		Cluster: func(ctx context.Context, send func(func(*screen.Data))) error {
			// The history restarts when the user returns to this cluster.
			m := live.Monitor{Access: monitor.Access, Endpoints: monitor.Endpoints, Options: monitor.Options, Patience: monitor.Patience, Check: monitor.Check, Preview: true}
			return m.Run(ctx, o.Interval, func(t *live.Tick) error {
				nextStep := adviseTick(a, t, m.Endpoints)
				panels.tick.Store(t)
				send(func(d *screen.Data) { d.Tick, d.NextStep, d.Repository = t, nextStep, repo.Location })
				return nil
			})
		},
		Run:    run,
		Panels: o.panels(a, panels),
		List:   func(l browse.Query) screen.Feed { return o.list(a, panels, l) },
		Object: func(w *objects.Written, described bool) screen.Feed { return o.object(a, panels, w, described) },

		PreviousBackup: func(clusterID string) string { return snapshot.OtherDestination(a, clusterID, screen.LocalRepository) },
	}, nil
}

// sourceIn returns the feeds of another context.
func (o Options) sourceIn(ctx context.Context, a *app.App, name string) (screen.Source, error) {
	flags := pflag.NewFlagSet("top", pflag.ContinueOnError)
	bindTopCluster(flags, &o)
	other, err := a.InContext(name, flags)
	if err != nil {
		return screen.Source{}, err
	}
	source, err := o.source(ctx, other)
	if errors.Is(err, cli.ErrNoTerminal) {
		err = hint.With(errors.New("this context asks for a password"), "quit, and run:%s", hint.Command("etcdkit", "top", "--context", name))
	}
	source.Context = name
	return source, err
}

// HoldMessages keeps messages on standard error away from the view. The function that it returns
// prints them.
func HoldMessages(a *app.App) (release func()) {
	held := &firstBytes{}
	shown, live := a.Err, a.Live
	a.Err, a.Live = output.Guard(held), false // the view itself shows what it waits for
	return func() {
		a.Err, a.Live = shown, live
		held.release(shown)
	}
}

// firstBytes keeps the beginning of what is written to it: top can run for weeks, and --debug writes a lot.
type firstBytes struct {
	mu   sync.Mutex
	kept []byte
}

const maxHeld = 64 << 10

func (f *firstBytes) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.kept = append(f.kept, p[:min(len(p), maxHeld-len(f.kept))]...)
	return len(p), nil
}

func (f *firstBytes) release(w io.Writer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.kept) > 0 {
		_, _ = w.Write(f.kept)
	}
}

// showsUnicode reports whether the locale has more characters than ASCII.
func showsUnicode(a *app.App) bool {
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if locale := a.Getenv(name); locale != "" {
			return strings.Contains(strings.ToLower(strings.ReplaceAll(locale, "-", "")), "utf8")
		}
	}
	return false
}
