package app

import (
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/nextstep"
	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// NextStep adds the connection flags that the user typed to the commands of a next step, so
// that a pasted command reaches the same cluster. All hints, notes and reports pass through
// this function.
func (a *App) NextStep(text string) string { return a.nextStepVia(text, nil) }

// AdviseNext applies NextStep to the problems of a report. If the member at the given
// endpoints has stopped, is cut off or was removed, the commands name the members that still serve. The function that it returns does the same for other texts.
func (a *App) AdviseNext(r *health.Report, endpoints []string) (nextStep func(string) string) {
	var serving, answering []string
	lost, reached, alive := slices.ContainsFunc(endpoints, r.HasLeft), false, false
	for _, m := range r.Members {
		given := slices.ContainsFunc(endpoints, func(e string) bool { return health.WithoutScheme(e) == health.WithoutScheme(m.Endpoint) })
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
		r.Problems[i] = a.problemVia(p, serving)
	}
	return func(text string) string { return a.nextStepVia(text, serving) }
}

// nextSteps is NextStep for steps.
func (a *App) nextSteps(steps hint.Steps) hint.Steps { return a.stepsVia(steps, nil) }

// Advise applies NextStep to a problem.
func (a *App) Advise(p health.Problem) health.Problem { return a.problemVia(p, nil) }

func (a *App) problemVia(p health.Problem, endpoints []string) health.Problem {
	if steps := p.Steps.Unpack(); steps != nil {
		p.Steps = a.stepsVia(steps, endpoints).Pack()
	}
	p.Next = a.nextStepVia(p.Next, endpoints)
	return p
}

func (a *App) stepsVia(steps hint.Steps, endpoints []string) hint.Steps {
	steps = slices.Clone(steps)
	for i, step := range steps {
		steps[i].Why = a.nextStepVia(step.Why, endpoints) // prose can contain commands
		steps[i].Command = strings.TrimPrefix(a.nextStepVia(hint.Indent+step.Command, endpoints), hint.Indent)
	}
	return steps
}

func (a *App) nextStepVia(text string, endpoints []string) string {
	if !hasOwnCommand(text) {
		return text
	}
	flags := nextstep.Flags{Connection: a.connectionVia(endpoints), Store: append(a.Global.BucketArgs(), a.StoredAccess...), Tree: a.Tree}
	forHealth := flags
	if len(endpoints) > 0 && a.usesEtcdOfNode() { // then health finds the other members by itself, and examines the node on which it runs
		forHealth.Connection = a.connectionVia(nil)
	}
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		switch {
		case !hint.IsCommand(line):
		case strings.HasPrefix(strings.TrimSpace(line), "etcdkit health"):
			lines[i] = forHealth.Complete(line)
		default:
			lines[i] = flags.Complete(line)
		}
	}
	return strings.Join(lines, "\n")
}

// usesEtcdOfNode reports whether discovery has selected the endpoint.
func (a *App) usesEtcdOfNode() bool {
	conn, err := a.Connection()
	return err == nil && !a.Global.Typed("endpoints") && slices.Equal(conn.Endpoints, []string{a.Global.Found.LocalURL})
}

// hasOwnCommand reports whether a next step has a command of etcdkit. Only its text can show that, because the steps of a run for
// several contexts arrive as JSON.
func hasOwnCommand(next string) bool { return strings.Contains(next, hint.Indent+"etcdkit ") }

// Connected is NextStep for a command line.
func (a *App) Connected(line string) string {
	return nextstep.Flags{Connection: a.connectionVia(nil), Tree: a.Tree}.Complete(line)
}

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
		args = append(args, "--endpoints="+strings.Join(endpoints, ","))
	}
	turnsDiscoveryOff := len(endpoints) > 0 || (a.Global.Typed("endpoints") && !a.Global.Typed("discover"))
	if found := a.Global.Found.TLS; turnsDiscoveryOff && found.Cert != "" {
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
