package distro

import (
	"cmp"
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// RejoinCommand gives the member of a node new data from its cluster.
const RejoinCommand = "etcdkit node rejoin"

// BeforeReplacing precedes steps that replace a member without a guard.
func BeforeReplacing() Steps {
	return Steps{{ByHand, "these steps can delete the member's data, so check first that the other members have quorum without it; if not, restore the cluster instead", "etcdkit health"}}
}

// ReplacesMembers reports whether the node has a better way than "member replace".
func (n Node) ReplacesMembers() bool { return n.Operable() || n.Advice.OwnsMembers }

// ToJoin returns how to start a member that was added to this node's cluster.
func (n Node) ToJoin() Steps {
	if n.Operable() {
		return Steps{{ByHand, "on the node of the new member, with the settings of its etcd in place, join through a member that runs", RejoinCommand + " --endpoints URL"}}
	}
	return Steps{
		{ByHand, "in the settings of the new member, set --" + FlagClusterState + "=existing, and --" + FlagCluster + " to NAME=PEERURL of itself and all others", "etcdkit member list"},
		{ByHand, "only then set its old data aside, because it would start a second, empty cluster, and start it", n.Advice.Start},
	}
}

// ToReplace returns how to replace a member of this node's cluster, while the others have quorum. where
// names the node of that member.
func (n Node) ToReplace(where string) Steps {
	switch {
	case n.Operable():
		return Steps{{ByHand, "on " + where + ", set the data aside and join the cluster again", RejoinCommand}}
	case n.Advice.OwnsMembers:
		return n.Advice.Replace
	}
	return Steps{{ByHand, "read the plan of the replacement", "etcdkit member replace OLD --name NEW --peer-urls URL --dry-run"}}
}

// ToRestore returns how to restore the cluster of this node from a source, which is followed by the flags that open it.
func (n Node) ToRestore(source ...string) Steps {
	switch {
	case n.Operable():
		return Steps{
			{ByHand, "on every other node, stop etcd", n.Advice.Stop},
			{ByHand, "on the node with the source, restore; name each node that is off with --lost NAME", hint.ShellLine(append([]string{"etcdkit", "node", "restore"}, source...)...)},
			{ByHand, "on every other node, join the restored cluster", RejoinCommand},
		}
	case n.Advice.Restore != nil:
		write := hint.ShellLine(slices.Concat([]string{"etcdkit", "snapshot", "restore"}, source, []string{"--files-to", "FOLDER"})...)
		return append(Steps{{ByHand, "write the plain file SNAPSHOT into a new FOLDER", write}}, n.Advice.Restore...)
	}
	plan := slices.Concat([]string{"etcdkit", "snapshot", "restore"}, source, []string{"--dry-run", "--data-dir", cmp.Or(n.DataDir, "DIR")})
	return Steps{{ByHand, "print the steps for all members", hint.ShellLine(plan...)}}
}
