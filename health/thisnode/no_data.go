package thisnode

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Backups is the default repository of a node. In the zero value, there is none.
type Backups struct {
	Repository string // as an argument, such as @main
	Latest     string // the source that names its newest good backup
	MissingKey string // the configured identity file, if it is not on this node
}

// restoreFrom returns the steps for a cluster whose data is gone. source may include flags of "node restore".
func (k Known) restoreFrom(source ...string) hint.Steps {
	const why = "restore a backup; the writes since that backup are lost"
	if k.Backups.Repository == "" || !k.Node.Operable() {
		return hint.Steps{{If: distro.AllDataIsLost, Why: why + "; see", Command: "etcdkit help recovery"}}
	}
	steps := hint.Steps{{If: distro.AllDataIsLost, Why: why + "; list the backups", Command: hint.ShellLine("etcdkit", "snapshot", "list", k.Backups.Repository)}}
	restore := k.Node.ToRestore(source...)
	for i, step := range restore {
		if strings.Contains(step.Command, source[0]) {
			restore[i].Why += refusalOf(source[0])
		}
	}
	return slices.Concat(steps, k.fetchKey(), restore)
}

// refusalOf returns the end of a step that restores a source, or "" if that source leaves nothing to choose.
func refusalOf(source string) string {
	if path.Base(source) != "latest" {
		return ""
	}
	return "; if latest lacks data of an earlier backup or of the change log, this refuses, and prints a command for each choice"
}

// fetchKey returns the step before the restore of a backup, if this node lacks the secret key.
func (k Known) fetchKey() hint.Steps {
	if k.Backups.MissingKey == "" {
		return nil
	}
	return hint.Steps{{Why: "copy the key of the backups to " + k.Backups.MissingKey + " for the restore", Chore: distro.FetchKey}}
}

// wasEmptiedAfter reports whether the member has no data, and its directory has changed after a time. A message from
// before then was about data that is gone.
func (k Known) wasEmptiedAfter(t time.Time) bool {
	if !k.Data.IsEmpty {
		return false
	}
	dir, err := os.Stat(k.Node.DataDir)
	if errors.Is(err, fs.ErrNotExist) {
		dir, err = os.Stat(filepath.Dir(k.Node.DataDir))
	}
	return err == nil && dir.ModTime().Sub(t) > time.Second // some messages have no fraction of a second
}

// lastResort returns the steps for a cluster of which no member has data. Without backups, it may be a new one.
func (f Facts) lastResort() hint.Steps {
	steps := f.restoreFrom(f.Backups.Latest).If("")
	if f.Backups.Repository == "" {
		steps = append(steps, f.startWithoutData()...)
	}
	return steps
}
