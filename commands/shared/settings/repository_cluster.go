package settings

import (
	"maps"
	"slices"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// A Cluster says whose backups a repository holds.
type Cluster struct {
	IsKnown bool
	Context string // "" for the etcd that commands find on this machine
}

// ClusterOf returns the cluster of a repository. That of @main is in the variables of the jobs, which all share it by default.
func (f *File) ClusterOf(repository string) Cluster {
	r, exists := f.Repositories[repository]
	if r.Context != "" || !exists || repository != scheduler.Repository {
		return Cluster{r.Context != "", f.contextName(r.Context)}
	}
	variables, _ := scheduler.VariablesOf(f.Path) // opening the repository reports it
	context, isSet := variables[scheduler.ContextVariable]
	job := &cli.Env{Environ: scheduler.Environ(variables)}
	switch {
	case context != "":
		return Cluster{true, f.contextName(context)}
	case VariableValue("endpoints", job).Values != nil, VariableValue("discovery-srv", job).Values != nil:
		return Cluster{}
	}
	return Cluster{IsKnown: isSet || (variables[scheduler.ConfigVariable] != "" && !f.mayNeedCurrent())}
}

// mayNeedCurrent reports whether variables without a context may rely on the current one, because somebody has written them
// by hand: this machine has no etcd to find, or that context is for it.
func (f *File) mayNeedCurrent() bool {
	if f.Current == "" || f.Machine == nil {
		return f.Current != ""
	}
	node, err := distro.Find(*f.Machine, "")
	current, _ := settingsOf(f.Contexts[f.Current].layer()) // the file is checked
	return err != nil || slices.ContainsFunc(node.Endpoints, func(endpoint string) bool { return current.spellingOf(endpoint) != "" })
}

// RepositoriesOf returns the sorted repositories whose cluster is a context, or for "" the etcd of this machine.
func (f *File) RepositoriesOf(context string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f.Repositories)), func(name string) bool { return f.ClusterOf(name) != Cluster{true, context} })
}

// RepositoriesAt returns the sorted repositories of which location is the directory or the bucket.
func (f *File) RepositoriesAt(location string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f.Repositories)), func(name string) bool { return !f.Repositories[name].IsAt(location) })
}

// SetCluster makes a context the cluster of a repository.
func (e *Edit) SetCluster(repository, context string) {
	if r := e.File.Repositories[repository]; r.Context != context {
		r.Context = context
		e.File.Repositories[repository] = r
		e.doc.Set(context, "repositories", repository, "context")
	}
}
