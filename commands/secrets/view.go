package secrets

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/secrets"
)

// verdictLine answers the question of a scan in one sentence. It agrees with the exit code.
func verdictLine(r *secrets.Report, failOn secrets.FailOn, apiErr error) string {
	err, hits := r.Verdict(failOn), failOn.Hits(r)
	unreadable := "the configured keys do not decrypt " + output.Count(r.NotOpened, "stored value")
	unencrypted := "found " + failOn.HitsInWords(r) + " without the required encryption"
	switch {
	case apiErr != nil:
		return "BAD: the API server of this node has no --encryption-provider-config, so it cannot read the encrypted objects"
	case failOn.OnlyWaitsForWAL(r):
		return "PENDING: " + waitsForWAL(r, failOn)
	case r.NotOpened > 0 && hits > 0:
		return "BAD: " + unreadable + "; also " + unencrypted
	case r.NotOpened > 0:
		return "BAD: " + unreadable
	case hits > 0:
		return "BAD: " + unencrypted
	case len(failOn.Weaknesses(r)) > 0:
		return "BAD: " + printable(failOn.Weaknesses(r)[0].Text)
	case err != nil:
		return "UNKNOWN: " + err.Error()
	case len(r.Warnings) > 0:
		return "WARNING: " + strings.Join(r.Warnings, "; ")
	}
	if tolerated := secrets.DefaultFailOn().HitsInWords(r); tolerated != "" {
		return "OK: --fail-on accepts " + tolerated + " in clear text or in an unknown format"
	}
	var places []string
	for _, p := range r.Places {
		places = append(places, string(p.Place))
	}
	return "OK: found no object without the required encryption (scanned: " + strings.Join(places, ", ") + ")" + uncheckedKeys(r)
}

func waitsForWAL(r *secrets.Report, failOn secrets.FailOn) string {
	return "only the WAL still has " + output.Count(failOn.Hits(r), "copy") + " without the required encryption, until etcd replaces its files"
}

// uncheckedKeys ends a good verdict with what it does not show about the keys that are in use.
func uncheckedKeys(r *secrets.Report) string {
	isUsed := func(k secrets.KeyUse) bool { return len(k.Counts) > 0 }
	isConfigured := func(k secrets.KeyUse) bool { return k.Configured }
	isOfPlugin := func(k secrets.KeyUse) bool { return isUsed(k) && strings.HasPrefix(k.Provider, kube.KMS) }
	switch hasConfig := slices.ContainsFunc(r.Keys, isConfigured); {
	case r.Opened > 0, !slices.ContainsFunc(r.Keys, isUsed):
		return ""
	case hasConfig && slices.ContainsFunc(r.Keys, isOfPlugin):
		return "; the keys of KMS were compared only by name: to test them, add --decrypt-check"
	case hasConfig:
		return ""
	}
	return "; the keys were not checked: to test them, add --encryption-config FILE --decrypt-check"
}

// printSecrets shows a report in words.
func printSecrets(w io.Writer, r *secrets.Report, verdict string, limit int) {
	if output.IsBrief(w) {
		printBrief(w, r, verdict, limit)
		return
	}
	output.Text(w, 2, verdict)
	printSummary(w, r)
	for _, state := range secrets.States() {
		printFindings(w, r, state, limit)
	}
	printDetected(w, r, limit)
	printUnopened(w, r, limit)
	printKeys(w, r)
	printPlaces(w, r)
	printSteps(w, r.Next)
	printDone(w, r, verdict)
}

// printSteps gives the steps no numbers: each scan lists only those that are left, so a number would soon mean another step.
func printSteps(w io.Writer, steps []secrets.Step) {
	if len(steps) > 0 {
		output.Heading(w, fmt.Sprintf("\nnext steps (%d left):", len(steps)))
	}
	for _, step := range steps {
		output.Text(w, 4, "  - "+printable(step.Why))
		if step.Command != "" {
			output.Command(w, "       "+printable(step.Command))
		}
		if step.Paste != "" {
			fmt.Fprintf(w, "\n%s\n\n", step.Paste)
		}
	}
}

// printSummary shows the source and the counts.
func printSummary(w io.Writer, r *secrets.Report) {
	output.Text(w, 2, fmt.Sprintf("%s, revision %d, Kubernetes under %s", printable(r.Source), r.Revision, printable(strings.Join(r.Prefixes, ", "))))
	fmt.Fprintln(w)
	if len(r.Summary) == 0 {
		fmt.Fprintln(w, "no matching objects found")
	} else {
		header, rows := secretsTable(r)
		output.Columns(w, header, rows, optionalInSecrets()...)
	}
}

// secretsTable is the summary as a table.
func secretsTable(r *secrets.Report) (header []string, rows [][]string) {
	for _, c := range r.Summary {
		rows = append(rows, []string{
			printable(c.Resource), string(c.Place), string(c.State), printable(c.Provider), printable(c.Key), strconv.Itoa(c.Count),
		})
	}
	return []string{"RESOURCE", "PLACE", "STATE", "PROVIDER", "KEY", "COUNT"}, rows
}

// optionalInSecrets returns the columns that a narrow terminal omits.
func optionalInSecrets() []string { return []string{"KEY", "PROVIDER"} }

// printFindings names the objects in one state.
func printFindings(w io.Writer, r *secrets.Report, state secrets.State, limit int) {
	total := 0
	for _, c := range r.Summary {
		if c.State == state {
			total += c.Count
		}
	}
	if state == secrets.Stale && total > 0 { // they are counted by key
		fmt.Fprintln(w)
		output.Text(w, 2, fmt.Sprintf("stale (%d): encrypted, but not with the provider and key for new writes", total))
		return
	}
	var found []secrets.Finding
	for _, f := range r.Findings {
		if f.State == state {
			found = append(found, f)
		}
	}
	if len(found) == 0 {
		return
	}
	fmt.Fprintln(w)
	output.Text(w, 0, fmt.Sprintf("%s (%d):", state, total))
	for _, f := range found[:shownOf(len(found), limit)] {
		output.Text(w, 11, fmt.Sprintf("  %-8s %s %s%s%s", f.Place, printable(f.Resource), objectName(f.Namespace, f.Name), written(f.Revision, f.CreateRevision, f.Index), inFile(f.File)))
	}
	printRest(w, total, limit)
}

// objectName is the name of an object, which may have been overwritten.
func objectName(namespace, name string) string {
	if name == "" {
		return "(name overwritten)"
	}
	return printable(strings.TrimPrefix(namespace+"/"+name, "/"))
}

// inFile says in which file of a data directory a version is.
func inFile(name string) string {
	if name == "" {
		return ""
	}
	return "  in " + printable(name)
}

// written says when a version was written.
func written(revision, created int64, index uint64) string {
	switch {
	case created > 0 && created != revision:
		return fmt.Sprintf("  written at revision %d, created at %d", revision, created)
	case revision > 0:
		return fmt.Sprintf("  written at revision %d", revision)
	case index > 0:
		return fmt.Sprintf("  in WAL entry %d", index)
	}
	return ""
}

// printKeys shows how many values use each key in each place.
func printKeys(w io.Writer, r *secrets.Report) {
	if len(r.Keys) == 0 {
		return
	}
	output.Heading(w, "\nencryption keys:")
	for _, k := range r.Keys {
		var uses []string
		for _, place := range secrets.Places() {
			if n := k.Counts[place]; n > 0 {
				uses = append(uses, fmt.Sprintf("%s (%s)", output.Count(n, "object"), place))
			}
		}
		use := "encrypts " + strings.Join(uses, ", ")
		if len(uses) == 0 {
			use = "is configured, but not used here"
		}
		output.Text(w, 4, fmt.Sprintf("  %s key %s %s", printable(k.Provider), printable(k.Key), use))
	}
}

func printUnopened(w io.Writer, r *secrets.Report, limit int) {
	closed := r.NotOpened + r.CannotTell
	if r.Opened > 0 {
		fmt.Fprintf(w, "\ndecrypted %s, %d failed\n", output.Count(r.Opened, "value"), closed)
	} else if closed > 0 {
		output.Heading(w, "\ncannot be decrypted:")
	}
	for _, u := range r.Unopened[:shownOf(len(r.Unopened), limit)] {
		output.Text(w, 11, fmt.Sprintf("  %-8s %s  %s", u.Place, printable(u.EtcdKey), printable(u.Reason)))
	}
	printRest(w, closed, limit)
}

// printDetected lists the objects that seem to contain a credential.
func printDetected(w io.Writer, r *secrets.Report, limit int) {
	if len(r.Credentials) == 0 {
		return
	}
	output.Heading(w, "\npossible credentials in clear text:")
	for _, c := range r.Credentials {
		fmt.Fprintf(w, "  %-8s %s %s: %d\n", c.Place, printable(c.Resource), c.Rule, c.Count)
	}
	for _, d := range r.Detected[:shownOf(len(r.Detected), limit)] {
		fmt.Fprintf(w, "  %-8s %s %s  %s%s\n", d.Place, printable(d.Resource),
			objectName(d.Namespace, d.Name), strings.Join(d.Rules, ", "), written(d.Revision, 0, d.Index)+inFile(d.File))
	}
	printRest(w, len(r.Detected), limit)
}

// printPlaces shows how much of each place was scanned.
func printPlaces(w io.Writer, r *secrets.Report) {
	fmt.Fprintln(w)
	for _, p := range r.Places {
		printCoverage(w, p)
	}
	if len(r.NotLookedAt) > 0 {
		places := make([]string, len(r.NotLookedAt))
		for i, place := range r.NotLookedAt {
			places[i] = placeInWords(place)
		}
		output.Lead(w, 2, output.Warning, "not scanned: ", strings.Join(places, ", "))
	}
	printOmissions(w, r)
}

func printCoverage(w io.Writer, p secrets.Coverage) {
	words := fmt.Sprintf("scanned %s: %s", placeInWords(p.Place), output.Count(p.Objects, "object"))
	if p.Bytes > 0 {
		words += " in " + output.Bytes(p.Bytes)
	}
	if !p.Read {
		words = placeInWords(p.Place) + " was not read completely"
	}
	if p.Reason != "" {
		words += "; " + printable(p.Reason)
	}
	output.Text(w, 2, words)
}

// printOmissions shows the names, prefixes, files and damaged parts that the report lacks.
func printOmissions(w io.Writer, r *secrets.Report) {
	if r.NotNamed > 0 {
		fmt.Fprintf(w, "%s counted but not listed, because the list is full\n", output.Count(r.NotNamed, "object"))
	}
	for _, prefix := range r.OtherPrefixes {
		output.Text(w, 2, fmt.Sprintf("the control plane under %s was not scanned: --etcd-prefix does not include it", printable(prefix)))
	}
	for _, f := range r.NotScanned {
		searched := "not scanned"
		if f.Searched {
			searched = "searched for records byte by byte"
		}
		output.Text(w, 2, fmt.Sprintf("%s: %s: %s", printable(f.File), f.Reason, searched))
	}
	if r.DamageCount > 0 {
		fmt.Fprintf(w, "damaged pages or records: %d\n", r.DamageCount)
	}
	for _, d := range r.Damage {
		output.Text(w, 4, "  "+printable(d))
	}
}

// placeInWords returns the name of a place with its meaning.
func placeInWords(place secrets.Place) string {
	meaning := map[secrets.Place]string{
		secrets.Live: "current values", secrets.History: "older revisions", secrets.Free: "unused pages",
		secrets.WAL: "the write-ahead log", secrets.Other: "other files",
	}[place]
	return fmt.Sprintf("%s (%s)", place, meaning)
}

func shownOf(n, limit int) int {
	if limit <= 0 {
		return n
	}
	return min(n, limit)
}

func printRest(w io.Writer, n, limit int) {
	if rest := n - shownOf(n, limit); rest > 0 {
		fmt.Fprintf(w, "  and %d more (--limit 0 lists all)\n", rest)
	}
}

// printable quotes a text with characters that could control the terminal.
func printable(s string) string {
	for _, r := range s {
		if !strconv.IsPrint(r) {
			return strconv.Quote(s)
		}
	}
	return s
}
