package nextstep

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Flags are the arguments of this run that suggested commands may need, each as --NAME or --NAME=VALUE.
type Flags struct {
	Connection, Store []string
	Context           string // in use, although it was not typed
	// IsContextTyped means that the user has typed the --context of Connection.
	IsContextTyped bool
	// Endpoints are known to belong to the cluster of this run.
	Endpoints []string
	// Tree returns all commands. If it is nil, each command counts as one that connects.
	Tree func() *cobra.Command
}

// Complete returns a shell line in which each call of etcdkit has the flags that it needs.
func (f Flags) Complete(line string) string {
	if len(f.Connection)+len(f.Store) == 0 && f.Context == "" {
		return line
	}
	var done []string
	for rest := hint.Words(line); len(rest) > 0; {
		word := rest[0]
		done, rest = append(done, word), rest[1:]
		if word != "etcdkit" {
			continue
		}
		end := slices.IndexFunc(rest, endsCall)
		if end < 0 {
			end = len(rest)
		}
		done, rest = append(done, f.completeCall(rest[:end])...), rest[end:]
	}
	return strings.Join(done, " ")
}

func endsCall(word string) bool {
	return slices.Contains([]string{"|", "||", "&&", ";", "#", `\`}, word)
}

// completeCall gets the words after "etcdkit" as they are written, with their quotes.
func (f Flags) completeCall(written []string) []string {
	words := make([]string, len(written))
	for i, word := range written {
		unquoted, _ := hint.ShellWords(word)
		words[i] = unquoted[0]
	}
	return slices.Concat(quoted(f.connectionFor(words)), written, quoted(f.storeFor(words)))
}

func (f Flags) connectionFor(words []string) []string {
	if len(words) == 0 {
		return nil
	}
	if isFlag(words[0]) { // it names its cluster itself, but may lack the credentials
		connection := f.withContextFor(words, Cluster)
		if !hasFlag(connection, "context") || !hasFlag(words, "endpoints") || hasFlag(words, "context", "config", "discover", "cert", "user") {
			return nil
		}
		return slices.DeleteFunc(connection, func(arg string) bool { return !Context.needs(flagName(arg)) })
	}
	reach := Cluster
	if f.Tree != nil {
		cmd, args := find(f.Tree(), words)
		if !cmd.HasParent() {
			return nil
		}
		reach = ReachOf(cmd, args)
	}
	if reach == Configuration && hasFlag(words, "config") {
		return nil
	}
	return f.withContextFor(words, reach)
}

// withContextFor returns the connection flags for a call with this reach. They name an implied context only if the call
// has endpoints, because the context is left out unless it lists them.
func (f Flags) withContextFor(words []string, reach Reach) []string {
	args := slices.DeleteFunc(slices.Clone(f.Connection), func(arg string) bool { return !reach.needs(flagName(arg)) })
	if !f.IsContextTyped && f.mayLeaveCluster(words) { // the login of a context goes elsewhere only on request
		return slices.DeleteFunc(args, func(arg string) bool { return flagName(arg) == "context" })
	}
	if f.Context == "" || !reach.needs("endpoints") || hasFlag(words, "context") || !hasFlag(slices.Concat(args, words), "endpoints", "discovery-srv") {
		return args
	}
	return slices.Insert(args, 0, "--context="+f.Context)
}

// mayLeaveCluster reports whether a call names an endpoint that is not known to belong to the cluster of this run.
func (f Flags) mayLeaveCluster(words []string) bool {
	at := slices.IndexFunc(words, func(word string) bool { return flagName(word) == "endpoints" })
	if at < 0 {
		return hasFlag(words, "discovery-srv")
	}
	_, list, hasValue := strings.Cut(words[at], "=")
	if !hasValue && at+1 < len(words) {
		list = words[at+1]
	}
	return slices.ContainsFunc(strings.Split(list, ","), func(endpoint string) bool {
		return !slices.ContainsFunc(f.Endpoints, func(own string) bool { return etcd.HostPort(own) == etcd.HostPort(endpoint) })
	})
}

func hasFlag(words []string, names ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return slices.Contains(names, flagName(word)) })
}

// storeFor returns the flags for a call that names a bucket. Without them, it would ask AWS.
func (f Flags) storeFor(words []string) []string {
	hasOwn := slices.ContainsFunc(words, func(word string) bool { return settings.IsStoreFlag(flagName(word)) })
	if hasOwn || !slices.ContainsFunc(words, store.ContainsURL) {
		return nil
	}
	return f.Store
}

// find returns the command that the words begin with, and the words after its name. Unlike cobra's Find, it changes nothing in the tree.
func find(cmd *cobra.Command, words []string) (*cobra.Command, []string) {
	for _, sub := range cmd.Commands() {
		if len(words) > 0 && sub.Name() == words[0] {
			return find(sub, words[1:])
		}
	}
	return cmd, words
}

func isFlag(word string) bool { return strings.HasPrefix(word, "-") }

// flagName returns the name of the long flag that a word sets, or "".
func flagName(word string) string {
	flag, ok := strings.CutPrefix(word, "--")
	if !ok {
		return ""
	}
	name, _, _ := strings.Cut(flag, "=")
	return name
}

func quoted(args []string) (words []string) {
	for _, arg := range args {
		words = append(words, hint.ShellLine(arg))
	}
	return words
}
