package settings

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// SelectedContext returns the name of the context that a flag, a variable or the file selects, or "".
func (f *Flags) SelectedContext() string {
	if f.File == nil {
		return ""
	}
	return cmp.Or(f.Context, f.File.Current)
}

// HasContext reports whether the configuration file has this context. It works before Fill.
func (f *Flags) HasContext(name string, env *cli.Env) bool {
	_, path := variableOf("config", env)
	file, err := Load(cmp.Or(f.ConfigFile, path), env)
	return err == nil && file.Contexts[file.contextName(name)] != nil
}

// ReachedContext returns the selected context if all endpoints of this run belong to it, whatever
// their source is. Otherwise it returns "".
func (f *Flags) ReachedContext() string {
	name := f.SelectedContext()
	if name == "" || f.Found.Name != "" || f.DiscoverySRV != f.File.Contexts[name].first("discovery-srv") {
		return ""
	}
	own := f.File.Contexts[name].endpoints()
	isForeign := func(endpoint string) bool {
		return !slices.ContainsFunc(own, func(e string) bool { return etcd.HostPort(e) == etcd.HostPort(endpoint) })
	}
	if f.DiscoverySRV == "" && slices.ContainsFunc(f.Conn.Endpoints, isForeign) {
		return ""
	}
	return name
}

// OverridingVariable returns the variable that replaces the endpoints of the selected context with
// others. It returns "" if the command line selects the cluster.
func (f *Flags) OverridingVariable() string {
	if f.SelectedContext() == "" || f.ClusterTyped() || f.ReachedContext() != "" {
		return ""
	}
	if name, ok := strings.CutPrefix(cmp.Or(f.sources["discovery-srv"], f.sources["endpoints"]), sourcePrefix); ok {
		return name
	}
	return ""
}

// EndpointSource returns a sentence that names the context or the variable that has set --endpoints. Otherwise it returns "".
func (f *Flags) EndpointSource() string {
	if name := f.ContextInUse(); name != "" {
		return "--endpoints is set by context " + name
	}
	if name := f.Variable("endpoints"); name != "" {
		return "--endpoints is set by " + name
	}
	return ""
}

// Variable returns the name of the variable that has set a flag, or "".
func (f *Flags) Variable(flag string) string {
	if variable, ok := strings.CutPrefix(f.sources[flag], sourcePrefix); ok {
		return variable
	}
	return ""
}
