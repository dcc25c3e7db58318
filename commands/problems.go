package commands

import (
	"fmt"
	"io"
	"strings"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/output"
)

// writeProblems shows the problems with their next steps. Problems of several members with the
// same next step are one entry.
func writeProblems(w io.Writer, problems []health.Problem) {
	for _, f := range health.Findings(problems) {
		fmt.Fprintln(w)
		label := fmt.Sprintf("%-8s ", f.Severity)
		for _, e := range f.Lines {
			output.Text(w, 9, label+e.String())
			label = strings.Repeat(" ", len(label))
		}
		output.Advice(w, "  next: ", f.Next)
	}
}

// writeGaps lists the missing evidence. Members that lack the same have one line.
func writeGaps(w io.Writer, gaps []health.Gap) {
	if len(gaps) > 0 {
		output.Heading(w, "\nnot checked:")
	}
	for _, g := range health.JoinGaps(gaps) {
		required := ""
		if g.Required {
			required = " (needed for a verdict)"
		}
		output.Text(w, 4, fmt.Sprintf("  %s%s: %s", strings.TrimPrefix(g.Member+": "+string(g.Check), ": "), required, g.Reason))
	}
}
