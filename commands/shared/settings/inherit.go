package settings

import (
	"slices"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// Inherit prepares the flags of a command that runs inside another one. It then uses the configuration and the login
// that the outer command has read, even if their files have changed since. Call it before Fill.
func (f *Flags) Inherit(outer *Flags, login etcd.Auth) {
	f.outer, f.login, f.SecondCluster = outer, login, outer.SecondCluster
}

// load returns the configuration file.
func (f *Flags) load(env *cli.Env) (*File, error) {
	if f.outer != nil {
		return f.outer.File, nil
	}
	return Load(f.ConfigFile, env)
}

// inherited returns the value that the user has typed for the same flag of the outer command. The connection flags are
// missing here, because they are part of the command line. --yes and --force never apply to another command.
func (f *Flags) inherited(name string) (value FileSetting, ok bool) {
	if f.outer == nil || !f.outer.Typed(name) || !slices.Contains([]string{
		"dial-timeout", "command-timeout", "keepalive-time", "keepalive-timeout", "max-request-bytes", "max-recv-bytes",
		"no-journal", "metrics-urls", "etcd-prefix", "quota-backend-bytes",
	}, name) {
		return value, false
	}
	return ValueOf(f.outer.filled.Lookup(name)), true
}
