package app

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// formatsMark is the annotation that lists a command's formats.
const formatsMark = "etcdkit_formats"

// Formats declares the output formats of cmd. The default is output.Standard.
func Formats(cmd *cobra.Command, all ...output.Format) *cobra.Command {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	for _, f := range all {
		cmd.Annotations[formatsMark] += string(f) + "\n"
	}
	return cmd
}

// FormatNames returns the values of --write-out that cmd supports.
func FormatNames(cmd *cobra.Command) []string {
	if printsNoResult(cmd) {
		return []string{string(output.Simple), string(output.JSON)}
	}
	var names []string
	for _, f := range formats(cmd) {
		names = append(names, string(f))
	}
	return names
}

// formats returns the formats that cmd declares, and those that a selection derives from them.
func formats(cmd *cobra.Command) []output.Format {
	all := declaredFormats(cmd)
	if nameColumn(cmd) != "" {
		all = append(all, output.Name)
	}
	if slices.Contains(all, output.JSON) && !declaresJSONPath(cmd) && !printsOnlyText(cmd) {
		all = append(all, output.JSONPath, output.GoTemplate)
	}
	return all
}

// declaresJSONPath reports whether cmd applies templates itself.
func declaresJSONPath(cmd *cobra.Command) bool {
	return slices.Contains(declaredFormats(cmd), output.JSONPath)
}

func declaredFormats(cmd *cobra.Command) []output.Format {
	marks := cmd.Annotations[formatsMark]
	if marks == "" {
		return output.Standard()
	}
	var all []output.Format
	for name := range strings.FieldsSeq(marks) {
		all = append(all, output.Format(name))
	}
	return all
}

// formatOf returns the format that the settings select for cmd. A variable or the configuration file sets one for all
// commands, so a command that lacks it ignores it.
func (a *App) formatOf(cmd *cobra.Command) (output.Format, error) {
	name := a.Global.WriteOut
	format, err := output.Parse(name, formats(cmd))
	if err == nil {
		return format, nil
	}
	known := append(output.Standard(), output.Fields, output.Protobuf, output.Name, output.JSONPath, output.GoTemplate)
	if _, unknown := output.Parse(name, known); unknown == nil && !a.Global.Typed("write-out") {
		return output.Simple, nil
	}
	if variable := a.Global.Variable("write-out"); variable != "" {
		return "", hint.With(err, "the variable %s sets this format: unset it, or add -o simple", variable)
	}
	return "", adviseFormat(err, cmd, name)
}

// RefuseFormat returns a usage error if the user typed a format for a command that prints no result. json is
// accepted, because it applies to errors. A format from a variable or the configuration file is meant for other commands.
func (a *App) RefuseFormat(command string) error {
	format := output.Format(a.Global.WriteOut)
	if (!a.Global.Typed("write-out") && !a.Global.Typed("output")) || format == output.Simple || format == output.JSON {
		return nil
	}
	return cli.Usage(hint.With(fmt.Errorf("invalid output format %q: %s prints no result", format, command), "omit the format, or use -o json for errors as JSON"))
}

// WatchHint says what to use in place of kubectl's --watch.
const WatchHint = "to watch objects:\n  etcdkit kube get RESOURCE --watch\n" +
	"to watch who writes most:\n  etcdkit kube writers --watch"

// NoWatch returns the error for -w used as kubectl's --watch.
func NoWatch() error {
	return hint.With(errors.New("-w does not watch here: it sets the output format, like -o"), WatchHint)
}

// meansWatch reports whether -w is followed by another flag, as in "kube describe pods -w -A".
func meansWatch(cmd *cobra.Command) bool {
	flag := cmd.Flags().Lookup("write-out")
	if !IsLikeKubectl(cmd) || flag == nil || !flag.Changed || cmd.Flags().Changed("output") {
		return false
	}
	return strings.HasPrefix(flag.Value.String(), "-")
}

// adviseFormat adds a hint to the error about a format that cmd does not support.
func adviseFormat(err error, cmd *cobra.Command, format string) error {
	name, _, _ := strings.Cut(format, "=")
	isTemplate := strings.Contains(name, "template") || strings.HasPrefix(name, "jsonpath") || strings.HasPrefix(name, "custom-columns")
	supported := FormatNames(cmd)
	switch {
	case isTemplate && declaresJSONPath(cmd):
		return hint.With(err, "to select fields, use -o jsonpath='{.items[*].metadata.name}', -o go-template=TEMPLATE or -o custom-columns=NAME:.metadata.name")
	case isTemplate && slices.Contains(supported, string(output.JSONPath)):
		return hint.With(err, JSONPathHint)
	case meansWatch(cmd):
		return NoWatch()
	}
	if nearest := hint.Nearest(format, supported); nearest != "" {
		return hint.With(err, "did you mean %s?", nearest)
	}
	return err
}
