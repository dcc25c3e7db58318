// Package app contains what the commands of all three trees share: the process, the
// dialect, the global flags, and the steps that every command takes with them. A
// command's own file therefore contains only flags, one call and one view. The
// package does not define commands.
package app

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/duration"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
)

// App is one run of one of the three programs.
type App struct {
	*cli.Env
	Name    string // etcdkit, etcdctl or etcdutl
	Dialect cli.Dialect
	Global  settings.Flags
	Format  output.Format

	// Line is the command line, and Rerun runs another one in this process.
	Line  []string
	Rerun func(ctx context.Context, env *cli.Env, line []string) int
	// RunWith is Rerun with settings that the caller has prepared.
	RunWith func(ctx context.Context, prepared *App, line []string) int
	// Tree returns all commands, for the next steps that name them. It may be nil.
	Tree func() *cobra.Command
	// TargetOf returns how a command finds the repository that selects its cluster. It may be nil.
	TargetOf func(*App, *cobra.Command) settings.TargetFinder

	fleets map[*cobra.Command]Fleet

	// StoredAccess has the flags that repeat how the configuration file reaches the store of this command, for next steps.
	StoredAccess []string
	// IsJob means that a scheduled job runs this command, so nobody is at the node.
	IsJob bool
	// HowToCreate is the next step for a missing repository if a job runs this command, and else "".
	HowToCreate string

	monitors map[*cobra.Command]func(error) error // see OnBadSettings

	conn *etcd.Config    // the last connection settings, for explaining errors
	kine *etcd.KineWatch // nil under upstream's names
	ran  bool            // the command's own code has started

	patience *etcd.Patience // see WaitLikeUpstream

	changesCluster bool // see Changes
	isDryRun       bool

	allColumns bool // of tables, for --write-out wide
	endless    bool // the user ends the command with Ctrl-C

	mayLoseRevision atomic.Bool // the command has a client, and is not endless

	timeLayout string // of the time before each message, "" for no time

	discovery *discovery
	relation  relation

	selected selection
	waiting  sync.Once

	checked bool // the endpoints and the certificate files of conn are valid
	lists   lists
}

// New returns the App of a program.
func New(name string, dialect cli.Dialect, env *cli.Env) *App {
	if dialect.GuardsTerminals() {
		env.Err = output.Guard(env.Err)
		if env.OutTTY {
			env.Out = output.Guard(env.Out)
		}
	}
	a := &App{Env: env, Name: name, Dialect: dialect, Format: output.Simple, discovery: &discovery{}}
	a.Global.Root = env.Machine
	if open := env.TTY; open != nil && dialect == cli.Native {
		env.TTY = func() (cli.Terminal, error) {
			a.MuteWaiting() // a person who thinks about a question is not waiting
			return open()
		}
	}
	return a
}

// Prepare is the root's PersistentPreRunE in the native dialect. It fills in the
// flags and rejects invalid ones before anything is sent.
func (a *App) Prepare(cmd *cobra.Command, _ []string) error {
	err := a.readSettings(cmd)
	a.noteAbbreviation(cmd)
	if report := a.monitors[cmd]; err != nil && report != nil {
		return report(err)
	}
	return err
}

// noteAbbreviation tells a person which command runs, because its abbreviation may have been a typing mistake.
func (a *App) noteAbbreviation(cmd *cobra.Command) {
	name := cmd.Name()
	i := slices.IndexFunc(a.Line, func(word string) bool { return word != "" && strings.HasPrefix(name, word) })
	if a.Live && cmd.HasParent() && i >= 0 && !slices.Contains(a.Line, name) {
		a.Note("%q is short for %q", a.Line[i], PathOf(cmd))
	}
}

// OnBadSettings declares how cmd informs a monitoring system when its settings are invalid.
// report returns the given error, joined with any error of the reporting.
func (a *App) OnBadSettings(cmd *cobra.Command, report func(error) error) {
	if a.monitors == nil {
		a.monitors = map[*cobra.Command]func(error) error{}
	}
	a.monitors[cmd] = report
}

func (a *App) readSettings(cmd *cobra.Command) error {
	if cmd.Name() == cobra.ShellCompRequestCmd { // completion fills in the flags of the completed command
		return nil
	}
	a.Global.IgnoreContext, a.Global.CreatesFile = cmd.Annotations[contextsMark] != "", cmd.Annotations[contextsMark] == addsContexts
	if err := a.Fill(cmd); err != nil {
		return cli.Usage(err)
	}
	if err := a.checkFleet(cmd); err != nil {
		return err
	}
	for _, warning := range a.Global.File.Warnings {
		a.Remind("%s", warning)
	}
	if err := checkValues(cmd.Flags()); err != nil {
		return err
	}
	if err := a.RefuseFormat(PathOf(cmd)); err != nil && printsNoResult(cmd) {
		return err
	}
	format, err := a.formatOf(cmd)
	if err == nil {
		err = a.setFormat(cmd, format)
	}
	return cli.Usage(err)
}

// Fill reads the settings of a command whose flags are parsed. A repository among its arguments selects its cluster.
func (a *App) Fill(cmd *cobra.Command) error {
	a.Global.ActsOnNode = cmd.Annotations[onNodeMark] != ""
	if a.TargetOf != nil {
		a.Global.FindTarget = a.TargetOf(a, cmd)
	}
	return a.Global.Fill(cmd.Flags(), a.Env)
}

// Run adapts fn to cobra. Errors before fn are usage errors, errors of fn are not. Run
// explains failed connections and reports signals.
func (a *App) Run(fn func(ctx context.Context, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		a.ran = true
		if err := a.enforceReadOnly(cmd); err != nil {
			return err
		}
		a.changesCluster, a.isDryRun = cmd.Annotations[changesMark] != "", dryRun(cmd)
		if a.isDryRun || a.Wide() || a.Global.Debug {
			a.NoteDiscovery()
		}
		if len(a.Global.Several) > 0 {
			return a.withTemplateError(a.runFleet(cmd.Context(), cmd, args))
		}
		noteEnd := a.note(cmd, args)
		ctx := progress.WithWaits(cmd.Context(), func(what string) func() { return a.Waiting(longWait, "%s", what) })
		ctx = a.withRoom(etcd.WithGivenTimeout(ctx, a.Global.CommandTimeout), cmd)
		err := a.watchForKine(ctx, cmd, func(ctx context.Context) error {
			return offerIgnoreSpace(a.explain(ctx, cmd, a.readingAhead(cmd.Context(), cmd, func() error { return fn(ctx, args) })))
		})
		noteEnd(err)
		a.warnOfGuesses(cmd.Flags())
		return a.withTemplateError(err)
	}
}

// A Guesser is the value of a flag that had to choose between two meanings.
type Guesser interface {
	// Guess says what was chosen, or returns "" if the value was clear.
	Guess() string
}

// warnOfGuesses runs after a command, so that its output does not hide the warning.
func (a *App) warnOfGuesses(fs *pflag.FlagSet) {
	fs.VisitAll(func(f *pflag.Flag) {
		if g, ok := f.Value.(Guesser); ok && g.Guess() != "" {
			a.Warn("--%s %s", f.Name, g.Guess())
		}
	})
}

func (a *App) explain(ctx context.Context, cmd *cobra.Command, err error) error {
	if err == nil {
		return nil
	}
	if cause := context.Cause(ctx); cli.Signal(cause) != 0 {
		return a.endedBySignal(err, cause)
	}
	if a.conn != nil && a.Dialect.DiagnosesConnections() {
		diagnosed := cli.KeepKind(etcd.Diagnose(ctx, *a.conn, err), err)
		err = hint.Restore(etcd.ExplainLostQuorum(ctx, *a.conn, diagnosed, cmd.Flags().Lookup("consistency") != nil), err)
		if _, unreachable := errors.AsType[*etcd.UnreachableError](err); unreachable {
			err = a.NameDefault(fmt.Errorf("%w%s", err, a.ContextRemark()))
		}
	}
	return err
}

// NameDefault adds the default endpoint to the error of a cluster that did not answer, if
// the user gave no endpoint. If the certificates of this node may help, that is the first step.
func (a *App) NameDefault(err error) error {
	if err == nil {
		return nil
	}
	err = a.AdviseCertificates(err)
	if source := a.Global.EndpointSource(); source != "" && hint.Of(err) != "" {
		return hint.Append(err, source)
	}
	if tried := a.DefaultEndpoint(); tried != "" {
		err = fmt.Errorf("%w (no endpoint given; tried %s)", err, tried)
		if next := a.UnselectedContexts(); next != "" {
			return hint.Append(err, next)
		}
	}
	return err
}

// AdviseCertificates puts the certificates of this node first among the next steps for a cluster that did not answer, if they may help.
func (a *App) AdviseCertificates(err error) error {
	if next := a.Global.ReachNext(); next != "" && next != hint.Of(err) {
		return hint.Replace(err, "%s", strings.TrimSpace(next+"\n"+hint.Of(err)))
	}
	return err
}

// ContextRemark returns " (context NAME)" if the endpoints of this run belong to a context, else "".
func (a *App) ContextRemark() string {
	if name := a.Global.ReachedContext(); name != "" {
		return " (context " + name + ")"
	}
	return ""
}

// DefaultEndpoint returns the endpoint of this run if no setting names one, else "".
func (a *App) DefaultEndpoint() string {
	if a.conn == nil || !a.Global.DefaultEndpoint() {
		return ""
	}
	return strings.Join(a.conn.Endpoints, ", ")
}

// endedBySignal joins err and the signal, unless err only reports the cancellation.
func (a *App) endedBySignal(err, cause error) error {
	if errors.Is(err, context.Canceled) || cli.Signal(err) != 0 {
		if next := hint.Of(err); next != "" { // how to resume
			return hint.With(cause, "%s", next)
		}
		if a.conn != nil && !a.endless && a.Dialect == cli.Native && a.conn.Writes.Unanswered() {
			return hint.With(cause, etcd.MayBeApplied)
		}
		return cause
	}
	return errors.Join(err, cause)
}

// Group returns a command that only contains subcommands. Without NoArgs cobra would
// print help and exit 0 for an unknown subcommand.
func (a *App) Group(use, short string, subs ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{
		Use: use, Short: short, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			a.ran = true
			return cmd.Help()
		},
	}
	c.AddCommand(subs...)
	return c
}

// Connection returns the connection settings, after checking them.
func (a *App) Connection() (etcd.Config, error) {
	c, err := a.Settings()
	if err == nil {
		err = a.refuseFoundKine()
	}
	if err != nil || a.checked || !a.Dialect.DiagnosesConnections() {
		return c, err
	}
	if err := c.CheckEndpoints(); err != nil {
		return c, cli.Usage(err)
	}
	if err := c.CheckFiles(); err != nil && !a.Global.Tolerates(err) {
		return c, cli.Usage(err)
	}
	if c.TLS.InsecureSkipVerify {
		a.Remind("--insecure-skip-tls-verify disables certificate verification: an attacker on the network can read and change all traffic, including passwords")
	}
	a.RemindOfOverride()
	a.noteTarget()
	a.checked = true
	return c, nil
}

// noteTarget says if the repository has replaced the current context, or a variable has replaced the cluster of the repository.
func (a *App) noteTarget() {
	g := &a.Global
	if g.Target().Name == "" {
		return
	}
	if current := g.OverruledContext(); current != "" {
		a.Note("using the cluster of @%s, and not the current context %s", g.Target().Name, current)
	}
	if given, own := g.ClusterInVariables(), g.TargetCluster(); !g.IsClusterTyped() && given.Differs(own) {
		a.Remind("using %s, although @%s belongs to %s; to use that one, add %s", given.Title, g.Target().Name, own.Title, hint.ShellLine(own.Args...))
	}
}

// Redirect sends the rest of the run to other endpoints of the same cluster. Connection must have succeeded.
func (a *App) Redirect(endpoints []string) { a.conn.Endpoints = endpoints }

// Reconnect replaces the settings, and forgets all that the run knows about its cluster. Nothing else may use a meanwhile.
func (a *App) Reconnect(next *settings.Flags) {
	a.Global, a.conn, a.checked, a.lists.all = *next, nil, false, nil
	a.relation.known.Store(nil)
}

// RemindOfOverride warns if a variable sends commands to other endpoints than those of the selected context.
func (a *App) RemindOfOverride() {
	if variable := a.Global.OverridingVariable(); variable != "" {
		a.Remind("%s overrides the endpoints of context %s", variable, a.Global.SelectedContext())
	}
}

// Settings returns the connection settings without checking endpoints and certificate
// files, for commands that do not connect.
func (a *App) Settings() (etcd.Config, error) {
	if a.conn != nil {
		return *a.conn, nil
	}
	c, err := a.Global.Connection(a.Env)
	a.discovered(a.Global.Discovery)
	if err != nil {
		return c, err
	}
	c.Log, c.Writes, c.Kine, c.Patience = a.Logger(), &etcd.Writes{}, a.kine, a.patience
	a.conn = &c
	return c, nil
}

// Client connects to all endpoints. The caller closes the client.
func (a *App) Client(ctx context.Context) (*clientv3.Client, error) {
	c, err := a.Connection()
	if err != nil {
		return nil, err
	}
	return a.Dial(ctx, c)
}

// Dial opens a client. It returns an error if the endpoints belong to several
// clusters, or to another cluster than --expect-cluster-id.
func (a *App) Dial(ctx context.Context, c etcd.Config) (*clientv3.Client, error) {
	if !a.checksEndpoints(c) {
		return a.DialChosen(ctx, c)
	}
	dial, drop := a.DialAhead(ctx, c)
	list, err := a.oneCluster(ctx, c)
	if err == nil && list.hasLeader && len(list.answered) == len(c.Endpoints) {
		return dial()
	}
	drop()
	if err != nil {
		return nil, err
	}
	client, err := a.DialChosen(ctx, list.answering(c))
	if err == nil {
		list.admitLater(c, client)
	}
	return client, err
}

// DialAhead begins to connect, but sends no request. dial then does the rest of DialChosen.
// drop closes the connection, unless dial was called.
func (a *App) DialAhead(ctx context.Context, c etcd.Config) (dial func() (*clientv3.Client, error), drop func()) {
	decide := etcd.DialAhead(ctx, a.withWaiting(c))
	return func() (*clientv3.Client, error) {
		loggedIn := a.Waiting(longWait, "the cluster to answer")
		client := decide(true)
		loggedIn()
		if client == nil {
			return a.DialChosen(ctx, c)
		}
		return a.accept(ctx, client)
	}, func() { decide(false) }
}

// DialChosen is Dial for a caller that finds out itself which endpoints belong to its cluster, and may follow it through a restore.
func (a *App) DialChosen(ctx context.Context, c etcd.Config) (*clientv3.Client, error) {
	loggedIn := a.Waiting(longWait, "the cluster to answer")
	client, err := etcd.Dial(ctx, a.withWaiting(c))
	loggedIn()
	if err != nil {
		return nil, err
	}
	return a.accept(ctx, client)
}

// withWaiting makes the requests of a client explain a long wait on a terminal.
func (a *App) withWaiting(c etcd.Config) etcd.Config {
	if a.Live { // later than the notes of commands, which say more
		c.Waiting = func() func() { return a.Waiting(longWait*3/2, "the cluster to answer") }
	}
	return c
}

// accept returns a new client, or closes it if it has reached another cluster than --expect-cluster-id.
func (a *App) accept(ctx context.Context, client *clientv3.Client) (*clientv3.Client, error) {
	a.mayLoseRevision.Store(!a.endless)
	a.explainSlowConnection(client)
	if err := a.checkClusterID(ctx, client); err != nil {
		return nil, errors.Join(err, client.Close())
	}
	return client, nil
}

// garbagePercent is how much garbage may pile up, in percent of the memory in use, in a
// command whose memory grows with the number of keys, or that always runs.
const garbagePercent = 15

// SaveMemory makes the garbage collector run often. That costs next to nothing in a command
// that makes little garbage, because it only counts keys or passes on what a cluster writes.
func (a *App) SaveMemory() {
	if a.GCPercent != nil {
		a.GCPercent(garbagePercent)
	}
}

// Timeout returns a context for one request, which ends after --command-timeout. On a
// terminal, a long wait for the answer is explained.
func (a *App) Timeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return a.timeoutAfter(ctx, a.Global.CommandTimeout)
}

func (a *App) timeoutAfter(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	answered := a.Waiting(longWait, "the cluster to answer, for up to %s", output.Duration(limit))
	return ctx, func() { answered(); cancel() }
}

// WaitLikeUpstream gives the first connection of cmd, and the default of its --stall-timeout, at least the time of the
// timeouts that the user has set. It is for the commands that upstream has. Call it before Connection.
func (a *App) WaitLikeUpstream(cmd *cobra.Command) {
	given := a.Global.GivenTimeout(a.Env)
	a.patience = etcd.NewPatience(given)
	if flag := cmd.Flags().Lookup("stall-timeout"); flag != nil && a.Global.Origin(flag.Name).Source == settings.FromDefault {
		if stall, err := duration.Parse(flag.Value.String()); err == nil && stall < given {
			Must(flag.Value.Set(given.String()))
		}
	}
}

// Endless marks the running command as one that the user ends with Ctrl-C, which is
// then not an error.
func (a *App) Endless() {
	a.endless = true
	a.mayLoseRevision.Store(false)
}

// TrackRunning wraps the body of a command of etcdctl or etcdutl. It stores the command in
// running, and stops cobra from printing the errors of the body.
func TrackRunning(running **cobra.Command, body func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		*running = cmd
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		return Unread(body(cmd, args))
	}
}
