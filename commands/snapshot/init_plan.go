package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/jobdir"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/setup"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// initRun is one run of snapshot init. It connects the plan of the repository with the files and the job of this machine.
type initRun struct {
	a         *app.App
	cmd       *cobra.Command
	flags     *initFlags
	directory jobs.Directory

	folder         string
	file           *settings.File // as it was before
	content        []byte         // of file
	variables      *scheduler.Variables
	hasNewSettings bool     // this run has changed these files
	stored         []string // what it has written to each of them

	name    string // of the repository
	plan    *setup.Plan
	written []map[string]settings.FileSetting // the sources of its settings

	context    string           // "" if the job finds its etcd by itself
	connection settings.Context // without secrets
	asFlags    []string         // the connection, for a next step
	clusterID  string           // "" if the cluster was not asked

	// keepsSettings means that the machine is set up, and this run only shows or ends its job.
	keepsSettings bool

	job      setupJob
	backup   string                   // the ID of the one that this run has taken or reused
	isReused bool                     // nothing has changed, so this run has taken no backup
	level    repository.Level         // to which this machine can verify that backup
	drill    *repository.Verification // of that backup; nil without the key
}

// decide decides all settings, and changes nothing. So a mistyped one is not stored.
func (s *initRun) decide(ctx context.Context, args []string) (err error) {
	s.directory, err = jobdir.Selected(s.a)
	if err != nil {
		return err
	}
	var schedule scheduler.Schedule
	if s.flags.schedule != "" {
		schedule, err = scheduler.ParseSchedule(s.flags.schedule)
		if err != nil {
			return cli.Usage(fmt.Errorf("invalid --schedule %w", err))
		}
	}
	if err := s.read(); err != nil {
		return cli.Usage(err)
	}
	if s.isInPlayground() && schedule != "" && schedule != scheduler.Off {
		return cli.Guard(hint.With(errors.New("refusing to schedule backups of a playground: the job would stay when the playground ends"),
			"omit --schedule, and take further backups yourself:%s", hint.Command("etcdkit", "snapshot", "save", "@"+scheduler.Repository)))
	}
	if err := s.planRepository(args); err != nil {
		return err
	}
	secrets, err := s.planConnection()
	if err != nil {
		return err
	}
	if err := s.planVariables(secrets); err != nil {
		return err
	}
	if err := s.planJob(ctx, schedule); err != nil {
		return err
	}
	draft, content, err := s.draft()
	if err != nil {
		return err
	}
	isSetUp := bytes.Equal(content, s.content) && s.plan.Settings.Has("encrypt-to") && s.plan.WasSetUp
	s.keepsSettings = isSetUp && (s.flags.dryRun || s.job.Schedule == scheduler.Off)
	if s.keepsSettings {
		s.lookForLastBackup(ctx)
	} else if err := s.asJob(ctx, draft, s.probe); err != nil {
		return err
	}
	if err := s.report(s.plan.FindKey()); err != nil {
		return err
	}
	if err := s.refuseOtherKey(ctx); err != nil {
		return err
	}
	return s.refuseClassicKey()
}

// refuseOtherKey keeps a key that only happens to be on this machine out of a repository that has another one.
func (s *initRun) refuseOtherKey(ctx context.Context) error {
	if s.plan.CreatesKey || s.keepsSettings || s.plan.Stored.Has("encrypt-to") || s.plan.Given.Has("encrypt-to") {
		return nil
	}
	own, err := s.publicKeys()
	if err != nil {
		return err
	}
	return s.report(s.plan.RefuseOtherKey(ctx, own))
}

// publicKeys returns the keys to which the plan encrypts, also those in files.
func (s *initRun) publicKeys() ([]string, error) {
	r, err := s.flags.Unconfigured(s.a, "")
	if err != nil {
		return nil, err
	}
	r.EncryptTo = s.plan.Settings["encrypt-to"]
	recipients, err := r.ReadRecipients(s.a)
	return codec.Codec{Recipients: recipients}.RecipientNames(), err
}

// refuseClassicKey keeps --post-quantum from being ignored where a key exists already.
func (s *initRun) refuseClassicKey() error {
	if !s.flags.postQuantum || s.plan.CreatesKey {
		return nil
	}
	keys, err := s.publicKeys()
	if err != nil || slices.ContainsFunc(keys, codec.IsPostQuantum) {
		return err
	}
	return cli.Guard(hint.With(fmt.Errorf("refusing to set up %s with --post-quantum: it would use a classic key that exists already", s.named()),
		"omit --post-quantum, or follow \"Change the key\" in this guide:%s", hint.Command("etcdkit", "help", "backups")))
}

// read reads the files of an earlier run.
func (s *initRun) read() error {
	path := s.directory.Config
	content, err := regular.ReadFile(path, text.MaxFileSize)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	edit, err := settings.NewEdit(path, content)
	if err != nil {
		return err
	}
	s.folder, s.file, s.content = filepath.Dir(path), edit.File, content
	s.file.Machine = &s.a.Machine
	s.variables, err = scheduler.ReadVariables(filepath.Join(s.folder, scheduler.VariablesFile))
	return err
}

func (s *initRun) isInPlayground() bool { return settings.IsOfPlayground(s.file.Path) }

// edit adds the repository and the context to a configuration file.
func (s *initRun) edit(e *settings.Edit) error {
	if err := e.SetRepository(s.name, s.repository()); err != nil || s.context == "" {
		return err
	}
	if !s.file.ClusterOf(s.name).IsKnown { // a link in the variables of the jobs stays there, so that a repetition changes nothing
		e.SetCluster(s.name, s.context)
	}
	node := s.a.Global.Node()
	hasCluster := s.isFurther() || len(e.File.Contexts) > 0 || (node.Name != "" && !node.IsOnlyAProcess())
	if err := e.Set(s.context, s.connection); err != nil || hasCluster {
		return err
	}
	return e.Use(s.context)
}

// draft returns the configuration file with the settings that are planned so far.
func (s *initRun) draft() (*settings.File, []byte, error) {
	edit, err := settings.NewEdit(s.file.Path, s.content)
	if err == nil {
		err = s.edit(edit)
	}
	if err != nil {
		return nil, nil, cli.Usage(err)
	}
	content, err := edit.Content()
	return edit.File, content, err
}

// jobView is what the job sees with its file and its variables.
type jobView struct {
	*app.App
	located *sources.Repo
}

// asJob runs a step with the connection and the repository that the job gets from a configuration file, and with nobody to ask.
func (s *initRun) asJob(ctx context.Context, file *settings.File, step func(context.Context, jobView) error) (err error) {
	env := cli.Unattended(s.a.Env, s.a.Out, s.a.Err)
	env.Live, env.Piped, env.ErrWidth = s.a.Live, s.a.Piped, s.a.ErrWidth // the operator sees the progress
	ofStore := scheduler.StoreVariables(env.Environ, s.plan.URL)
	delete(ofStore, scheduler.NoMetadataVariable)
	env.Environ = slices.DeleteFunc(slices.Clone(env.Environ), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		_, isStored := s.variables.Values[name]
		return isStored || ofStore[name] != "" || settings.SelectsData(name)
	})
	env.Environ = append(env.Environ, scheduler.Environ(s.variables.Values)...)
	if err := cli.Export(env, s.variables.Values); err != nil {
		return err
	}
	job := jobView{App: app.New(s.a.Name, s.a.Dialect, env)}
	job.Tree = s.a.Tree
	job.ShareDiscovery(s.a)
	job.Global, err = s.a.Global.ForJob(file, s.context, env)
	if err != nil {
		return cli.Usage(err)
	}
	job.located, err = sources.OfJob().Locate(job.App, s.named())
	if err != nil {
		return err
	}
	job.located.Access.RetryFor = cmp.Or(job.located.Access.RetryFor, store.DefaultRetryFor)
	return job.Within(ctx, s.cmd, func(ctx context.Context) error { return step(ctx, job) })
}

// probe asks the cluster and lists the store, which completes the settings.
func (s *initRun) probe(ctx context.Context, job jobView) error {
	id, err := job.AskClusterID(ctx)
	if err != nil {
		return err
	}
	s.clusterID = output.ID(id)
	repo, err := job.located.OpenTarget(ctx, job.App)
	if err == nil {
		err = s.plan.ProbeStore(ctx, repo)
	}
	if err != nil {
		return s.report(err)
	}
	s.job.findLastBackup(ctx, s.plan.Listing())
	if relation := job.Relation(ctx); !s.isInPlayground() { // otherwise the files of this node belong to another cluster
		warnOfOtherFiles(s.a, relation)
		s.plan.AddNodeFiles(s.a.Machine, relation.Own, relation.Other.Name != "" && !s.isFurther())
	}
	return s.report(nil)
}

// report prints the new remarks of the plan, and gives its error an exit code.
func (s *initRun) report(err error) error {
	for _, remark := range s.plan.TakeRemarks() {
		s.a.Say(remark)
	}
	failed, isStoreError := errors.AsType[*setup.StoreError](err)
	switch {
	case errors.Is(err, setup.ErrRefused), errors.Is(err, setup.ErrNoKey):
		return cli.Guard(err)
	case s.sharesCredentials() && !s.plan.WasSetUp && (errors.Is(err, store.ErrDenied) || (isStoreError && failed.IsDenied())):
		return hint.Append(s.refuseCredentials(err), hint.Of(err))
	case isStoreError:
		return s.refuseStore(failed)
	}
	return sources.StoreKind(err)
}

// refuseStore reports a failed check of the store. If the first write has failed, the other steps only show its consequences.
func (s *initRun) refuseStore(failed *setup.StoreError) error {
	url, put := failed.URL, failed.Checks[0]
	if put.Result != repository.ResultBad || s.a.Format != output.Simple {
		return errors.Join(s.a.Print(checkStoreResult(url, failed.Checks)), cli.Verdict(failed))
	}
	_, cause, _ := strings.Cut(put.Detail, ": ") // after the name of the test object
	err := fmt.Errorf("cannot write to %s: %s", url, cmp.Or(cause, put.Detail))
	if !store.IsRemote(url) && os.Geteuid() > 0 {
		err = hint.With(err, "if only root may write there, run the command with sudo")
	}
	return cli.Verdict(err)
}
