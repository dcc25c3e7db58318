package thisnode

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
)

// MissingDisk is a filesystem for the data of etcd that is not mounted. In the zero value, none is missing.
type MissingDisk struct {
	distro.Unmounted
	// Evidence says what is missing, and what a mount would hide.
	Evidence string
}

// FindMissingDisk looks at the data directory and the WAL directory of a node.
func FindMissingDisk(root machine.Root, n distro.Node) MissingDisk {
	ofData := distro.UnmountedAt(root, n.DataDir)
	missing := cmp.Or(ofData, distro.UnmountedAt(root, n.WALDir))
	if missing.Point == "" {
		return MissingDisk{}
	}
	evidence := missing.String()
	if db, err := os.Stat(datadir.At(n.DataDir).Database()); err == nil && ofData.Point != "" {
		evidence += fmt.Sprintf("; a mount would hide the database that is there now (%s, last written %s)", output.Bytes(db.Size()), output.Time(db.ModTime()))
	}
	return MissingDisk{missing, evidence}
}

// lacksDisk reports whether the missing disk explains what else is wrong with the data of this node. It does not if the
// member serves beside its peers, as after a rejoin.
func (k Known) lacksDisk() bool {
	return k.Drift.missingDisk.Point != "" && (k.State != Answers || !k.HasPeers)
}

// missingDisk is critical unless other members show that the data of the cluster is safe.
func (f Facts) missingDisk() []problem.Problem {
	if f.Drift.missingDisk.Point == "" || f.State == NotAsked {
		return nil
	}
	severity := problem.Warning
	if f.lacksDisk() && (!f.HasPeers || !f.HasQuorum) {
		severity = problem.Critical
	}
	return []problem.Problem{problem.New(severity, problem.DiskNotMounted, f.Drift.missingDisk.Evidence, "").WithAdvice(f.Drift.missingDisk.ToMount(f.Node))}
}

// hasOtherDatabaseOpen reports whether the database of a running etcd was covered by a mount, or moved away, and another one
// is in its place. It ignores a file that was deleted, because etcd itself replaces its database in that way.
func hasOtherDatabaseOpen(root machine.Root, n distro.Node) (isOther bool) {
	p, isFound := n.ObservedProcess(root, distro.Service{Program: "etcd"})
	inDirectory, err := os.Stat(datadir.At(n.DataDir).Database())
	if !isFound || n.DataDir == "" || err != nil {
		return false
	}
	descriptors, _ := fs.ReadDir(root, p.Dir+"/fd") // only root and etcd's user may read them
	for _, fd := range descriptors {
		name := "fd/" + fd.Name()
		isDatabase := func() bool { return strings.HasSuffix(p.Link(name), "/member/snap/db") }
		if !isDatabase() {
			continue
		}
		open, err := fs.Stat(root, p.Dir+"/"+name)
		now, nowErr := os.Stat(datadir.At(n.DataDir).Database())
		hasChanged := nowErr != nil || !os.SameFile(now, inDirectory) || !isDatabase()
		if err != nil || hasChanged || os.SameFile(open, now) {
			return false
		}
		isOther = true
	}
	return isOther
}

// FindHiddenDatabase returns the problem of an etcd that runs with another database than that of its data directory, or nil.
func FindHiddenDatabase(root machine.Root, n distro.Node, now time.Time) *problem.Problem {
	if !hasOtherDatabaseOpen(root, n) || slices.Contains(n.UnappliedFlags(root, now), "--data-dir") { // a new one is reported as such
		return nil
	}
	steps := hint.Steps{
		{Why: "do not defragment, which can overwrite that database; save what etcd serves now", Command: distro.SaveBeforeRestart().Command},
		checkAgain(), // the next steps depend on the other members
	}
	return &advise(problem.Warning, problem.DatabaseHidden, steps, "etcd runs with another database than the one that is now in %s, as after a mount without a stop", n.DataDir)[0]
}

// hiddenDatabase is critical without peers, because nothing else has the writes that a restart leaves behind.
func (f Facts) hiddenDatabase() []problem.Problem {
	if f.hidden == nil {
		return nil
	}
	p := *f.hidden
	then := hint.Steps{
		{Where: hint.On(hint.ThisNode), Why: "stop etcd", Command: f.Node.Advice.Stop},
		{Why: "start etcd; it then has the data of the directory, without those writes", Command: f.Node.Advice.Start},
	}
	switch {
	case !f.HasPeers:
		p.Severity = problem.Critical
	case f.HasQuorum: // the directory lacks entries that this member has confirmed, so etcd would end at its start
		then = f.toJoin()
	default:
		then = hint.Steps{{Why: "keep this etcd running, and restore the quorum first"}, checkAgain()}
	}
	return []problem.Problem{p.WithSteps(slices.Concat(p.Advice.Usual.Steps[:1], then)...)}
}

// ToMount returns the advice for a node that lacks the disk.
func (d MissingDisk) ToMount(n distro.Node) hint.Alternatives {
	mount := hint.Steps{
		{Where: hint.On(hint.ThisNode), Why: "stop etcd", Command: n.Advice.Stop},
		{Why: "mount the disk, which deletes nothing", Command: d.Mount},
		{Why: "start etcd", Command: n.Advice.Start},
	}
	forget := hint.Steps{{Why: "remove its entry", Command: d.Forget()}, checkAgain()}
	return hint.Alternatives{Usual: hint.Alternative{If: distro.DiskExists, Steps: mount}, Other: hint.Alternative{If: distro.DiskIsGone, Steps: forget}}
}
