package thisnode

import (
	"os"
	"path/filepath"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// oldData is what restores and rejoins have set aside on a node.
type oldData struct {
	paths []string
	bytes int64
}

// spareOldData returns the old data of a node, unless it has no other: then the old data may be the last copy.
func spareOldData(n distro.Node) oldData {
	present := datadir.At(n.DataDir)
	if _, err := os.Stat(present.Database()); err != nil || !filepath.IsAbs(n.DataDir) {
		return oldData{}
	}
	paths := datadir.SetAside(present.Member)
	if n.WALDir != "" {
		paths = append(paths, datadir.SetAside(n.WALDir)...)
	}
	return oldData{paths, datadir.Size(paths...)}
}

// deleteOldData returns the step that frees the space of the old data, if there is any, and the present data shows no damage.
func (f Facts) deleteOldData() hint.Steps {
	if len(f.oldData.paths) == 0 || f.Data.Damage != "" {
		return nil
	}
	if f.Data.IsEmpty {
		return nil
	}
	return hint.Steps{{
		If:      "the cluster has worked and has had a backup since the last restore or rejoin",
		Why:     "delete the " + output.Bytes(f.oldData.bytes) + " of old data that were set aside; if not, move them to another disk",
		Command: hint.ShellLine(append([]string{"rm", "-r"}, f.oldData.paths...)...),
	}}
}
