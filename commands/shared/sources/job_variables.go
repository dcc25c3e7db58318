package sources

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// jobAt returns the repository of the backup job and the job's variables, if location is in that repository.
func jobAt(a *app.App, location string) (settings.Repository, map[string]string, error) {
	if a.Global.File == nil {
		return settings.Repository{}, nil, nil
	}
	file := a.Global.File.FileOfRepository(scheduler.Repository, a.Env)
	r := file.Repositories[scheduler.Repository]
	if r.URL == "" || !strings.HasPrefix(store.WithSlash(location), store.WithSlash(r.URL)) {
		return r, nil, nil
	}
	variables, err := scheduler.VariablesOf(file.Path)
	return r, variables, err
}

// jobVariablesFile returns the file that jobAt reads.
func jobVariablesFile(a *app.App) string {
	file := a.Global.File.FileOfRepository(scheduler.Repository, a.Env)
	return filepath.Join(filepath.Dir(file.Path), scheduler.VariablesFile)
}

// JobLimit returns the age that the checks of the backup job allow, if location is its repository. Otherwise it returns "".
func JobLimit(a *app.App, location string) string {
	_, variables, _ := jobAt(a, location) // opening the repository has reported it, if it matters
	return variables[scheduler.MaxAgeVariable]
}

// jobAccess returns the variables with which the backup job reaches the store at a location. There are none unless the
// location is the job's repository, at the job's server. A command that deletes gets them only for @NAME, see inherit.
func (r *Repo) jobAccess(a *app.App, location string) (map[string]string, error) {
	if !store.IsRemote(location) || (r.deletes && !r.IsNamed) {
		return nil, nil
	}
	stored, variables, err := jobAt(a, location)
	if variables == nil {
		return nil, err
	}
	job := &cli.Env{Environ: scheduler.Environ(variables)}
	if !r.usesServerOf(job, stored, a.Env) {
		return nil, nil
	}
	access := scheduler.StoreVariables(job.Environ, stored.URL)
	if name, ok := strings.CutPrefix(r.Access.Proxy, "env:"); ok && variables[name] != "" {
		access[name] = variables[name]
	}
	return access, nil
}

// usesServerOf reports whether this command would send its requests for a repository to the same server as the job.
func (r *Repo) usesServerOf(job *cli.Env, stored settings.Repository, shell *cli.Env) bool {
	flag := settings.EndpointFlag(stored.URL)
	ofFlag := r.Access.Endpoint
	if flag == "azure-endpoint" {
		ofFlag = r.Access.AzureEndpoint
	}
	byDefault := settings.StoreVariable(job, stored.URL, flag)
	ofJob := cmp.Or(job.Getenv("ETCDKIT_"+strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))), strings.Join(stored.Settings[flag].Values, ""), byDefault)
	own := cmp.Or(ofFlag, settings.StoreVariable(shell, stored.URL, flag), byDefault)
	return store.WithSlash(own) == store.WithSlash(ofJob)
}

// proxyURL resolves the reference in --s3-proxy, also with a variable of the job.
func proxyURL(value string, env *cli.Env, ofJob map[string]string) (string, error) {
	if name, ok := strings.CutPrefix(value, "env:"); ok && ofJob[name] != "" {
		return cmp.Or(env.Getenv(name), ofJob[name]), nil
	}
	return settings.Reference(value, env)
}
