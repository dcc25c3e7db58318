package snapshot

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// planConnection makes the connection of this shell the context of the job.
func (s *setup) planConnection() error {
	g := &s.a.Global
	ofJob := s.variables.Values[scheduler.ContextVariable]
	selected := cmp.Or(g.Context, ofJob, g.File.Current, s.file.Current)
	isGiven := func(flag string) bool { return g.Typed(flag) || g.Variable(flag) != "" }
	hasEndpoints := isGiven("endpoints") || isGiven("discovery-srv") || (g.Typed("discover") && g.Discover != "none")
	usesContext := g.Typed("context") || (selected != "" && !hasEndpoints)
	isHidden := g.Node().IsOnlyAProcess() && len(s.variables.Values) == 0 // the service cannot see the processes of others
	if !usesContext && !hasEndpoints && !isHidden && !slices.ContainsFunc([]string{"cacert", "cert", "user", "auth-jwt-token"}, isGiven) {
		return nil
	}
	given, err := g.Changes(!usesContext)
	if err != nil {
		return cli.Usage(err)
	}
	s.context, s.connection = cmp.Or(ofJob, scheduler.Repository), settings.Context{}
	switch {
	case usesContext && g.File.Contexts[selected] == nil && s.file.Contexts[selected] == nil:
		return cli.Usage(hint.With(fmt.Errorf("context %q is not in the configuration file", selected), "%s", settings.AddContext(selected)))
	case usesContext:
		s.context = selected
		maps.Copy(s.connection, g.File.Contexts[selected])
		delete(s.connection, settings.RepositorySetting) // it may be one of another file
	case selected == "" && !isHidden && s.isOfThisNode(given):
		s.context = ""
		return nil
	}
	maps.Copy(s.connection, given)
	if variable := g.Variable("password"); variable != "" && s.connection["user"].Values != nil && s.connection["password"].Values == nil {
		s.connection["password"] = settings.FileSetting{Values: []string{"env:" + variable}}
	}
	if path := g.PasswordFile; path != "" && s.connection["user"].Values != nil && s.connection["password-file"].Values == nil {
		s.connection["password-file"] = settings.FileSetting{Values: []string{repository.Absolute(path)}}
	}
	return s.checkConnection()
}

// checkConnection refuses to change a context, or to send an existing job to another cluster.
func (s *setup) checkConnection() error {
	if other := differing(s.file.Contexts[s.context], s.connection); other != nil {
		return cli.Guard(hint.With(fmt.Errorf("refusing to overwrite settings of context %s in %s: %s", s.context, s.file.Path, strings.Join(other, ", ")),
			"omit them, or change them first with config set-context; for another cluster, name a file in another directory with --config"))
	}
	_, isSetUp := s.file.Repositories[scheduler.Repository]
	if isSetUp && len(s.variables.Values) > 0 && s.context != cmp.Or(s.variables.Values[scheduler.ContextVariable], s.file.Current) {
		return cli.Guard(hint.With(fmt.Errorf("refusing to change the connection of the job in %s", s.folder),
			"omit the flags and variables that select a cluster; for another cluster, name a file in another directory with --config"))
	}
	return nil
}

// isOfThisNode reports whether a job would find this connection by itself. Without a context, the folder fits every node.
func (s *setup) isOfThisNode(given settings.Context) bool {
	node := s.a.Global.Node()
	found := map[string][]string{"endpoints": node.Endpoints, "cacert": {node.TLS.CACert}, "cert": {node.TLS.Cert}, "key": {node.TLS.Key}}
	for name, setting := range given {
		if !strings.HasSuffix(name, "-timeout") && !slices.Equal(setting.Values, found[name]) {
			return false
		}
	}
	return true
}
