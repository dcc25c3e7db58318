package settings

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Inputs are everything that decides a connection.
type Inputs struct {
	Typed, Variables Layer // they may have "context", too
	File             *File
	// Target is the repository that the command saves to. Its cluster takes the place of the current context.
	Target Target
	// ReadSecret returns the value of a context's setting that may be a reference, such as file:PATH, and the content of
	// its password-file. It is called only for the login that is used, or that variables may equal.
	ReadSecret func(file *File, context, setting string) (string, error)

	// IgnoreContext means that a context is selected, but gives no settings and need not exist.
	IgnoreContext bool
	// SecondCluster means that the run began with another cluster, to which a password in the variables belongs.
	SecondCluster bool
	// NamesLayout means that the command line asks for the etcd of this node, with --discover NAME.
	NamesLayout bool
}

// A Layer has the settings from one source, by the name of their flag.
type Layer map[string]Value

// A Value is the text of a setting, with its origin.
type Value struct {
	FileSetting
	Origin Origin
}

func (l Layer) has(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { _, ok := l[name]; return ok })
}

// text returns the value of a setting that is not a list, or "".
func (l Layer) text(name string) string { return strings.Join(l[name].Values, ",") }

// without returns a copy that lacks the settings with these names.
func (l Layer) without(names ...string) Layer {
	rest := Layer{}
	maps.Copy(rest, l)
	maps.DeleteFunc(rest, func(name string, _ Value) bool { return slices.Contains(names, name) })
	return rest
}

// A merge is one run of MergeConnection.
type merge struct {
	Inputs
	shell   Layer              // all variables, including those that do not apply
	name    string             // of the selected context
	context Layer              // its settings
	own     ConnectionSettings // its connection, if there were no flags and variables
}

// MergeConnection returns the connection that flags, variables and the file describe. It reads nothing itself.
//
// A flag overrides a variable, and a variable overrides the context. But a context is one cluster: it is left out if the
// typed endpoints are not its own, it is never mixed with a cluster in the variables, and a typed --context overrides those.
// So does a typed --discover NAME. A login is one setting, see login.
func MergeConnection(in Inputs) (c ConnectionSettings, err error) {
	in, dropsLogin := in.besideLayout()
	m := merge{Inputs: in, shell: in.Variables}
	isOfTarget, err := m.useClusterOfTarget()
	if !isOfTarget {
		err = m.selectContext()
	}
	if err != nil {
		return c, err
	}
	m.Variables = m.variablesBesideContext()
	leftOut, err := m.leaveOutContext()
	if err != nil {
		return c, err
	}
	if err := m.refuseMixture(); err != nil {
		return c, err
	}
	login, isOfContext, err := m.login()
	if err != nil {
		return c, err
	}
	c, err = settingsOf(m.contextWithoutRivals(), m.Variables.without(loginSettings()...), login, m.Typed)
	if err != nil {
		return c, err
	}
	for _, name := range clusterSettings() {
		if err := RefuseKey(c.setting(name).String()); err != nil {
			return c, fmt.Errorf("invalid --%s: %w", name, err)
		}
	}
	c.context, c.leftOut, c.reached, c.hasDroppedLogin = m.name, leftOut, m.own.includes(&c), dropsLogin
	if current := in.currentContext(); isOfTarget {
		c.isOfTarget = current != m.name || in.File != in.Target.File
		if current != m.name {
			c.overruled = current
		}
	}
	if leftOut != "" && c.DiscoverySRV == "" {
		c.listedBy = in.File.ContextWith(c.Conn.Endpoints)
	}
	if m.context == nil {
		return c, nil
	}
	return c, m.keepTLS(&c, isOfContext)
}

// besideLayout returns the inputs without what --discover NAME replaces. A login goes with the cluster to which it
// belongs, and stays if nothing selects another one.
func (in Inputs) besideLayout() (_ Inputs, dropsLogin bool) {
	if !in.NamesLayout || in.Typed.has("context", "endpoints", "discovery-srv") {
		return in, false
	}
	certificates := []string{"cacert", "cert", "key"}
	context := in.File.Contexts[in.currentContext()].layer()
	if !in.Variables.has("endpoints", "discovery-srv") && !context.has(append(certificates, "endpoints", "discovery-srv")...) {
		in.Variables = in.Variables.without(certificates...)
		return in, false
	}
	in.File, in.Variables = in.File.withoutCurrent(), in.Variables.without(append(clusterSettings(), "context")...)
	return in, true
}

// settingsOf parses layers, of which a later one overrides an earlier one.
func settingsOf(layers ...Layer) (ConnectionSettings, error) {
	c, all := defaultSettings(), Layer{}
	for _, layer := range layers {
		maps.Copy(all, layer)
	}
	c.origins = map[string]Origin{}
	fields := c.fields()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		value := all[name]
		if fields[name] == nil {
			continue
		}
		if err := ParseInto(fields[name], value.FileSetting); err != nil { // typed values and the file are checked already
			return c, errVariable(value.Origin.Variable, name, err)
		}
		c.origins[name] = value.Origin
	}
	for i, endpoint := range c.Conn.Endpoints {
		c.Conn.Endpoints[i] = strings.TrimSpace(endpoint)
	}
	if last := len(c.Conn.Endpoints) - 1; last > 0 && c.Conn.Endpoints[last] == "" { // after a comma at the end
		c.Conn.Endpoints = c.Conn.Endpoints[:last]
	}
	return c, nil
}

func (m *merge) selectContext() (err error) {
	m.name = m.File.contextName(cmp.Or(m.Typed.text("context"), m.Variables.text("context"), m.File.Current))
	settings, err := m.File.context(m.name)
	if settings == nil && m.IgnoreContext {
		return nil
	}
	if settings == nil {
		return err
	}
	context := settings.layer()
	if !m.IgnoreContext {
		m.context = context
	}
	m.own, err = settingsOf(context)
	return err
}

// variablesBesideContext returns the variables that no flag overrides. One to which the context refers for a secret
// moves to the context, because it is that context's secret. It stays if the variables have its user, too.
func (m *merge) variablesBesideContext() Layer {
	variables := m.Variables.without(slices.Collect(maps.Keys(m.Typed))...)
	if m.context != nil && m.Typed.has("context") {
		isForContext := !m.SecondCluster && !m.variablesNameAnotherCluster()
		maps.DeleteFunc(variables, func(name string, _ Value) bool {
			return isClusterSetting(name) && !m.lacksLogin(name) && (!isForContext || !m.lacksPassword(name))
		})
	}
	if variables.has("user") {
		return variables
	}
	for name, value := range variables {
		if isReferable(name) && m.context.text(name) == "env:"+value.Origin.Variable {
			m.context[name] = value
			delete(variables, name)
		}
	}
	return variables
}

// leaveOutContext drops a context that is not typed, if the typed endpoints are not its own. It returns the name of that context.
func (m *merge) leaveOutContext() (name string, err error) {
	if m.Typed.has("context") || !m.Typed.has("endpoints", "discovery-srv") || !m.context.has("endpoints", "discovery-srv") {
		return "", nil
	}
	typed, err := settingsOf(m.context.without("endpoints", "discovery-srv"), m.Typed)
	if err == nil && !m.own.includes(&typed) {
		name, m.name, m.context = m.name, "", nil
	}
	return name, err
}

// contextWithoutRivals returns the settings of the context that apply unless one of the same name overrides them.
// Endpoints and the domain that lists them are one setting.
func (m *merge) contextWithoutRivals() Layer {
	context := m.context.without(loginSettings()...)
	if m.Typed.has("endpoints", "discovery-srv") || m.Variables.has("endpoints", "discovery-srv") {
		return context.without("endpoints", "discovery-srv")
	}
	return context
}

// includes reports whether all endpoints of other are among those of c.
func (c *ConnectionSettings) includes(other *ConnectionSettings) bool {
	if c.DiscoverySRV != "" || other.DiscoverySRV != "" {
		return strings.EqualFold(c.DiscoverySRV, other.DiscoverySRV) && c.DiscoverySRVName == other.DiscoverySRVName
	}
	return c.lists(other.Conn.Endpoints)
}

// lists reports whether c has each of these endpoints, in any spelling. http:// is not a spelling of an endpoint with TLS.
func (c *ConnectionSettings) lists(endpoints []string) bool {
	return c.DiscoverySRV == "" && !slices.ContainsFunc(endpoints, func(endpoint string) bool {
		own := c.spellingOf(endpoint)
		return own == "" || (c.usesTLS(own) && schemeOf(endpoint) == "http")
	})
}

// spellingOf returns the endpoint of c that has the same host and port, or "".
func (c *ConnectionSettings) spellingOf(endpoint string) string {
	for _, own := range c.Conn.Endpoints {
		if etcd.HostPort(own) == etcd.HostPort(endpoint) {
			return own
		}
	}
	return ""
}

// keepTLS makes the endpoints of c use TLS if the context does, and if they are its own or get its login.
func (m *merge) keepTLS(c *ConnectionSettings, hasLoginOfContext bool) error {
	first := m.own.Conn.Endpoints[0] // the client library takes the scheme of all endpoints from it
	if c.DiscoverySRV != "" {
		c.needsTLS = hasLoginOfContext && !c.reached && m.own.usesTLS(first)
		return nil
	}
	if !hasLoginOfContext && (!c.reached || c.ContextInUse() != "") {
		return nil
	}
	for i, endpoint := range c.Conn.Endpoints {
		if c.usesTLS(endpoint) || !m.own.usesTLS(cmp.Or(m.own.spellingOf(endpoint), first)) {
			continue
		}
		switch schemeOf(endpoint) {
		case "":
			c.Conn.Endpoints[i] = "https://" + endpoint
		case "http":
			return hint.With(fmt.Errorf("refusing to send the login of context %s to %s in clear text: the context uses TLS", m.name, etcd.Shown([]string{endpoint})[0]),
				"use https:// in --endpoints, or omit --context")
		}
	}
	return nil
}
