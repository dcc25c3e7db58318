package app

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/store"
)

// connecting lists the commands that use the connection flags.
const connecting = `alarm|auth|check|compaction|db (?:du|put-back)|defrag|defrag-all|del|downgrade|elect|endpoint|get|health|lease|lock|make-mirror|` +
	`kube (?:api-resources|describe|diff|du|events|extract|get|history|writers)|member|move-leader|put|role|snapshot (?:archive|save)|top|txn|user|watch`

// readingDefault lists the other commands that next steps suggest for the default repository, which the context selects.
const readingDefault = `db (?:diff|get|history|keys)|snapshot (?:age|list)`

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
	for i := range r.Problems {
		r.Problems[i].Next = a.nextStepVia(r.Problems[i].Next, serving)
	}
	return func(text string) string { return a.nextStepVia(text, serving) }
}

func (a *App) nextStepVia(text string, endpoints []string) string {
	text = a.withEndpointSource(text)
	if !strings.Contains(text, hint.Indent+"etcdkit ") {
		return text
	}
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if hint.IsCommand(line) {
			lines[i] = a.connectedVia(a.withBucketFlags(line), endpoints)
		}
	}
	return strings.Join(lines, "\n")
}

// withEndpointSource makes advice about the value of --endpoints name the context or the variable that has set it.
func (a *App) withEndpointSource(text string) string {
	source := a.Global.EndpointSource()
	if source == "" {
		return text
	}
	for _, word := range []string{"check ", "that ", " in "} {
		text = strings.ReplaceAll(text, word+"--endpoints", word+source)
	}
	return text
}

// withBucketFlags adds the flags for the S3 service to a command that names a bucket. Without them, it would ask AWS.
func (a *App) withBucketFlags(line string) string {
	args := a.Global.BucketArgs()
	if len(args) == 0 || !store.ContainsURL(line) || regexp.MustCompile(` '?--(s3|azure)-`).MatchString(line) {
		return line
	}
	if unquoted := regexp.MustCompile(`'[^']*'|\\['\\]`).ReplaceAllString(line, ""); !regexp.MustCompile(`^ *etcdkit [^|\\]*$`).MatchString(unquoted) {
		return line // the end of a pipe or of a continued line is the wrong place
	}
	return line + " " + hint.ShellLine(args...)
}

// Connected is NextStep for a command line.
func (a *App) Connected(line string) string { return a.connectedVia(line, nil) }

func (a *App) connectedVia(line string, endpoints []string) string {
	args := a.Global.ConnectionArgs()
	if len(endpoints) > 0 {
		args = slices.DeleteFunc(args, func(arg string) bool {
			return strings.HasPrefix(arg, "--endpoints=") || strings.HasPrefix(arg, "--discovery-srv")
		})
		args = append(args, "--endpoints="+strings.Join(endpoints, ","))
		if found := a.Global.Found.TLS; found.Cert != "" { // --endpoints turns the discovery off
			args = append(args, "--cacert="+found.CACert, "--cert="+found.Cert, "--key="+found.Key)
		}
	}
	if a.Dialect != cli.Native || len(args) == 0 {
		return line
	}
	line = withFlags(line, `(`+connecting+`)($|[^\w-])`, args)
	line = withFlags(line, `(secrets scan)($| -| REPO)`, args) // not with a file, which it would read instead
	// Without the flags, prune would delete the backups of the current context, or those of all clusters. verify must agree with it.
	line = withFlags(line, `(snapshot prune |snapshot verify REPO)()`, slices.DeleteFunc(slices.Clone(args), func(arg string) bool {
		return strings.HasPrefix(arg, "--expect-cluster-id=") // prune refuses it
	}))
	line = withFlags(line, `(`+readingDefault+`)($| )`, onlyFlags(args, "--config", "--context"))
	if strings.Contains(line, " --config") {
		return line
	}
	return withFlags(line, `(config |\w.* '?@)()`, onlyFlags(args, "--config")) // another file may give @NAME to another repository
}

// withFlags inserts flags before each command that matches a pattern.
func withFlags(line, pattern string, flags []string) string {
	if len(flags) == 0 {
		return line
	}
	for _, match := range slices.Backward(regexp.MustCompile(`\betcdkit `+pattern).FindAllStringIndex(line, -1)) {
		if at := match[0] + len("etcdkit "); !hint.IsQuoted(line[:at]) {
			line = line[:at] + hint.ShellLine(flags...) + " " + line[at:]
		}
	}
	return line
}

// onlyFlags returns the arguments that set one of the named flags.
func onlyFlags(args []string, names ...string) []string {
	return slices.DeleteFunc(slices.Clone(args), func(arg string) bool {
		name, _, _ := strings.Cut(arg, "=")
		return !slices.Contains(names, name)
	})
}

// UnselectedContexts returns a next step if the configuration file has contexts but selects none, else "".
func (a *App) UnselectedContexts() string {
	if a.Global.File == nil || len(a.Global.File.Contexts) == 0 || a.Global.ContextInUse() != "" {
		return ""
	}
	names := slices.Sorted(maps.Keys(a.Global.File.Contexts))
	return "no context is selected (available: " + strings.Join(names, ", ") + "); select one:" + hint.Command("etcdkit", "config", "use-context", names[0])
}
