package snapshot

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// planConnection makes the connection of this shell the context of the job. It returns the secrets of that context, as variables.
func (s *initRun) planConnection() (secrets map[string]string, err error) {
	g, cluster := &s.a.Global, s.file.ClusterOf(s.name)
	isTyped, ofJob := g.Typed("context"), cmp.Or(cluster.Context, s.variables.Values[scheduler.ContextVariable])
	selected := cmp.Or(g.Context, ofJob, g.File.Current, s.file.Current)
	base := s.file.Contexts[selected]
	if cluster.IsKnown && !isTyped {
		selected = cluster.Context
		base = s.file.Contexts[selected]
	} else if own := g.File.Contexts[selected]; own != nil { // root may have a file of its own
		base = own
	}
	hasTypedEndpoints := g.Typed("endpoints") || g.Typed("discovery-srv") || (g.Typed("discover") && g.GivesEndpoints())
	hasShellOfFirst := s.isFurther() && cluster.IsKnown && !hasTypedEndpoints && g.IsListedBy(s.file.Contexts[s.file.ClusterOf(scheduler.Repository).Context])
	usesContext := isTyped || hasShellOfFirst || (selected != "" && (!g.GivesEndpoints() || (g.IsListedBy(base) && (cluster.IsKnown || hasTypedEndpoints))))
	isHidden := g.Node().IsOnlyAProcess() && len(s.variables.Values) == 0 // the service cannot see the processes of others
	switch {
	case usesContext && base == nil && !hasTypedEndpoints:
		return nil, cli.Usage(hint.With(fmt.Errorf("context %q is not in the configuration file", selected), "%s", settings.AddContext(selected)))
	case usesContext:
		s.context = selected
	case g.GivesCluster() || isHidden:
		s.context, base = cmp.Or(ofJob, scheduler.Repository), nil
	default:
		return nil, nil
	}
	var ofOthers map[string]string
	if s.isFurther() {
		ofOthers = s.variables.Values
	}
	s.connection, err = g.AsContext(s.context, base, ofOthers, !cluster.IsKnown && !s.flags.dryRun, s.a.Env)
	if err == nil && base != nil && !cluster.IsKnown { // the variable would be stored
		err = s.connection.RefuseLoginOfShell(s.context, s.a.Env)
	}
	if err != nil {
		return nil, cli.Usage(err)
	}
	if selected == "" && !isHidden && s.isOfThisNode() {
		s.context, s.connection = "", nil
		return nil, nil
	}
	s.asFlags = s.connection.Arguments()
	stored := s.file.Contexts[s.context]
	conflicts := valuesOf(stored).Conflicts(valuesOf(s.connection))
	secrets, err = s.connection.MoveSecrets(s.context, stored, s.isTaken, s.a.Env)
	if err != nil {
		return nil, cli.Usage(err)
	}
	conflicts = slices.DeleteFunc(conflicts, func(name string) bool { return slices.Equal(stored[name].Values, s.connection[name].Values) })
	return secrets, s.checkConnection(conflicts)
}

// isTaken reports whether a variable of this shell cannot go to the job of a further cluster under its name, because all jobs share their variables.
func (s *initRun) isTaken(variable string) bool {
	stored, own := s.variables.Values[variable], s.a.Getenv(variable)
	return s.isFurther() && (settings.IsOwnVariable(variable) || (!s.plan.WasSetUp && stored != "" && own != "" && own != stored))
}

// checkConnection refuses to send an existing job to another cluster, or to change settings of a context.
func (s *initRun) checkConnection(conflicts []string) error {
	if len(conflicts) > 0 {
		return cli.Guard(hint.With(fmt.Errorf("refusing to overwrite settings of context %s in %s: %s", s.context, s.file.Path, strings.Join(conflicts, ", ")),
			"omit them, or change them first with config set-context; %s", s.adviseFurtherCluster("URL")))
	}
	cluster := s.file.ClusterOf(s.name)
	if !cluster.IsKnown && !s.isFurther() && s.first().URL != "" && len(s.variables.Values) > 0 { // a job of the operator
		cluster = settings.Cluster{IsKnown: true, Context: s.file.Current}
	}
	if cluster.IsKnown && s.context != cluster.Context {
		return cli.Guard(hint.With(fmt.Errorf("refusing to change the connection of the job in %s", s.folder),
			"omit the flags and variables that select a cluster; %s", s.adviseFurtherCluster("URL")))
	}
	return nil
}

// isOfThisNode reports whether a job would find the connection by itself. Without a context, the folder fits every node.
func (s *initRun) isOfThisNode() bool {
	node := s.a.Global.Node()
	found := map[string][]string{"endpoints": node.Endpoints, "cacert": {node.TLS.CACert}, "cert": {node.TLS.Cert}, "key": {node.TLS.Key}}
	for name, setting := range s.connection {
		if !strings.HasSuffix(name, "-timeout") && !slices.Equal(setting.Values, found[name]) {
			return false
		}
	}
	return true
}
