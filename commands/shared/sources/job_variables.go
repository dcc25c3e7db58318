package sources

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// jobRepository is a repository of the backup jobs, with the file that has it.
type jobRepository struct {
	settings.Repository
	name string
	file *settings.File
}

// jobAt returns the repository of a backup job in which location is, and the variables of the jobs. Without one, they are nil.
func jobAt(a *app.App, location string) (found jobRepository, variables map[string]string, err error) {
	if a.Global.File == nil {
		return found, nil, nil
	}
	for _, file := range a.Global.File.WithJobFile(a.Env) {
		for _, name := range slices.Sorted(maps.Keys(file.Repositories)) {
			r := file.Repositories[name]
			if file.IsOfJobs(name) && len(r.URL) > len(found.URL) && strings.HasPrefix(store.WithSlash(location), store.WithSlash(r.URL)) {
				found = jobRepository{r, name, file}
			}
		}
	}
	if found.file != nil {
		variables, err = scheduler.VariablesOf(found.file.Path)
	}
	return found, variables, err
}

// JobLimit returns the age that the checks of the main backup job allow, if location is its repository. Otherwise it returns "".
func JobLimit(a *app.App, location string) string {
	found, variables, _ := jobAt(a, location) // opening the repository has reported it, if it matters
	// Another repository can be below that of the job.
	if found.name != scheduler.Repository || !found.IsAt(location) {
		return ""
	}
	return variables[scheduler.MaxAgeVariable]
}

// jobAccess returns the variables with which a backup job reaches the store at a location, and their file. There are none unless the
// location is the job's repository, at the job's server. A command that deletes gets them only for @NAME, see inherit.
func (r *Repo) jobAccess(a *app.App, location string) (access map[string]string, file string, err error) {
	if !store.IsRemote(location) || (r.deletes && !r.IsNamed) {
		return nil, "", nil
	}
	stored, variables, err := jobAt(a, location)
	if variables == nil {
		return nil, "", err
	}
	job := &cli.Env{Environ: scheduler.Environ(variables)}
	if !r.usesServerOf(job, stored.Repository, a.Env) {
		return nil, "", nil
	}
	access = scheduler.StoreVariables(job.Environ, stored.URL)
	if name, ok := strings.CutPrefix(r.Access.Proxy, "env:"); ok && variables[name] != "" {
		access[name] = variables[name]
	}
	return access, filepath.Join(filepath.Dir(stored.file.Path), scheduler.VariablesFile), nil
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
