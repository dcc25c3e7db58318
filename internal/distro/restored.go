package distro

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// RestoreSinceAPIServer returns when the data of a node was restored, if its API server has run since before then.
func (n Node) RestoreSinceAPIServer(root fs.FS) time.Time {
	restored := n.restoreTime()
	if restored.IsZero() {
		return restored
	}
	if api, runs := n.ObservedProcess(root, Service{Program: programAPIServer}); !runs || !hasStartedBefore(api, restored) {
		return time.Time{}
	}
	return restored
}

// ControllersMissedRestore reports whether a controller can still know the objects from before a restore of the node's
// data. It then also misses all changes until the revision is as high again as it was. Even a younger one has loaded
// those objects, if the API server is older.
func (n Node) ControllersMissedRestore(root fs.FS) bool {
	return !n.RestoreSinceController(root).IsZero() || !n.RestoreSinceAPIServer(root).IsZero()
}

// RestoreSinceController returns when the data of a node was restored, if one of its controllers has run since before then.
func (n Node) RestoreSinceController(root fs.FS) time.Time {
	restored := n.restoreTime()
	if restored.IsZero() {
		return restored
	}
	for _, s := range ControllersOf(root) {
		for _, pid := range ControllerPIDs(root, s) {
			if hasStartedBefore(machine.ProcessOf(root, pid), restored) {
				return restored
			}
		}
	}
	return time.Time{}
}

// restoreTime returns when the data of a node was restored, or zero if nothing shows a restore.
//
// New files prove nothing, because a member that joins again has them, too. But a restore begins a new history: it alone
// writes a raft snapshot in term 1, which ends before a cluster has its first leader. Source: saveWALAndSnap in etcdutl.
func (n Node) restoreTime() (restored time.Time) {
	if n.DataDir == "" {
		return restored
	}
	const firstTerm = "0000000000000001-"
	snapshots, _ := regular.WithEnding(datadir.At(n.DataDir).Snap(), ".snap") // without them, nothing is known
	at := slices.IndexFunc(snapshots, func(file string) bool { return strings.HasPrefix(filepath.Base(file), firstTerm) })
	if at < 0 {
		return restored
	}
	info, err := os.Stat(snapshots[at])
	if err != nil {
		return restored
	}
	return info.ModTime()
}

// hasStartedBefore reports whether a process is known to be older than a moment.
func hasStartedBefore(p machine.Process, moment time.Time) bool {
	start, isKnown := p.Start()
	return isKnown && start.Before(moment)
}
