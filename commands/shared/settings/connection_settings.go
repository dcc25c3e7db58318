package settings

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/duration"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// ConnectionSettings say which cluster a command reaches, how, and as which user. They include everything else that a
// context can set for all commands. MergeConnection returns them.
type ConnectionSettings struct {
	Conn         etcd.Config // its user may still have the form NAME:PASSWORD
	PasswordFile string
	Resolve      []string

	DiscoverySRV      string // if it is set, its records replace the endpoints
	DiscoverySRVName  string
	InsecureDiscovery bool

	CommandTimeout  time.Duration
	WriteOut, Color string
	Hex, Debug      bool

	context  string // the selected context, "" if it is left out
	leftOut  string // the context that the typed endpoints do not belong to
	listedBy string // the context that they belong to instead, or ""
	reached  bool   // all endpoints belong to the selected context
	needsTLS bool   // the login belongs to a context with TLS
	origins  map[string]Origin

	hasDroppedLogin bool // --discover has replaced the cluster of the variables or of a context

	isOfTarget bool   // the repository has selected another cluster than other commands use
	overruled  string // the current context, if that is not the cluster of the repository
}

// defaultSettings returns the defaults of etcdctl.
func defaultSettings() ConnectionSettings {
	return ConnectionSettings{
		Conn: etcd.Config{
			Endpoints: []string{"127.0.0.1:2379"}, TLS: etcd.TLS{InsecureTransport: true},
			DialTimeout: 2 * time.Second, KeepAliveTime: 2 * time.Second, KeepAliveTimeout: 6 * time.Second,
		},
		InsecureDiscovery: true, CommandTimeout: 5 * time.Second, WriteOut: "simple", Color: "auto",
	}
}

// fields returns the address of each setting, by the name of its flag.
func (c *ConnectionSettings) fields() map[string]any {
	conn, tls := &c.Conn, &c.Conn.TLS
	return map[string]any{
		"endpoints": &conn.Endpoints, "resolve": &c.Resolve,
		"discovery-srv": &c.DiscoverySRV, "discovery-srv-name": &c.DiscoverySRVName, "insecure-discovery": &c.InsecureDiscovery,
		"cacert": &tls.CACert, "cert": &tls.Cert, "key": &tls.Key,
		"insecure-transport": &tls.InsecureTransport, "insecure-skip-tls-verify": &tls.InsecureSkipVerify,
		"user": &conn.Auth.User, "password": &conn.Auth.Password, "password-file": &c.PasswordFile, "auth-jwt-token": &conn.Auth.Token,
		"dial-timeout": &conn.DialTimeout, "command-timeout": &c.CommandTimeout,
		"keepalive-time": &conn.KeepAliveTime, "keepalive-timeout": &conn.KeepAliveTimeout,
		"max-request-bytes": &conn.MaxRequestBytes, "max-recv-bytes": &conn.MaxRecvBytes,
		"write-out": &c.WriteOut, "color": &c.Color, "hex": &c.Hex, "debug": &c.Debug,
	}
}

// clusterSettings are the settings that belong to one cluster: its endpoints, how to reach and verify it, and the login.
func clusterSettings() []string {
	return append([]string{"endpoints", "resolve", "discovery-srv", "discovery-srv-name", "cacert", "cert", "key", "insecure-skip-tls-verify"}, loginSettings()...)
}

func loginSettings() []string { return []string{"user", "password", "password-file", "auth-jwt-token"} }

func isClusterSetting(flag string) bool { return slices.Contains(clusterSettings(), flag) }

// ParseInto sets a field of a connection or a repository. Those with secrets are strings, so no error contains a secret.
func ParseInto(field any, value FileSetting) (err error) {
	if list, ok := field.(*[]string); ok {
		*list, err = value.items()
		return err
	}
	if value.List {
		return errList
	}
	text, kind := value.Values[0], ""
	switch field := field.(type) {
	case *string:
		*field = text
	case *time.Duration:
		*field, err = duration.Parse(text)
	case *bool:
		kind = "bool"
		*field, err = strconv.ParseBool(text)
	case *int:
		var number int64
		number, err = strconv.ParseInt(withoutLeadingZeros(text), 0, strconv.IntSize)
		*field, kind = int(number), "int"
	case interface{ Set(string) error }:
		err = field.Set(text)
	default:
		return errors.New("unknown setting")
	}
	if err != nil {
		return fmt.Errorf("invalid value %q: %w", text, explainValue(kind, err))
	}
	return nil
}

// setting returns one of the clusterSettings as the file would store it.
func (c *ConnectionSettings) setting(name string) FileSetting {
	switch field := c.fields()[name].(type) {
	case *[]string:
		return FileSetting{Values: *field, List: true}
	case *bool:
		return FileSetting{Values: []string{strconv.FormatBool(*field)}}
	default:
		return FileSetting{Values: []string{*field.(*string)}}
	}
}

// GivenTimeout returns the longer one of --command-timeout and --dial-timeout, of those that the user has set, or 0.
func (c *ConnectionSettings) GivenTimeout(env *cli.Env) (longest time.Duration) {
	for name, timeout := range map[string]time.Duration{"command-timeout": c.CommandTimeout, "dial-timeout": c.Conn.DialTimeout} {
		if source := c.origins[name].Source; source != FromDefault && (source != FromVariable || !env.HasTestTimeouts) {
			longest = max(longest, timeout)
		}
	}
	return longest
}

// SelectedContext returns the name of the context that a flag, a variable or the file selects, or "" if there is none or it is left out.
func (c *ConnectionSettings) SelectedContext() string { return c.context }

// ReachedContext returns the selected context if all endpoints belong to it, whatever their source is. Otherwise it returns "".
func (c *ConnectionSettings) ReachedContext() string {
	if !c.reached {
		return ""
	}
	return c.context
}

// ContextInUse returns the name of the context from which the endpoints come, or "".
func (c *ConnectionSettings) ContextInUse() string {
	if c.addressOrigin().Source != FromFile {
		return ""
	}
	return c.context
}

// addressOrigin returns where the endpoints, or the domain that lists them, came from.
func (c *ConnectionSettings) addressOrigin() Origin {
	return cmp.Or(c.origins["discovery-srv"], c.origins["endpoints"])
}

// LeftOutHint returns the next step for a command that has failed without the current context, or "" if none was left out.
func (c *ConnectionSettings) LeftOutHint() string {
	if c.leftOut == "" {
		return ""
	}
	if c.listedBy != "" {
		return fmt.Sprintf("these endpoints belong to context %s, which is not the current one; to use it, add %s", c.listedBy, hint.ShellLine("--context", c.listedBy))
	}
	return fmt.Sprintf("context %s was not used, because it does not list these endpoints; if they belong to its cluster, add %s",
		c.leftOut, hint.ShellLine("--context", c.leftOut))
}

// EndpointSource returns a sentence that says what a context or a variable has to do with --endpoints, or "".
func (c *ConnectionSettings) EndpointSource() string {
	if name := c.ContextInUse(); name != "" {
		return "--endpoints is set by context " + name
	}
	if name := c.origins["endpoints"].Variable; name != "" {
		return "--endpoints is set by " + name
	}
	return c.LeftOutHint()
}

// usesTLS reports whether the client library encrypts the connection to an endpoint.
func (c *ConnectionSettings) usesTLS(endpoint string) bool {
	if scheme := schemeOf(endpoint); scheme != "" {
		return scheme == "https"
	}
	tls := c.Conn.TLS
	return cmp.Or(tls.CACert, tls.Cert, tls.Key) != "" || !tls.InsecureTransport || tls.InsecureSkipVerify
}

// schemeOf returns the scheme of an endpoint in lower case, or "".
func schemeOf(endpoint string) string {
	scheme, rest, _ := strings.Cut(strings.ToLower(endpoint), ":")
	if strings.HasPrefix(rest, "//") || scheme == "unix" || scheme == "unixs" {
		return scheme
	}
	return ""
}
