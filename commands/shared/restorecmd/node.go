package restorecmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

// printSteps prints the steps of a distribution as a numbered list.
func printSteps(w io.Writer, steps hint.Steps) {
	for i, step := range steps {
		text, number := strings.ToUpper(step.Text()[:1])+step.Text()[1:], fmt.Sprintf("%d. ", i+1)
		if step.Command == "" {
			output.Lead(w, 3, output.Strong, number, text+".")
			continue
		}
		output.Lead(w, 3, output.Strong, number, text+":")
		output.Script(w, hint.Indent+step.Command)
	}
}

// nodeWithSteps returns this node if its own steps replace the commands of a plan, and otherwise the zero Node.
func (o *restoreOptions) nodeWithSteps(a *app.App) distro.Node {
	node := a.Global.Node()
	if isDefault := o.dataDir == "" || o.dataDir == o.member.Name+".etcd"; !isDefault {
		node = a.Global.NodeAt(o.dataDir)
	}
	isPlain := !o.hasAny(memberFlags()...) && !o.hasAny(beyondNodeRestore()...)
	if node.Advice.Restore != nil || (node.Operable() && isPlain) {
		return node
	}
	return distro.Node{}
}

func memberFlags() []string {
	return []string{"name", "initial-cluster", "initial-advertise-peer-urls", "initial-cluster-token"}
}

// beyondNodeRestore returns the flags whose effect the steps of a node would lack.
func beyondNodeRestore() []string {
	return []string{"wal-dir", "owner", "bump-revision", "to-revision", "to-time", "unknown-lease-ttl", "compact", "disable-auth"}
}

func (o *restoreOptions) hasAny(flags ...string) bool {
	return o.flags != nil && slices.ContainsFunc(flags, o.flags.Changed)
}

// stepsInstead returns how the node commands restore the source, if it has gone into a directory that the etcd of this node does
// not use. Most tutorials do that, and then edit the manifest. It returns nil if the flags ask for something else.
func (o *restoreOptions) stepsInstead(a *app.App, src *source, members int, old []mvccdb.Member) hint.Steps {
	node := a.Global.Node()
	isOwnMember := !o.hasAny(memberFlags()...) || (o.member.Name == node.MemberName && members == 1)
	isOwnCluster := slices.ContainsFunc(old, func(m mvccdb.Member) bool { return m.Name == node.MemberName }) // node restore refuses another one
	if !node.Operable() || o.node.DataDir != "" || !isOwnMember || !isOwnCluster || o.hasAny(beyondNodeRestore()...) || src.from.Text == "-" {
		return nil
	}
	return node.ToRestore(o.sourceArgs(src)...)
}

// sourceArgs returns SOURCE with the given flags that open it and select its data.
func (o *restoreOptions) sourceArgs(src *source) []string {
	selecting := []string{"source-wal-dir", "skip-hash-check", "any-quorum", "older-ok", "to-revision", "to-time", "unknown-lease-ttl", "compact", "disable-auth"}
	flags := sources.GivenFlags(o.flags, func(flag string) bool { return sources.IsAccess(flag) || slices.Contains(selecting, flag) })
	if src.accepted.isForced {
		flags = append(flags, "--force")
	}
	text := src.from.Text
	if !o.point.selected().IsSet() { // latest may mean another backup by the time the command runs
		text = src.shown(true, src.pinned.Text)
	}
	return append([]string{text}, flags...)
}

// warnOwnRestore warns if the distribution of this node writes its data directory itself.
func warnOwnRestore(a *app.App, node distro.Node) {
	if node.Advice.Restore != nil {
		a.Warn("%s restores with a program of its own, and may not accept a data directory from etcdkit. Use these steps instead; "+
			"--files-to DIRECTORY, without --data-dir, writes SNAPSHOT from a backup\n%s", node.Name, node.Advice.Restore)
	}
}

// missedWrites is what happens to the clients of a cluster that is restored without a bump.
const missedWrites = "clients that still watch will silently miss writes: restart them, or restore with"
