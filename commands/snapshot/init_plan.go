package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/jobdir"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// setup is one run of snapshot init.
type setup struct {
	a         *app.App
	flags     *initFlags
	directory jobs.Directory

	folder         string
	file           *settings.File // as it was before
	content        []byte         // of file
	variables      *scheduler.Variables
	hasNewSettings bool // this run has changed these files
	hadRules       bool // the repository had stored retention rules
	wasSetUp       bool // an earlier run has written these files

	repository settings.Repository
	context    string // "" if the job finds its etcd by itself
	connection settings.Context
	clusterID  string // "" if the cluster was not asked
	key        string // the file with the secret key; "" if this machine has none
	createsKey bool
	claim      string // the object that reserves the creation of the key; see claimKey

	// keepsSettings means that the machine is set up, and this run only shows or ends its job.
	keepsSettings bool

	job      setupJob
	store    store.Store
	listing  *repository.Listing
	backup   string                   // the ID of the one that this run has taken or reused
	isReused bool                     // nothing has changed, so this run has taken no backup
	drill    *repository.Verification // of that backup; nil without the key

	cannotRead   bool // the credentials may not list or not read the backups
	cannotList   bool
	cannotDelete bool
	lacksRoom    bool // for a drill
	unproven     []string
}

// planSetup decides all settings, and changes nothing. So a mistyped one is not stored.
func planSetup(ctx context.Context, a *app.App, f *initFlags, args []string) (*setup, error) {
	directory, err := jobdir.Selected(a)
	if err != nil {
		return nil, err
	}
	s := &setup{a: a, flags: f, directory: directory}
	var schedule scheduler.Schedule
	if f.schedule != "" {
		schedule, err = scheduler.ParseSchedule(f.schedule)
		if err != nil {
			return nil, cli.Usagef("invalid --schedule %v", err)
		}
	}
	if err := s.read(); err != nil {
		return nil, cli.Usage(err)
	}
	if s.isInPlayground() && schedule != "" && schedule != scheduler.Off {
		return nil, cli.Guard(hint.With(errors.New("refusing to schedule backups of a playground: the job would stay when the playground ends"),
			"omit --schedule, and take further backups yourself:%s", hint.Command("etcdkit", "snapshot", "save", mainRepository)))
	}
	if err := s.planRepository(args); err != nil {
		return nil, err
	}
	if err := s.planConnection(); err != nil {
		return nil, err
	}
	if err := s.planVariables(); err != nil {
		return nil, err
	}
	if err := s.planJob(ctx, schedule); err != nil {
		return nil, err
	}
	draft, err := s.draft()
	if err != nil {
		return nil, err
	}
	isSetUp := bytes.Equal(draft, s.content) && s.has("encrypt-to") && s.wasSetUp
	s.keepsSettings = isSetUp && (f.dryRun || s.job.Schedule == scheduler.Off)
	if s.keepsSettings {
		s.lookForLastBackup(ctx)
		return s, s.planKey()
	}
	if err := s.reach(ctx, draft); err != nil {
		return nil, err
	}
	s.planDefaults()
	return s, s.planKey()
}

// read reads the files of an earlier run.
func (s *setup) read() error {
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
	s.variables, err = scheduler.ReadVariables(filepath.Join(s.folder, scheduler.VariablesFile))
	s.wasSetUp = err == nil && s.variables.Values[scheduler.ConfigVariable] != ""
	return err
}

func (s *setup) isInPlayground() bool { return settings.IsOfPlayground(s.file.Path) }

// planRepository joins the stored settings and the given ones.
func (s *setup) planRepository(args []string) error {
	if len(args) > 0 {
		if err := s.flags.RefuseLocalTarget(args[0]); err != nil {
			return err
		}
	}
	given, err := s.flags.Storable(s.a, settings.FromVariable, nil) // the job does not have the variables of this shell
	if err == nil && len(args) > 0 && args[0] != mainRepository {
		given.URL, err = sources.StorableURL(s.a, args[0])
	}
	if err != nil {
		return cli.Usage(err)
	}
	from := s.file
	stored, exists := from.Repositories[scheduler.Repository]
	if own := s.a.Global.File.Repositories[scheduler.Repository]; !exists && (given.URL == "" || own.IsAt(given.URL)) {
		from, stored = s.a.Global.File, own
	}
	s.repository = settings.Repository{URL: cmp.Or(stored.URL, given.URL), Settings: given.Settings}
	if s.repository.URL == "" {
		return cli.Usagef("missing argument URL: want a directory, s3://BUCKET/PREFIX/ or azblob://CONTAINER/PREFIX/")
	}
	other := differing(stored.Settings, given.Settings)
	change := sources.GivenFlags(s.flags.FlagSet, func(flag string) bool { return slices.Contains(other, flag) })
	change = append([]string{"etcdkit", "config", "set-repository", scheduler.Repository, "--config", from.Path}, change...)
	if given.URL != "" && !s.repository.IsAt(given.URL) {
		return cli.Guard(hint.With(fmt.Errorf("refusing to change the location of %s from %s to %s", mainRepository, sources.ShownURL(stored), given.URL),
			"to keep the location, omit the argument; for a second cluster, name a configuration file in another directory with --config; "+
				"to store future backups in the new location, first run:%s", hint.Command(append(change, given.URL)...)))
	}
	if len(other) > 0 {
		return cli.Guard(hint.With(fmt.Errorf("refusing to overwrite settings of %s in %s: %s", mainRepository, from.Path, strings.Join(other, ", ")),
			"omit them; for a second cluster, name a file in another directory with --config; or change them first:%s", hint.Command(change...)))
	}
	maps.DeleteFunc(s.repository.Settings, func(_ string, value settings.FileSetting) bool { return value.Values == nil }) // a rule of 0
	maps.Copy(s.repository.Settings, stored.Settings)
	s.hadRules = slices.ContainsFunc(strings.Fields(sources.KeepFlagNames), func(flag string) bool { return stored.Settings[flag].Values != nil })
	return s.checkNoPrune(from.Path)
}

// differing returns the stored settings for which other values are given.
func differing(stored, given map[string]settings.FileSetting) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if own, exists := stored[name]; exists && !slices.Equal(own.Values, given[name].Values) {
			names = append(names, name)
		}
	}
	return names
}

// planVariables gives the job those variables of this shell that it needs.
func (s *setup) planVariables() error {
	own := map[string]string{scheduler.ConfigVariable: s.file.Path}
	if s.context != "" { // config use-context must not send the job to another cluster
		own[scheduler.ContextVariable] = s.context
	}
	if other := s.variables.Add(own); other != nil {
		return cli.Guard(hint.With(fmt.Errorf("refusing to overwrite %s in %s", strings.Join(other, ", "), s.variables.Path),
			"that job has another context or configuration file; to change it, delete the line first; for a second cluster, name a file in another directory with --config"))
	}
	access := scheduler.StoreVariables(s.a.Environ, s.repository.URL)
	for _, stored := range []settings.Context{s.connection, s.repository.Settings} {
		for flag, setting := range stored {
			if name, ok := strings.CutPrefix(strings.Join(setting.Values, ""), "env:"); ok && settings.Secret(flag) && s.a.Getenv(name) != "" {
				access[name] = s.a.Getenv(name)
			}
		}
	}
	for _, reference := range []string{s.flags.pingURL, s.flags.chatURL} {
		if name, ok := strings.CutPrefix(reference, "env:"); ok && s.a.Getenv(name) != "" {
			access[name] = s.a.Getenv(name)
		}
	}
	if other := s.variables.Add(access); other != nil {
		s.a.Warn("using %s of %s, and not of this shell; to change that, edit the file", strings.Join(other, ", "), s.variables.Path)
	}
	if s.variables.Values["AWS_SESSION_TOKEN"] != "" {
		s.a.Warn("the job will fail when AWS_SESSION_TOKEN expires; put a permanent key into %s", s.variables.Path)
	}
	if err := s.variables.Check(); err != nil {
		return cli.Usage(err)
	}
	return nil
}

// edit adds the repository and the context to a configuration file.
func (s *setup) edit(e *settings.Edit) error {
	if err := e.SetRepository(scheduler.Repository, s.repository); err != nil || s.context == "" {
		return err
	}
	node := s.a.Global.Node()
	hasCluster := len(e.File.Contexts) > 0 || (node.Name != "" && !node.IsOnlyAProcess())
	if err := e.Set(s.context, s.connection); err != nil || hasCluster {
		return err
	}
	return e.Use(s.context)
}

// draft returns the configuration file with the given settings, but without the defaults.
func (s *setup) draft() ([]byte, error) {
	edit, err := settings.NewEdit(s.file.Path, s.content)
	if err == nil {
		err = s.edit(edit)
	}
	if err != nil {
		return nil, cli.Usage(err)
	}
	return edit.Content()
}

// lookForLastBackup asks the store for the last run of a cron job. The job is shown even if the store does not answer.
func (s *setup) lookForLastBackup(ctx context.Context) {
	const patience = 30 * time.Second
	if !s.job.needsLastBackup() || s.job.Schedule == scheduler.Off {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := s.asJob(ctx, s.file.Path, s.newReachCmd, "--quiet"); err != nil {
		s.a.Warn("cannot list the backups: %v", err)
	}
}

// reach asks the cluster and lists the store, with a draft of the configuration file.
func (s *setup) reach(ctx context.Context, content []byte) (err error) {
	folder, err := sources.TemporaryFolder(os.TempDir())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, folder.Remove()) }()
	draft := filepath.Join(folder.Path(), "config.yaml")
	if err := os.WriteFile(draft, content, 0o600); err != nil {
		return err
	}
	return s.asJob(ctx, draft, s.newReachCmd, "--quiet")
}

func (s *setup) newReachCmd(a *app.App) *cobra.Command {
	var f sources.RepoFlags
	cmd := &cobra.Command{Annotations: app.ChangesNothing(), RunE: a.Run(func(ctx context.Context, _ []string) error {
		if !s.keepsSettings {
			id, err := a.AskClusterID(ctx)
			if err != nil {
				return err
			}
			s.clusterID = output.ID(id)
		}
		located, err := f.Locate(a, mainRepository)
		if err != nil {
			return err
		}
		s.store, err = located.OpenTarget(ctx, a)
		if err != nil {
			return err
		}
		err = s.listStore(ctx)
		if err == nil && s.job.needsLastBackup() {
			if own := newestOfThisHost(ctx, s.listing); own != nil {
				s.job.lastBackup = own.CreatedAt
			}
		}
		return sources.StoreKind(err)
	})}
	f.BindS3(cmd, "")
	return cmd
}

func (s *setup) has(setting string) bool { return s.repository.Settings[setting].Values != nil }

func (s *setup) setDefault(setting, value string) {
	if !s.has(setting) {
		s.repository.Settings[setting] = settings.FileSetting{Values: []string{value}}
	}
}

func (s *setup) planDefaults() {
	s.setDefault("compress", "zstd")
	s.pinStore()
	s.planRetention()
	if s.isInPlayground() { // the files of this node belong to another cluster
		return
	}
	node := s.a.Global.Node()
	paths := node.Files
	if s.has("node-files") {
		return
	}
	if len(paths) == 0 {
		if node.Name != "" && !s.has("include") {
			s.a.Note("the backups will have no files of this node, because none are known; to store its certificates and tokens, add --include")
		}
		return
	}
	if _, omitted := bundle.Collect(s.a.Machine, paths); len(omitted) > 0 {
		s.a.Warn("the backups will lack the files of this node: %v", omitted[0])
		return
	}
	s.setDefault("node-files", "true")
}

// planKey finds the secret key of this machine, or decides to create one. It takes no recipient from the store,
// because whoever can write there could then read the next backup.
func (s *setup) planKey() error {
	path := filepath.Join(s.folder, scheduler.KeyFile)
	isNamed := s.has("identity")
	if isNamed {
		path = s.repository.Settings["identity"].Values[0]
	}
	raw, err := regular.ReadFile(path, cli.MaxSecretFile)
	isMissing := errors.Is(err, fs.ErrNotExist)
	recipient := repository.RecipientOf(raw)
	switch {
	case err != nil && !isMissing:
		return err
	case s.has("encrypt-to"):
		if isMissing || (!isNamed && !slices.Contains(s.repository.Settings["encrypt-to"].Values, recipient)) {
			return nil
		}
	case recipient != "":
		s.setDefault("encrypt-to", recipient)
	case !isMissing || isNamed:
		return cli.Guard(hint.With(fmt.Errorf("found no secret key in %s", path), "name the public key with --encrypt-to"))
	default:
		if err := s.refuseSecondKey(s.listing); err != nil {
			return err
		}
		s.createsKey = true
	}
	s.key = path
	s.setDefault("identity", path)
	return nil
}
