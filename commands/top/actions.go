package top

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// action is a command that an operator can paste. The view never runs it.
type action struct {
	purpose string
	command string // as hint.Command returns it
}

// memberIndex returns the index of the member with this label, or -1.
func (d Data) memberIndex(label string) int {
	return slices.IndexFunc(d.Tick.Members, func(m health.Member) bool { return label != "" && m.Label() == label })
}

// actionPage returns the next step of a selected problem, and the commands for its member or else for the cluster.
func (d Data) actionPage(selected item, width int) (all []line) {
	if strings.HasPrefix(selected.key, problemKey) {
		all = append(selected.detail(width), nil)
	}
	all = append(all, d.actions(d.memberIndex(selected.member), width)[1:]...)
	return slices.Concat(all, []line{nil}, wrap("top changes nothing. Paste a command into a shell; press space first to keep the screen still.", faint, 0, width))
}

// actions returns an empty line and the commands for the member with this index, or with -1 for the cluster.
func (d Data) actions(i, width int) []line {
	const label = 19
	subject, list := "the cluster", d.clusterActions()
	if i >= 0 {
		subject, list = d.Tick.Members[i].Label(), d.memberActions(i)
	}
	all := []line{nil, {styled("COMMANDS FOR "+subject, strong)}}
	for _, a := range list {
		if d.NextStep != nil {
			a.command = d.NextStep(a.command)
		}
		title, command := line{{padded(a.purpose, label), faint}}, strings.TrimSpace(a.command)
		if beside := append(title, styled(command, advised)); beside.width() <= width {
			all = append(all, beside)
		} else {
			all = append(append(all, title), commandLines(command, gap, width)...)
		}
	}
	return all
}

// hasQuorum reports whether etcd can accept a change.
func (d Data) hasQuorum() bool {
	c := d.Tick.Cluster
	return c.Alive > 0 && c.Alive >= c.Quorum
}

func (d Data) clusterActions() []action {
	all := []action{{"check health", hint.Command("etcdkit", "health")}}
	if d.Tick.Answered() {
		all = append(all, d.saveAction())
	}
	if d.hasQuorum() {
		all = append(all, action{"defragment (plan)", hint.Command("etcdkit", "defrag-all", "--dry-run")}, usageAction())
	}
	return all
}

// saveAction saves to the default repository, whose settings may encrypt the backup, or else to a local folder.
func (d Data) saveAction() action {
	return action{"save a backup", hint.Command("etcdkit", "snapshot", "save", cmp.Or(d.Repository, "backups/"))}
}

// usageAction shows what fills the database. It is not a panel, because it reads all keys.
func usageAction() action { return action{"show space used", hint.Command("etcdkit", "db", "du")} }

// memberActions returns the commands that fit the state of a member. They name it by its ID, which
// another cluster refuses, because the same names exist in many clusters.
func (d Data) memberActions(i int) (all []action) {
	m := d.Tick.Members[i]
	if !d.hasQuorum() || !m.Listed {
		return d.clusterActions()
	}
	if m.Learner && m.Reachable {
		all = append(all, action{"promote", hint.Command("etcdkit", "member", "promote", m.IDHex)})
	}
	if !m.Learner && m.Life().Alive {
		all = append(all, action{"defragment", hint.Command("etcdkit", "defrag-all", "--members", m.IDHex)})
		if m.Label() != d.Tick.Cluster.Leader {
			all = append(all, action{"make it leader", hint.Command("etcdkit", "move-leader", m.IDHex)})
		} else if d.Tick.Cluster.Alive > 1 {
			all = append(all, action{"move the leader", hint.Command("etcdkit", "move-leader", "--to-any")})
		}
	}
	return append(all, d.saveAction(), usageAction(), action{"replace (plan)", health.ReplaceCommand(m) + " --dry-run"})
}
