package backup

import (
	"errors"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/internal/output"
)

// clusterID is a flag that holds a cluster ID in the form of a repository's folder
// names. It accepts upper case, 0x, and missing leading zeros.
type clusterID struct{ to *string }

// bindCluster defines --cluster-id, which selects one cluster of a repository.
func bindCluster(fs *pflag.FlagSet, to *string, usage string) {
	fs.Var(clusterID{to}, "cluster-id", usage+" (16 hex digits)")
}

func (c clusterID) Type() string { return "string" }

func (c clusterID) String() string {
	if c.to == nil {
		return ""
	}
	return *c.to
}

func (c clusterID) Set(s string) error {
	const hex, bits = 16, 64
	digits := s
	if len(s) > 2 && (s[:2] == "0x" || s[:2] == "0X") {
		digits = s[2:]
	}
	id, err := strconv.ParseUint(digits, hex, bits)
	if err != nil {
		return errors.New("want up to 16 hexadecimal digits")
	}
	*c.to = output.ID(id)
	return nil
}
