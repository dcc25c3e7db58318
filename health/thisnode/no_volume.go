package thisnode

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// noVolume reports a data directory inside the container of etcd.
func (f Facts) noVolume() []problem.Problem {
	if f.Node.NoVolume.Dir == "" || f.State == NotAsked {
		return nil
	}
	return []problem.Problem{problem.New(problem.Critical, problem.NoVolume, f.Node.NoVolume.String(), "").WithAdvice(f.toVolume())}
}

// toVolume returns the ways to data on a volume. The node commands work as soon as the manifest is correct.
func (k Known) toVolume() hint.Alternatives {
	v := k.Node.NoVolume
	var save hint.Steps
	if k.State == Answers {
		save = hint.Steps{distro.SaveBeforeRestart()}
	}
	restart := hint.Step{Why: "restart etcd and the API server", Command: distro.RestartCommand}
	then := restart
	switch {
	case k.State == Answers && k.HasPeers: // the data on the volume lacks entries that this member has confirmed
		then = distro.Rejoin(hint.On(hint.ThisNode))[0]
	case k.State == Answers && v.HasOldData:
		then.Why += "; the writes in the container are then only in " + distro.SavedBeforeRestart + ", which you can restore"
	case k.State == Answers:
		then = hint.Step{Why: "restore what you have saved", Command: hint.ShellLine("etcdkit", "node", "restore", distro.SavedBeforeRestart)}
	case !v.HasOldData:
		then = checkAgain()
	}
	alternatives := hint.Only(slices.Concat(save, hint.Steps{v.Correction, then})...)
	if v.ToRestored != nil && !k.HasPeers { // beside other members, restored data would make a second cluster
		alternatives.Other = hint.Alternative{If: distro.WantsRestoredData, Steps: slices.Concat(save, v.ToRestored, hint.Steps{restart})}
	}
	return alternatives
}

// toStorage returns the advice for a member that does not see its data, and whether that is so. What its files and its last
// message show then follows from that.
func (k Known) toStorage() (alternatives hint.Alternatives, isNeeded bool) {
	switch {
	case k.Node.NoVolume.Dir != "":
		return k.toVolume(), true
	case k.lacksDisk():
		return k.Drift.missingDisk.ToMount(k.Node), true
	}
	return alternatives, false
}

func (k Known) lacksStorage() bool {
	_, isNeeded := k.toStorage()
	return isNeeded
}
