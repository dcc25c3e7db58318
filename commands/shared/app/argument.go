package app

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/nextstep"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// MissingArgument returns an error that names the first missing argument of a command and
// what it may be, or nil if no argument is missing.
func MissingArgument(cmd *cobra.Command, args []string) error {
	required, _ := placeholders(cmd.Use)
	if len(args) >= len(required) {
		return nil
	}
	name := required[len(args)]
	err := missingError(name)
	next := cmd.CommandPath() + " --help"
	switch strings.Trim(name, "<>") {
	case "memberID", "transferee-member-id", "OLD":
		next = "etcdkit member list"
	case "leaseID":
		next = "etcdkit lease list"
	case "NAME":
		if strings.HasSuffix(cmd.Name(), "-context") {
			next = "etcdkit config get-contexts"
		}
	case "user name":
		next = "etcdkit user list"
	case "role name":
		next = "etcdkit role list"
	}
	return hint.With(err, "usage: %s\n  %s", usageLine(cmd), next)
}

// MissingFirst returns the error for an optional first argument that has no default in this run.
func MissingFirst(cmd *cobra.Command) error {
	return missingError(strings.Trim(strings.Fields(cmd.Use)[1], "[]"))
}

func missingError(placeholder string) error {
	if what := meaning(placeholder); what != "" {
		return fmt.Errorf("missing argument %s: want %s", placeholder, what)
	}
	return fmt.Errorf("missing argument %s", placeholder)
}

// ExplainArguments replaces cobra's errors about arguments, and refuses an empty source.
func ExplainArguments(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		err := check(cmd, args)
		switch {
		case err == nil:
			return refuseEmptySource(cmd, args)
		case meansWatch(cmd):
			return NoWatch()
		case len(cmd.ValidArgs) > 0 && len(args) == 1:
			return fmt.Errorf("invalid argument %q: want one of %s", args[0], strings.Join(cmd.ValidArgs, ", "))
		case !isAboutNumber(err):
			return err
		}
		if len(args) == 1 && isEndpointOf(cmd, args[0]) {
			return hint.With(fmt.Errorf("unexpected argument %q", args[0]), "name the cluster with --endpoints:%s",
				hint.Command(append(strings.Fields(cmd.CommandPath()), "--endpoints", args[0])...))
		}
		if missing := MissingArgument(cmd, args); missing != nil {
			return missing
		}
		required, optional := placeholders(cmd.Use)
		return fmt.Errorf("%w: %s", TooManyArguments(cmd, len(required)+optional, len(args)), strings.Join(args, " "))
	}
}

// SuggestContext explains the error of a command that accepts no arguments and got the name of a context.
func (a *App) SuggestContext(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		err := check(cmd, args)
		if err == nil || len(args) != 1 || !takesOnlyCluster(cmd) || !a.Global.HasContext(args[0], a.Env) {
			return err
		}
		line := a.commandFor(args[0], strings.Fields(cmd.CommandPath())...)
		return hint.With(fmt.Errorf("unexpected argument %q", args[0]), "select the context with --context:%s", line)
	}
}

// takesOnlyCluster reports whether a command connects to a cluster and accepts no arguments.
func takesOnlyCluster(cmd *cobra.Command) bool {
	required, optional := placeholders(cmd.Use)
	return len(required)+optional == 0 && cmd.HasParent() && nextstep.ReachOf(cmd, nil) == nextstep.Cluster
}

// isEndpointOf reports whether a command connects to a cluster, accepts no arguments, and got a list of endpoints.
func isEndpointOf(cmd *cobra.Command, arg string) bool {
	return takesOnlyCluster(cmd) && regexp.MustCompile(`^((https?://)?[\w.:\[\]-]+:\d+,?)+$`).MatchString(arg)
}

// refuseEmptySource returns an error for an unset shell variable in place of a source. It would select the
// current folder or the live cluster.
func refuseEmptySource(cmd *cobra.Command, args []string) error {
	required, _ := placeholders(cmd.Use)
	for i, name := range required[:min(len(required), len(args))] {
		if args[i] == "" && slices.Contains([]string{"SOURCE", "A", "B", "<filename>"}, name) {
			return hint.With(fmt.Errorf("argument %s is empty: want %s", name, meaning(name)), "check that the shell variable is set")
		}
	}
	return nil
}

// SurplusArguments returns an error if there are more arguments than the usage line of a command has.
func SurplusArguments(cmd *cobra.Command, args []string) error {
	required, optional := placeholders(cmd.Use)
	if most := len(required) + optional; len(args) > most && !strings.Contains(cmd.Use, "...") {
		return TooManyArguments(cmd, most, len(args))
	}
	return nil
}

// TooManyArguments returns the error for more arguments than a command accepts. It does not repeat them, because
// they may be values or passwords.
func TooManyArguments(cmd *cobra.Command, most, got int) error {
	accepted := "no arguments"
	if most > 0 {
		accepted = "at most " + output.Count(most, "argument")
	}
	return hint.With(fmt.Errorf("%s accepts %s, got %d", cmd.CommandPath(), accepted, got), "usage: %s\n  %s --help", usageLine(cmd), cmd.CommandPath())
}

// isAboutNumber reports whether cobra wrote the error.
func isAboutNumber(err error) bool {
	text := err.Error()
	return strings.HasPrefix(text, "accepts ") || strings.HasPrefix(text, "requires at least ") || strings.HasPrefix(text, "unknown command ")
}

func usageLine(cmd *cobra.Command) string { return strings.TrimSuffix(cmd.UseLine(), " [flags]") }

// placeholders returns the required arguments in the first form of a usage line, and the
// number of optional ones.
func placeholders(use string) (required []string, optional int) {
	use, _, _ = strings.Cut(use, " | ")
	_, rest, _ := strings.Cut(use, " ")
	for rest = strings.TrimSpace(rest); rest != "" && !strings.HasPrefix(rest, "[-"); rest = strings.TrimSpace(rest) {
		end := strings.IndexByte(rest+" ", ' ')
		switch rest[0] {
		case '<':
			end = strings.IndexByte(rest, '>') + 1
		case '[':
			end = strings.LastIndexByte(rest, ']') + 1
			if next := strings.Index(rest, "] ["); next > 0 {
				end = next + 1
			}
			optional++
		case '-':
			return required, optional
		}
		if end == 0 { // an unclosed bracket
			return required, optional
		}
		if rest[0] != '[' {
			required = append(required, strings.TrimSuffix(rest[:end], "..."))
		}
		rest = rest[end:]
	}
	return required, optional
}

// meaning describes what an argument may be, or returns "".
func meaning(placeholder string) string {
	switch strings.Trim(placeholder, "<>") {
	case "REPO", "FROM", "TO":
		return "a directory, s3://BUCKET/PREFIX/ or @NAME"
	case "REPO|FILE":
		return "a directory, s3://BUCKET/PREFIX/, @NAME or a snapshot file"
	case "SOURCE", "A", "B":
		return "a snapshot file, a data directory, or a repository with backups"
	case "TARGET":
		return "a file, a directory that ends with a slash, s3://BUCKET/PREFIX/, @NAME, or - for standard output"
	case "SHELL":
		return "bash, zsh, fish or powershell"
	case "NAME", "NEW_NAME":
		return "a name in the configuration file"
	case "TARGET_VERSION":
		return "the previous minor version of etcd, such as 3.6"
	case "lockname", "election-name":
		return "a name that all participants use"
	case "memberName":
		return "the --name of the new etcd"
	case "FILE":
		return "the name of a file"
	case "URL":
		return "a directory or s3://BUCKET/PREFIX/"
	case "DIR":
		return "a directory"
	case "KEY", "key":
		return "a name such as /app/config"
	case "RESOURCE":
		return "a resource such as pods or deployments.apps"
	case "memberID", "transferee-member-id", "OLD":
		return "a member's name, ID or URL"
	case "leaseID":
		return "a lease ID in hexadecimal"
	case "ttl":
		return "a number of seconds"
	case "revision":
		return "a revision: all older ones are deleted"
	case "permission type":
		return "read, write or readwrite"
	case "filename":
		return "a snapshot file"
	case "destination":
		return "an endpoint of the other cluster"
	}
	return ""
}

// Named checks the number of arguments and rejects empty ones. An empty argument is
// usually an unset shell variable, which must not select the default.
func Named(number cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if slices.Contains(args, "") {
			return hint.With(errors.New("an argument is empty"), "check that the shell variable is set, or omit the argument")
		}
		return number(cmd, args)
	}
}
