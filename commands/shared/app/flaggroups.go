package app

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/internal/output"
)

// HelpWidth is the width of help pages in a pipe.
const HelpWidth = 80

// flagGroup is a part of the flags of a command with many of them.
type flagGroup struct {
	title string
	names string // of the flags, the most important one first
}

// Annotations about the help of a command.
const (
	commonFlagsMark = "etcdkit_common_flags"
	flagGroupsMark  = "etcdkit_flag_groups" // a line for each group: its title, a tab, and its names
)

// CommonFlags declares the flags that -h shows before those of the examples, the most important one first.
func (m Marks) CommonFlags(names string) Marks {
	m[commonFlagsMark] = names
	return m
}

// CommonFlags returns the flags that cmd has declared with Marks.CommonFlags.
func CommonFlags(cmd *cobra.Command) []string {
	return strings.Fields(cmd.Annotations[commonFlagsMark])
}

// FlagGroup declares the next group of flags in the help, the most important flag first. Flags
// that no group names form the last one.
func (m Marks) FlagGroup(title, names string) Marks {
	m[flagGroupsMark] += title + "\t" + names + "\n"
	return m
}

func flagGroups(cmd *cobra.Command) (groups []flagGroup) {
	for line := range strings.Lines(cmd.Annotations[flagGroupsMark]) {
		title, names, _ := strings.Cut(line, "\t")
		groups = append(groups, flagGroup{title, names})
	}
	return groups
}

// FlagUsages describes the flags that are not hidden, in one list. It ignores its first argument.
func FlagUsages(_ string, flags *pflag.FlagSet, width int) string { return flagList(flags, width) }

// GroupedFlagUsages describes the flags that are not hidden, in the groups that cmd has declared.
func GroupedFlagUsages(cmd *cobra.Command, flags *pflag.FlagSet, width int) string {
	groups := flagGroups(cmd)
	if groups == nil {
		return flagList(flags, width)
	}
	ordered := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	ordered.SortFlags = false
	titles := map[string]string{} // by the first flag of a group
	add := func(title string, f *pflag.Flag) string {
		if f == nil || f.Hidden || ordered.Lookup(f.Name) != nil {
			return title
		}
		ordered.AddFlag(f)
		titles[f.Name] = title
		return ""
	}
	for _, g := range groups {
		title := g.title
		for name := range strings.FieldsSeq(g.names) {
			title = add(title, flags.Lookup(name))
		}
	}
	title := "Other"
	if !ordered.HasFlags() { // "options" has groups only for the global flags
		title = ""
	}
	flags.VisitAll(func(f *pflag.Flag) { title = add(title, f) })

	var text strings.Builder
	name := regexp.MustCompile(`^(?:      |  -\w, )--([\w-]+)`) // a flag, and not a line of its description
	for line := range strings.Lines(flagList(ordered, width)) { // one call, so that all groups have the same columns
		if found := name.FindStringSubmatch(line); found != nil && titles[found[1]] != "" {
			text.WriteString("  " + titles[found[1]] + "\n")
		}
		text.WriteString(line)
	}
	return text.String()
}

// flagList describes flags as pflag does, but leaves more room for the descriptions.
func flagList(flags *pflag.FlagSet, width int) string {
	var terms []output.Term
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		one := pflag.NewFlagSet(f.Name, pflag.ContinueOnError)
		one.AddFlag(f)
		line := one.FlagUsages()
		_, text, _ := strings.Cut(strings.TrimLeft(line, " "), "  ")
		terms = append(terms, output.Term{Name: strings.TrimSuffix(line, "  "+text), Text: text})
	})
	return output.Terms(terms, width)
}
