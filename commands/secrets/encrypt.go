package secrets

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/jobdir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/node"
	"github.com/etcdkit/etcdkit/node/encryption"
)

const encryptHelp = `Encrypts the Secrets of a kubeadm cluster in etcd. With --rotate, it changes
their key. Run it as root on one control-plane node: it creates the key in
` + encryption.File + `, and prints how to store that file,
how to copy it to the other nodes, and the command to run there.

Each run takes the next safe step on its node, and waits for the others. It can
be interrupted and repeated at any point. The first time, it restarts the API
server of each node, one at a time. A key encrypts only when every API server
has proven that it has loaded it, and when you have confirmed that it is stored
outside the cluster. --yes does not confirm that; a script uses --key-stored.
No key is printed, sent to etcd, or removed.

It also edits the ConfigMap kubeadm-config, so that upgrades keep the settings.
It rewrites the Secrets that lack the key, names those that the API server
refuses, and ends with a scan and the commands that remove the old copies.

It refuses Kubernetes before 1.34, KMS, a configuration that etcdkit has not
written, minikube, kubespray and Cluster API. There, follow "secrets scan". It
also refuses if the new Secrets do not fit the quota (--ignore-space overrides).

Exit codes: 0 done, or ended by --no-wait; 1 failed, or a wait has exceeded
--deadline; 2 wrong usage; 3 the scan found a Secret without the key; 4 the scan
was incomplete; 5 refused or not confirmed, also with --dry-run.`

// encryptInterval is the pause between two looks at the API servers, each of which makes them print all their metrics.
const encryptInterval = 2 * time.Second

// rewritePatience is how long a rewrite goes on while all its requests fail or hang.
const rewritePatience = 2 * time.Minute

// progressInterval is the time between two lines about a rewrite.
const progressInterval = 10 * time.Second

type encryptFlags struct {
	encryption.Options
	dryRun bool
}

func newEncryptCmd(a *app.App) *cobra.Command {
	var f encryptFlags
	cmd := &cobra.Command{
		Annotations: app.Changes(0, app.Guarded),
		Use:         "encrypt", Short: "Encrypt the Secrets of a kubeadm cluster, or change their key", Long: encryptHelp,
		Example: "  etcdkit secrets encrypt\n  etcdkit secrets encrypt --rotate\n  etcdkit secrets encrypt --yes --no-wait --key-stored key-0123456789",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, _ []string) error {
			err := f.run(ctx, a)
			switch {
			case errors.Is(err, node.ErrRefused):
				return cli.Guard(err)
			case errors.Is(err, fs.ErrPermission):
				return cli.Usage(hint.Replace(err, "run the command with sudo"))
			}
			return err
		}),
	}
	flags := cmd.Flags()
	flags.BoolVar(&f.Rotate, "rotate", false, "create a new key, and keep the old ones to decrypt; only on the first node")
	flags.StringVar(&f.KeyStored, "key-stored", "", "confirm that the key with this name is stored outside the cluster")
	flags.BoolVar(&f.NoWait, "no-wait", false, "end when it is the turn of another node, and print what is left")
	flags.BoolVar(&f.dryRun, "dry-run", false, "check everything, show the steps and change nothing")
	flags.DurationVar(&f.Deadline, "deadline", 30*time.Minute, "how long to wait for the other nodes, or for the API server")
	return cmd
}

// machineOf returns this node, with the connection of the final scan.
func (f *encryptFlags) machineOf(a *app.App) (*node.Machine, error) {
	switch {
	case f.Deadline <= 0:
		return nil, cli.Usagef("--deadline must be positive")
	case f.Rotate && f.KeyStored != "":
		return nil, cli.Usage(hint.With(errors.New("--rotate creates a key, which cannot be stored yet"), "use --rotate for the first run, and --key-stored for a later one"))
	}
	found, err := distro.Find(a.Machine, distro.Auto)
	if err != nil {
		return nil, cli.Usage(hint.With(err, "run the command on a control-plane node of kubeadm; for other clusters, follow the steps of:%s", hint.Command("etcdkit", "secrets", "scan")))
	}
	client, err := a.Connection()
	if err != nil {
		return nil, err
	}
	return &node.Machine{
		Root: a.Machine, Node: found, Client: client, Timeout: a.Global.CommandTimeout, Deadline: f.Deadline, Now: a.Now, LocalLock: a.LocalLock,
		Starting: func(int, node.Step) {},
		Waiting: func(reason error) {
			a.Note("still waiting: %s", strings.TrimSpace(reason.Error()+"\n"+hint.Of(reason)))
		},
		Warn: func(text string) { a.Warn("%s", text) },
	}, nil
}

func (f *encryptFlags) run(ctx context.Context, a *app.App) error {
	m, err := f.machineOf(a)
	if err != nil {
		return err
	}
	v := encryptResult{DryRun: f.dryRun, File: encryption.File, Warnings: []string{}, WaitingFor: []string{}, Next: hint.Steps{}, NotRewritten: []encryption.NotRewritten{}}
	f.talkTo(a, &v)
	f.CheckQuota = func(ctx context.Context, key string) error { return checkQuota(ctx, a, m.Node, key) }
	p, err := m.PlanEncrypt(ctx, f.Options)
	if err != nil {
		return err
	}
	defer p.Close()
	if err := p.GuardQuota(ctx); err != nil {
		return err
	}
	for _, warning := range jobsWithoutKey(ctx, a) {
		f.Warn(warning)
	}
	v.Node, v.Key, v.Steps, v.Notes = p.Node, p.Key, p.Steps, append([]string{}, p.Notes...)
	if f.dryRun {
		return a.Print(v.as(v.plan))
	}
	if err := v.confirm(a); err != nil {
		return err
	}
	outcome, err := p.Run(ctx)
	if err != nil {
		return err
	}
	v.Key, v.Secrets, v.Steps = outcome.Key, outcome.Secrets, append([]encryption.Step{}, outcome.Steps...)
	if left := outcome.Left; left != nil {
		v.Reason, v.WaitingFor, v.Next = left.Reason, append(v.WaitingFor, left.Nodes...), append(v.Next, left.Next...)
		return a.Print(v.as(v.unfinished))
	}
	scan, verdict := finalScan(ctx, a, m.Node, encryption.File, outcome.IsRotation)
	v.Done = verdict == nil
	if left := outcome.NotRewritten; left != nil && !v.Done {
		v.NotRewritten, v.Next = left, encryption.StepsFor(left)
	}
	if report, isScanned := scan.JSON.(scanResult); isScanned {
		v.Scan = &report
	}
	return errors.Join(a.Print(v.finished(scan)), verdict)
}

// talkTo connects the run to the operator.
func (f *encryptFlags) talkTo(a *app.App, v *encryptResult) {
	f.Timeout, f.Interval = max(a.Global.CommandTimeout, 15*time.Second), encryptInterval // an admission webhook may take 10 s
	f.Starting = func(step encryption.Step) { a.Note("%s", step.Text) }
	f.Warn = func(text string) {
		v.Warnings = append(v.Warnings, text)
		a.Warn("%s", text)
	}
	var told time.Time
	f.Patience = rewritePatience
	f.Rewriting = func(p encryption.Progress) {
		switch now := a.Now(); {
		case p.Rewritten+p.Failed == 0:
			told = now
			a.Note("patching %s", output.Count(p.Total, "Secret"))
		case now.Sub(told) >= progressInterval:
			told = now
			a.Note("patched %d %% of %s; %d failed", 100*(p.Rewritten+p.Failed)/p.Total, output.Count(p.Total, "Secret"), p.Failed)
		}
	}
	shown := map[string]bool{}
	f.Waiting = func(w encryption.Waiting) {
		var fresh hint.Steps
		for _, step := range w.Next {
			if !shown[step.Command] {
				fresh = w.Next
			}
			shown[step.Command] = true
		}
		text := "waiting: " + w.Reason
		if fresh != nil {
			text += "\n" + fresh.String() + "\nuse another terminal, or press Ctrl-C and run the command here again afterwards"
		}
		a.Note("%s", text)
	}
	f.AskStored = func(key string, how hint.Step) (bool, error) {
		yes, err := a.Ask(fmt.Sprintf("%s\nIs the key %s stored outside the cluster?", hint.Steps{how}, key))
		if errors.Is(err, cli.ErrNoTerminal) {
			return false, nil
		}
		return yes, err
	}
}

// jobsWithoutKey returns a warning for each installed backup job whose backups will lack the file.
func jobsWithoutKey(ctx context.Context, a *app.App) (warnings []string) {
	d, err := jobdir.Selected(a)
	if err != nil {
		return nil
	}
	reports, _ := d.List(ctx, nil) // "job list" reports a broken file
	for _, r := range reports {
		if r.Kind != scheduler.Backup || r.Scheduler == "" || r.Stores(encryption.File) {
			continue
		}
		next := "add that setting, which needs encrypted backups:" + hint.Command("etcdkit", "job", "set", r.Name, "--", "--node-files")
		lacks := "lacks"
		if r.Settings == nil {
			lacks, next = "may lack", "check its settings:"+hint.Command("etcdkit", "job", "list", r.Name)
		}
		warnings = append(warnings, fmt.Sprintf("the job %s %s --node-files, without which its backups do not contain the key; %s", r.Name, lacks, next))
	}
	return warnings
}
