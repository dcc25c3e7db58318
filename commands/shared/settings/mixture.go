package settings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// lacksPassword reports whether flag sets a password, and the context has only the name of its user.
// A variable may then supply the password.
func (m *merge) lacksPassword(flag string) bool {
	return (flag == "password" || flag == "password-file") && m.context.has("user") && !holdsPassword("user", m.File.Contexts[m.name]["user"]) &&
		!m.context.has("password", "password-file", "auth-jwt-token")
}

// variablesNameAnotherCluster reports whether the variables name another context, user or cluster than the selected one.
func (m *merge) variablesNameAnotherCluster() bool {
	differs := func(flag string) bool { return m.Variables.has(flag) && m.Variables.text(flag) != m.context.text(flag) }
	return (m.Variables.has("context") && !slices.Contains(splitList(m.Variables.text("context")), m.name)) ||
		m.variableHasOtherEndpoints() || differs("user") || differs("discovery-srv")
}

func (m *merge) variableHasOtherEndpoints() bool {
	return m.Variables.has("endpoints") && !m.own.lists(splitList(m.Variables.text("endpoints")))
}

// refuseMixture returns an error if some cluster settings come from variables and
// others from the context. Commands could go to the wrong cluster and send it the
// password of the other one.
func (m *merge) refuseMixture() error {
	var variables, ofContext []string
	for _, flag := range clusterSettings() {
		switch {
		case m.Typed.has(flag), m.context == nil:
		case !m.Variables.has(flag):
			if m.context.has(flag) {
				ofContext = append(ofContext, flag)
			}
		case !m.lacksPassword(flag) && (flag != "endpoints" || m.variableHasOtherEndpoints()):
			variables = append(variables, m.Variables[flag].Origin.Variable)
		}
	}
	ignore := hint.ShellLine("--context", m.name)
	if variables != nil && ofContext != nil {
		return cli.Usage(hint.With(fmt.Errorf("refusing to mix settings of two clusters: %s from the environment, and %s from context %s of %s",
			strings.Join(variables, ", "), strings.Join(ofContext, ", "), m.name, m.File.Path),
			"use %s to ignore the environment, or unset %s", ignore, strings.Join(variables, " ")))
	}
	if variables != nil && m.Variables.has("context") && m.variableHasOtherEndpoints() { // neither is more likely to be the cluster that the user means
		return cli.Usage(hint.With(fmt.Errorf("%s selects context %s of %s, but %s selects another cluster",
			m.Variables["context"].Origin.Variable, m.name, m.File.Path, m.Variables["endpoints"].Origin.Variable),
			"use %s to ignore the environment, or unset one of the two", ignore))
	}
	return nil
}
