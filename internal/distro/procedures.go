package distro

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// RejoinCommand gives the member of a node new data from its cluster.
const RejoinCommand = "etcdkit node rejoin"

// IfNodeHasNothing is the advice for a node that has neither the settings nor the data of etcd. Only the others still know it.
const IfNodeHasNothing = "if you have moved the manifest of etcd away, put it into /etc/kubernetes\n" +
	"if this node was reset, run health on another one, which prints how to join it again"

// BeforeReplacing precedes steps that replace a member without a guard.
func BeforeReplacing() hint.Steps {
	return hint.Steps{{Why: "these steps can delete the member's data, so check first that the other members have quorum without it; if not, restore the cluster instead", Command: "etcdkit health"}}
}

// ReplacesMembers reports whether the node has a better way than "member replace".
func (n Node) ReplacesMembers() bool { return n.Operable() || n.Advice.OwnsMembers }

// ToJoin returns how to start a member that was added to this node's cluster.
func (n Node) ToJoin() hint.Steps {
	if n.Operable() {
		return hint.Steps{{Why: "on the node of the new member, with the settings of its etcd in place, join through a member that runs", Command: RejoinCommand + " --endpoints URL"}}
	}
	return hint.Steps{
		{Why: "in the settings of the new member, set --" + FlagClusterState + "=existing, and --" + FlagCluster + " to NAME=PEERURL of itself and all others", Command: "etcdkit member list"},
		{Why: "only then set its old data aside, because it would start a second, empty cluster, and start it", Command: n.Advice.Start},
	}
}

// ToReplace returns how to replace a member of this node's cluster, while the others have quorum. where
// names the node of that member.
func (n Node) ToReplace(where string) hint.Steps {
	switch {
	case n.Operable():
		return hint.Steps{{Why: "on " + where + ", " + rejoinWhy, Command: RejoinCommand}}
	case n.Advice.OwnsMembers:
		return n.Advice.Replace
	}
	return hint.Steps{{Why: "read the plan of the replacement", Command: "etcdkit member replace OLD --name NEW --peer-urls URL --dry-run"}}
}

// ReplaceArgs returns the command that replaces a member with a new one on the same machine. It contains the ID of the
// old member, because the new one takes its name.
func ReplaceArgs(m etcd.RosterMember) []string {
	return []string{"etcdkit", "member", "replace", output.ID(m.ID), "--name", cmp.Or(m.Name, "NAME"), "--peer-urls", strings.Join(m.PeerURLs, ",")}
}

// ToOpenPeerPort returns the step for a peer URL to which no connection gets through, although its machine is up.
func ToOpenPeerPort(peerURL string) hint.Step {
	return hint.Step{
		Why:   "allow TCP port " + portOf(peerURL) + " between all members, in the firewalls of both nodes and of the network; open connections may work until they break",
		Chore: OpenPort,
	}
}

const (
	// RestartCommand restarts etcd and the API server of a node, and waits for both.
	RestartCommand = "etcdkit node restart"
	// ForcedRestartCommand does so even if the quorum needs the node. It keeps the guards of a start.
	ForcedRestartCommand = RestartCommand + " --force"
)

const rejoinWhy = "set the data aside and join the cluster again"

// Rejoin returns the step that replaces the member of an Operable node.
func Rejoin(where hint.Place) hint.Steps {
	return hint.Steps{{Where: where, Why: rejoinWhy, Command: RejoinCommand}}
}

// PublishAgain returns the step that corrects the entry of a member after a copy of its data has run on another node.
// The member of that node is down, so the quorum may need this one.
func PublishAgain(node string) hint.Steps {
	const why = "restart etcd, so that the cluster gets its name and its client URL back; it may lose its quorum for a moment"
	return hint.Steps{{Where: hint.OnNodes(node), Why: why, Command: ForcedRestartCommand}}
}

// CheckWhoseData returns the step for a node that seems to run with a copy of another member's data.
func CheckWhoseData(node string) hint.Step {
	return hint.Step{Where: hint.OnNodes(node), Why: "check whose data it has", Command: "etcdkit health"}
}

// ToRetire returns what remains on a kubeadm node whose member was removed while it ran, and nil for other distributions.
func (n Node) ToRetire(name string) hint.Steps {
	if n.Name != Kubeadm {
		return nil
	}
	there := hint.OnNodes(name)
	return hint.Steps{{If: NodeIsLeaving, Where: there, Why: "drain it, and reset it", Command: "kubeadm reset"}, deleteNode(name)}.Or(Rejoin(there)...)
}

// ToForget returns the step that removes a member whose node has lost etcd.
func (n Node) ToForget(memberID, name string) hint.Step {
	step := hint.Step{Why: "remove its member", Command: hint.ShellLine("etcdkit", "member", "remove", memberID)}
	if n.Advice.Join != nil {
		step.Command += " && " + deleteNode(name).Command
	}
	return step
}

// ToAddMachine returns how to add a new machine to this node's cluster.
func (n Node) ToAddMachine() hint.Steps {
	switch {
	case n.Advice.OwnsMembers:
		return hint.Prose("add a node, as the manual of " + n.Name + " says")
	case !n.Operable():
		return hint.Steps{{Why: "add a member", Command: "etcdkit member add NAME --peer-urls URL"}}
	}
	join := slices.Clone(n.Advice.Join)
	if join == nil {
		join = hint.Steps{{
			Where: hint.On(hint.NewNode), Why: "with the settings of its etcd in place, join through a member that runs", Command: RejoinCommand + " --endpoints URL",
		}}
	} else {
		join[len(join)-1].Why += "; after a join that has failed, run kubeadm reset there first"
	}
	return append(hint.Steps{{Why: "set up a machine with the same software", Chore: ProvideMachine}}, n.OnNewMachine(join)...)
}

// CompactsItself reports whether the settings of etcd have a retention that is not zero.
func (n Node) CompactsItself() bool {
	return strings.ContainsAny(n.EtcdFlags["auto-compaction-retention"], "123456789")
}

// ToCompact returns how to make etcd compact its history by itself. etcd 3.5 does not start with a configuration file
// that has a retention and no mode.
func (n Node) ToCompact() string {
	return "restart the members one at a time with --auto-compaction-mode periodic and --auto-compaction-retention, such as 1h; otherwise the quota fills again" + n.WhereToSet()
}

// ToDeleteLiveKeys returns how to make room if live keys fill the quota.
func ToDeleteLiveKeys(isKubernetes bool) hint.Steps {
	if !isKubernetes {
		return hint.Steps{
			{Why: "show the sizes of the keys", Command: "etcdkit db du"},
			{Why: "delete keys that you do not need (etcd still allows this)", Chore: deleteKeys},
		}
	}
	return hint.Steps{
		{Why: "find the resource", Command: "etcdkit kube du"},
		{Why: "find its writer, and stop that", Command: "etcdkit kube du --by manager"},
		{
			Why:   "delete the objects; under NOSPACE that still works, but deleting a namespace or scaling does not",
			Chore: deleteKeys, Command: "kubectl -n NAMESPACE delete RESOURCE NAME",
		},
	}
}

// WhereToSet returns a line to follow the advice to set a flag, if this node's etcd ignores flags. Otherwise it returns "".
func (n Node) WhereToSet() string {
	if !n.EtcdFlags.areFromFile() || n.Advice.OwnsMembers {
		return ""
	}
	return "\nput each setting into etcd's --config-file, without the leading dashes: etcd ignores flags and variables when it has such a file"
}

// ToRestore returns how to restore the cluster of this node from a source, which is followed by the flags that open it.
func (n Node) ToRestore(source ...string) hint.Steps {
	switch {
	case n.Operable():
		return hint.Steps{
			{Where: hint.On(hint.OtherNodes), Why: "stop etcd", Command: n.Advice.Stop},
			{Why: "on the node with the source, restore; name each node that is off with --lost NAME", Command: hint.ShellLine(append([]string{"etcdkit", "node", "restore"}, source...)...)},
			{Where: hint.On(hint.OtherNodes), Why: "join the restored cluster", Command: RejoinCommand},
		}
	case n.Advice.Restore != nil:
		write := hint.ShellLine(slices.Concat([]string{"etcdkit", "snapshot", "restore"}, source, []string{"--files-to", "DIRECTORY"})...)
		return append(hint.Steps{{Why: "write the plain file SNAPSHOT into a new DIRECTORY", Command: write}}, n.Advice.Restore...)
	}
	plan := slices.Concat([]string{"etcdkit", "snapshot", "restore"}, source, []string{"--dry-run", "--data-dir", cmp.Or(n.DataDir, "DIR")})
	return hint.Steps{{Why: "print the steps for all members", Command: hint.ShellLine(plan...)}}
}

// AfterDataLoss returns the ways forward for a cluster that runs, but has lost revisions. It looks for the data first.
// lastResort restores a backup, or accepts the loss.
func AfterDataLoss(lastResort ...hint.Step) hint.Steps {
	steps := hint.Steps{{If: "the data disks are not mounted", Why: "stop etcd on all nodes, mount them, and start it again"}}
	steps = steps.Or(hint.Step{If: OthersHaveData, Where: hint.On(hint.AnotherNode), Why: "follow the advice of", Command: "etcdkit health"})
	return steps.Or(lastResort...)
}

// WithSnapshot returns the steps of a restore with the path of the snapshot in their commands.
func WithSnapshot(steps hint.Steps, snapshot string) hint.Steps {
	paths := strings.NewReplacer("SNAPSHOT", hint.ShellLine(snapshot), "DIRECTORY", hint.ShellLine(filepath.Dir(snapshot)))
	steps = slices.Clone(steps)
	for i := range steps {
		steps[i].Command = paths.Replace(steps[i].Command)
	}
	return steps
}
