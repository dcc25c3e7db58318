// Package settings combines flags, environment variables and the configuration file. MergeConnection decides the
// connection. The package does not connect to a cluster.
package settings

import (
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// Flags are the global flags: etcdctl's, and in the native dialect a few more. Their
// defaults are etcdctl's.
type Flags struct {
	// ConnectionSettings are merged by Fill. Under the name etcdctl, they are the variables of the flags.
	ConnectionSettings

	// Native only.
	ConfigFile      string
	Context         string // of the flag or its variable; see SelectedContext
	AllContexts     bool
	ExpectClusterID string
	Yes, Force      bool
	IgnoreSpace     bool
	Quiet           bool
	NoJournal       bool
	Discover        string

	IgnoreContext bool // Fill takes no settings from a context
	IgnoreCurrent bool // Fill ignores the current context of the file, as a job must
	ActsOnNode    bool // the default repository is that of this node, and no repository selects a cluster
	CreatesFile   bool // Fill accepts that the file of --config is missing
	// SecondCluster means that the run began with another cluster, to which a password in the variables belongs.
	SecondCluster bool
	FindTarget    TargetFinder // nil if no repository selects the cluster
	// ToleratesFiles makes a certificate file that cannot be read a failed connection on a node, and no usage error.
	ToleratesFiles bool

	Root machine.Root // where discovery looks
	// Discovered has given the connection its endpoints or its certificates, after Connection. For what a command knows
	// of this node, see App.OwnNode.
	Discovered distro.Node
	Kine       *distro.Kine // set if Discovered is kine, and not etcd
	// Discovery describes Discovered for a note, if it has selected the endpoint. It is "" inside another command.
	Discovery string

	discoveryErr error  // why the etcd of this node cannot be used
	lender       *Flags // the context that has given only its login, see LoginOfBackups

	Several []string       // the contexts, if several were selected, after Fill
	File    *File          // the configuration file, after Fill
	outer   *Flags         // see Inherit
	login   etcd.Auth      // of outer
	filled  *pflag.FlagSet // the flags, after Fill

	inputs      Inputs            // after Fill
	byDefault   DefaultRepository // after Fill, if the search for the Target has needed it
	unusable    error             // why the command cannot connect, see merge
	isUnclear   bool              // because of that error, the settings select no cluster
	jobArgs     []string          // the ConnectionArgs of ForJob
	flagOrigins map[string]Origin // of the typed flags, and of those that are not among the ConnectionSettings
}

// The values of --color besides auto.
const (
	ColorAlways = "always"
	ColorNever  = "never"
)

// Bind defines the flags of the dialect on fs and marks those that variables
// may set.
func (f *Flags) Bind(fs *pflag.FlagSet, d cli.Dialect) {
	f.ConnectionSettings = defaultSettings()
	if d != cli.Native {
		f.bindUpstream(fs, &f.ConnectionSettings)
		return
	}
	typed := new(defaultSettings()) // only Fill may select a cluster and a login
	f.Conn.FailFast = d.DiagnosesConnections()
	f.bindUpstream(fs, typed)
	f.bindNative(fs, typed)
}

// bindUpstream defines the flags of etcdctl. The variables of the clusterSettings are in cluster.
func (f *Flags) bindUpstream(fs *pflag.FlagSet, cluster *ConnectionSettings) {
	c, tls, auth := &f.Conn, &cluster.Conn.TLS, &cluster.Conn.Auth
	fs.StringSliceVar(&cluster.Conn.Endpoints, "endpoints", defaultSettings().Conn.Endpoints, "endpoints of the cluster")
	fs.BoolVar(&f.Debug, "debug", false, "enable debug logging of the client")
	fs.StringVarP(&f.WriteOut, "write-out", "w", f.WriteOut, "output format: fields, json, protobuf, simple or table")
	fs.BoolVar(&f.Hex, "hex", false, "print keys and values in hexadecimal")
	fs.DurationVar(&c.DialTimeout, "dial-timeout", c.DialTimeout, "time limit for opening a connection")
	fs.DurationVar(&f.CommandTimeout, "command-timeout", f.CommandTimeout, "time limit of a short command, without the time to connect")
	fs.DurationVar(&c.KeepAliveTime, "keepalive-time", c.KeepAliveTime, "interval between keepalive pings")
	fs.DurationVar(&c.KeepAliveTimeout, "keepalive-timeout", c.KeepAliveTimeout, "time to wait for the answer to a keepalive ping")
	fs.IntVar(&c.MaxRequestBytes, "max-request-bytes", 0, "maximum size of a request in bytes; 0 for 2 MiB")
	fs.IntVar(&c.MaxRecvBytes, "max-recv-bytes", 0, "maximum size of a response in bytes; 0 for 2 GiB")
	fs.BoolVar(&c.TLS.InsecureTransport, "insecure-transport", c.TLS.InsecureTransport, "connect without TLS, unless a certificate or an https endpoint is given")
	fs.BoolVar(&f.InsecureDiscovery, "insecure-discovery", f.InsecureDiscovery, "accept endpoints without TLS from SRV records")
	fs.BoolVar(&tls.InsecureSkipVerify, "insecure-skip-tls-verify", false, "do not verify the server's certificate; for tests only")
	fs.StringVar(&tls.Cert, "cert", "", "client certificate file")
	fs.StringVar(&tls.Key, "key", "", "key file of the client certificate")
	fs.StringVar(&tls.CACert, "cacert", "", "CA certificate file to verify the server's certificate (default the CAs of the system)")
	fs.StringVar(&auth.Token, "auth-jwt-token", "", "token to authenticate with, instead of --user and --password")
	fs.StringVar(&auth.User, "user", "", "user to authenticate as, as NAME or NAME:PASSWORD; a missing password is asked for on the terminal")
	fs.StringVar(&auth.Password, "password", "", "password of --user")
	fs.StringVarP(&cluster.DiscoverySRV, "discovery-srv", "d", "", "domain whose SRV records list the endpoints")
	fs.StringVar(&cluster.DiscoverySRVName, "discovery-srv-name", "", "service name in the SRV records of --discovery-srv")
	Env(fs, "endpoints", "debug", "write-out", "hex", "dial-timeout", "command-timeout", "keepalive-time", "keepalive-timeout",
		"max-request-bytes", "max-recv-bytes", "insecure-transport", "insecure-discovery", "insecure-skip-tls-verify",
		"cert", "key", "cacert", "auth-jwt-token", "user", "password", "discovery-srv", "discovery-srv-name")
}

// bindNative defines the flags that etcdkit adds. Variables can never set --yes,
// --force and --ignore-space, because these flags disable safety checks.
func (f *Flags) bindNative(fs *pflag.FlagSet, cluster *ConnectionSettings) {
	fs.Lookup("write-out").Usage = "same as --output"
	fs.Lookup("password").Usage += "; prefer --password-file"
	fs.VarP(sameAs{fs.Lookup("write-out")}, "output", "o", "output format: simple, json, yaml or jsonpath=TEMPLATE; some commands also support others, such as table, wide or name")
	fs.StringVar(&f.ConfigFile, "config", "", "configuration file; \"none\" ignores the default files (default ~/.config/etcdkit/config.yaml, then /etc/etcdkit/config.yaml)")
	fs.Var(contextList{&f.Context}, "context", "use this context of the configuration file; health, endpoint status and snapshot age accept a list")
	fs.BoolVar(&f.AllContexts, "all-contexts", false, "run health, endpoint status or snapshot age for every context")
	fs.StringVar(&cluster.PasswordFile, "password-file", "", "read the password from this file (- reads a line from standard input); unlike --password, it is not visible in the process list")
	fs.StringVar(&f.ExpectClusterID, "expect-cluster-id", "", "fail unless the cluster has this ID (hexadecimal)")
	fs.BoolVarP(&f.Yes, "yes", "y", false, "answer yes to all questions")
	fs.BoolVar(&f.Force, "force", false, "override safety checks, such as those that protect quorum")
	fs.BoolVar(&f.IgnoreSpace, "ignore-space", false, "write even if that takes the disk space that a running etcd needs, or may exceed its quota")
	fs.BoolVarP(&f.Quiet, "quiet", "q", false, "print no progress and no notes, and no confirmation of a success")
	fs.BoolVar(&f.NoJournal, "no-journal", false, "do not record commands that change a cluster in the command journal")
	fs.StringVar(&f.Discover, "discover", discoverAuto, "how to find the etcd of this node; a name overrides the variables and the current context: auto, none, "+strings.Join(distro.Names(), ", "))
	fs.StringSliceVar(&cluster.Resolve, "resolve", nil, "HOST:PORT=ADDRESS:PORT: connect to ADDRESS:PORT instead of HOST:PORT, for example through a tunnel; repeatable")
	fs.StringVar(&f.Color, "color", f.Color, "use colors: auto (on a terminal, unless NO_COLOR is set), always or never")
	Env(fs, "config", "context", "password-file", "discover", "resolve", "color")
}

// sameAs is the value of a flag that is another name of Flag.
type sameAs struct{ *pflag.Flag }

func (s sameAs) String() string { return "" } // help pages show no default
func (s sameAs) Type() string   { return s.Value.Type() }

// Set sets the other flag as if the user had typed that one.
func (s sameAs) Set(value string) error {
	s.Changed = true
	return s.Value.Set(value)
}

// envMark is the annotation of flags that a variable may set.
const envMark = "etcdkit_env"

// Env marks flags of fs as settable by a variable: connection, TLS, auth,
// output, timeouts, discovery, repository and crypto flags only.
func Env(fs *pflag.FlagSet, names ...string) {
	for _, name := range names {
		if err := fs.SetAnnotation(name, envMark, []string{"true"}); err != nil {
			panic(err) // the flag does not exist: a bug that every test finds
		}
	}
}

// Variable returns the name of the variable that sets a flag, or "" if the flag must be typed.
func Variable(f *pflag.Flag) string {
	if f.Annotations[envMark] == nil {
		return ""
	}
	return nativePrefix + suffix(f.Name)
}
