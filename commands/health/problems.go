package health

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/output"
)

// writeProblems shows the problems with their next steps. Problems with the same next step are one entry.
func writeProblems(w io.Writer, problems []problem.Problem) {
	for _, group := range groupByNextStep(problems) {
		fmt.Fprintln(w)
		for _, f := range group {
			label := severityLabel(f.Severity)
			for _, e := range f.Lines {
				output.Text(w, 9, label+e.String())
				label = strings.Repeat(" ", len(label))
			}
		}
		output.Advice(w, "  next: ", group[0].Next)
	}
}

// severityLabel returns the first column of a problem.
func severityLabel(s problem.Severity) string { return fmt.Sprintf("%-8s ", s) }

// groupByNextStep returns the findings of each next step, in the order of the worst finding of each.
func groupByNextStep(problems []problem.Problem) (groups [][]*problem.Finding) {
	for _, f := range problem.Findings(problems) {
		i := slices.IndexFunc(groups, func(group []*problem.Finding) bool { return group[0].Next == f.Next })
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], f)
	}
	return groups
}

// writeGaps lists the missing evidence. Members that lack the same have one line.
func writeGaps(w io.Writer, gaps []problem.Gap) {
	if len(gaps) > 0 {
		output.Heading(w, "\nnot checked:")
	}
	for _, g := range problem.JoinGaps(gaps) {
		required := ""
		if g.Required {
			required = " (needed for a verdict)"
		}
		output.Text(w, 4, fmt.Sprintf("  %s%s: %s", strings.TrimPrefix(g.Member+": "+string(g.Group), ": "), required, g.Reason))
	}
}
