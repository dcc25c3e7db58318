package commands

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/output"
)

const (
	// shortHelpLines leaves a line for the prompt on a terminal of 24 rows.
	shortHelpLines = 23
	// shortExampleLines is the room for examples if flags need the rest.
	shortExampleLines = 4
)

// shortHelp returns the page of -h: as much of the page of --help as fits one screen, the most useful parts first.
func shortHelp(cmd *cobra.Command, width int) string {
	if cmd.HasSubCommands() {
		foot := "\nUse --help for the full page, or \"" + cmd.CommandPath() + " COMMAND -h\" for a command.\n"
		if tasksOf(cmd) != nil { // the titles leave no room for the usage
			return cmd.Short + "\n\n" + commandsByTask(cmd, tasksOf(cmd), width) + foot
		}
		if !cmd.HasParent() { // its commands leave no room for the usage either
			return cmd.Short + "\n\n" + commandsByTask(cmd, mainTasks(), width) + otherCommands(cmd, width) + foot
		}
		return cmd.Short + "\n" + helpSection("Usage", "  "+cmd.CommandPath()+" [command]\n") + commandList(cmd, width) + foot
	}
	const foot = "\nUse --help for details, all flags and exit codes.\n"
	head := cmd.Short + "\n" + helpSection("Usage", "  "+cmd.UseLine()+"\n")
	room := shortHelpLines - lineCount(head+foot)
	flags := shortFlagList(cmd, width, room-lineCount(firstExamples(cmd, sectionLines+shortExampleLines)))
	return head + firstExamples(cmd, room-lineCount(flags)) + flags + foot
}

// sectionLines is the number of lines that helpSection adds to its text.
const sectionLines = 2

// helpSection returns text below a title, or "" if text is empty.
func helpSection(title, text string) string {
	if text == "" {
		return ""
	}
	return "\n" + title + ":\n" + text
}

func lineCount(text string) int { return strings.Count(text, "\n") }

// commandList lists the commands of a group.
func commandList(group *cobra.Command, width int) string {
	var terms []output.Term
	for _, cmd := range group.Commands() {
		if cmd.IsAvailableCommand() {
			terms = append(terms, output.Term{Name: "  " + cmd.Name(), Text: cmd.Short})
		}
	}
	return helpSection("Commands", output.Terms(terms, width))
}

// otherCommands names the commands of the root that are not among the main tasks: first etcdkit's own, and then those that
// etcdctl or etcdutl has.
func otherCommands(root *cobra.Command, width int) string {
	etcdctl, etcdutl := Tree("etcdctl", &cli.Env{}), Tree("etcdutl", &cli.Env{})
	var own, upstream []string
	for _, cmd := range root.Commands() {
		name := cmd.Name()
		isMain := slices.ContainsFunc(mainTasks(), func(t task) bool { return slices.Contains(t.commands, name) })
		switch {
		case !cmd.IsAvailableCommand() || isMain:
		case findCommand(etcdctl, name) != nil || findCommand(etcdutl, name) != nil:
			upstream = append(upstream, name)
		default:
			own = append(own, name)
		}
	}
	wrap := func(text string) string { return strings.Join(output.Wrap(text, width-2, width-2), "\n  ") + "\n" }
	return wrap("More commands: "+strings.Join(own, ", ")) + "Commands of etcdctl and etcdutl:\n  " + wrap(strings.Join(upstream, ", "))
}

// firstExamples returns a section with the whole examples that fit into room lines.
func firstExamples(cmd *cobra.Command, room int) string {
	text := cmd.Example
	for text != "" && sectionLines+lineCount(text)+1 > room {
		text = text[:max(0, strings.LastIndex(text, "\n  etcdkit "))]
	}
	if text == "" {
		return ""
	}
	return helpSection("Examples", text+"\n")
}

// shortFlagList returns a section of at most room lines: all flags of cmd if they fit, or else the common ones.
func shortFlagList(cmd *cobra.Command, width, room int) string {
	all, names := pageFlags(cmd), app.CommonFlags(cmd)
	if len(names) == 0 {
		if text := helpSection("Flags", app.FlagUsages("", all, width)); lineCount(text) <= room {
			return text
		}
	}
	for _, found := range regexp.MustCompile(` --([\w-]+)`).FindAllStringSubmatch(cmd.Example, -1) {
		names = append(names, found[1])
	}
	common, fitting := pflag.NewFlagSet("", pflag.ContinueOnError), ""
	common.SortFlags = false
	for _, name := range names {
		if cmd.Flag(name) == nil || common.Lookup(name) != nil {
			continue
		}
		common.AddFlag(cmd.Flag(name))
		text := helpSection("Common flags", app.FlagUsages("", common, width))
		if lineCount(text) > room {
			break
		}
		fitting = text
	}
	return fitting
}
