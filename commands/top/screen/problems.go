package screen

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects/browse"
)

// problems lists the problems, then one row for those that have ended, and then the missing evidence. An info takes
// one row. The worst problem also shows its first step, unless it is an info.
func (d Data) problems(filter string, width int) (all []item) {
	f := browse.NewFilter(filter)
	var now, ended []problem.Problem
	for _, p := range d.Tick.Problems {
		switch {
		case !f.Selects(append(briefWords(p), string(p.Severity), cmp.Or(p.Member, "cluster"))...):
		case p.Ended:
			ended = append(ended, p)
		default:
			now = append(now, p)
		}
	}
	groups, names := groupProblems(now), 0
	earlier := groupProblems(ended)
	for _, g := range slices.Concat(groups, earlier[:min(1, len(earlier))]) {
		names = max(names, d.subject(g).width()+gap)
	}
	for i, g := range groups {
		lead := append(line{severityPiece(g[0].Severity)}, d.subject(g).pad(names, false)...)
		lines := []line{slices.Concat(lead, text(d.shortened(g.text()))).cut(width)}
		if g[0].Severity != problem.Info {
			lines = linesBeside(lead, d.shortened(g.text()), width)
		}
		var brief []line
		if next := g[0].Next; i == 0 && g[0].Severity != problem.Info {
			// A command with dots fails if it is pasted, so it cannot reach another cluster.
			brief = slices.Concat(lines, g.firstStep(connectionFlags().ReplaceAllString(next, "etcdkit ... "), width))
			lines = append(lines, g.firstStep(next, width)...)
		}
		all = append(all, item{
			key: problemKey + kindOf(g[0]), lines: lines, brief: brief, detail: problemDetail(g), member: g[0].Member, next: g[0].Next,
			urgent: g[0].Severity != problem.Info,
		})
	}
	if len(ended) > 0 {
		if len(now) == 0 && filter == "" && d.Tick.Verdict == verdict.Healthy {
			all = append(all, item{lines: []line{{{"No problems now.", good}}}})
		}
		first := earlier[0]
		row := line{severityPiece(problem.Info), styled(d.subject(first).pad(names, false).plain()+d.shortened(first.text())+" (earlier)", faint)}
		all = append(all, item{key: "ended problems", lines: []line{withMore(row, len(ended)-len(first), width)}, detail: problemDetail(ended)})
	}
	if len(d.Tick.Problems) == 0 && d.Tick.Verdict != verdict.Unknown {
		row := line{{"No problems found.", good}}
		if high := d.highP99(); high != "" {
			row = append(row, styled(" Too few writes to judge the high "+high+".", faint))
		}
		all = append(all, item{lines: []line{row}})
	}
	if len(d.Tick.Problems) > 0 && len(all) == 0 {
		all = sentence(fmt.Sprintf("No problem matches %q.", filter), plain, width).items
	}
	return append(all, d.gaps(f, width)...)
}

// highP99 names the first p99 of the members that is above its limit, or returns "".
func (d Data) highP99() string {
	above := func(series []float64, limit float64) bool {
		at := lastValueIndex(series)
		return at >= 0 && series[at] > limit
	}
	for _, i := range d.byName() {
		switch load, name := d.Tick.Load[i], d.shortened(d.Tick.Members[i].Label()); {
		case above(load.Fsync, fsyncLimit):
			return "fsync p99 of " + name
		case above(load.Commit, commitLimit):
			return "commit p99 of " + name
		}
	}
	return ""
}

// gaps lists what could not be checked. Below problems, it takes one row.
func (d Data) gaps(f browse.Filter, width int) []item {
	var texts []string
	for _, g := range problem.JoinGaps(d.Tick.Gaps) {
		if words := strings.TrimPrefix(g.Member+": "+string(g.Group), ": ") + ": " + g.Reason; f.Selects(words) {
			texts = append(texts, "not checked: "+words)
		}
	}
	whole := func(width int) (all []line) {
		for _, words := range texts {
			all = append(all, wrap(words, faint, 2, width)...)
		}
		return all
	}
	if len(d.Tick.Problems) == 0 || len(texts) == 0 {
		return []item{{lines: whole(width)}}
	}
	return []item{{key: "gaps", lines: []line{withMore(text(texts[0]).dimmed(), len(texts)-1, width)}, detail: whole}}
}

// withMore returns a row that ends with the number of entries that it omits.
func withMore(row line, more, width int) line {
	if more == 0 {
		return row.cut(width)
	}
	note := line{{fmt.Sprintf(" (and %d more)", more), faint}}
	return slices.Concat(row.cut(width-note.width()), note)
}

// problemGroup is the same problem on one or more members, sorted by their names.
type problemGroup []problem.Problem

// groupProblems joins the problems of the same kind, and keeps the order of the kinds.
func groupProblems(problems []problem.Problem) (all []problemGroup) {
	places := map[string]int{}
	for _, p := range problems {
		kind := kindOf(p)
		if _, ok := places[kind]; !ok {
			places[kind], all = len(all), append(all, nil)
		}
		all[places[kind]] = append(all[places[kind]], p)
	}
	for _, g := range all {
		slices.SortStableFunc(g, func(a, b problem.Problem) int { return strings.Compare(a.Member, b.Member) })
	}
	return all
}

//nolint:gochecknoglobals // constant patterns
var (
	// asides matches the parts of the evidence that a row omits: remarks, limits, the length of the sample, and the address of a silent member.
	asides = lazyPattern(`^` + live.Recently + `| \([^)]*\)|, above the limit.*|,? within [\d.]+ m?s$|(answer) at \S*[^:\s]`)
	// leadingURL matches the address of a member at the beginning of the evidence.
	leadingURL = lazyPattern(`^https?://\S+`)
	// connectionFlags matches the name of the program and the flags before the name of its command.
	connectionFlags = lazyPattern(`\betcdkit (?:'--[^']*' |--[^\s']+(?:'[^']*')? )+`)
	// measurement matches a word that is a measured number.
	measurement = lazyPattern(`^\d{1,9}(\.\d+)?%?$`)
)

// briefWords returns the words of a problem for its row.
func briefWords(p problem.Problem) []string {
	return strings.Fields(asides().ReplaceAllString(leadingURL().ReplaceAllString(p.Evidence, "the endpoint"), "$1"))
}

// kindOf returns a text that is equal for problems whose rows differ only in the member and in measured numbers.
func kindOf(p problem.Problem) string {
	words := briefWords(p)
	for i, word := range words {
		words[i] = measurement().ReplaceAllString(word, "#")
	}
	return fmt.Sprint(p.Severity, p.Group, p.Member == "", words)
}

// subject names the members, or counts them if their names are too long for a row.
func (d Data) subject(g problemGroup) line {
	const longest = 20
	var names []string
	for _, p := range g {
		names = append(names, cmp.Or(d.shortened(p.Member), "cluster"))
	}
	names = slices.Compact(names)
	if all := text(strings.Join(names, ", ")); len(names) == 1 || all.width() <= longest {
		return text(output.Abridge(all.plain(), longestName))
	}
	return text(output.Count(len(names), "member"))
}

// text describes the problem briefly. A number that differs between the members becomes a range.
func (g problemGroup) text() string {
	byValue := func(a, b string) int {
		x, _ := strconv.ParseFloat(strings.TrimSuffix(a, "%"), 64)
		y, _ := strconv.ParseFloat(strings.TrimSuffix(b, "%"), 64)
		return cmp.Compare(x, y)
	}
	values := make([][]string, len(briefWords(g[0])))
	for _, p := range g {
		for i, word := range briefWords(p) {
			values[i] = append(values[i], word)
		}
	}
	words := make([]string, len(values))
	for i, v := range values {
		words[i] = strings.Join(slices.Compact([]string{slices.MinFunc(v, byValue), slices.MaxFunc(v, byValue)}), "-")
	}
	return strings.Join(words, " ")
}

// firstStep returns the first line of a next step with its commands, and says if the details of the problems have more.
func (g problemGroup) firstStep(next string, width int) []line {
	steps, n := strings.Split(next, "\n"), 1
	for n < len(steps) && (strings.HasPrefix(steps[n], " ") || strings.HasSuffix(steps[n-1], ":")) {
		n++
	}
	all := nextLines(strings.Join(steps[:n], "\n"), width)
	if n == len(steps) && !slices.ContainsFunc(g, func(p problem.Problem) bool { return p.Next != next }) {
		return all
	}
	const note = "(Enter shows more)"
	if last := len(all) - 1; last >= 0 && all[last][len(all[last])-1].look == plain && all[last].width()+len(note) < width { // not beside a command
		all[last] = append(all[last], piece{" " + note, faint})
		return all
	}
	return append(all, line{{strings.Repeat(" ", indent) + note, faint}})
}

// indent is the width of the column with the severities.
const indent = 10

func severityPiece(s problem.Severity) piece {
	return piece{fmt.Sprintf("%-*s", indent, s), lookOfSeverity(s)}
}

// linesBeside returns wrapped text that begins beside lead.
func linesBeside(lead line, words string, width int) (all []line) {
	margin := lead.width()
	for _, l := range wrap(words, plain, 0, width-margin) {
		all, lead = append(all, slices.Concat(lead, l)), line{}.pad(margin, false)
	}
	return all
}

// problemDetail returns the whole text of problems, with their next steps.
func problemDetail(problems []problem.Problem) detail {
	return func(width int) (all []line) {
		for i, f := range problem.Findings(problems) {
			if i > 0 {
				all = append(all, nil)
			}
			all = append(all, findingLines(f, width)...)
		}
		return all
	}
}

// findingLines returns what was found and the next step.
func findingLines(f *problem.Finding, width int) (all []line) {
	first := severityPiece(f.Severity)
	for _, e := range f.Lines {
		all, first = append(all, linesBeside(line{first}, e.String(), width)...), piece{text: strings.Repeat(" ", indent)}
	}
	return append(all, nextLines(f.Next, width)...)
}

// nextLines returns a next step. A command has lines of its own, so that it can be copied.
func nextLines(next string, width int) (all []line) {
	margin := line{{text: strings.Repeat(" ", indent)}}
	lead := "next: "
	for _, step := range stepLines(next) {
		switch {
		case step.isCommand && len(lead+step.text) <= width-indent:
			all = append(all, append(margin, styled(lead+step.text, advised)))
		case step.isCommand:
			if lead != "" {
				all = append(all, append(margin, styled(lead, plain)))
			}
			all = append(all, commandLines(step.text, indent, width)...)
		default:
			for _, l := range wrap(lead+step.text, plain, 0, width-indent) {
				all = append(all, append(margin, l...))
			}
		}
		lead = ""
	}
	return all
}

// commandLines breaks a command between words, with backslashes, so that a shell still reads it as one.
// A word that is too long for the margin gets the whole width, and beyond that it is split.
func commandLines(command string, margin, width int) (all []line) {
	for _, margin := range []int{margin, 0} {
		var broken strings.Builder
		output.Command(output.Screen(&broken, width), strings.Repeat(" ", margin)+output.Printable(command))
		all = nil
		for _, l := range output.SplitWords(strings.TrimSuffix(broken.String(), "\n"), width) {
			all = append(all, line{{l, advised}})
		}
		if len(all) == strings.Count(broken.String(), "\n") {
			break
		}
	}
	return all
}

// stepLine is a line of a next step.
type stepLine struct {
	text      string
	isCommand bool
}

// stepLines returns the lines of a next step. Only an indented line is a command: a sentence can contain a name
// that looks like one.
func stepLines(next string) (all []stepLine) {
	for l := range strings.SplitSeq(next, "\n") {
		if l != "" {
			all = append(all, stepLine{strings.TrimSpace(l), hint.IsCommand(l)})
		}
	}
	return all
}
