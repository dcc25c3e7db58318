package settings

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// FileOfRepository returns the file that has the repository of this name, or else f.
//
// A user's own file hides that of the system. The repository of the system's backup job is the one exception, because
// snapshot init stores it there also if root has a file.
func (f *File) FileOfRepository(name string, env *cli.Env) *File {
	_, isOwn := f.Repositories[f.RepositoryName(name)]
	if isOwn || name != scheduler.Repository || f.defaults == nil {
		return f
	}
	system, err := read(systemPath(env), env)
	if err != nil || system.Repositories[name].URL == "" {
		return f
	}
	if job, _ := scheduler.VariablesOf(system.Path); job[scheduler.ConfigVariable] == "" {
		return f
	}
	return system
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

// readSecret returns the secret that a setting of a context contains or refers to. If it refers to a variable that is not set,
// and the backup job uses this context, the variable comes from the job's file.
func (f *File) readSecret(context, name string, env *cli.Env) (string, error) {
	setting := f.Contexts[context][name]
	secret, err := Reference(setting.Values[0], env)
	if variable, ok := strings.CutPrefix(setting.Values[0], "env:"); ok && err != nil {
		job, jobErr := scheduler.VariablesOf(f.Path)
		if job[scheduler.ContextVariable] == context && job[variable] != "" {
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

// savesMark is the annotation of SavesCluster.
const savesMark = "etcdkit_saves"

// SavesCluster declares that a command stores backups of the cluster in the repository of its first argument. The
// declaration is kept in one of its flags.
func SavesCluster(flag *pflag.Flag) {
	if flag.Annotations == nil {
		flag.Annotations = map[string][]string{}
	}
	flag.Annotations[savesMark] = []string{"true"}
}

// contextOfJob returns the context of the backup job, if the command saves to the job's repository and nothing selects
// a cluster. Otherwise it returns "". The command would else save the etcd of this node, or lack the password.
func (f *Flags) contextOfJob(fs *pflag.FlagSet, env *cli.Env) string {
	if f.File.Current != "" || fs.Arg(0) != "@"+scheduler.Repository {
		return ""
	}
	var saves, isSelected bool
	fs.VisitAll(func(flag *pflag.Flag) {
		saves = saves || flag.Annotations[savesMark] != nil
		if isClusterSetting(flag.Name) {
			variable, _ := variableOf(flag.Name, env)
			isSelected = isSelected || flag.Changed || variable != ""
		}
	})
	if !saves || isSelected || fs.Changed("discover") {
		return ""
	}
	job, _ := scheduler.VariablesOf(f.File.Path) // opening the repository reports it
	return job[scheduler.ContextVariable]
}
