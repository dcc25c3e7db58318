package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

const setHelp = `Adds or changes a job in jobs.yaml, and applies it. If something differs from
the installed job, it tests the job as its scheduler will run it, and installs
it. If the test fails, the job stays as it was. A test run does not prune,
defragment or ping, and no retention rule counts its backup. A check is
installed if it can run, even if it finds a problem. A backup job is installed
if it has stored its backup, even if the cluster is in trouble.

The kinds are backup (snapshot save), verify (snapshot verify --drill), age
(snapshot age), prune (snapshot prune), health, scan (secrets scan) and defrag
(defrag-all). Flags for that command follow after --. Connection flags, such as
--context, are stored too. Settings that you do not name stay.

An installed job that is not in jobs.yaml, such as a shipped timer, is taken
over, unless its command or its environment was edited.

Exit codes: 0 installed or unchanged; 1 the test or the installation failed;
2 wrong usage or settings; 5 an edited job or another cron line exists, or an
encrypted job would store clear text.`

func newSetCmd(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Annotations: app.AddsContexts().Takes(app.ArgJob, app.ArgText, app.ArgMore).FlagTakes("unset", app.ArgText),
		Use:         "set NAME [-- FLAG...]",
		Short:       "Add or change a job, test it, and install it",
		Long:        setHelp,
		Example: "  etcdkit job set backup --ping-url file:/etc/etcdkit/ping-url\n" +
			"  etcdkit job set defrag --schedule 'sun 04:30' -- --compact\n" +
			"  etcdkit job set local --kind backup --repository /var/backups/copy/ \\\n      -- --keep-last 6",
		Args: app.Named(cobra.MinimumNArgs(1)),
	}
	fs := cmd.Flags()
	var opts applyOptions
	opts.bind(cmd)
	cmd.RunE = a.Run(inDirectory(a, func(ctx context.Context, d Directory, args []string) error {
		return d.set(ctx, args[0], fs, args[1:], opts)
	}))
	fs.String(jobfile.KeyKind, "", "what the job does: "+strings.Join(scheduler.Kinds(), ", ")+" (default NAME)")
	fs.String(jobfile.KeySchedule, "", "when the job runs: hourly, daily, weekly, an interval such as 6h, 'daily 04:30', 'sun 04:30', or off")
	fs.String(jobfile.KeyRepository, "", "directory, bucket or @NAME of a backup, verify, age or prune job (default @main)")
	fs.String(jobfile.KeyPingURL, "", "URL to call after success, or with /fail appended after failure; may be env:NAME or file:PATH")
	fs.String(jobfile.KeyFailURL, "", "URL to call after failure, in place of the ping URL with /fail; may be env:NAME or file:PATH")
	fs.String(jobfile.KeyChatURL, "", "webhook of Slack, Mattermost or Google Chat for failures and recoveries; may be env:NAME or file:PATH")
	fs.String(jobfile.KeyRetryFor, "", "how long a backup, verify or scan job tries again while etcd or the store is away, or off (default 10m)")
	fs.String(jobfile.KeyMetricsFile, "", "write the metrics of each run also to this file")
	fs.String(jobfile.KeyTimeLimit, "", "end a run after this time, such as 30m (default depends on the kind)")
	fs.StringSlice("unset", nil, "settings or flags to remove from the job, such as ping-url")
	settings.Filled(fs, append(jobfile.Keys(), "unset")...)
	app.DeclareValues(cmd, jobfile.KeyKind, scheduler.Kinds()...)
	app.DeclareValues(cmd, jobfile.KeySchedule, "hourly", "daily", "weekly", "6h", "off")
	app.DeclareValues(cmd, jobfile.KeyTimeLimit, "10m", "2h")
	app.DeclareValues(cmd, jobfile.KeyRetryFor, "10m", "off")
	return cmd
}

func (d Directory) set(ctx context.Context, name string, fs *pflag.FlagSet, words []string, opts applyOptions) error {
	file, err := d.readJobs()
	if err != nil {
		return err
	}
	typed, err := d.typedSettings(file, name, fs, words)
	if err == nil {
		err = d.checkUnset(file, name, typed)
	}
	if err != nil {
		return cli.Usage(err)
	}
	in, err := d.applyJob(ctx, file, name, typed, opts)
	if err != nil {
		return err
	}
	return d.showSet(ctx, in)
}

// applyJob makes one job agree with the file, after the typed changes. The installation is nil if it could not be planned.
func (d Directory) applyJob(ctx context.Context, file *jobfile.File, name string, typed jobfile.Values, opts applyOptions) (*Installation, error) {
	if settings.IsOfPlayground(d.Config) {
		return nil, cli.Guard(errors.New("refusing to schedule a job for a playground: the job would stay when the playground ends"))
	}
	in, s, err := d.planSet(ctx, file, name, typed)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(d.checkRepositoryName(s), d.checkRetention(file, s)); err != nil && in.Installs() {
		return nil, cli.Usage(err)
	}
	in.applyOptions = opts
	if err := in.Apply(ctx); err != nil {
		return in, err
	}
	if in.IsChanged() || in.IsTested {
		d.warnOfOtherCluster(s)
		d.warnAfterSet(in, s)
	}
	return in, nil
}

// checkUnset says where a setting stands that --unset cannot remove. That is an error if nothing at all would be removed.
func (d Directory) checkUnset(file *jobfile.File, name string, typed jobfile.Values) error {
	before, _ := d.resolve(file, name, nil) // planSet reports the mistakes
	after, _ := d.resolve(file, name, typed)
	for _, key := range slices.Sorted(maps.Keys(typed)) {
		source := after.sources[key]
		switch {
		case typed[key] != nil || after.values[key] == nil:
		case source == sourceDefault:
			d.a.Note("%s has its default, %s", key, after.values.First(key))
		case before.sources[key] == scheduler.JobsFile:
			d.a.Warn("%s is still set, by %s", key, source)
		default:
			return hint.With(fmt.Errorf("%s is not set in %s, but by %s", key, scheduler.JobsFile, source), "remove it there, in %s", filepath.Dir(d.Config))
		}
	}
	return nil
}

// typedSettings returns the changes on a command line.
func (d Directory) typedSettings(file *jobfile.File, name string, fs *pflag.FlagSet, words []string) (jobfile.Values, error) {
	if err := jobfile.CheckName(name); err != nil {
		return nil, err
	}
	typed := typedConnection(fs)
	for _, key := range jobfile.Keys() {
		if fs.Changed(key) {
			typed[key] = []string{strings.TrimSpace(fs.Lookup(key).Value.String())}
		}
	}
	own, mistake := file.Settings(name, nil, typed)
	if mistake != nil {
		return nil, hint.Append(mistake, "correct the file in an editor")
	}
	kind, err := kindOf(name, own)
	if err != nil {
		return nil, fmt.Errorf("job %s: %w", name, err)
	}
	flags, err := parseFlags(d.a, kind, words)
	if err != nil {
		return nil, err
	}
	maps.Copy(typed, flags)
	for _, key := range fs.Lookup("unset").Value.(pflag.SliceValue).GetSlice() {
		switch known := flagsOf(d.a, kind); {
		case typed[key] != nil:
			return nil, fmt.Errorf("--%[1]s cannot be used with --unset %[1]s", key)
		case own[key] == nil && known.Lookup(key) == nil && !slices.Contains(jobfile.Keys(), key):
			return nil, unknownFlag(known, key)
		}
		typed[key] = nil
	}
	return typed, d.makeAbsolute(typed)
}

// makeAbsolute changes typed paths, because a job runs in another directory.
func (d Directory) makeAbsolute(typed jobfile.Values) (err error) {
	paths := "metrics-file cacert cert key password-file identity sign-with sign-password-file s3-ca-file include stage scratch encryption-config"
	for flag := range strings.FieldsSeq(paths) {
		for i, path := range typed[flag] {
			typed[flag][i] = repository.Absolute(path)
		}
	}
	for _, key := range urlKeys() {
		if path, ok := strings.CutPrefix(typed.First(key), "file:"); ok {
			typed[key][0] = "file:" + repository.Absolute(path)
		}
	}
	if location := typed.First(jobfile.KeyRepository); location != "" && location[0] != '@' {
		typed[jobfile.KeyRepository][0], err = sources.StorableURL(d.a, location)
	}
	return err
}

// planSet decides the settings, and checks that the scheduler can take the job. It changes nothing.
func (d Directory) planSet(ctx context.Context, file *jobfile.File, name string, typed jobfile.Values) (*Installation, jobSettings, error) {
	s, err := d.resolve(file, name, typed)
	if err != nil {
		return nil, s, cli.Usage(err)
	}
	j := d.job(name)
	j.Kind, j.Writes = s.kind, s.writes()
	in, err := d.installationOf(ctx, j)
	if err != nil && (s.schedule != scheduler.Off || !errors.Is(err, scheduler.ErrNoScheduler)) {
		return nil, s, err
	}
	in.Form, in.Changes = scheduler.Managed, typed
	if err := in.complete(file, s); err != nil {
		return nil, s, cli.Usage(err)
	}
	s, err = d.resolve(file, name, in.Changes)
	if err != nil {
		return nil, s, cli.Usage(err)
	}
	in.Schedule = s.schedule
	in.creates = s.kind == scheduler.Backup && in.hasNewPlace(file, s)
	return in, s, nil
}

// hasNewPlace reports whether the job has not saved to its repository before. Only then may a test run create it: the
// missing repository of a job that has worked may be an unmounted disk.
func (in *Installation) hasNewPlace(file *jobfile.File, s jobSettings) bool {
	if tested := in.d.stateOf(s.name).readBasis().Facts[factPlace]; tested != "" {
		return tested != s.place()
	}
	if _, err := os.Lstat(in.d.stateOf(s.name).removalMark()); err == nil {
		return true
	}
	before, _ := in.d.resolve(file, s.name, nil)
	isFromInit := s.repository() == mainRepository && s.variables[scheduler.ConfigVariable] != ""
	return !isFromInit && (!in.Existed() || before.repository() != s.repository())
}

// complete adds what a job needs in the file to stay the same: its kind, its schedule and its context.
func (in *Installation) complete(file *jobfile.File, s jobSettings) error {
	takesOver := in.Existed() && in.Before.Form == scheduler.Direct
	if file.Has(s.name) && !takesOver {
		return nil
	}
	in.Changes[jobfile.KeyKind] = []string{string(s.kind)}
	if own, _ := file.Settings(s.name, nil, in.Changes); own[jobfile.KeySchedule] == nil {
		schedule := s.schedule
		if in.Existed() {
			schedule = in.Before.Schedule
		}
		if schedule == "" {
			return hint.With(fmt.Errorf("%s runs the job at %q, which a schedule cannot express", in.Scheduler.Name(), in.Before.Times), "add --schedule")
		}
		in.Changes[jobfile.KeySchedule] = []string{schedule.String()}
	}
	if !s.kind.Traits().UsesCluster || s.cluster() != "" {
		return nil
	}
	var context string
	switch {
	case takesOver: // it has followed the current context so far
		context = s.config.Current
	case s.variables[scheduler.ConfigVariable] == "": // else snapshot init has chosen the etcd of this node
		context = cmp.Or(in.d.a.Global.Context, s.config.Current)
	}
	if context != "" {
		in.Changes["context"] = []string{context}
	}
	return nil
}

func (d Directory) warnOfOtherCluster(s jobSettings) {
	selected := cmp.Or(d.a.Global.Variable("endpoints"), d.a.Global.SelectedContext())
	if s.kind.Traits().UsesCluster && s.cluster() == "" && selected != "" {
		d.a.Warn("the job uses the etcd of this machine, and not the cluster that your shell selects (%s); to change that, add --context or --endpoints", selected)
	}
}

func (d Directory) warnAfterSet(in *Installation, s jobSettings) {
	for _, warning := range in.Warnings {
		d.a.Warn("job %s: %s", s.name, warning)
	}
	if in.Installs() && s.storesClearText() {
		d.a.Warn("job %s stores all data of the cluster in clear text; to encrypt it, add --encrypt-to to its flags, or use snapshot init", s.name)
	}
	isSet := func(flag string) bool { return s.values[flag] != nil || s.configured().Settings[flag].Values != nil }
	if in.creates && !isSet("no-prune") && !slices.ContainsFunc(strings.Fields(sources.KeepFlagNames), isSet) {
		d.a.Warn("job %s has no retention rules, and never deletes a backup; to add one, run:%s", s.name, d.command("set", s.name)+" -- --keep-last 24")
	}
	if in.NewLimit != "" {
		d.a.Note("if another machine checks the age of the backups, set %s=%s in its %s", scheduler.MaxAgeVariable, in.NewLimit, scheduler.VariablesFile)
	}
}
