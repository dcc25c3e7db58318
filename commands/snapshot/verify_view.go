package snapshot

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// verdictOf returns the verdict on one backup.
func verdictOf(v *repository.Verification) (string, output.Tone) {
	if v.OK && whyNotBooted(v) != "" {
		return "PARTLY VERIFIED", output.Warning
	}
	if v.OK && hasWarnings(v) {
		return intactWithWarnings, output.Warning
	}
	return strings.ToUpper(string(v.Result)), output.ToneOf(string(v.Result))
}

// levelName returns a level for people, to whom "restored" would sound like a real restore.
func levelName(level repository.Level) string {
	if level == repository.LevelRestored {
		return "drill"
	}
	return string(level)
}

// intactWithWarnings is the verdict on an undamaged backup that may not bring back all data of its cluster.
const intactWithWarnings = "INTACT WITH WARNINGS"

// hasWarnings reports whether a backup may be outdated, or has Secrets that its configuration cannot decrypt.
func hasWarnings(v *repository.Verification) bool {
	if v.Secrets == nil {
		return v.Doubt != ""
	}
	_, lacksKeys := describeSecrets(v.Secrets)
	return v.Doubt != "" || lacksKeys
}

// whyNotBooted returns why a drill has skipped the start of etcd, or "".
func whyNotBooted(v *repository.Verification) string {
	for _, c := range v.Checks {
		if c.Name == "boot" && c.Result == repository.ResultSkipped {
			return c.Detail
		}
	}
	return ""
}

// verifiedTotal counts the backups with each verdict.
func verifiedTotal(results []*repository.Verification) string {
	counts := map[string]int{}
	for _, v := range results {
		verdict, _ := verdictOf(v)
		counts[verdict]++
	}
	var parts []string
	for _, verdict := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[verdict], verdict))
	}
	return "Checked " + output.Count(len(results), "backup") + ": " + strings.Join(parts, ", ")
}

// writeVerifiedHeading writes the verdict on one backup. An intact backup has failed if its cluster has lost data.
func writeVerifiedHeading(w io.Writer, v *repository.Verification, failed bool) {
	verdict, tone := verdictOf(v)
	if failed && tone == output.Good {
		verdict, tone = intactWithWarnings, output.Warning
	}
	level := "level: " + string(v.Level)
	if v.Level == "" || v.Level == repository.LevelRestored {
		level = cmp.Or(levelName(v.Level), "no level verified")
	}
	name := v.Name
	if output.IsScreen(w) {
		name = repository.Label(name)
	}
	fmt.Fprintf(w, "%s: ", name)
	output.Paint(w, tone, verdict)
	fmt.Fprintf(w, " (%s)\n", level)
}

func verifyResult(results []*repository.Verification, ok bool) output.Result {
	return output.Result{
		JSON: struct {
			Results []*repository.Verification `json:"results"`
			OK      bool                       `json:"ok"` // true exactly if the exit code is 0
		}{results, ok},
		Routine: ok,
		Simple: func(w io.Writer) {
			for _, v := range results {
				writeVerifiedHeading(w, v, !ok && len(results) == 1)
				for _, c := range v.Checks {
					output.Text(w, 20, fmt.Sprintf("  %-8s %-8s %s%s", c.Result, c.Name, c.Detail, output.Took(c.TookSeconds)))
				}
			}
			if len(results) > 1 {
				output.Text(w, 2, verifiedTotal(results))
			}
		},
		WideOnly: []string{"backup", "took"},
		Shared:   map[string]string{"id": "backup"},
		Table: func() ([]string, [][]string) {
			var rows [][]string
			for _, v := range results {
				for _, c := range v.Checks {
					rows = append(rows, []string{v.Name, c.Name, string(c.Result), c.Detail, output.Seconds(c.TookSeconds)})
				}
			}
			return withShortIDs([]string{"backup", "check", "result", "detail", "took"}, rows)
		},
	}
}
