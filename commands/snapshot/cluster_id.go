package snapshot

import (
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
)

// bindCluster defines --cluster-id, which selects one cluster of a repository.
func bindCluster(fs *pflag.FlagSet, to *string, usage string) {
	fs.Var((*flagvalue.ClusterID)(to), "cluster-id", usage+" (16 hex digits)")
}
