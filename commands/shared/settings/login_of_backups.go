package settings

import (
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// LoginOfBackups returns the login of the context of @main for the endpoints of a node, if that context lists the node's etcd,
// and no flag or variable is about a login. Otherwise, and if the password cannot be read, it returns none.
//
// Nothing else of the context applies: on a host that backs up another cluster, a command must not go there.
func (f *Flags) LoginOfBackups(env *cli.Env, node distro.Node) etcd.Auth {
	in, name := f.inputs, f.contextWithLoginOfBackups()
	if name == "" || f.outer != nil || in.IgnoreContext || in.Typed.has(loginSettings()...) || in.Variables.has(loginSettings()...) {
		return etcd.Auth{}
	}
	stored, err := MergeConnection(Inputs{Typed: Layer{"context": {Values: []string{name}}}, File: in.File, ReadSecret: in.ReadSecret})
	if err != nil || !stored.isFor(node) || isStream(stored.PasswordFile) {
		return etcd.Auth{}
	}
	lender := &Flags{ConnectionSettings: stored, File: in.File}
	login, err := lender.auth(env)
	if err != nil {
		return etcd.Auth{}
	}
	f.lender = lender
	return login
}

// contextWithLoginOfBackups returns the context of @main if it has a whole login, and else "".
func (f *Flags) contextWithLoginOfBackups() string {
	file := f.inputs.File
	if file == nil {
		return ""
	}
	name := file.ClusterOf(scheduler.Repository).Context
	if !file.Contexts[name].layer().isComplete() {
		return ""
	}
	return name
}

// isFor reports whether the login of c may go to each endpoint of a node: c lists that endpoint, or another URL of the same member.
func (c *ConnectionSettings) isFor(node distro.Node) bool {
	if c.addressOrigin().Source == FromDefault || len(c.Resolve) > 0 || len(node.Endpoints) == 0 { // --resolve leads the same names elsewhere
		return false
	}
	listsMember := slices.ContainsFunc(node.ClientURLs(), func(url string) bool {
		return !slices.Contains(node.Endpoints, url) && c.lists([]string{url})
	})
	return !slices.ContainsFunc(node.Endpoints, func(endpoint string) bool {
		dropsTLS := c.usesTLS(c.Conn.Endpoints[0]) && schemeOf(endpoint) != "https"
		return dropsTLS || (!c.lists([]string{endpoint}) && (endpoint != node.LocalURL || !listsMember))
	})
}

// UnusedLoginHint returns the next step for a command that lacks a user, if the context of @main has one. Otherwise it returns "".
func (f *Flags) UnusedLoginHint() string {
	name := f.contextWithLoginOfBackups()
	if name == "" || name == f.context || name == f.leftOut || name == f.listedBy {
		return ""
	}
	return fmt.Sprintf("context %s has the login of the backups; if it is for this cluster, add %s", name, hint.ShellLine("--context", name))
}
