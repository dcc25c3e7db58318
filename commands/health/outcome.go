package health

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
)

// outcomeReport shows the plan and the steps of a maintenance command. For people, it prints each
// part as soon as it is known, and only once.
type outcomeReport struct {
	a      *app.App
	dryRun bool
	prints bool // while the command runs
	plans  int  // that were printed
	steps  int  // that were printed
	meter  *progress.Meter

	// conclude returns the last line of a real run, or "". It may be nil.
	conclude func(o *maintain.Outcome, err error) string
	// omitsPlan means that a terminal shows only those parts of the plan that the steps do not repeat.
	omitsPlan bool
	heldPlan  []maintain.Action // not shown yet, because of omitsPlan
}

func newOutcomeReport(a *app.App) *outcomeReport {
	return &outcomeReport{a: a, prints: a.Format == output.Simple && !a.Global.Quiet}
}

// endWith makes a real run end with a conclusion, and fit one screen on a terminal.
func (r *outcomeReport) endWith(dryRun bool, conclude func(*maintain.Outcome, error) string) {
	r.dryRun, r.conclude, r.omitsPlan = dryRun, conclude, r.prints && !dryRun && r.a.Brief()
}

// follow makes the tools report to r.
func (r *outcomeReport) follow(tools *maintain.Tools) {
	if !r.prints {
		return
	}
	r.a.NoteDiscovery()
	tools.Planned = func(plan []maintain.Action) {
		r.plans++
		if r.omitsPlan {
			r.heldPlan = plan
			return
		}
		title := "plan:"
		if r.plans > 1 {
			title = "plan after the compaction:"
		}
		r.print(func(w io.Writer) { writePlan(w, title, plan) })
	}
	tools.Starting = func(action, member string) {
		if action != "compact" { // a compaction can change the plan
			r.print(r.writeForecast)
		}
		r.a.MuteWaiting() // the note would break the progress line
		r.meter = progress.To(r.a.Err, r.a.Redraws(), r.a.Now, app.Running(action, member))
		r.meter.Show("")
	}
	tools.Done = func(step maintain.Step) {
		r.clear()
		r.steps++
		// The usage stands above the plan, and that of the test write in the conclusion.
		shownElsewhere := step.Action == usageAction || (step.Action == "prove" && r.omitsPlan)
		if !shownElsewhere || !step.OK {
			r.print(func(w io.Writer) { r.writeStep(w, step) })
		}
	}
}

// usageAction is the step that reads all keys before the plan.
const usageAction = "survey"

// print writes to standard output. The last result reports an error of the writer.
func (r *outcomeReport) print(write func(io.Writer)) {
	_ = r.a.Print(output.Result{Simple: write})
}

// clear removes the line about the running step.
func (r *outcomeReport) clear() {
	if r.meter != nil {
		r.meter.Done()
	}
}

// progress shows the progress of the running step.
func (r *outcomeReport) progress(text string) {
	if r.a.Live && r.meter != nil {
		r.meter.Show(text)
		return
	}
	r.a.Note("%s", text)
}

// result returns what was not printed yet, and the whole outcome for programs.
func (r *outcomeReport) result(o *maintain.Outcome, err error) output.Result {
	r.clear()
	for i := range o.Plan {
		o.Plan[i].Detail = r.a.NextStep(o.Plan[i].Detail)
	}
	for i := range o.Steps {
		o.Steps[i].Detail = r.a.NextStep(o.Steps[i].Detail)
	}
	for i := range o.Problems {
		o.Problems[i] = r.a.Advise(o.Problems[i])
	}
	return output.Result{
		JSON: o,
		Routine: err == nil && len(o.Problems) == 0 && (len(o.Steps) > 0 ||
			!slices.ContainsFunc(o.Plan, func(action maintain.Action) bool { return action.Action != "skip" || action.MayBeOutdated })),
		Simple: func(w io.Writer) {
			if r.plans == 0 && (len(o.Plan) > 0 || err == nil) {
				writePlan(w, "plan:", o.Plan)
			}
			if err == nil {
				r.writeForecast(w)
			}
			for _, step := range o.Steps[min(r.steps, len(o.Steps)):] {
				r.writeStep(w, step)
			}
			if len(o.Leftover) > 0 {
				output.Text(w, 4, "not started: "+strings.Join(o.Leftover, ", "))
			}
			writeProblems(w, o.Problems)
			if last := r.conclusion(o, err); last != "" {
				output.Text(w, 2, last)
			}
		},
		Optional: []string{"took"},
		Table:    func() ([]string, [][]string) { return outcomeTable(o) },
	}
}

// conclusion returns the last line of the report, or "".
func (r *outcomeReport) conclusion(o *maintain.Outcome, err error) string {
	switch {
	case r.dryRun && err == nil:
		return dryRunConclusion(o.Plan)
	case r.dryRun, r.conclude == nil:
		return ""
	}
	return r.conclude(o, err)
}

// writeForecast shows the parts of a held plan that no step reports: skipped members, pauses and risks.
func (r *outcomeReport) writeForecast(w io.Writer) {
	var members, unchecked []string
	longest, stopsCluster := 0.0, false
	for _, action := range r.heldPlan {
		switch action.Action {
		case "skip":
			output.Text(w, 7, "skip   "+action.Member+": "+action.Detail)
		case "defrag":
			members = append(members, action.Member)
			longest, stopsCluster = max(longest, action.PauseSeconds), stopsCluster || action.StopsCluster
			if action.Disk != "enough" {
				unchecked = append(unchecked, action.Member)
			}
		}
	}
	r.heldPlan = nil
	if len(members) == 0 {
		return
	}
	text := fmt.Sprintf("plan:  defrag %s; longest pause %s", output.Count(len(members), "member"), pauseWords(longest))
	if len(unchecked) > 0 {
		text += "; free disk space not checked"
		if len(unchecked) < len(members) {
			text += " on " + strings.Join(unchecked, ", ")
		}
	}
	if stopsCluster {
		text += "; the quorum needs each member, so all reads and deletes can stop meanwhile"
	}
	output.Text(w, 7, text)
}

// countDone returns how often an action has succeeded.
func countDone(o *maintain.Outcome, action string) (n int) {
	for _, step := range o.Steps {
		if step.Action == action && step.OK {
			n++
		}
	}
	return n
}

// freedWords sums up the defragmentations.
func freedWords(o *maintain.Outcome) string {
	return fmt.Sprintf("freed %s in total on %s", output.Bytes(o.FreedBytes), output.Count(countDone(o, "defrag"), "member"))
}

// dryRunConclusion sums up a plan that was not run.
func dryRunConclusion(plan []maintain.Action) string {
	steps, freed := 0, int64(0)
	for _, action := range plan {
		if action.Action != "skip" {
			steps, freed = steps+1, freed+action.ReclaimBytes
		}
	}
	switch {
	case steps == 0 && slices.ContainsFunc(plan, func(action maintain.Action) bool { return action.MayBeOutdated }):
		return "dry run: the unused space is unknown; omit --dry-run to update the sizes and decide by them"
	case steps == 0:
		return "dry run: nothing to do"
	case freed > 0:
		return "dry run: nothing was changed; omit --dry-run to free about " + output.Bytes(freed)
	}
	return "dry run: nothing was changed; omit --dry-run to run this plan"
}

// mergeDisarms joins neighbouring steps that disarm the same alarm.
func mergeDisarms(plan []maintain.Action) (merged []maintain.Action) {
	for _, action := range plan {
		if last := len(merged) - 1; last >= 0 && action.Action == "disarm" && merged[last].Action == "disarm" && merged[last].Detail == action.Detail {
			merged[last].Member, merged[last].MemberIDHex = merged[last].Member+", "+action.Member, ""
			continue
		}
		merged = append(merged, action)
	}
	return merged
}

func outcomeTable(o *maintain.Outcome) (header []string, rows [][]string) {
	for _, action := range o.Plan {
		rows = append(rows, []string{"planned", action.Action, action.Member, action.Detail, ""})
	}
	for _, s := range o.Steps {
		rows = append(rows, []string{map[bool]string{true: "ok", false: "failed"}[s.OK], s.Action, s.Member, s.Detail, output.Seconds(s.TookSeconds)})
	}
	return []string{"state", "action", "member", "detail", "took"}, rows
}

func writePlan(w io.Writer, title string, plan []maintain.Action) {
	output.Heading(w, title)
	if output.IsScreen(w) {
		plan = mergeDisarms(plan)
	}
	for i, action := range plan {
		words := fmt.Sprintf("  %d. %s", i+1, actionWords(action))
		what, _, _ := strings.Cut(words, ": ")
		if action.Action == "move-leader" && output.IsBrief(w) { // the reason is always the same
			words = what
		}
		output.Lead(w, 5, output.Strong, what, words[len(what):])
	}
	if len(plan) == 0 {
		fmt.Fprintln(w, "  nothing to do")
	}
}

// writeStep writes one line for a finished step. The error at the end says why a step failed.
func (r *outcomeReport) writeStep(w io.Writer, s maintain.Step) {
	what := strings.TrimSpace(stepWords(s.Action) + " " + s.Member)
	if !s.OK {
		output.Text(w, 7, fmt.Sprintf("FAILED %s (%s)", what, output.Seconds(s.TookSeconds)))
		return
	}
	if s.Action == "compact" && len(r.heldPlan) > 0 && strings.HasPrefix(r.heldPlan[0].Detail, s.Detail) {
		s.Detail = r.heldPlan[0].Detail // which adds how many revisions are kept
	}
	first, rest, more := strings.Cut(r.a.NextStep(s.Detail), "\n")
	output.Text(w, 7, fmt.Sprintf("ok     %s: %s (%s)", what, first, output.Seconds(s.TookSeconds)))
	if more {
		output.Advice(w, "       ", rest)
	}
}

// stepWords describes an action to people.
func stepWords(action string) string {
	switch action {
	case "move-leader":
		return "move the leader away from"
	case usageAction:
		return "read all keys"
	case "prove":
		return "test a write"
	}
	return action
}

// withID adds the ID to a member's name, because names may be ambiguous.
func withID(member, id string) string {
	if id == "" || strings.Contains(member, id) {
		return member
	}
	return strings.TrimSpace(member + " (" + id + ")")
}

func actionWords(a maintain.Action) string {
	words := strings.TrimSpace(stepWords(a.Action)+" "+withID(a.Member, a.MemberIDHex)) + ": " + a.Detail
	if a.Action != "defrag" {
		return words
	}
	if a.ReclaimBytes > 0 { // unknown to alarm recover before the compaction
		words += fmt.Sprintf("; frees about %s", output.Bytes(a.ReclaimBytes))
	}
	return fmt.Sprintf("%s; pauses %s; needs %s on disk (%s)", words, pauseWords(a.PauseSeconds), output.Bytes(a.NeedBytes), a.Disk)
}

// pauseWords rounds the estimated pause of a member, which is too rough for fractions.
func pauseWords(seconds float64) string {
	if seconds < 1 {
		return "< 1 s"
	}
	return "about " + output.Seconds(math.Round(seconds))
}
