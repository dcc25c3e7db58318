package app

import (
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/nextstep"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// NextStep adds the connection flags that the user typed to the commands of a next step, so
// that a pasted command reaches the same cluster. All hints, notes and reports pass through
// this function.
func (a *App) NextStep(text string) string { return a.nextStepVia(text, route{}) }

// A route is what a report knows about the way to its cluster.
type route struct {
	members []string // the client URLs of all members
	serving []string // if set, they replace the endpoints of the user
}

// AdviseNext applies Advise to the problems of a report. If the member at the given
// endpoints has stopped, is cut off or was removed, the commands name the members that still serve. The function that it returns does the same for other texts.
func (a *App) AdviseNext(r *verdict.Report, endpoints []string) (nextStep func(string) string) {
	var members, serving, answering []string
	lost, reached, alive := slices.ContainsFunc(endpoints, r.HasLeft), false, false
	for _, m := range r.Members {
		members = append(append(members, m.Endpoint), m.ClientURLs...)
		given := slices.ContainsFunc(endpoints, func(e string) bool { return cluster.WithoutScheme(e) == cluster.WithoutScheme(m.Endpoint) })
		lost, reached, alive = lost || !m.Reachable, reached || (given && m.Reachable), alive || (given && m.Life().Alive)
		if !m.Learner && m.Reachable && m.Life().Alive {
			serving = append(serving, m.Endpoint)
		} else if !m.Learner && m.Reachable && m.Life().Seen {
			answering = append(answering, m.Endpoint)
		}
	}
	if alive || (!lost && !reached) {
		serving = nil
	} else if serving == nil && !reached { // without quorum, a member can still be checked and saved
		serving = answering
	}
	for i, p := range r.Problems {
		if p.Code == problem.StaleEndpoint && a.ListsEndpointsInContext() {
			p.Advice = hint.Text("if its member was removed or replaced, update the context:" + a.ContextUpdate(r.Members))
		}
		if source := a.Global.PasswordSource(); source != "" && p.Code == problem.LoginRefused && p.Member != "" {
			p.Advice = hint.Text("if the password has changed: " + source + "\n" + p.Advice.String())
		}
		if p.Code == problem.LoginRefused && p.Member == "" && a.Global.UnusedLoginHint() != "" {
			p.Advice = hint.Text(a.Global.UnusedLoginHint() + "\notherwise, " + p.Advice.String())
		}
		r.Problems[i] = a.problemVia(p, route{members, serving})
	}
	return func(text string) string { return a.nextStepVia(text, route{members, serving}) }
}

// ListsEndpointsInContext reports whether the endpoints of this run are a list in a context, which new members outdate.
func (a *App) ListsEndpointsInContext() bool {
	return a.Global.ContextInUse() != "" && a.Global.DiscoverySRV == ""
}

// ContextUpdate returns the command that sets the endpoints of the context in use to those of the voters, like hint.Command.
func (a *App) ContextUpdate(members []cluster.Member) string {
	var endpoints []string
	for _, m := range members {
		if m.Listed && !m.Learner && m.Endpoint != "" {
			endpoints = append(endpoints, m.Endpoint)
		}
	}
	slices.Sort(endpoints)
	return hint.Command("etcdkit", "config", "set-context", a.Global.ContextInUse(), "--endpoints", strings.Join(endpoints, ","))
}

// Advise renders the advice of a problem with the flags of NextStep.
func (a *App) Advise(p problem.Problem) problem.Problem { return a.problemVia(p, route{}) }

func (a *App) problemVia(p problem.Problem, via route) problem.Problem {
	p.Advice = p.Advice.WithCommands(func(s hint.Step) string {
		if s.Where.Scope == hint.NamedNodes && a.Global.Discovered.LocalURL == "" { // the files of this host are not there, and a node finds its own
			return s.Command
		}
		return a.commandVia(s.Command, via)
	})
	return p.Rendered()
}

// nextSteps is NextStep for the steps of an error.
func (a *App) nextSteps(steps hint.Steps) hint.Steps {
	steps = slices.Clone(steps)
	for i, step := range steps {
		steps[i].Why, steps[i].Command = a.NextStep(step.Why), a.commandVia(step.Command, route{}) // prose can contain commands
	}
	return steps
}

func (a *App) nextStepVia(text string, via route) string {
	if !hasOwnCommand(text) {
		return text
	}
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if hint.IsCommand(line) {
			lines[i] = a.commandVia(line, via)
		}
	}
	return strings.Join(lines, "\n")
}

// commandVia adds the flags of this run to one suggested command.
func (a *App) commandVia(command string, via route) string {
	call := strings.TrimSpace(command)
	if !strings.Contains(call, "etcdkit ") {
		return command
	}
	if strings.HasPrefix(call, "etcdkit health") && a.knownRelation().UsesEtcdOfNode() { // it finds the other members by itself
		via.serving = nil
	}
	if call == distro.SaveBeforeRestart().Command {
		via.serving = a.ownEndpoint()
	}
	flags := a.flagsVia(via)
	flags.Store = append(a.Global.BucketArgs(), a.StoredAccess...)
	return flags.Complete(a.restoreOnNode(command))
}

// ownEndpoint returns the endpoint of this node's member, or nil if the endpoints of this run lead to no other one.
func (a *App) ownEndpoint() []string {
	own := a.knownRelation().Own
	if own.LocalURL == "" || a.conn == nil || !slices.ContainsFunc(a.conn.Endpoints, func(e string) bool { return !own.IsLocal(e) }) {
		return nil
	}
	return slices.Concat(own.Aliases, []string{own.LocalURL})[:1]
}

// restoreOnNode returns node restore for a suggested restore that names only its source, if that command can restore the
// cluster from this machine. The domains that word such advice do not know the machine.
func (a *App) restoreOnNode(command string) string {
	general := hint.ShellLine("etcdkit", "snapshot", "restore")
	args, isRestore := strings.CutPrefix(strings.TrimSpace(command), general+" ")
	if !isRestore {
		return command
	}
	words := hint.Words(args)
	if len(words) == 4 && words[2] == "--to-revision" {
		words = words[:2]
	}
	if len(words) != 2 || words[1] != "--dry-run" || !a.presumedNode().Operable() {
		return command
	}
	return strings.Replace(command, general, hint.ShellLine("etcdkit", "node", "restore"), 1)
}

func (a *App) flagsVia(via route) nextstep.Flags {
	own := slices.Concat(a.Global.ContextEndpoints(), via.members)
	if a.conn != nil {
		own = append(own, a.conn.Endpoints...)
	}
	return nextstep.Flags{
		Connection: a.connectionVia(via.serving), Tree: a.Tree,
		Context: a.Global.ImpliedContext(), IsContextTyped: a.Global.Typed("context"), Endpoints: own,
	}
}

// hasOwnCommand reports whether a next step has a command of etcdkit. Only its text can show that, because the steps of a run for
// several contexts arrive as JSON.
func hasOwnCommand(next string) bool { return strings.Contains(next, hint.Indent+"etcdkit ") }

// Connected is NextStep for a command line.
func (a *App) Connected(line string) string { return a.flagsVia(route{}).Complete(line) }

// connectionVia returns the connection flags that the user typed. If there are endpoints, they replace those of the user.
func (a *App) connectionVia(endpoints []string) []string {
	if a.Dialect != cli.Native {
		return nil
	}
	args := a.Global.ConnectionArgs()
	if len(endpoints) > 0 {
		args = slices.DeleteFunc(args, func(arg string) bool {
			return strings.HasPrefix(arg, "--endpoints=") || strings.HasPrefix(arg, "--discovery-srv")
		})
		args = slices.Concat(args, []string{"--endpoints=" + strings.Join(endpoints, ",")}, a.Global.ArgsAgainstDroppedLogin())
	}
	turnsDiscoveryOff := len(endpoints) > 0 || (a.Global.Typed("endpoints") && !a.Global.Typed("discover"))
	if found := a.Global.Discovered.TLS; turnsDiscoveryOff && found.Cert != "" {
		args = append(args, "--cacert="+found.CACert, "--cert="+found.Cert, "--key="+found.Key)
	}
	return args
}

// UnselectedContexts returns a next step if the configuration file has contexts but selects none, else "".
func (a *App) UnselectedContexts() string {
	if a.Global.File == nil || len(a.Global.File.Contexts) == 0 || a.Global.ContextInUse() != "" {
		return ""
	}
	names := slices.Sorted(maps.Keys(a.Global.File.Contexts))
	return "no context is selected (available: " + strings.Join(names, ", ") + "); select one:" + hint.Command("etcdkit", "config", "use-context", names[0])
}
