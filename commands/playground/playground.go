package playground

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// childGrace is how long to wait for a command to end after a signal before killing
// it.
const childGrace = 10 * time.Second

// playgroundConfig is the file in the playground's folder that decrypts the Secrets of
// --kubernetes.
const playgroundConfig = "encryption-config.yaml"

type playgroundOptions struct {
	sources.Database
	members, port int
	quota         flagvalue.Bytes
	kubernetes    bool
	from          string
	tls           bool
	certs         embedded.Certs // set if tls is, before the members start
}

const playgroundHelp = `Starts etcd members in this process, on free loopback ports and in a temporary
directory. Ctrl-C stops the cluster and deletes its data.

To break a member, type one of these lines into the playground's terminal:

` + faultsHelp + `

--kubernetes adds the objects of a small, invented Kubernetes cluster, for the
commands in "etcdkit kube". Its leases are renewed all the time. Some of the
Secrets are encrypted, some are not.

--tls serves clients over TLS and requires a client certificate. The CA and the
certificates are deleted with the cluster. The client certificate names the user
root. Members talk to each other without TLS.

--from adds the data of a SOURCE, with the same revisions, and never changes the
SOURCE. Keys with a lease do not expire. It implies --tls, and the member has no
peer port, so that other users of the machine cannot read the data.

` + sources.Help + `

With a COMMAND, runs it against the cluster and stops the cluster afterwards.
The command does not see your ETCDKIT_ and ETCDCTL_ variables or your
configuration file, so it uses the playground and not a real cluster.

The playground has a configuration file of its own. The settings and the key
that "snapshot init" stores there are deleted with the cluster.

Exit codes: 0 stopped by Ctrl-C; 1 the cluster did not start; 2 wrong usage; 3 the
SOURCE is damaged; 4 the SOURCE is unreadable. The exit code of COMMAND is used.`

// NewCmd returns the command "playground".
func NewCmd(a *app.App) *cobra.Command {
	opts := playgroundOptions{App: a}
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgFile, app.ArgMore).FlagTakes("members", app.ArgMemberCount).PrintsNoResult().
			CommonFlags("members kubernetes from port quota"),
		Use: "playground [-- COMMAND [ARG...]]", Short: "Run a throwaway etcd cluster on this machine", Long: playgroundHelp,
		Example: "  etcdkit playground --members 3\n  etcdkit playground --kubernetes -- etcdkit kube get pods -A\n  etcdkit playground --from backup.db --port 2379",
		Args:    argsAfterDash,
	}
	cmd.RunE = a.Run(func(ctx context.Context, args []string) error {
		opts.tls = opts.tls || (opts.from != "" && !cmd.Flags().Changed("tls"))
		return opts.run(ctx, args)
	})
	opts.Bind(cmd)
	fs := cmd.Flags()
	fs.IntVar(&opts.members, "members", 1, fmt.Sprintf("number of members (1 to %d)", embedded.MaxMembers))
	fs.IntVar(&opts.port, "port", 0, "client port of the first member; further members use the next ports (default free ports)")
	fs.Var(&opts.quota, "quota", "quota of the database, such as 16MiB, to see what happens when it is used up (default 2 GiB)")
	fs.BoolVar(&opts.kubernetes, "kubernetes", false, "add the objects of a small Kubernetes cluster")
	fs.BoolVar(&opts.tls, "tls", false, "require TLS and a client certificate, signed by a throwaway CA; implied by --from")
	fs.StringVar(&opts.from, "from", "", "add the data of this SOURCE: a file, a data directory, or a backup")
	settings.Filled(fs, "from")
	return cmd
}

// BackgroundHint says what to do instead of running a playground in the background.
const BackgroundHint = "use a second terminal, or open a shell whose exit stops the cluster:\n  etcdkit playground -- bash"

// RefuseDetach answers -d, which other tools accept, but which means --discovery-srv here.
func RefuseDetach() error {
	return hint.With(errors.New("the playground has no -d: it runs in the foreground"), BackgroundHint)
}

// argsAfterDash accepts arguments only after a "--".
func argsAfterDash(cmd *cobra.Command, args []string) error {
	if cmd.Flags().Changed("discovery-srv") {
		return RefuseDetach()
	}
	if len(args) > 0 && cmd.ArgsLenAtDash() != 0 {
		return hint.With(fmt.Errorf("unexpected argument %q", args[0]), "put \"--\" before the command to run")
	}
	return nil
}

// check returns a usage error for settings that are invalid or do not fit together.
func (o *playgroundOptions) check() error {
	switch {
	case o.members < 1 || o.members > embedded.MaxMembers:
		return cli.Usagef("invalid --members %d: want 1 to %d", o.members, embedded.MaxMembers)
	case o.port < 0 || o.port+o.members-1 > math.MaxUint16:
		return cli.Usagef("invalid --port %d: want 1 to %d", o.port, math.MaxUint16-o.members+1)
	case o.from != "" && o.members > 1:
		return cli.Usagef("--from starts one member: remove --members")
	case o.from != "" && o.kubernetes:
		return cli.Usagef("--from and --kubernetes cannot be used together")
	case o.from != "" && !o.tls:
		return cli.Usagef("--from cannot be used with --tls=false: every user of this machine could read the data")
	}
	return nil
}

func (o *playgroundOptions) run(ctx context.Context, command []string) (err error) {
	if err := o.check(); err != nil {
		return err
	}
	content, err := o.content()
	if err != nil {
		return fmt.Errorf("playground: %w", err)
	}
	listeners := embedded.ClientsAndPeers
	if o.from != "" {
		listeners = embedded.OnlyClients
	}
	cluster, err := embedded.Start(ctx, embedded.Options{
		Members: o.members, Listeners: listeners, Scratch: o.Scratch, Configure: o.configure, Prepare: func(dir string) error { return o.prepare(ctx, content, dir) },
		Fsync: len(command) == 0 || o.App.OutTTY, // a person may look at the latency of the disk
	})
	if err != nil {
		if o.port > 0 && strings.Contains(err.Error(), "address already in use") {
			err = hint.With(err, "select another port with --port, or omit it to use a free one")
		}
		return fmt.Errorf("playground: %w", freespace.SuggestFlag(err, "--scratch"))
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	for _, l := range cluster.LeftAlone {
		o.App.Warn("%s", l)
	}
	conn := o.connection(cluster)
	stop, err := startContent(ctx, content, conn)
	if err != nil {
		return fmt.Errorf("playground: %w", err)
	}
	defer func() { err = errors.Join(err, stop()) }()
	vars := playgroundVars(conn, cluster.Dir())
	if len(command) > 0 {
		return runAgainst(ctx, o.App, vars, command)
	}
	o.welcome(vars, cluster.Dir(), content.advice(cluster.Dir()))
	injectFaults(ctx, o.App, cluster)
	if err := cluster.Err(); err != nil {
		return fmt.Errorf("playground: %w", err)
	}
	return nil
}

// prepare writes the files that the members and their clients need.
func (o *playgroundOptions) prepare(ctx context.Context, content playgroundContent, dir string) error {
	if err := os.WriteFile(filepath.Join(dir, settings.PlaygroundFile), nil, 0o600); err != nil {
		return fmt.Errorf("create the configuration file: %w", err)
	}
	if o.tls {
		o.certs = embedded.Certs{Dir: dir}
		if err := o.certs.Create(); err != nil {
			return fmt.Errorf("create certificates: %w", err)
		}
	}
	return content.prepare(ctx, dir)
}

// connection returns the settings with which any process reaches the cluster.
func (o *playgroundOptions) connection(cluster *embedded.Cluster) etcd.Config {
	conn := etcd.Config{Endpoints: cluster.Endpoints()}
	if o.tls {
		conn.TLS.CACert, conn.TLS.Cert, conn.TLS.Key = embedded.Certs{Dir: cluster.Dir()}.ClientFiles()
	}
	return conn
}

// welcome prints how to use the cluster in another terminal.
func (o *playgroundOptions) welcome(vars []string, dir, advice string) {
	w := o.App.Screen(o.App.Out)
	output.Text(w, 0, fmt.Sprintf("%d-member etcd cluster in %s", o.members, dir))
	if o.members > 1 {
		fmt.Fprintln(w, "All members run in this process, so they have the same metrics.")
	}
	fmt.Fprintln(w)
	if names := leftOver(o.App.Environ, vars); len(names) > 0 {
		output.Commands(w, "  unset "+hint.ShellLine(names...))
	}
	for _, v := range vars {
		name, value, _ := strings.Cut(strings.ReplaceAll(v, "http://", ""), "=")
		output.Commands(w, "  export "+name+"="+hint.ShellLine(value))
	}
	if dir := missingInPath(o.App.Getenv("PATH")); dir != "" {
		output.Commands(w, "  export PATH=$PATH:"+hint.ShellLine(dir))
	}
	if o.App.InTTY {
		advice += "\nTo break a member, type here: kill m1, isolate m1, wipe m1 or help."
	}
	for line := range strings.SplitSeq("  etcdkit health\n"+advice+"\nPress Ctrl-C to stop the cluster and delete its data.", "\n") {
		printLine(w, line)
	}
}

// printLine prints a sentence, or a command that can be pasted.
func printLine(w io.Writer, line string) {
	if hint.IsCommand(line) {
		output.Command(w, line)
	} else {
		output.Text(w, 0, line)
	}
}

// missingInPath returns the folder of this program if a shell with this PATH does not find it
// there as etcdkit, as after "make build" in a clone. Otherwise it returns "".
func missingInPath(path string) string {
	self, err := os.Executable()
	if err != nil {
		return ""
	}
	dir := filepath.Dir(self)
	if info, err := os.Stat(filepath.Join(dir, "etcdkit")); err != nil || info.IsDir() {
		return ""
	}
	for _, folder := range filepath.SplitList(path) {
		if _, err := exec.LookPath(filepath.Join(folder, "etcdkit")); err == nil {
			return ""
		}
	}
	return dir
}

// configure sets the quota, the client port and the certificates of a member.
func (o *playgroundOptions) configure(member int, cfg *embed.Config) {
	cfg.QuotaBackendBytes = int64(o.quota)
	if o.port > 0 {
		client := url.URL{Scheme: "http", Host: net.JoinHostPort("127.0.0.1", strconv.Itoa(o.port+member))}
		cfg.ListenClientUrls, cfg.AdvertiseClientUrls = []url.URL{client}, []url.URL{client}
	}
	if o.tls {
		o.certs.Require(cfg)
	}
}

// playgroundVars returns the variables that connect to the playground. They also
// replace the user's configuration file, which may contain a context of a real cluster.
func playgroundVars(conn etcd.Config, dir string) []string {
	vars := []string{"ETCDKIT_ENDPOINTS=" + strings.Join(conn.Endpoints, ",")}
	if files := conn.TLS; files.CACert != "" {
		vars = append(vars, "ETCDKIT_CACERT="+files.CACert, "ETCDKIT_CERT="+files.Cert, "ETCDKIT_KEY="+files.Key)
	}
	return append(vars, "ETCDKIT_CONFIG="+filepath.Join(dir, settings.PlaygroundFile))
}

// runAgainst runs command with these variables in its environment.
func runAgainst(ctx context.Context, a *app.App, vars, command []string) error {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = a.In, output.Unguarded(a.Out), output.Unguarded(a.Err)
	cmd.Env = playgroundEnv(a.Environ, vars)
	if dir := missingInPath(a.Getenv("PATH")); dir != "" {
		cmd.Env = append(cmd.Env, "PATH="+a.Getenv("PATH")+string(filepath.ListSeparator)+dir)
		if command[0] == "etcdkit" {
			cmd.Path, cmd.Err = filepath.Join(dir, "etcdkit"), nil
		}
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = childGrace
	err := cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() >= 0 {
		return &cli.ChildExit{Code: exit.ExitCode()}
	}
	if err != nil {
		return fmt.Errorf("playground: run %s: %w", command[0], err)
	}
	return nil
}

func isOwnVariable(name string) bool {
	return strings.HasPrefix(name, "ETCDCTL_") || strings.HasPrefix(name, "ETCDKIT_")
}

// leftOver returns the inherited variables that vars do not replace. They may name the repository
// or the certificates of a real cluster.
func leftOver(inherited, vars []string) (names []string) {
	for _, kv := range inherited {
		name, value, _ := strings.Cut(kv, "=")
		if isOwnVariable(name) && value != "" && !strings.Contains(strings.Join(vars, " "), name+"=") {
			names = append(names, name)
		}
	}
	return names
}

// playgroundEnv replaces all inherited variables of etcdkit and etcdctl with vars.
func playgroundEnv(inherited, vars []string) []string {
	var env []string
	for _, kv := range inherited {
		if !isOwnVariable(kv) {
			env = append(env, kv)
		}
	}
	env = append(env, vars...)
	for _, v := range vars {
		if !strings.HasPrefix(v, "ETCDKIT_CONFIG=") { // etcdctl has no configuration file
			env = append(env, "ETCDCTL_"+strings.TrimPrefix(v, "ETCDKIT_"))
		}
	}
	return env
}
