package settings

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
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

// shellHasOwnEndpoints reports whether a variable has endpoints of the selected context, even if a flag overrides it.
func (m *merge) shellHasOwnEndpoints() bool {
	return m.shell.has("endpoints") && !m.shell.has("discovery-srv") && m.context.has("endpoints") && m.own.lists(splitList(m.shell.text("endpoints")))
}

// lacksLogin reports whether flag is a part of a login that the variables have for the endpoints of a context without one.
func (m *merge) lacksLogin(flag string) bool {
	return slices.Contains(loginSettings(), flag) && !m.context.has(append(loginSettings(), "cert")...) &&
		!m.Typed.has("endpoints", "discovery-srv") && m.shellHasOwnEndpoints()
}

// fitsContext reports whether the variable of a flag is meant for the cluster of the context: it equals the context, or it is
// the login for endpoints of the context.
func (m *merge) fitsContext(flag string) bool {
	if flag == "endpoints" {
		return !m.variableHasOtherEndpoints()
	}
	if slices.Contains(loginSettings(), flag) && (m.lacksPassword(flag) || m.shellHasOwnEndpoints()) {
		return true
	}
	value := m.Variables.text(flag)
	switch flag {
	case "user":
		name, password, hasPassword := strings.Cut(value, ":")
		login, isKnown := m.secretOf("user")
		own, _, _ := strings.Cut(login, ":")
		return !isKnown || (name == own && (!hasPassword || m.hasPassword(password)))
	case "password":
		return m.hasPassword(value)
	case "auth-jwt-token":
		token, isKnown := m.secretOf(flag)
		return !isKnown || token == value
	}
	if slices.Contains(fileSettings(), flag) {
		return m.context.has(flag) && absolute(value) == absolute(m.context.text(flag))
	}
	parsed, err := settingsOf(Layer{flag: m.Variables[flag]})
	return err == nil && sameSetting(parsed.setting(flag), m.own.setting(flag))
}

// hasPassword reports whether the context has this password, in whatever form.
func (m *merge) hasPassword(password string) bool {
	for _, name := range []string{"password-file", "password"} {
		if m.context.has(name) {
			own, isKnown := m.secretOf(name)
			return !isKnown || own == password
		}
	}
	login, isKnown := m.secretOf("user")
	_, own, has := strings.Cut(login, ":")
	return !isKnown || (has && own == password)
}

// secretOf returns what a setting of the context contains or refers to, or "" if that is unreadable. isKnown is false inside
// another command, which has already compared the secrets.
func (m *merge) secretOf(name string) (secret string, isKnown bool) {
	value := m.context[name]
	switch {
	case !m.context.has(name), name == "password-file" && isStream(m.context.text(name)):
		return "", true
	case name != "password-file" && (value.Origin.Source != FromFile || !refersElsewhere(value.FileSetting)):
		return m.context.text(name), true
	}
	secret, err := m.ReadSecret(m.File, m.name, name)
	return secret, err != nil || secret != ""
}

func absolute(path string) string {
	full, _ := filepath.Abs(path) // "" without a current folder
	return cmp.Or(full, path)
}

// namesOtherEndpoints reports whether the variable for endpoints is set, and has none of these.
func namesOtherEndpoints(variable Value, endpoints []string) bool {
	own := ConnectionSettings{Conn: etcd.Config{Endpoints: endpoints}}
	return variable.Values != nil && !slices.ContainsFunc(splitList(variable.Values[0]), func(endpoint string) bool { return own.spellingOf(endpoint) != "" })
}

// refuseLoginOfShell returns an error if a setting of a context refers to a variable such as ETCDCTL_PASSWORD, and the
// variables of this shell are those of another cluster.
func (c Context) refuseLoginOfShell(context, setting string, env *cli.Env) error {
	variable, isVariable := strings.CutPrefix(c.first(setting), "env:")
	endpoints := VariableValue("endpoints", env)
	if !isVariable || !SelectsData(variable) || env.Getenv(variable) == "" || !namesOtherEndpoints(endpoints, c.endpoints()) {
		return nil
	}
	return hint.With(fmt.Errorf("refusing to send %s to context %s: %s selects another cluster", variable, context, endpoints.Origin.Variable),
		"if the variable is meant for this context, unset %s; otherwise, give the context its own login:%s", endpoints.Origin.Variable,
		hint.Command("etcdkit", "config", "set-context", context, "--user", "NAME", "--password-file", "FILE"))
}

// RefuseLoginOfShell returns an error if the login of a context would be that which this shell has for another cluster.
func (c Context) RefuseLoginOfShell(name string, env *cli.Env) (err error) {
	for _, setting := range loginSettings() {
		err = cmp.Or(err, c.refuseLoginOfShell(name, setting, env))
	}
	return err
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
		case !m.fitsContext(flag):
			variables = append(variables, m.Variables[flag].Origin.Variable)
		}
	}
	if variables != nil && ofContext != nil {
		return cli.Usage(hint.With(fmt.Errorf("refusing to mix settings of two clusters: %s from the environment, and %s from context %s of %s",
			strings.Join(variables, ", "), strings.Join(ofContext, ", "), m.name, m.File.Path),
			"%sunset %s", m.toIgnoreVariables(), strings.Join(variables, " ")))
	}
	if variables != nil && m.Variables.has("context") && m.variableHasOtherEndpoints() { // neither is more likely to be the cluster that the user means
		return cli.Usage(hint.With(fmt.Errorf("%s selects context %s of %s, but %s selects another cluster",
			m.Variables["context"].Origin.Variable, m.name, m.File.Path, m.Variables["endpoints"].Origin.Variable),
			"%sunset one of the two", m.toIgnoreVariables()))
	}
	return nil
}

// toIgnoreVariables returns the first half of a next step, or "". It names the context of the repository, because another
// one would send its cluster there.
func (m *merge) toIgnoreVariables() string {
	args := []string{"--context", m.name}
	if t := m.Target; t.Name != "" {
		if t.Context == "" {
			return ""
		}
		args[1] = t.Context
		if t.File.Path != m.File.Path {
			args = append(args, "--config", t.File.Path)
		}
	}
	return "use " + hint.ShellLine(args...) + " to ignore the environment, or "
}
