package distro

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/staticpod"
)

// WantsRestoredData holds if the operator has meant etcd to use the data that a restore has written to a new directory.
const WantsRestoredData hint.Condition = "this is the only control-plane node, and you want the backup that you have restored"

// SavedBeforeRestart is the file into which the advice saves the data that a restart would leave behind.
const SavedBeforeRestart = "before-restart.db"

// NoVolume is a data directory inside the container of a static pod. In the zero value, there is none.
type NoVolume struct {
	Dir string // in the container
	// Correction changes the manifest. If HasOldData, etcd then starts with the data on its volume, and otherwise with a new volume.
	Correction hint.Step
	HasOldData bool
	// ToRestored moves the volume to Dir. It is nil unless the node has data at that path.
	ToRestored hint.Steps
}

func (v NoVolume) String() string {
	return "etcd's --data-dir=" + output.Printable(v.Dir) + " is on no volume of this node, so the next restart deletes what etcd writes there"
}

// SaveBeforeRestart returns the step that keeps such data.
func SaveBeforeRestart() hint.Step {
	return hint.Step{Where: hint.On(hint.ThisNode), Why: "first save what etcd serves now", Command: hint.ShellLine("etcdkit", "snapshot", "save", SavedBeforeRestart)}
}

// noVolume reads the manifest of a node whose data directory has no known place. It finds nothing if a variable decides
// the path, or if a volume of another kind than hostPath and emptyDir may keep the data.
func (h *host) noVolume(n Node) NoVolume {
	dir, isDataDir := strings.CutPrefix(n.EtcdFlags[keyUnmapped], "--data-dir=")
	if n.Etcd.Manager != Kubelet || len(n.SettingsFiles) == 0 || !isDataDir || !path.IsAbs(dir) || strings.Contains(dir, "$") {
		return NoVolume{}
	}
	manifest := n.SettingsFiles[0]
	raw, _ := h.read(manifest) // discovery has just read it
	p, _ := staticpod.Parse(raw)
	at := slices.IndexFunc(p.Spec.Containers, func(c staticpod.Container) bool { return c.Runs(programEtcd) })
	if at < 0 {
		return NoVolume{}
	}
	var withData mounts
	for _, m := range mountsOf(p, p.Spec.Containers[at]) {
		if !m.isEmptyDir && (machine.IsWithin(path.Clean(dir), path.Clean(m.at)) || machine.IsWithin(path.Clean(m.at), path.Clean(dir))) {
			return NoVolume{}
		}
		if m.source != "" && h.exists(m.source+"/member") {
			withData = append(withData, m)
		}
	}
	v := NoVolume{Dir: dir, HasOldData: len(withData) == 1}
	if !v.HasOldData {
		v.Correction.Why = output.Printable("in " + manifest + ", give etcd the mount `{name: data, mountPath: " + dir + "}` and the volume `{name: data, hostPath: {path: " +
			dir + ", type: DirectoryOrCreate}}`, in place of any other for that path")
		return v
	}
	old := withData[0]
	v.Correction = changeLines(manifest, string(raw), lineChange{"--data-dir=", dir, old.at})
	v.Correction.Why += ", for the data in " + output.Printable(old.source)
	if h.exists(dir + "/member") {
		v.ToRestored = hint.Steps{changeLines(manifest, string(raw), lineChange{"mountPath: ", old.at, dir}, lineChange{"path: ", old.source, dir})}
	}
	return v
}

// A lineChange replaces the path at the end of a line.
type lineChange struct{ key, from, to string }

// changeLines returns the step that edits a file. It has a command if each line occurs once, and needs no quoting.
func changeLines(file, text string, changes ...lineChange) hint.Step {
	var told, script []string
	for _, c := range changes {
		from, to := c.key+c.from, c.key+c.to
		told = append(told, "`"+from+"` to `"+to+"`")
		if strings.Count(text, " "+from+"\n") == 1 && regexp.MustCompile(`^[\w./-]+$`).MatchString(c.from+c.to) {
			script = append(script, "s| "+from+"$| "+to+"|")
		}
	}
	step := hint.Step{Why: output.Printable("in " + file + ", change " + strings.Join(told, " and "))}
	if len(script) == len(changes) {
		step.Command = hint.ShellLine("sed", "-i", strings.Join(script, "; "), file)
	}
	return step
}
