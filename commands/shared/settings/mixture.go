package settings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// contextChoice is the context in use.
type contextChoice struct {
	name     string
	settings Context
	typed    bool   // by --context on the command line
	variable string // the variable that selected it, or ""
	foreign  bool   // the variables describe another cluster or user, to which their password belongs
}

// overrides reports whether a typed --context overrides the variable of a flag. A
// password may still come from a variable if the context contains only the user
// name.
func (c contextChoice) overrides(flag string) bool {
	return c.typed && isClusterSetting(flag) && !c.wantsPassword(flag)
}

// wantsPassword reports whether flag sets the password that the context does not
// contain for its user.
func (c contextChoice) wantsPassword(flag string) bool {
	if c.foreign || (flag != "password" && flag != "password-file") {
		return false
	}
	user, ok := c.settings["user"]
	if !ok || holdsPassword("user", user) {
		return false
	}
	for _, other := range []string{"password", "password-file", "auth-jwt-token"} {
		if _, ok := c.settings[other]; ok {
			return false
		}
	}
	return true
}

// differsFromVariables reports whether the variables name another context, user or cluster.
func (c contextChoice) differsFromVariables(env *cli.Env) bool {
	differs := func(flag string, own ...string) bool {
		_, value := variableOf(flag, env)
		return value != "" && !containsAll(own, splitList(value))
	}
	_, contexts := variableOf("context", env)
	return (contexts != "" && !slices.Contains(splitList(contexts), c.name)) || differs("endpoints", c.settings.endpoints()...) ||
		differs("user", c.settings.first("user")) || differs("discovery-srv", c.settings.first("discovery-srv"))
}

// clusterSettings are the settings that belong to one cluster: its endpoints, how to
// reach and verify it, and the user.
func clusterSettings() []string {
	return []string{
		"endpoints", "resolve", "discovery-srv", "discovery-srv-name", "cacert", "cert", "key", "insecure-skip-tls-verify",
		"user", "password", "password-file", "auth-jwt-token",
	}
}

func isClusterSetting(flag string) bool { return slices.Contains(clusterSettings(), flag) }

// refuseMixture returns an error if some cluster settings come from variables and
// others from the context. Commands could go to the wrong cluster and send it the
// password of the other one.
func (f *Flags) refuseMixture(c contextChoice) error {
	var fromVariable, fromFile []string
	for _, flag := range clusterSettings() {
		switch source := f.sources[flag]; {
		case source == sourceFile, source == sourcePrefix+c.settings.variableOf(flag): // the context itself refers to that variable
			fromFile = append(fromFile, flag)
		case strings.HasPrefix(source, sourcePrefix) && !c.wantsPassword(flag) && !f.isSubset(flag, c):
			fromVariable = append(fromVariable, strings.TrimPrefix(source, sourcePrefix))
		}
	}
	if len(fromVariable) == 0 {
		return nil
	}
	if len(fromFile) == 0 {
		return f.refuseTwoSelections(c)
	}
	return cli.Usage(hint.With(fmt.Errorf("refusing to mix settings of two clusters: %s from the environment, and %s from context %s of %s",
		strings.Join(fromVariable, ", "), strings.Join(fromFile, ", "), c.name, f.File.Path),
		"use %s to ignore the environment, or unset %s", hint.ShellLine("--context", c.name), strings.Join(fromVariable, " ")))
}

// refuseTwoSelections returns an error if one variable selects the context and
// another one the endpoints of a different cluster. Neither is more likely to be the
// cluster that the user means.
func (f *Flags) refuseTwoSelections(c contextChoice) error {
	endpoints, ok := strings.CutPrefix(f.sources["endpoints"], sourcePrefix)
	if !ok || c.variable == "" || f.isSubset("endpoints", c) {
		return nil
	}
	return cli.Usage(hint.With(fmt.Errorf("%s selects context %s of %s, but %s selects another cluster", c.variable, c.name, f.File.Path, endpoints),
		"use %s to ignore the environment, or unset one of the two", hint.ShellLine("--context", c.name)))
}

// isSubset reports whether flag is endpoints and all of them are also in the
// context.
func (f *Flags) isSubset(flag string, c contextChoice) bool {
	own := c.settings.endpoints()
	return flag == "endpoints" && len(own) > 0 && containsAll(own, f.Conn.Endpoints)
}

// endpoints returns the endpoints of a context, which the file has as a list or with commas.
func (c Context) endpoints() []string {
	setting, ok := c["endpoints"]
	if ok && !setting.List {
		return splitList(setting.Values[0])
	}
	return setting.Values
}

func containsAll(all, some []string) bool {
	return !slices.ContainsFunc(some, func(item string) bool { return !slices.Contains(all, item) })
}
