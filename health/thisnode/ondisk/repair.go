package ondisk

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// PreferReplace returns the first advice for a member of a larger cluster.
func PreferReplace(n distro.Node) string {
	return "while the other members have quorum, replace this member instead, because a rescue makes a new cluster; " +
		n.ToReplace("its node").String()
}

// ToRepair returns the next steps for damaged sources of one cluster. stop is the command that stops their etcd, or "".
func ToRepair(ctx context.Context, n distro.Node, stop string, sources ...rescue.Source) (text string) {
	first := sources[0]
	if !datadir.Is(first.Path) {
		return "use another backup, or recover what is intact:" + RescueCommand(sources...)
	}
	voters, then := rescue.Voters(ctx, first), "otherwise, "
	switch {
	case voters == 1 || (len(sources) > voters/2 && len(sources) > 1):
		then = ""
	case voters == 0:
		text = "the cluster may have further members; " + PreferReplace(n) + "\n"
	default:
		text = PreferReplace(n) + "\n"
	}
	text += then + toRescue(stop, sources...)
	if mayLackOnlyRoom(ctx, first) {
		return freeSpace + "\nif the disk was not full, or a WAL file was deleted: " + text
	}
	return text
}

// toRescue returns the part of ToRepair that needs no quorum.
func toRescue(stop string, sources ...rescue.Source) string {
	return Preserve(sources[0].Path, stop) + "\nthen recover its data:" + RescueCommand(sources...)
}

// CopySuffix ends the name of the copy that Preserve advises.
const CopySuffix = ".damaged"

// Preserve returns the advice to stop etcd and to copy a data directory. stop is the command that stops it, or "".
func Preserve(dir, stop string) string {
	text := "stop etcd and copy the directory, because each start destroys evidence:"
	if stop != "" {
		text += "\n" + hint.Indent + stop
	}
	if absolute, err := filepath.Abs(dir); err == nil && strings.Trim(filepath.Base(dir), ".") == "" {
		dir = absolute // the copy must not be inside
	}
	return text + hint.Command("cp", "-a", dir, filepath.Clean(dir)+CopySuffix)
}

// RescueCommand returns the line of a hint that rescues sources.
func RescueCommand(sources ...rescue.Source) string {
	args := []string{"etcdkit", "snapshot", "rescue"}
	for _, s := range sources {
		args = append(args, s.Path)
	}
	for _, s := range sources {
		if slices.ContainsFunc(sources, func(s rescue.Source) bool { return s.WALDir != "" }) {
			args = append(args, "--wal-dir", s.WALDir)
		}
	}
	return hint.Command(append(args, "--to", "rescued.db")...)
}

const freeSpace = `if etcd has exited with "no space left on device", no data is lost: free space on the disk of the WAL, ` +
	"but delete nothing in the data directory, and start etcd"

// mayLackOnlyRoom reports whether a full disk explains everything that is wrong with a data directory. Only then may
// the advice be to start etcd, because a start destroys the evidence of other damage.
func mayLackOnlyRoom(ctx context.Context, source rescue.Source) bool {
	parts, _ := datadir.Find(source.Path) // reading a part reports that it is missing
	l, err := wal.Read(ctx, parts.WAL(source.WALDir))
	if err != nil {
		return false
	}
	defer l.Close()
	if !l.EndsAsOnFullDisk() {
		return false
	}
	if state, _ := stateOf(ctx, parts.Database()); state.ConsistentIndex > l.Last.Index {
		return false // the next segment has existed
	}
	found, err := rescue.Diagnose(ctx, source)
	return err == nil && len(found) <= len(l.Faults)
}
