package settings

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

// HasContext reports whether the configuration file has this context. It works before Fill.
func (f *Flags) HasContext(name string, env *cli.Env) bool {
	_, path := variableOf("config", env)
	file, err := Load(cmp.Or(f.ConfigFile, path), env)
	return err == nil && file.Contexts[file.contextName(name)] != nil
}

// ClusterTyped reports whether the command line selects a cluster. Call Fill first.
func (f *Flags) ClusterTyped() bool { return f.Typed("context") || f.Typed("endpoints") }

// ClusterNamed reports whether the command line or ETCDKIT_CONTEXT selects the cluster. Call Fill first.
func (f *Flags) ClusterNamed() bool {
	return f.ClusterTyped() || (f.Variable("context") != "" && f.overruled == "")
}

// ClusterSelected reports whether a flag, a variable or the configuration file selects a cluster. Call Fill first.
func (f *Flags) ClusterSelected() bool {
	return f.addressOrigin().Source != FromDefault || f.Typed("discover") || f.unusable != nil
}

// OverridingVariable returns the variable that replaces the endpoints of the selected context with
// others. It returns "" if the command line selects the cluster.
func (f *Flags) OverridingVariable() string {
	if f.context == "" || f.reached || f.ClusterTyped() {
		return ""
	}
	return f.addressOrigin().Variable
}

// FollowContext returns these settings for a later state of the configuration file, or nil if that selects the same
// connection. Only the context with the endpoints counts, and the link of the Target to it: a new current context must not
// lead a running command to another cluster.
func (f *Flags) FollowContext(file *File, env *cli.Env) (*Flags, error) {
	name, next := f.ContextInUse(), *f
	if name == "" {
		return nil, nil //nolint:nilnil // the endpoints have another source
	}
	next.inputs.File = file.withoutCurrent()
	next.inputs.File.Current = f.inputs.File.Current
	before, after := f.inputs.File.Contexts[name], file.Contexts[name]
	if t := &next.inputs.Target; t.Context == name && !f.Typed("context") {
		before, t.File = t.File.Contexts[name], file.FileOfRepository(t.Name, env)
		t.Context = cmp.Or(t.File.ClusterOf(t.Name).Context, name)
		name, after = t.Context, t.File.Contexts[t.Context]
	}
	differs := func(setting string) bool { return !slices.Equal(before[setting].Values, after[setting].Values) }
	if !slices.ContainsFunc(clusterSettings(), differs) {
		return nil, nil //nolint:nilnil // nothing has changed
	}
	merged, err := MergeConnection(next.inputs)
	if err != nil {
		return nil, err
	}
	if merged.ContextInUse() != name {
		return nil, fmt.Errorf("context %s no longer selects the endpoints", name)
	}
	merged.Conn.FailFast = f.Conn.FailFast
	next.ConnectionSettings = merged
	return &next, nil
}
