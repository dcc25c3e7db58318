package job

import (
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
)

// typedConnection returns the global flags on a command line that say which cluster to reach, and how.
func typedConnection(flags *pflag.FlagSet) jobfile.Values {
	typed := jobfile.Values{}
	for _, name := range append(settings.ContextSettings(), "context", "discover", "expect-cluster-id") {
		flag := flags.Lookup(name)
		if flag == nil || !flag.Changed || name == jobfile.KeyRepository {
			continue
		}
		typed[name] = []string{flag.Value.String()}
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			typed[name] = list.GetSlice()
		}
	}
	return typed
}
