package commands

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/nextstep"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
)

// setHelp makes help pages fit a screen: lines are broken between words, and flags that
// many commands share appear only in "options".
func setHelp(a *app.App, root *cobra.Command) {
	width := cmp.Or(a.Width, app.HelpWidth)
	wrapped := fmt.Sprintf(".FlagUsagesWrapped %d", width)
	usage := strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", wrapped)
	usage = strings.ReplaceAll(usage, ".NamePadding }} ", ".NamePadding }}  ")       // two spaces end a name
	root.SetUsageTemplate(strings.ReplaceAll(usage, "gt (len .Aliases) 0", "false")) // see app.KeepAbbreviations
	root.SetHelpCommand(nextstep.Declare(nextstep.Local, newHelpCmd(a)))
	root.SetHelpCommandGroupID(ownTask)
	root.SetHelpFunc(func(cmd *cobra.Command, line []string) {
		if unknownHelpTopic(cmd) != nil {
			return // Main reports it
		}
		moveExamples(cmd)
		if slices.Contains(line, "-h") && !slices.Contains(line, "--help") {
			_ = a.PrintHelp(shortHelp(cmd, width)) // cobra has no way to report the error
			return
		}
		cmd.InitDefaultHelpFlag()
		help := cmd.Flag("help")
		help.Usage = "show this page; -h shows a summary"
		bucket, restore := hideShared(cmd)
		defer restore()
		text := joinWideParagraphs(cmd.UsageString(), width)
		if before, _, found := strings.Cut(text, "\nFlags:\n"); found && !cmd.HasSubCommands() {
			flags := pageFlags(cmd)
			flags.AddFlag(help)
			text = before + "\nFlags:\n" + app.GroupedFlagUsages(cmd, flags, width)
		}
		if cmd.HasSubCommands() {
			text = strings.Replace(text, "\n  "+cmd.UseLine()+"\n", "\n", 1) // a group does nothing by itself
		}
		if cmd == root {
			text = strings.Replace(mainCommandsFirst(text), "\nFlags:\n", "\n"+topicList()+"\n"+guidesSection()+"\nFlags:\n", 1)
		}
		text = withDescription(cmd, text, width)
		_ = a.PrintHelp(text) // cobra has no way to report the error
		if bucket {
			fmt.Fprint(a.Out, "\nUse \"etcdkit options\" for the global flags and the bucket flags (--s3-...).\n")
			return
		}
		fmt.Fprintln(a.Out, "\nUse \"etcdkit options\" for the global flags.")
	})
}

// unknownHelpTopic returns an error if -h or --help follows an unknown command. cobra would show the page of its group.
func unknownHelpTopic(cmd *cobra.Command) error {
	if !cmd.HasSubCommands() || !cmd.Flags().Changed("help") {
		return nil
	}
	if found, _, _ := cmd.Find(cmd.Flags().Args()); found != cmd { // as in "etcdkit --help health"
		return nil
	}
	return onlySubcommands(cmd, cmd.Flags().Args())
}

// withDescription completes a help page in the order in which people need it: a summary, usage and
// examples, details, flags, exit codes.
func withDescription(cmd *cobra.Command, usage string, width int) string {
	long := joinWideParagraphs(strings.TrimSpace(cmd.Long), width)
	if !cmd.HasParent() {
		return long + "\n\n" + usage
	}
	details, codes, hasCodes := strings.Cut(long, "Exit codes: ")
	page, flags, hasFlags := strings.Cut(cmd.Short+"\n\n"+usage, "\nFlags:\n")
	details = strings.TrimSpace(details)
	if details != "" {
		page += "\n" + details + "\n"
	}
	if hasFlags {
		page += "\nFlags:\n" + flags
	}
	if hasCodes {
		page += helpSection("Exit codes", exitCodeList(codes))
	}
	return page
}

// exitCodeList turns the sentence "0 done; 1 failed." into one line for each code. Later sentences follow the list.
func exitCodeList(text string) string {
	codes, rest, _ := strings.Cut(strings.Join(strings.Fields(text), " "), ". ")
	code := regexp.MustCompile(`(?:^|[;,] )(\d|129, 130, 131, 143) `)
	list := strings.TrimPrefix(code.ReplaceAllString(strings.TrimSuffix(codes, "."), "\n  $1  "), "\n") + "\n"
	if rest != "" {
		list += "  " + rest + "\n"
	}
	return list
}

// pageFlags returns the flags of a command and of its group, except --help and those in "options".
func pageFlags(cmd *cobra.Command) *pflag.FlagSet {
	flags := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	flags.SortFlags = cmd.Flags().SortFlags
	add := func(f *pflag.Flag) {
		if f.Name != "help" && !settings.IsStoreFlag(f.Name) && cmd.Root().PersistentFlags().Lookup(f.Name) != f {
			flags.AddFlag(f)
		}
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	return flags
}

// mainCommandsFirst moves the commands that people come for to the top of their groups.
func mainCommandsFirst(page string) string {
	var first []string
	for _, t := range tasks() {
		first = append(first, t.commands...)
	}
	rank := func(line string) int {
		if i := slices.IndexFunc(first, func(name string) bool { return strings.HasPrefix(line, "  "+name+"  ") }); i >= 0 {
			return i
		}
		return len(first)
	}
	groups := strings.Split(page, "\n\n")
	for i, group := range groups {
		lines := strings.Split(group, "\n")
		slices.SortStableFunc(lines[1:], func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
		groups[i] = strings.Join(lines, "\n")
	}
	return strings.Join(groups, "\n\n")
}

// joinWideParagraphs joins the lines of each paragraph that is wider than the screen. Breaking its lines one
// by one would leave single words on lines of their own.
func joinWideParagraphs(page string, width int) string {
	paragraphs := strings.Split(page, "\n\n")
	for i, p := range paragraphs {
		lines := strings.Split(strings.TrimSuffix(p, "\n"), "\n")
		isWide := func(line string) bool { return utf8.RuneCountInString(line) > width }
		isListed := func(line string) bool { return strings.HasPrefix(line, " ") || strings.HasPrefix(line, "- ") }
		if slices.ContainsFunc(lines, isWide) && !slices.ContainsFunc(lines, isListed) {
			paragraphs[i] = strings.Join(lines, " ")
		}
	}
	return strings.Join(paragraphs, "\n\n")
}

func eachCommand(cmd *cobra.Command, do func(*cobra.Command)) {
	do(cmd)
	for _, sub := range cmd.Commands() {
		eachCommand(sub, do)
	}
}

// moveExamples moves the command lines in a long text, where etcdctl's commands have
// them, to the field where cobra and the generated pages expect examples.
func moveExamples(cmd *cobra.Command) {
	if cmd.Example != "" {
		return
	}
	var kept, examples []string
	for paragraph := range strings.SplitSeq(cmd.Long, "\n\n") {
		if strings.HasPrefix(paragraph, "  etcdkit ") {
			examples = append(examples, paragraph)
			continue
		}
		kept = append(kept, paragraph)
	}
	cmd.Long, cmd.Example = strings.Join(kept, "\n\n"), strings.Join(examples, "\n")
}

// hideShared hides the global flags and the bucket flags of a command until restore
// is called. It reports whether the command has bucket flags.
func hideShared(cmd *cobra.Command) (bucket bool, restore func()) {
	var hidden []*pflag.Flag
	hide := func(f *pflag.Flag) {
		if !f.Hidden {
			f.Hidden = true
			hidden = append(hidden, f)
		}
	}
	cmd.Root().PersistentFlags().VisitAll(hide)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if settings.IsStoreFlag(f.Name) {
			bucket = true
			hide(f)
		}
	})
	return bucket, func() {
		for _, f := range hidden {
			f.Hidden = false
		}
	}
}
