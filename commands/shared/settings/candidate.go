package settings

import (
	"slices"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

// A Candidate is a cluster that a command line may mean. Only settings and the files of this node describe it.
type Candidate struct {
	Title string   // such as "context prod"; "" if there is no such cluster
	Args  []string // select it on a command line

	context   string
	endpoints []string
}

// Differs reports whether c and other both exist, and nothing shows that they are one cluster. Two contexts always
// differ, because tunnels give the same endpoint to several clusters.
func (c Candidate) Differs(other Candidate) bool {
	switch {
	case c.Title == "" || other.Title == "":
		return false
	case c.context != "" && other.context != "":
		return c.context != other.context
	}
	return !slices.ContainsFunc(c.endpoints, func(own string) bool {
		return slices.ContainsFunc(other.endpoints, func(endpoint string) bool { return etcd.HostPort(own) == etcd.HostPort(endpoint) })
	})
}

// IsClusterTyped reports whether any flag selects the cluster. Call Fill first.
func (f *Flags) IsClusterTyped() bool {
	return f.inputs.Typed.has("context", "endpoints", "discovery-srv") || f.namesLayout()
}

// UsualCluster returns the cluster of commands that name neither a repository nor a cluster: that of the variables, the
// current context, or the etcd of this node. Call Fill first.
func (f *Flags) UsualCluster() Candidate {
	current := f.inputs.currentContext()
	switch given := f.ClusterInVariables(); {
	case given.Title != "" && (current == "" || given.Differs(f.ContextCluster(f.File, current))):
		return given
	case current != "":
		return f.ContextCluster(f.File, current)
	case f.Node().Name != "":
		return f.ContextCluster(f.File, "")
	}
	return Candidate{}
}

// ClusterInVariables returns the cluster whose endpoints or domain a variable gives. Call Fill first.
func (f *Flags) ClusterInVariables() Candidate {
	for _, name := range []string{"discovery-srv", "endpoints"} {
		if variables := f.inputs.Variables; variables.has(name) {
			addresses := etcd.Shown(splitList(variables.text(name)))
			return Candidate{
				Title: "the cluster in " + variables[name].Origin.Variable, endpoints: addresses,
				Args: Arguments(name, FileSetting{Values: addresses}.String()),
			}
		}
	}
	return Candidate{}
}

// ContextCluster returns the cluster of a context in a file, or for "" the etcd of this machine. Call Fill first.
func (f *Flags) ContextCluster(file *File, context string) Candidate {
	c := Candidate{Title: "context " + context, Args: []string{"--context=" + context}, context: context, endpoints: file.Contexts[context].endpoints()}
	if file != f.File {
		c.Args = append(c.Args, Arguments("config", file.Path)...)
	}
	if domain := file.Contexts[context].first("discovery-srv"); domain != "" {
		c.endpoints = []string{domain}
	}
	if len(c.endpoints) > 0 {
		return c
	}
	node := f.Node()
	c.endpoints = node.ClientURLs()
	if len(c.endpoints) == 0 {
		c.endpoints = defaultSettings().Conn.Endpoints
	}
	if context == "" {
		c.Title, c.Args = "the etcd of this machine", []string{"--endpoints=" + c.endpoints[0]}
		if node.Name != "" {
			c.Args = append(c.Args, "--discover="+node.Name)
		}
	}
	return c
}

// TargetCluster returns the cluster of the Target. Call Fill first.
func (f *Flags) TargetCluster() Candidate {
	t := f.Target()
	if t.Name == "" {
		return Candidate{}
	}
	return f.ContextCluster(t.File, t.Context)
}
