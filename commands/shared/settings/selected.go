package settings

import (
	"cmp"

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
