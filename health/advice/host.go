package advice

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// This file has the steps that depend on the host. The rows are the same everywhere. A host has the node commands, or the
// procedures of a distribution, or only the commands that work for any etcd, as on a workstation.

// toStart returns the step for nodes that are up, and whose etcd is down. why is what health finds out there.
func (p Overview) toStart(nodes hint.Place, why string) hint.Step {
	switch {
	case p.Node.Operable():
		return hint.Step{Where: nodes, Why: why, Command: healthCommand}
	case p.Node.Advice.Start != "":
		return hint.Step{Where: nodes, Why: "start etcd", Command: p.Node.Advice.Start}
	}
	return hint.Step{Where: nodes, Why: "start etcd, or find out why it does not start", Command: healthCommand}
}

// toReplace returns the steps that replace one of some members without the node commands.
func (p Overview) toReplace(old peerports.Peer, members []peerports.Peer) hint.Steps {
	switch {
	case p.Node.Advice.OwnsMembers:
		return slices.Clone(p.Node.Advice.Replace)
	case slices.ContainsFunc(members, func(m peerports.Peer) bool { return m.Learner && m.ID != old.ID }):
		return hint.Steps{{Why: "remove it, because etcd accepts no second learner for a replacement", Command: hint.ShellLine("etcdkit", "member", "remove", output.ID(old.ID))}}
	}
	return hint.Steps{{Why: "replace the member " + peerports.OneLine(old.Name), Command: hint.ShellLine(distro.ReplaceArgs(old)...)}}
}

// toJoinByHand is join without the node commands. Only the cluster of the check gets its connection flags.
func (p Overview) toJoinByHand(kept peerports.Side, nodes peerports.Scan) hint.Steps {
	members := kept.Members()
	listed := slices.IndexFunc(members, func(m peerports.Peer) bool { return m.IsAt(nodes[0].PeerURLs) })
	switch {
	case p.Node.Advice.OwnsMembers:
		return slices.Clone(p.Node.Advice.Replace)
	case !kept.Nodes[0].IsChecked || len(nodes) > 1 || listed < 0:
		return hint.Steps{{Why: "add " + nodes.Place().String() + " to " + kept.String() + " with empty data directories; see", Command: guideCommand}}
	case members[listed].Name == "":
		return p.Node.ToJoin()
	}
	return p.toReplace(members[listed], members)
}

// toSave returns the step before a side is given up without the node commands, which would set its data aside. A command
// that begins with a flag does not get the connection flags of the check, which lead to another side.
func (p Overview) toSave(s peerports.Side) hint.Step {
	step, from := hint.Step{Why: "save " + s.String()}, append(s.Serving(), s.Nodes...)[:1]
	var flags []string
	switch {
	case from[0].IsChecked:
	case p.Node.LocalURL != "": // that node finds its certificates as this one does
		step.Where, flags = from.Place(), []string{"--expect-cluster-id", output.ID(s.Cluster())}
	default:
		step.Why += etcd.AddTLS([]string{endpointOf(s)})
		flags = []string{"--endpoints", endpointOf(s)}
	}
	step.Command = hint.ShellLine(slices.Concat([]string{"etcdkit"}, flags, []string{"snapshot", "save", "split-" + output.ID(s.Cluster()) + ".db"})...)
	return step
}

// restoreCommand returns the command that makes a new cluster from a source. Without the node commands, it prints the
// procedure of the node on which it runs.
func (p Overview) restoreCommand(source []string, lost peerports.Scan) string {
	switch {
	case !p.Node.Operable():
		return hint.ShellLine("etcdkit", "snapshot", "restore", source[0], "--dry-run", "--data-dir", p.dataDir())
	case lost != nil:
		source = append(slices.Clip(source), "--lost", strings.Join(lost.Place().Nodes, ","))
	}
	return hint.ShellLine(append([]string{"etcdkit", "node", "restore"}, source...)...)
}

func (p Overview) dataDir() string { return cmp.Or(p.Node.DataDir, "DATADIR") }
