package screen

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// action is a command that fits a row.
type action struct {
	key     string // its shortcut, if any
	purpose string
	command string
}

// offer is the page of commands. The selection follows a command, not its place, because the list changes with the cluster.
type offer struct {
	command string // the selected one, as the screen shows it
	moves   int    // by how many commands the keys have moved the selection since
	row     *item  // for which the page was opened
	runs    bool   // Enter runs the command
	copied  bool   // the command was sent to the clipboard
}

// pressed returns the page after a key that selects or copies a command. ok is false for other keys.
func (o offer) pressed(key string) (_ offer, ok bool) {
	steps := stepsOfKey(key)
	o.moves, o.copied = o.moves+steps, key == "y" && o.command != ""
	return o, steps != 0 || key == "y"
}

// selectIn moves the selection. The command with the index first is selected at the beginning.
func (o offer) selectIn(list []action, first int) offer {
	at := slices.IndexFunc(list, func(a action) bool { return a.command == o.command })
	if at < 0 {
		at = first
	}
	at = max(0, min(at+o.moves, len(list)-1))
	return offer{command: list[at].command, row: o.row, copied: o.copied && list[at].command == o.command}
}

// clipboard returns the sequence OSC 52, with which a terminal copies a text, also over SSH.
func clipboard(text string) string {
	return "\x1b]52;c;" + base64.StdEncoding.EncodeToString([]byte(text)) + "\a"
}

// memberIndex returns the index of the member with this label, or -1.
func (d Data) memberIndex(label string) int {
	return slices.IndexFunc(d.Tick.Members, func(m cluster.Member) bool { return label != "" && m.Label() == label })
}

// actionPage returns the next steps of a problem and the commands for a row, and the view with one command selected. A
// next step has conditions, and can remove a member, so it is selected at first only if it changes nothing.
func (d Data) actionPage(selected item, v viewState, width int) (fixed []line, items []item, _ viewState) {
	if v.offer.row == nil {
		v.offer.row = &selected
	} else if row := v.offer.row; row.key != selected.key || row.member != selected.member { // its problem has ended or changed
		selected = item{member: row.member, object: row.object}
	}
	var list []action
	for _, step := range stepLines(selected.next) {
		if !step.isCommand || !strings.HasPrefix(step.text, "etcdkit ") {
			items = append(items, item{lines: wrap(step.text, plain, 0, width)})
		} else if command := output.Printable(step.text); !slices.Contains(list, action{command: command}) {
			list, items = append(list, action{command: command}), append(items, item{key: command, lines: commandLines(command, gap, width)})
		}
	}
	steps := len(list)
	known := d.stepCommands()
	first := slices.IndexFunc(list, func(a action) bool {
		r, ok := runnableOf(a.command)
		return ok && r.effect == "" && slices.Contains(known, a.command)
	})
	if first < 0 {
		first = steps
	}
	subject, others := d.actionsFor(selected)
	if selected.next != "" {
		_, ofCluster := d.actionsFor(item{})
		if !slices.Contains(others, ofCluster[0]) { // the selection begins at a command that changes nothing
			others = append(ofCluster[:1], others...)
		}
		items = slices.Concat([]item{{lines: []line{{{"NEXT STEPS", strong}}}}}, items, []item{{lines: []line{nil}}})
	}
	items = append(items, item{lines: []line{{styled("COMMANDS FOR "+subject, strong)}}})
	beside := !slices.ContainsFunc(others, func(a action) bool { return purposeWidth+text(a.command).width() > width })
	for _, a := range others {
		if !slices.Contains(list[:steps], action{command: a.command}) {
			list, items = append(list, a), append(items, item{key: a.command, lines: a.lines(beside, width)})
		}
	}
	v.offer = v.offer.selectIn(list, first)
	r, ok := runnableOf(v.offer.command)
	v.offer.runs = ok && v.allows(r) &&
		(slices.Contains(known, r.command) || slices.ContainsFunc(others, func(a action) bool { return a.command == r.command }))
	note := line{{"This command is for a shell: y copies it, and p quits and prints it.", faint}}
	if v.offer.copied {
		note = line{{"Copied. If your terminal blocks this, press p to print the command.", good}}
	} else if v.offer.runs {
		note = line{{"Enter runs the selected command here. top asks before any change.", faint}}
	}
	return []line{note, nil}, items, v
}

// stepCommands returns the commands of next steps that the view may run. The text of a next step does not decide that,
// because it contains names from the cluster.
func (d Data) stepCommands() (all []string) {
	all = []string{
		hint.Command("etcdkit", "alarm", "list"), hint.Command("etcdkit", "alarm", "recover", dryRun),
		hint.Command("etcdkit", "check", "consistency"), hint.Command("etcdkit", "defrag-all", dryRun),
	}
	for _, m := range d.Tick.Members {
		all = append(all, hint.Command("etcdkit", "member", "promote", m.IDHex, "--wait"))
	}
	for i := range all {
		all[i] = d.connected(all[i])
	}
	return all
}

// connected returns the command of a next step with the connection flags, as one printable line.
func (d Data) connected(command string) string {
	if d.NextStep != nil {
		command = d.NextStep(command)
	}
	return output.Printable(strings.TrimSpace(command))
}

// actionsFor returns the commands for an object, for a member, or else for the cluster. The list is never empty, and its
// commands are printable.
func (d Data) actionsFor(selected item) (subject string, all []action) {
	subject, all = "the cluster", d.clusterActions()
	if i := d.memberIndex(selected.member); i >= 0 {
		subject, all = d.Tick.Members[i].Label(), d.memberActions(i)
	} else if found := objectActions(selected.object, d.hasQuorum()); found != nil {
		subject, all = selected.object.Name, found
	}
	for i, a := range all {
		all[i].command = d.connected(a.command)
	}
	return subject, all
}

// shortcutKeys are the keys that run a command without the page of commands.
const shortcutKeys = "DLPBHUR"

// shortcutsFor returns the commands that a key runs for a row: those of its member, and then those of the cluster.
func (d Data) shortcutsFor(selected item) (all []action) {
	_, own := d.actionsFor(item{member: selected.member})
	_, ofCluster := d.actionsFor(item{})
	own = append(own, ofCluster...)
	for _, key := range shortcutKeys {
		if i := slices.IndexFunc(own, func(a action) bool { return a.key == string(key) }); i >= 0 {
			all = append(all, own[i])
		}
	}
	return all
}

// chosenFor returns the view with the command of the shortcut that was pressed on a row, or with the reason why there is none.
func (d Data) chosenFor(selected item, v viewState) viewState {
	key, all := v.shortcut, d.shortcutsFor(selected)
	switch i := slices.IndexFunc(all, func(a action) bool { return a.key == key }); {
	case i >= 0:
		v.wanted = all[i].command
	case !d.Tick.Answered():
		v.notice = key + " needs a member that answers."
	case !d.hasQuorum():
		v.notice = key + " needs a cluster with quorum."
	case key == "L" && d.Tick.Cluster.Alive < 2:
		v.notice = "L needs a second voter that is alive."
	default:
		v.notice = key + " needs " + map[string]string{"L": "a voter that is alive", "P": "a learner that answers", "R": "a member that has started"}[key] +
			". Select one in the overview."
	}
	v.shortcut = ""
	return v
}

// purposeWidth is the width of the column with the purposes of commands.
const purposeWidth = 22

// lines returns the purpose with the command beside it, or else below it.
func (a action) lines(beside bool, width int) []line {
	title := line{{padded(a.key, len("D  ")), advised}, {a.purpose, faint}}.pad(purposeWidth, false)
	if beside {
		return []line{append(title, styled(a.command, advised))}
	}
	return append([]line{title}, commandLines(a.command, len("D  ")+gap, width)...)
}

// maxCommandKey is the length in bytes of the longest key in a command. It exceeds every key of Kubernetes, and keeps the
// page within what a slow link can take.
const maxCommandKey = 1000

// objectActions returns the commands that read an object or a key. A key that is a token, too long or not printable has no commands.
func objectActions(o *objects.Rate, hasQuorum bool) []action {
	if o == nil {
		return nil
	}
	key := o.Object.Key
	read := func(args ...string) string {
		if !hasQuorum {
			args = append(args, "--consistency", "s")
		}
		return hint.Command(append([]string{"etcdkit"}, args...)...)
	}
	switch {
	case len(key) > maxCommandKey || kube.ShownKey([]byte(key)) != key || output.Printable(key) != key || strings.HasPrefix(key, "-"):
		return nil
	case o.Name == key: // outside Kubernetes
		return []action{{"", "print the value", read("get", key)}, {"", "watch it", hint.Command("etcdkit", "watch", key)}}
	}
	return []action{
		{"", "describe", read("kube", "describe", key)},
		{"", "print as YAML", read("kube", "get", key, "-o", "yaml")},
		{"", "show its history", read("kube", "history", key)},
	}
}

// hasQuorum reports whether etcd can accept a change.
func (d Data) hasQuorum() bool {
	c := d.Tick.Cluster
	return (c.Alive > 0 && c.Alive >= c.Quorum) || verdict.Hidden(d.Tick.Facts) != ""
}

func (d Data) clusterActions() []action {
	all := []action{{"H", "check health", hint.Command("etcdkit", "health")}}
	if d.Tick.Answered() {
		all = append(all, d.saveAction())
	}
	if d.hasQuorum() {
		all = append(all, action{"D", "defragment (plan)", hint.Command("etcdkit", "defrag-all", "--dry-run")}, usageAction())
	}
	return all
}

// LocalRepository is where a backup goes if no repository is configured.
const LocalRepository = "backups/"

// saveAction saves to the repository of the cluster. If that is unclear, the command names none, and is only for a shell:
// a folder would lack the encryption of the repository.
func (d Data) saveAction() action {
	words := slices.DeleteFunc([]string{"etcdkit", "snapshot", "save", d.Repository}, func(word string) bool { return word == "" })
	return action{"B", "save a backup", hint.Command(words...)}
}

// usageAction shows what fills the database. It is not a panel, because it reads all keys.
func usageAction() action { return action{"U", "show space used", hint.Command("etcdkit", "db", "du")} }

// memberActions returns the commands that fit the state of a member. They name it by its ID, which
// another cluster refuses, because the same names exist in many clusters.
func (d Data) memberActions(i int) (all []action) {
	m := d.Tick.Members[i]
	if !d.hasQuorum() || !m.Listed {
		return d.clusterActions()
	}
	if m.Learner && m.Reachable {
		all = append(all, action{"P", "promote", hint.Command("etcdkit", "member", "promote", m.IDHex)})
	}
	if m.Speaks() {
		all = append(all, action{"D", "defragment", hint.Command("etcdkit", "defrag-all", "--members", m.IDHex)})
		if m.Label() != d.Tick.Cluster.Leader {
			all = append(all, action{"L", "make it leader", hint.Command("etcdkit", "move-leader", m.IDHex)})
		} else if d.Tick.Cluster.Alive > 1 {
			all = append(all, action{"L", "move the leader", hint.Command("etcdkit", "move-leader", "--to-any")})
		}
	}
	all = append(all, d.saveAction(), usageAction())
	switch node := d.Tick.Facts.Local.Node; {
	case m.Name == "": // it has never started
		return all
	case node.Operable():
		return append(all, action{"R", "rejoin (its node)", hint.Command("etcdkit", "node", "rejoin", dryRun)})
	case node.ReplacesMembers(): // with several steps, which the problem of the member lists
		return all
	}
	return append(all, action{"R", "replace (plan)", cluster.ReplaceCommand(m) + " --dry-run"})
}
