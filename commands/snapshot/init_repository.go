package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/setup"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// planRepository decides which repository to set up, and joins its stored settings and the given ones.
func (s *initRun) planRepository(args []string) error {
	var location string
	if len(args) > 0 {
		location = args[0]
		if err := s.flags.RefuseLocalTarget(location); err != nil {
			return err
		}
	}
	given, err := s.flags.Storable(s.a, settings.FromVariable, nil) // the job does not have the variables of this shell
	if name, isNamed := strings.CutPrefix(location, "@"); isNamed && (name == scheduler.Repository || s.file.IsOfJobs(name)) {
		s.name = name
	} else if own := s.file.RepositoriesOf(name); isNamed && name != "" && len(own) > 0 {
		err = hint.With(fmt.Errorf("unknown repository %s", location), "%s", sources.UnknownRepositoryHint(s.a, own, name))
	} else if err == nil && len(args) > 0 {
		given.URL, err = sources.StorableURL(s.a, location)
	}
	if err != nil {
		return cli.Usage(err)
	}
	if s.name == "" {
		s.name, err = s.chooseName(given.URL)
	}
	if err != nil {
		return err
	}
	from := s.file
	stored, exists := from.Repositories[s.name]
	if own := s.a.Global.File.Repositories[s.name]; !exists && (given.URL == "" || own.IsAt(given.URL)) {
		from, stored = s.a.Global.File, own
	}
	s.written = []map[string]settings.FileSetting{stored.Settings, given.Settings, s.first().Settings}
	request := setup.Request{
		URL: cmp.Or(stored.URL, given.URL), Stored: valuesOf(stored.Settings), Given: valuesOf(given.Settings),
		KeyFile: filepath.Join(s.folder, scheduler.KeyFile), KeyKind: keyKind(s.flags.postQuantum), NoPrune: s.flags.noPrune,
		WasSetUp: (s.isFurther() && stored.Context != "") || (!s.isFurther() && s.variables.Values[scheduler.ConfigVariable] != ""),
	}
	if request.URL == "" {
		return cli.Usagef("missing argument URL: want a directory, s3://BUCKET/PREFIX/ or azblob://CONTAINER/PREFIX/")
	}
	change := func(args ...string) string {
		return hint.Command(append([]string{"etcdkit", "config", "set-repository", s.name, "--config", from.Path}, args...)...)
	}
	other := request.Stored.Conflicts(request.Given)
	otherFlags := sources.GivenFlags(s.flags.FlagSet, func(flag string) bool { return slices.Contains(other, flag) })
	if given.URL != "" && stored.URL != "" && !stored.IsAt(given.URL) {
		return cli.Guard(hint.With(fmt.Errorf("refusing to change the location of %s from %s to %s", s.named(), sources.ShownURL(stored), given.URL),
			"to keep the location, omit the argument; to store future backups in the new location, first run:%s\n%s",
			change(append(otherFlags, given.URL)...), s.adviseFurtherCluster(given.URL)))
	}
	s.plan, err = setup.New(request)
	switch conflict, isConflict := errors.AsType[*setup.ConflictError](err); {
	case isConflict && conflict.Removes:
		return cli.Guard(hint.With(fmt.Errorf("refusing to remove the retention rules of %s in %s", s.named(), from.Path),
			"for a job that does not prune, remove them first:%s", change("--unset", strings.Join(conflict.Settings, ","))))
	case isConflict:
		return cli.Guard(hint.With(fmt.Errorf("refusing to overwrite settings of %s in %s: %w", s.named(), from.Path, conflict),
			"omit them, or change them first:%s\n%s", change(otherFlags...), s.adviseFurtherCluster("URL")))
	case err != nil:
		return cli.Usage(err)
	case s.isFurther() && !request.WasSetUp:
		return s.joinFirst()
	}
	return nil
}

// chooseName returns the repository of the typed context, else that at the URL, else @main. The context of a further
// cluster gets a repository with its own name.
func (s *initRun) chooseName(url string) (string, error) {
	at := slices.DeleteFunc(s.file.RepositoriesAt(url), func(name string) bool { return url == "" || !s.file.IsOfJobs(name) })
	preferred := func(names []string) string {
		if len(names) == 0 || slices.Contains(names, scheduler.Repository) {
			return scheduler.Repository
		}
		return names[0]
	}
	if !s.a.Global.Typed("context") {
		return preferred(at), nil
	}
	context := s.a.Global.Context
	if own := s.file.RepositoriesOf(context); len(own) > 0 {
		if i := slices.IndexFunc(own, func(name string) bool { return slices.Contains(at, name) }); i >= 0 {
			return own[i], nil
		}
		return preferred(own), nil
	}
	isMainFree := !s.file.ClusterOf(scheduler.Repository).IsKnown && (url == "" || s.first().IsAt(url))
	if s.first().URL == "" || isMainFree {
		return scheduler.Repository, nil
	}
	name := s.file.RepositoryName(strings.ReplaceAll(context, "/", "-"))
	if name == scheduler.Repository || s.file.ClusterOf(name).IsKnown {
		return "", cli.Guard(hint.With(fmt.Errorf("refusing to set up @%s for context %s: it is the repository of another cluster", name, context),
			"give the context another name, and repeat this command with it:%s", sources.ConfigCommand(s.a, "rename-context", context, "NAME")))
	}
	return name, nil
}

// joinFirst gives the new repository of a further cluster the store and the key of @main, unless others are given.
func (s *initRun) joinFirst() error {
	p := s.plan
	for _, flag := range []string{"s3-endpoint", "s3-region", "s3-ca-file", "s3-profile", "azure-endpoint"} { // all jobs would get the variables
		value := settings.StoreVariable(s.a.Env, p.URL, flag)
		if value != "" && !p.Settings.Has(flag) && (flag != "s3-profile" || s.a.Getenv("AWS_ACCESS_KEY_ID") == "") {
			p.Settings[flag] = []string{value}
		}
	}
	p.ShareStore(s.first().URL, valuesOf(s.first().Settings))
	p.ShareKey(valuesOf(s.first().Settings))
	for _, name := range s.file.RepositoriesAt(p.URL) {
		if other := s.file.Repositories[name]; name != s.name && s.file.IsOfJobs(name) && (!store.IsRemote(p.URL) || s.isAtServerOf(other)) {
			return cli.Guard(hint.With(fmt.Errorf("refusing to set up %s at %s: that is the repository @%s of another cluster", s.named(), p.URL, name),
				"give each cluster its own location:%s", s.repeat(store.WithSlash(p.URL)+s.name+"/")))
		}
	}
	return nil
}

func (s *initRun) isAtServerOf(other settings.Repository) bool {
	return setup.IsSameServer(s.plan.URL, s.plan.Settings, other.URL, valuesOf(other.Settings))
}

// first returns @main as it is stored.
func (s *initRun) first() settings.Repository { return s.file.Repositories[scheduler.Repository] }

// isFurther reports whether this run sets up another cluster than the first one.
func (s *initRun) isFurther() bool { return s.name != scheduler.Repository }

// named returns the repository as commands take it.
func (s *initRun) named() string { return "@" + s.name }

func valuesOf(stored map[string]settings.FileSetting) setup.Settings {
	values := setup.Settings{}
	for name, setting := range stored {
		values[name] = setting.Values
	}
	return values
}

// repository returns the planned repository. A setting that was written as a list stays one.
func (s *initRun) repository() settings.Repository {
	r := settings.Repository{URL: s.plan.URL, Settings: map[string]settings.FileSetting{}}
	for name, values := range s.plan.Settings {
		r.Settings[name] = settings.FileSetting{Values: values, List: len(values) > 1}
		if i := slices.IndexFunc(s.written, func(w map[string]settings.FileSetting) bool { return slices.Equal(w[name].Values, values) }); i >= 0 {
			r.Settings[name] = s.written[i][name]
		}
	}
	return r
}

// initCommand returns the command that repeats the setup of a repository.
func initCommand(repository string, args ...string) []string {
	if repository != scheduler.Repository {
		args = slices.Insert(args, 0, "@"+repository)
	}
	return append([]string{"etcdkit", "snapshot", "init"}, args...)
}

// repeat returns this command with another URL and more arguments, as a next step. That gets the typed connection flags by itself.
func (s *initRun) repeat(url string, more ...string) string {
	return hint.Command(slices.Concat([]string{"etcdkit", "snapshot", "init", url}, more, s.ownFlags())...)
}

// ownFlags returns the typed flags that are no connection flags, and no secrets.
func (s *initRun) ownFlags() []string {
	return sources.GivenFlags(s.flags.FlagSet, func(name string) bool {
		flag := s.cmd.LocalNonPersistentFlags().Lookup(name)
		return flag != nil && (!settings.Secret(name) || strings.HasPrefix(flag.Value.String(), "env:") || strings.HasPrefix(flag.Value.String(), "file:"))
	})
}

// adviseFurtherCluster returns the step for an operator who has meant another cluster than that of the repository.
func (s *initRun) adviseFurtherCluster(url string) string {
	const lead = "for a second cluster, "
	g, own := &s.a.Global, s.file.ClusterOf(s.name).Context
	if g.Typed("context") {
		return lead + "name its context with --context, and give it a URL of its own"
	}
	name := "NAME"
	if current := cmp.Or(g.Context, g.File.Current); current != "" && current != own && !g.GivesEndpoints() {
		name = current
	}
	contexts := slices.Sorted(maps.Keys(g.File.Contexts))
	i := slices.IndexFunc(contexts, func(name string) bool { return name != own && g.IsListedBy(g.File.Contexts[name]) })
	var endpoints []string
	switch {
	case i >= 0:
		name = contexts[i]
	case g.GivesEndpoints() && !g.IsListedBy(s.file.Contexts[own]):
		name = "second"
		for n := 3; g.File.Contexts[name] != nil || s.file.Contexts[name] != nil; n++ {
			name = fmt.Sprint("cluster-", n)
		}
		if g.Variable("endpoints") != "" { // only typed ones create a context
			endpoints = []string{"--endpoints", strings.Join(etcd.Shown(g.Conn.Endpoints), ",")}
		}
	}
	return lead + "run:" + s.repeat(url, append([]string{"--context", name}, endpoints...)...)
}
