package commands

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/internal/output"
)

// tasksOf returns the tasks by which the help of a large group lists its commands, or nil.
func tasksOf(group *cobra.Command) []task {
	if group.Name() != "snapshot" {
		return nil
	}
	return []task{
		{"Take backups:", []string{"init", "save", "archive", "keygen", "check-store"}},
		{"List and check backups:", []string{"list", "show", "verify", "age", "status"}},
		{"Get data back:", []string{"restore", "rescue"}},
		{"Copy and delete backups:", []string{"copy", "prune", "delete"}},
	}
}

// mainTasks returns the commands that "etcdkit -h" has room to describe.
func mainTasks() []task {
	return []task{
		{"Back up and restore:", []string{"snapshot", "job"}},
		{"Check and inspect:", []string{"health", "top", "disk", "secrets", "kube"}},
		{"Repair and maintain:", []string{"node", "member replace", "alarm recover", "defrag-all"}},
	}
}

// groupSubcommands makes --help list the commands of a group by task.
func groupSubcommands(group *cobra.Command) {
	for _, t := range tasksOf(group) {
		group.AddGroup(&cobra.Group{ID: t.title, Title: t.title})
		for _, name := range t.commands {
			findCommand(group, name).GroupID = t.title
		}
	}
}

// commandsByTask lists commands of a group for -h, with the same columns in all tasks.
func commandsByTask(group *cobra.Command, all []task, width int) string {
	var terms []output.Term
	for _, t := range all {
		for _, name := range t.commands {
			terms = append(terms, output.Term{Name: "  " + name, Text: findCommand(group, strings.Fields(name)...).Short})
		}
	}
	list := "\n" + output.Terms(terms, width)
	for _, t := range all {
		firstLine := "\n  " + t.commands[0] + " "
		list = strings.Replace(list, firstLine, "\n"+t.title+firstLine, 1)
	}
	return strings.TrimPrefix(list, "\n")
}
