package settings

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// FileOfRepository returns the file that has the repository of this name, or else f.
//
// A user's own file hides that of the system. The repositories that snapshot init has set up are the one exception,
// because it stores them there also if root has a file.
func (f *File) FileOfRepository(name string, env *cli.Env) *File {
	if _, isOwn := f.Repositories[f.RepositoryName(name)]; isOwn {
		return f
	}
	for _, system := range f.WithJobFile(env)[1:] {
		if system.IsOfJobs(name) {
			return system
		}
	}
	return f
}

// WithJobFile returns f, and then the file of the system if f hides it, and snapshot init has set it up.
func (f *File) WithJobFile(env *cli.Env) []*File {
	if f.defaults == nil || f.Path == systemPath(env) {
		return []*File{f}
	}
	if job, _ := scheduler.VariablesOf(systemPath(env)); job[scheduler.ConfigVariable] != "" {
		if system, err := read(systemPath(env), env); err == nil {
			return []*File{f, system}
		}
	}
	return []*File{f}
}

// IsOfJobs reports whether the variables of the jobs are meant for a repository: it is @main, or names its cluster.
func (f *File) IsOfJobs(repository string) bool {
	r, exists := f.Repositories[repository]
	return exists && (repository == scheduler.Repository || r.Context != "")
}

// OtherJobFile returns the absolute path of the configuration file if it belongs to a backup job, and is not one of the default
// files. Otherwise it returns "". Without this file, @main and its credentials are those of another job. Call Fill first.
func (f *Flags) OtherJobFile() string {
	if f.File == nil || f.File.hides == nil {
		return ""
	}
	if IsOfPlayground(f.File.Path) { // it has no job, and its commands work only with its variables anyway
		return ""
	}
	if job, _ := scheduler.VariablesOf(f.File.Path); job[scheduler.ConfigVariable] == "" { // opening the repository reports an error
		return ""
	}
	own, _ := os.Stat(f.File.Path) // nil equals no file
	for _, path := range f.File.hides {
		if usual, err := os.Stat(path); err == nil && os.SameFile(own, usual) {
			return ""
		}
	}
	path, _ := filepath.Abs(f.File.Path) // "" without a current folder
	return path
}

// readSecret returns the secret that a setting of a context contains or refers to. If it refers to a variable that is not set, or
// is set for another cluster, and a backup job uses this context, the variable comes from the job's file.
func (f *File) readSecret(context, name string, env *cli.Env) (string, error) {
	setting := f.Contexts[context][name]
	if name == "password-file" {
		return Reference("file:"+setting.Values[0], env)
	}
	secret, err := Reference(setting.Values[0], env)
	if err == nil {
		err = f.Contexts[context].refuseLoginOfShell(context, name, env)
	}
	if variable, ok := strings.CutPrefix(setting.Values[0], "env:"); ok && err != nil {
		job, jobErr := scheduler.VariablesOf(f.Path)
		if (job[scheduler.ContextVariable] == context || len(f.RepositoriesOf(context)) > 0) && job[variable] != "" {
			return job[variable], nil
		}
		err = ExplainIgnoredJob(err, jobErr)
	}
	if err != nil {
		return "", text.Fault(fmt.Errorf("configuration file %s: line %d: context %s: %s: %w", f.Path, setting.Line, context, name, err))
	}
	return secret, nil
}

// ExplainIgnoredJob adds to an error about missing credentials why those of the backup job were not read. Either error may be nil.
func ExplainIgnoredJob(err, jobErr error) error {
	if err == nil || jobErr == nil {
		return err
	}
	ignored := fmt.Sprintf("the variables of the backup job were not used: %v", jobErr)
	return hint.Replace(err, "%s", strings.Join(slices.DeleteFunc([]string{ignored, hint.Of(jobErr), hint.Of(err)}, func(line string) bool { return line == "" }), "\n"))
}
