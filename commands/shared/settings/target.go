package settings

import (
	"cmp"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

// A Target is a repository that a command uses, and that knows its cluster.
type Target struct {
	Name    string // "" if there is none
	File    *File
	Context string // as in Cluster
}

// A TargetFinder returns the Target of a command line. byDefault returns the location of the default repository, or "".
type TargetFinder func(byDefault func() string) Target

// findTarget returns the Target of this run. The default repository is that of the cluster which other commands use, and
// it stays the default after the Target has selected its cluster.
func (f *Flags) findTarget(in Inputs, env *cli.Env) Target {
	if f.FindTarget == nil || f.ActsOnNode || f.Several != nil || f.namesLayout() {
		return Target{}
	}
	return f.FindTarget(func() string {
		in.ReadSecret = readNoSecret
		usual := *f
		merged, err := MergeConnection(in)
		if err != nil { // Fill reports it
			return ""
		}
		usual.ConnectionSettings = merged
		found, _ := usual.DefaultRepository(env) // the command reports the error
		f.byDefault = found
		return found.Location
	})
}

// namesLayout reports whether the command line selects the etcd of this node with --discover.
func (f *Flags) namesLayout() bool {
	return f.Typed("discover") && f.Discover != discoverAuto && f.Discover != discoverNone
}

// variablesForTarget returns the variables of this run. If ETCDCTL_ENDPOINTS only repeats another context than that of the
// Target, it selects that context as ETCDKIT_CONTEXT would. People keep it in their shell for etcdctl, so it must not
// send one configured cluster to the repository of another one.
func (f *Flags) variablesForTarget() Layer {
	variables := f.inputs.Variables
	endpoints := variables["endpoints"]
	if f.Target().Name == "" || endpoints.Origin.Variable != upstreamPrefix+"ENDPOINTS" || f.IsClusterTyped() || !f.ClusterInVariables().Differs(f.TargetCluster()) {
		return variables
	}
	context := f.File.ContextWith(splitList(variables.text("endpoints")))
	if context == "" {
		return variables
	}
	variables = variables.without(clusterSettings()...)
	variables["context"] = Value{FileSetting{Values: []string{context}}, endpoints.Origin}
	return variables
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
		ofTarget.Typed["context"] = Value{Values: []string{t.Context}}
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

// Target returns the repository of this run that knows its cluster. Call Fill first.
func (f *Flags) Target() Target { return f.inputs.Target }

// FollowsTarget reports whether the repository has selected another cluster than other commands use.
func (c *ConnectionSettings) FollowsTarget() bool { return c.isOfTarget }

// OverruledContext returns the current context if the command uses the cluster of its repository instead, and else "".
func (c *ConnectionSettings) OverruledContext() string { return c.overruled }

// currentContext returns the context that a variable or the file selects, or "".
func (in Inputs) currentContext() string {
	return in.File.contextName(cmp.Or(in.Variables.text("context"), in.File.Current))
}
