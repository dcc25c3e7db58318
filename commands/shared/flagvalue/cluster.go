package flagvalue

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/internal/output"
)

// ClusterID is a cluster ID in the form of a repository's folder names. It accepts upper case, 0x, and missing leading zeros.
type ClusterID string

// Type implements pflag.Value.
func (c *ClusterID) Type() string { return "string" }

func (c *ClusterID) String() string { return string(*c) }

// Set implements pflag.Value.
func (c *ClusterID) Set(s string) error {
	id, err := strconv.ParseUint(strings.TrimPrefix(strings.ToLower(s), "0x"), 16, 64)
	if err != nil {
		return errors.New("want up to 16 hexadecimal digits")
	}
	*c = ClusterID(output.ID(id))
	return nil
}

// BindContinues defines --continues.
func BindContinues(fs *pflag.FlagSet, to *[]string) {
	fs.Var((*clusterIDs)(to), "continues", "`ID` of an old cluster whose place in the repository this one takes; not for a rehearsal")
}

// clusterIDs is a flag that may be repeated, or list IDs with commas.
type clusterIDs []string

func (c *clusterIDs) Type() string { return "strings" }

func (c *clusterIDs) String() string { return strings.Join(*c, ",") }

func (c *clusterIDs) Set(s string) error {
	for part := range strings.SplitSeq(s, ",") {
		var id ClusterID
		if err := id.Set(strings.TrimSpace(part)); err != nil {
			return err
		}
		*c = append(*c, string(id))
	}
	return nil
}
