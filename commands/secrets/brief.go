package secrets

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/secrets"
)

// namesOnScreen returns how many objects a terminal of 24 lines can list beside the rest of the report.
func namesOnScreen(r *secrets.Report) int { return max(3, 8-len(r.Summary)) }

// printBrief shows a report on one screen. It ends with the names, the verdict and the first step.
func printBrief(w io.Writer, r *secrets.Report, verdict string, limit int) {
	printSummary(w, r)
	for _, p := range r.Places {
		if !p.Read {
			printCoverage(w, p)
		}
	}
	if len(r.NotLookedAt) > 0 {
		output.Lead(w, 2, output.Warning, "not scanned: ", flagvalue.JoinNames(r.NotLookedAt))
	}
	printOmissions(w, r)
	printDetected(w, r, limit)
	for _, state := range []secrets.State{secrets.Unknown, secrets.PlainAsConfigured, secrets.Plain} {
		printNames(w, r, state, limit)
	}
	printUnopened(w, r, limit)
	fmt.Fprintln(w)
	output.Text(w, 2, verdict)
	printFirstStep(w, r.Next)
	printDone(w, r, verdict)
}

// printDone takes the place of the steps if no step is left, unless --fail-on demands more than the steps do.
func printDone(w io.Writer, r *secrets.Report, verdict string) {
	if r.Done != "" && !strings.HasPrefix(verdict, "BAD") {
		output.Advice(w, "done: ", r.Done)
	}
}

// printNames names each object in a state once, with the places that have a version of it.
func printNames(w io.Writer, r *secrets.Report, state secrets.State, limit int) {
	var names []string
	places := map[string][]string{}
	for _, f := range r.Findings {
		if f.State != state {
			continue
		}
		name, place := printable(f.Resource)+" "+objectName(f.Namespace, f.Name), string(f.Place)
		if f.File != "" {
			place = printable(f.File)
		}
		if places[name] == nil {
			names = append(names, name)
		}
		if !slices.Contains(places[name], place) {
			places[name] = append(places[name], place)
		}
	}
	if len(names) == 0 {
		return
	}
	fmt.Fprintln(w)
	output.Text(w, 0, string(state)+":")
	for _, name := range names[:shownOf(len(names), limit)] {
		output.Text(w, 4, "  "+name+" ("+strings.Join(places[name], ", ")+")")
	}
	printRest(w, len(names), limit)
}

// printFirstStep shows what to do before the next scan.
func printFirstStep(w io.Writer, steps []secrets.Step) {
	if len(steps) == 0 {
		return
	}
	first := steps[0]
	if first.Goal != "" {
		output.Advice(w, "next: ", fmt.Sprintf("%s; rerun with -o wide to list the %s", first.Goal, output.Count(len(steps), "step")))
		return
	}
	text := output.Printable(first.Why)
	if len(steps) > 1 {
		text += fmt.Sprintf(" (-o wide lists all %d steps)", len(steps))
	}
	if first.Command != "" {
		text += ":\n" + hint.Indent + printable(first.Command)
	}
	output.Advice(w, "next: ", text)
}
