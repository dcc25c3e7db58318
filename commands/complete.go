package commands

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/config"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/completions"
)

const (
	// completionTimeout is how long a completer may wait for answers.
	completionTimeout = time.Second
	// completionGrace is how much longer a prompt waits for a completer that is blocked, for
	// example by a dead mount.
	completionGrace = 300 * time.Millisecond
)

// A prompt is a command line at which the user has pressed Tab.
type prompt struct {
	*app.App
	cmd        *cobra.Command
	args       []string // before the word
	typed      string   // the beginning of the word
	configured bool     // the settings are valid, so the cluster that they name may be asked
	directive  cobra.ShellCompDirective
}

// A completer returns candidates, each with an optional description after a tab. An error has
// no place at a prompt, so it returns what it has found.
type completer func(ctx context.Context, p *prompt) []string

// addCompletions makes shells complete all arguments and flags. Without it, they would offer
// file names everywhere.
func addCompletions(a *app.App, root *cobra.Command) {
	eachCommand(root, func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if _, has := cmd.GetFlagCompletionFunc(f.Name); !has {
				app.Complete(cmd, f.Name, flagCompleter(cmd, f.Name).forShell(a))
			}
		})
		if cmd.ValidArgsFunction == nil && cmd.ValidArgs == nil {
			cmd.ValidArgsFunction = argumentCompleter(cmd).forShell(a)
		}
	})
}

// forShell adapts a completer to cobra, and limits its time. A nil completer offers nothing.
func (c completer) forShell(a *app.App) cobra.CompletionFunc {
	if c == nil {
		return cobra.NoFileCompletions
	}
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		timeout := cmp.Or(a.CompletionTimeout, completionTimeout)
		ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
		defer cancel()
		a.TTY, a.In, a.Err = nil, strings.NewReader(""), io.Discard // never ask for a password
		p := &prompt{App: a, cmd: cmd, args: args, typed: typed, directive: cobra.ShellCompDirectiveNoFileComp}
		found := make(chan []string, 1)
		go func() {
			p.configured = a.Fill(cmd) == nil && a.Global.Several == nil
			found <- c(ctx, p)
		}()
		select {
		case candidates := <-found:
			return matching(candidates, typed, p.directive)
		case <-time.After(timeout + completionGrace):
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
	}
}

// matching returns the candidates that continue typed and that are safe in a shell, each once.
func matching(candidates []string, typed string, directive cobra.ShellCompDirective) (words []string, _ cobra.ShellCompDirective) {
	seen := map[string]bool{"": true}
	for _, candidate := range candidates {
		word, description, _ := strings.Cut(candidate, "\t")
		if seen[word] || !strings.HasPrefix(word, typed) {
			continue
		}
		seen[word] = true
		words = append(words, completions.Offer(word, description)...)
		if strings.ContainsAny(word[len(word)-1:], "/=:") { // the word is incomplete
			directive |= cobra.ShellCompDirectiveNoSpace
		}
	}
	return words, directive
}

// flag returns the value of a flag, or "" if the command has no such flag.
func (p *prompt) flag(name string) string {
	if f := p.cmd.Flags().Lookup(name); f != nil {
		return strings.Trim(f.Value.String(), "[]")
	}
	return ""
}

// offerWords offers fixed words.
func offerWords[T ~string](words ...T) completer {
	return func(context.Context, *prompt) (all []string) {
		for _, word := range words {
			all = append(all, string(word))
		}
		return all
	}
}

// offerList completes the last item of a list with commas, and omits the items before it.
func offerList(item completer) completer {
	return func(ctx context.Context, p *prompt) []string {
		before := p.typed[:strings.LastIndex(p.typed, ",")+1]
		p.typed = p.typed[len(before):]
		return affixed(before, exceptWords(item(ctx, p), strings.Split(before, ",")), "")
	}
}

// offerInOrder completes each argument with the completer at its place.
func offerInOrder(places ...completer) completer {
	return func(ctx context.Context, p *prompt) []string {
		if n := len(p.args); n < len(places) && places[n] != nil {
			return places[n](ctx, p)
		}
		return nil
	}
}

// offerAfter completes the first n arguments with first, and the others with rest.
func offerAfter(n int, first, rest completer) completer {
	return func(ctx context.Context, p *prompt) []string {
		if len(p.args) < n {
			return first(ctx, p)
		}
		return exceptWords(rest(ctx, p), p.args[n:])
	}
}

// affixed puts text before and after the word of each candidate.
func affixed(before string, candidates []string, after string) (all []string) {
	for _, candidate := range candidates {
		word, description, _ := strings.Cut(candidate, "\t")
		all = append(all, before+word+after+"\t"+description)
	}
	return all
}

func exceptWords(candidates, words []string) []string {
	return slices.DeleteFunc(candidates, func(candidate string) bool {
		word, _, _ := strings.Cut(candidate, "\t")
		return slices.Contains(words, word)
	})
}

// askCluster returns the answer of the live cluster.
func (p *prompt) askCluster(ctx context.Context, question func(*clientv3.Client) ([]string, error)) []string {
	if !p.configured {
		return nil
	}
	client, err := p.Client(ctx)
	if err != nil {
		return nil
	}
	defer client.Close()
	words, _ := question(client)
	return words
}

// offerLive offers what the live cluster has.
func offerLive(question func(context.Context, completions.Cluster) ([]string, error)) completer {
	return func(ctx context.Context, p *prompt) []string {
		return p.askCluster(ctx, func(c *clientv3.Client) ([]string, error) { return question(ctx, c) })
	}
}

// offerMembers offers names, and IDs after the beginning of one.
func offerMembers(ctx context.Context, p *prompt) []string {
	all := offerLive(completions.Members)(ctx, p)
	if len(all) == 0 || slices.ContainsFunc(all, func(s string) bool { return strings.HasPrefix(s, p.typed) }) {
		return all
	}
	return offerLive(completions.MemberIDs)(ctx, p)
}

func offerKeys(ctx context.Context, p *prompt) []string {
	return p.askCluster(ctx, func(c *clientv3.Client) ([]string, error) { return completions.Keys(ctx, c, p.typed) })
}

func offerRolesOfUser(ctx context.Context, p *prompt) []string {
	return p.askCluster(ctx, func(c *clientv3.Client) ([]string, error) { return completions.RolesOf(ctx, c, p.args[0]) })
}

// offerEndpoints offers the members' URLs. After a comma, they are those of the cluster that the
// list begins with.
func offerEndpoints(ctx context.Context, p *prompt) []string {
	if first, _, isList := strings.Cut(p.typed, ","); isList {
		p.configured = p.cmd.Flags().Set("endpoints", first) == nil && p.Global.Fill(p.cmd.Flags(), p.Env) == nil
	}
	return offerList(offerLive(completions.Endpoints))(ctx, p)
}

// offerMemberValue completes NAME=VALUE for a member.
func offerMemberValue(value completer) completer {
	return offerList(func(ctx context.Context, p *prompt) []string {
		name, rest, named := strings.Cut(p.typed, "=")
		if !named {
			return affixed("", offerLive(completions.MemberNames)(ctx, p), "=")
		}
		p.typed = rest
		return affixed(name+"=", value(ctx, p), "")
	})
}

func offerContexts(_ context.Context, p *prompt) (names []string) {
	if p.Global.File == nil {
		return nil
	}
	for _, c := range config.ContextViews(p.Global.File, p.Global.SelectedContext()) {
		names = append(names, c.Name+"\t"+map[bool]string{true: "current: "}[c.Current]+strings.Join(c.Endpoints, ", "))
	}
	return names
}

// offerContextList continues after a comma only for commands that accept several contexts, and
// before the command is named.
func offerContextList(ctx context.Context, p *prompt) []string {
	if p.HasFleet(p.cmd) || p.cmd.HasSubCommands() {
		return offerList(offerContexts)(ctx, p)
	}
	return offerContexts(ctx, p)
}

func offerSettings(_ context.Context, p *prompt) []string {
	if p.Global.File == nil || len(p.args) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(p.Global.File.Contexts[p.args[0]]))
}

func offerFormats(_ context.Context, p *prompt) (names []string) {
	for _, name := range app.FormatNames(p.cmd) {
		names = append(names, strings.SplitAfter(name, "=")[0])
	}
	return names
}
