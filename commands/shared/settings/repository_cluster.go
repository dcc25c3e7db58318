package settings

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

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

// savesMark is the annotation of SavesCluster.
const savesMark = "etcdkit_saves"

// SavesCluster declares that a command stores backups of the cluster in the repository of its first argument, or else in
// the default one. The declaration is kept in one of its flags.
func SavesCluster(flag *pflag.Flag) {
	if flag.Annotations == nil {
		flag.Annotations = map[string][]string{}
	}
	flag.Annotations[savesMark] = []string{"true"}
}

// withClusterOfTarget gives a command that saves the cluster of its repository, and the file that has both.
func (f *Flags) withClusterOfTarget(in Inputs, fs *pflag.FlagSet, env *cli.Env) Inputs {
	var saves bool
	fs.VisitAll(func(flag *pflag.Flag) { saves = saves || flag.Annotations[savesMark] != nil })
	if !saves || f.Several != nil || (f.Typed("discover") && f.Discover != discoverAuto && f.Discover != discoverNone) {
		return in
	}
	target := fs.Arg(0)
	if target == "" { // the command reports the errors
		usual := *f
		usual.ConnectionSettings, _ = MergeConnection(in)
		found, _ := usual.DefaultRepository(env)
		target = found.Location
	}
	for _, file := range f.File.WithJobFile(env) {
		names := file.RepositoriesAt(target)
		if name, isNamed := strings.CutPrefix(target, "@"); isNamed {
			name, _, _ = strings.Cut(name, "/")
			file = f.File.FileOfRepository(name, env)
			names = []string{file.RepositoryName(name)}
		}
		if len(names) == 1 && file.ClusterOf(names[0]).IsKnown {
			in.Target = Target{names[0], file, file.ClusterOf(names[0]).Context}
			break
		}
	}
	return in
}

// A Target is a repository that knows its cluster.
type Target struct {
	Name    string // "" if there is none
	File    *File
	Context string // as in Cluster
}

// useClusterOfTarget selects the cluster of the repository as --context would, unless that flag or other endpoints are given.
func (m *merge) useClusterOfTarget() (isUsed bool, err error) {
	t := m.Target
	if t.Name == "" || m.Typed.has("context") || (m.Variables.has("endpoints", "discovery-srv") && !m.Typed.has("endpoints", "discovery-srv")) {
		return false, nil
	}
	ofTarget := *m
	ofTarget.File = t.File.withoutCurrent()
	ofTarget.Typed, ofTarget.Variables = m.Typed.without(), m.Variables.without()
	if t.Context == "" {
		delete(ofTarget.Variables, "context")
	} else {
		ofTarget.Typed["context"] = Value{FileSetting: FileSetting{Values: []string{t.Context}}}
	}
	err = ofTarget.selectContext()
	if m.Typed.has("endpoints", "discovery-srv") {
		typed, _ := settingsOf(m.Typed) // the merge reports it
		if ofTarget.context == nil || !ofTarget.own.includes(&typed) {
			return false, nil
		}
	}
	*m = ofTarget
	return true, err
}

func (f *File) withoutCurrent() *File {
	file := *f
	file.Current = ""
	return &file
}

// OverruledContext returns the current context if the command uses the cluster of its repository instead, and else "".
func (c *ConnectionSettings) OverruledContext() string { return c.overruled }
