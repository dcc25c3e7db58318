package secrets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/commands/shared/nextstep"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/metricsfile"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/node/encryption"
	"github.com/etcdkit/etcdkit/secrets"
)

// secretsFlags are the flags of secrets scan as they are typed.
type secretsFlags struct {
	sources.Flags
	config, walDir   string
	prefixes, places []string
	failOn           []string
	metrics          string
	rate             flagvalue.Bytes
	limit            int
	decrypt, detect  bool
	changed          func(flag string) bool // whether a flag was given
	notes            []string               // about the search for the configuration
}

// NewCmd returns the group of secrets commands.
func NewCmd(a *app.App) *cobra.Command {
	return a.Group("secrets", "Check and enable the encryption of Kubernetes Secrets",
		nextstep.DeclareWithoutSource(nextstep.Cluster, newSecretsScanCmd(a)), nextstep.Declare(nextstep.Cluster, newEncryptCmd(a)))
}

func newSecretsScanCmd(a *app.App) *cobra.Command {
	f := &secretsFlags{}
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgSource).FlagTakes("encryption-config", app.ArgFile).Lists().ReadsStoredBytes().
			CommonFlags("encryption-config decrypt-check fail-on"),
		Use:   "scan [SOURCE]",
		Short: "Find Kubernetes Secrets that etcd stores in clear text",
		Long: `Reads the bytes that etcd has stored and reports which Secrets are in clear
text, and which provider and key encrypt the others. It prints names, never
values, and changes nothing. SOURCE is a snapshot, a database file, a data
directory (its member may be running), or a backup: REPO/NAME, or a repository
for its latest backup. Without SOURCE, the command scans the live cluster.

Places:
  live     current values, as a read of the cluster returns them
  history  older revisions and deleted objects that are not compacted yet
  free     unused pages of the database file, until a defragmentation
  wal      the write-ahead log of a data directory, and received databases
  other    files in a data directory that the member does not use, such as old
           WAL files, database copies, or a member that a restore moved aside
In a live cluster, the scan can read only live (the default) and history.

With --encryption-config, the scan checks every resource that the file lists,
and whether its objects use the first provider and key. On a control-plane node,
the scan finds this file itself. It tries the keys on every value. A missing or
wrong key fails the scan if a current object of the live cluster needs it;
otherwise it is a warning. With --decrypt-check, it always fails the scan, and
KMS plugins are asked to decrypt, too. With identity as the first provider, the
next write is in clear text, which counts as plain-as-configured.

--detect also looks for credentials, such as tokens and private keys, in all
other objects in clear text and in Helm releases.

Exit codes: 0 found nothing that --fail-on lists; 1 failed; 2 wrong usage or an
invalid encryption configuration; 3 found something that --fail-on lists, or a
value that cannot be decrypted; 4 found nothing, but a place could not be read
completely, or --fail-on lists stale and the configuration is missing.`,
		Example: "  etcdkit secrets scan\n" +
			"  etcdkit secrets scan backup.db --decrypt-check \\\n      --encryption-config /etc/kubernetes/enc.yaml\n" +
			"  etcdkit secrets scan @main --identity key.txt\n" +
			"  etcdkit secrets scan /var/lib/etcd --fail-on plain,unknown,stale@live -o json",
		Args: app.Named(cobra.MaximumNArgs(1)),
		RunE: a.Run(func(ctx context.Context, args []string) error { return runSecretsScan(ctx, a, f, args) }),
	}
	f.bind(cmd)
	return app.Formats(cmd, append(output.Standard(), formatSARIF)...)
}

// bind adds the flags to cmd.
func (f *secretsFlags) bind(cmd *cobra.Command) {
	f.Flags.Bind(cmd)
	fs := cmd.Flags()
	f.changed = fs.Changed
	fs.StringVar(&f.config, "encryption-config", "", "EncryptionConfiguration file of the API server")
	fs.StringSliceVar(&f.prefixes, "etcd-prefix", nil, "etcd prefix of the Kubernetes objects, such as /registry (default found from the keys)")
	fs.StringSliceVar(&f.places, "place", nil, "places to scan: live, history, free, wal, other (default all that the source has; live for a cluster)")
	fs.StringSliceVar(&f.failOn, "fail-on", defaultFailOn(), "findings that cause exit code 3, each as STATE or STATE@PLACE; credentials, example-key and weak-provider are STATEs, too")
	fs.StringVar(&f.metrics, "metrics-file", "", "write the counts to this file, for the Prometheus textfile collector")
	fs.StringVar(&f.walDir, "wal-dir", "", "directory of the write-ahead log if it is outside the data directory")
	fs.Var(&f.rate, "rate-limit", "maximum number of bytes to read from a live cluster per second, such as 10MiB")
	fs.IntVar(&f.limit, "limit", defaultLimit, "maximum number of objects to list for each state, by default fewer on a terminal; 0 lists all")
	fs.BoolVar(&f.decrypt, "decrypt-check", false, "fail unless every value can be decrypted, also by KMS plugins, in old revisions and in files")
	fs.BoolVar(&f.detect, "detect", false, "also look for credentials in other objects in clear text and in Helm releases")
}

func defaultFailOn() (conditions []string) {
	for _, c := range secrets.DefaultFailOn() {
		conditions = append(conditions, c.String())
	}
	return conditions
}

// defaultLimit is the number of objects that a report lists for each state.
const defaultLimit = 20

// formatSARIF is the format of code scanners.
const formatSARIF output.Format = "sarif"

func runSecretsScan(ctx context.Context, a *app.App, f *secretsFlags, args []string) error {
	source := slices.Concat(args, []string{""})[0]
	opts, failOn, err := f.options(ctx, a, source)
	if err != nil {
		return cli.Usage(err)
	}
	closePlugins := f.plugins(ctx, a, &opts)
	meter := progress.To(a.Err, a.Redraws(), a.Now, "scanning "+source)
	if !a.Global.Quiet && source != "" {
		opts.Progress = meter.Update
	}
	report, from, err := f.scan(ctx, a, opts, source)
	meter.Done()
	err = errors.Join(err, closePlugins())
	var apiErr, metricsErr error
	if err == nil && source == "" {
		apiErr = judgeAPIServer(ctx, a, report)
	}
	if f.metrics != "" {
		metricsErr = metricsfile.Write(f.metrics, secrets.Metrics(forMetrics(report, apiErr), failOn, a.Now()), secrets.MetricLastSuccess)
	}
	if err != nil {
		return cli.CannotTell(errors.Join(sources.AdviseScan(err), metricsErr))
	}
	report.Notes = append(report.Notes, f.notes...)
	for _, note := range report.Notes {
		a.Note("%s", note)
	}
	if from.Kind == sources.DataDir && len(report.NotLookedAt) == 0 && a.Global.NodeAt(source).DataDir != "" {
		report.AddUpgradeCopies(ctx, a.Machine, opts)
	}
	f.fitSteps(ctx, a, report, from)
	if apiErr == nil {
		report.Conclude(opts, source == "")
	}
	verdict, limit := errors.Join(apiErr, judgeSecrets(report, failOn)), f.limit
	if a.Brief() && !f.changed("limit") {
		limit = min(limit, namesOnScreen(report))
	}
	if inVerdictLine := verdict == nil && a.Format == output.Simple && !a.Global.Quiet; !inVerdictLine {
		for _, warning := range report.Warnings {
			a.Warn("%s", warning)
		}
	}
	printErr := a.Print(secretsView(scanResult{OK: verdict == nil && metricsErr == nil, Report: report}, failOn, apiErr, limit))
	switch isLiveAndClean := source == "" && len(report.Next) == 0; {
	case isLiveAndClean && isKine(a):
		a.Note("the database behind kine was not scanned, and can still contain older values")
	case isLiveAndClean:
		scan := secrets.Step{Command: hint.ShellLine("etcdkit", "secrets", "scan", cmp.Or(a.OwnNode(ctx).DataDir, "/var/lib/etcd"))}
		a.Note("a running cluster does not show all that it stores; to scan the rest, name the data directory on the host of a member:\n%s", hint.Indent+f.commandOf(a, scan))
	}
	return errors.Join(printErr, a.Shown(verdict), metricsErr)
}

// commandOf returns the command of a step with the flags of this scan. Without them, the next scan would check less.
func (f *secretsFlags) commandOf(a *app.App, step secrets.Step) string {
	command := step.Command
	if step.Verbatim {
		return command
	}
	if strings.Contains(command, "etcdkit secrets scan") {
		if f.config != "" && !strings.Contains(command, "--encryption-config") {
			command += " " + hint.ShellLine("--encryption-config="+f.config)
		}
		if len(f.prefixes) > 0 {
			command += " " + hint.ShellLine("--etcd-prefix="+strings.Join(f.prefixes, ","))
		}
	}
	return a.Connected(command)
}

// scanResult is the JSON document of a scan.
type scanResult struct {
	OK bool `json:"ok"` // true if the command exits 0
	*secrets.Report
}

// secretsView returns the report in every output format. apiErr is the result of judgeAPIServer.
func secretsView(result scanResult, failOn secrets.FailOn, apiErr error, limit int) output.Result {
	r := result.Report
	return output.Result{
		Routine:  r.Verdict(failOn) == nil && apiErr == nil,
		JSON:     result,
		Simple:   func(w io.Writer) { printSecrets(w, r, verdictLine(r, failOn, apiErr), limit) },
		Table:    func() ([]string, [][]string) { return secretsTable(r) },
		Optional: optionalInSecrets(),
		Other: map[output.Format]func(io.Writer) error{formatSARIF: func(w io.Writer) error {
			return output.JSON.Print(w, output.Result{JSON: r.SARIF(failOn)})
		}},
	}
}

// judgeSecrets turns the verdict on a report into an exit code.
func judgeSecrets(r *secrets.Report, failOn secrets.FailOn) error {
	if failOn.OnlyWaitsForWAL(r) {
		return cli.Verdict(&cli.Pending{Summary: waitsForWAL(r, failOn)})
	}
	err := r.Verdict(failOn)
	if errors.Is(err, secrets.ErrIncomplete) {
		return cli.CannotTell(err)
	}
	return cli.Verdict(err)
}

// options returns the options that the flags select for a source.
func (f *secretsFlags) options(ctx context.Context, a *app.App, source string) (opts secrets.Options, failOn secrets.FailOn, err error) {
	if err := f.ensureNotEmpty(); err != nil {
		return opts, nil, err
	}
	opts.Prefixes = sources.EtcdPrefixes(f.prefixes)
	opts.Places, err = secrets.ParsePlaces(f.places)
	if err != nil {
		return opts, nil, fmt.Errorf("--place: %w", err)
	}
	failOn, err = secrets.ParseFailOn(f.failOn)
	if err != nil {
		return opts, nil, fmt.Errorf("--fail-on: %w", err)
	}
	detects := slices.ContainsFunc(failOn, func(c secrets.Condition) bool { return c.State == secrets.Credentials })
	opts.Detect = f.detect
	if detects && !f.detect {
		return opts, nil, errors.New("--fail-on credentials requires --detect")
	}
	if err := f.checkSource(source, opts.Places, failOn); err != nil {
		return opts, nil, err
	}
	found, err := sources.NodeOf(ctx, a, source)
	if err != nil {
		return opts, nil, err
	}
	opts.Known = found.KeyPrefixes
	hasOwnSteps := found.Name == distro.Kubeadm || found.Name == distro.Minikube
	if found.Advice.Encrypt != nil || hasOwnSteps {
		opts.Distribution = found.Name
	}
	if found.APIFlags != nil {
		opts.KeyFiles = secrets.FindKeyFiles(a.Machine, found)
		opts.CanEncrypt = func() bool {
			isOwn := f.prefixes == nil && (f.config == "" || f.config == found.EncryptionConfig)
			return isOwn && encryption.Applies(ctx, a.Machine, found, a.Global.CommandTimeout) == nil
		}
	}
	opts.Config, err = f.encryptionConfig(a, found)
	if err != nil || opts.Config != nil {
		return opts, failOn, err
	}
	return opts, failOn, f.allowNoConfig(found, failOn)
}

// ensureNotEmpty refuses empty lists, because an empty --fail-on, for example,
// would switch the check off.
func (f *secretsFlags) ensureNotEmpty() error {
	for name, list := range map[string][]string{"place": f.places, "etcd-prefix": f.prefixes, "fail-on": f.failOn} {
		if f.changed != nil && f.changed(name) && len(list) == 0 {
			return fmt.Errorf("--%s is empty", name)
		}
	}
	return nil
}

// plugins connects to the key management plugins of the configuration.
func (f *secretsFlags) plugins(ctx context.Context, a *app.App, opts *secrets.Options) (closeAll func() error) {
	if opts.Config == nil {
		return func() error { return nil }
	}
	p := sources.DialPlugins(ctx, a, opts.Config)
	opts.CurrentKeys = p.Current
	if f.decrypt {
		opts.Opener = kube.NewOpener(opts.Config, p.ByName)
	}
	return p.Close
}
