package jobdir

import (
	"errors"
	"io"
	"os"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/jobs"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
)

// parser reads settings as the commands do.
type parser struct{ a *app.App }

// ConfigValue returns the value of --config for the command of a job. A node needs no file to check its own etcd.
func ConfigValue(path string) string {
	if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
		return settings.NoFile
	}
	return path
}

// ReadConfig implements jobs.Parser.
func (p parser) ReadConfig(path string) (*jobs.Config, error) {
	file, err := settings.Load(ConfigValue(path), p.a.Env)
	if file == nil {
		return nil, err
	}
	config := &jobs.Config{
		Current: file.Current, RepositoryName: file.RepositoryName, ContextName: file.ContextName, RepositoryOfContext: file.RepositoryOfContext,
		Contexts: map[string]jobfile.Values{}, Repositories: map[string]jobs.Repository{},
	}
	for name, context := range file.Contexts {
		config.Contexts[name] = valuesOf(context)
	}
	for name, r := range file.Repositories {
		cluster := file.ClusterOf(name)
		config.Repositories[name] = jobs.Repository{URL: r.URL, Settings: valuesOf(r.Settings), KnowsCluster: cluster.IsKnown, Context: cluster.Context, IsAt: r.IsAt}
	}
	return config, err
}

func valuesOf(stored map[string]settings.FileSetting) jobfile.Values {
	values := jobfile.Values{}
	for flag, setting := range stored {
		values[flag] = setting.Values
	}
	return values
}

// IsSecret implements jobs.Parser.
func (parser) IsSecret(flag string) bool { return settings.Secret(flag) }

// ReadSecret implements jobs.Parser.
func (p parser) ReadSecret(reference string, environ []string) (string, error) {
	env := cli.Unattended(p.a.Env, io.Discard, io.Discard)
	env.Environ = environ
	return settings.Reference(reference, env)
}
