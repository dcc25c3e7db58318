package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/test/support/golden"
)

// exampleMark is in the comment of an accident whose state depends on a race between the members.
const exampleMark = "The reports are one possible outcome."

// clientPKI is where the workstation has its certificates.
const clientPKI = "/etc/client/"

// wantReportOnWorkstation is wantReports for a host without the node commands, if the accident has a file for it.
func (in *incident) wantReportOnWorkstation(accident string) {
	file := filepath.Join("testdata", "workstation", accident+".txt")
	if _, err := os.Stat(file); err != nil {
		return
	}
	flags := fmt.Sprintf(" --endpoints https://%s:2379 --cacert %[2]sca.crt --cert %[2]sserver.crt --key %[2]sserver.key", in.all[0].address, clientPKI)
	in.wantReports(file, flags, in.workstation)
}

// wantReports compares what health prints on some machines with a file. That file is the specification: a comment says
// what has happened, and the complete reports follow.
func (in *incident) wantReports(file, flags string, machines ...*machine) {
	raw, err := os.ReadFile(file)
	must(in.t, err)
	text, _, _ := strings.Cut(string(raw), "\n---- ")
	isExample := strings.Contains(text, exampleMark)
	for _, m := range machines {
		var previous string
		report := m.awaitReport(flags, func(report string) bool {
			isSettled := report == previous
			previous = report
			if golden.Update() {
				return isSettled && fitsOneScreen(report)
			}
			return fitsOneScreen(report) && (isExample || strings.Contains(string(raw), heading(m)+report))
		})
		if !fitsOneScreen(report) {
			in.t.Errorf("on %s, one fault must have one list of steps, and fit 24 lines:\n%s", m.name, report)
		}
		text += heading(m) + report
	}
	if golden.Update() {
		must(in.t, os.WriteFile(file, []byte(text), 0o644))
	} else if text != string(raw) && !isExample {
		in.t.Errorf("%s: got\n%s\nwant\n%s", file, text, raw)
	}
}

func heading(m *machine) string { return "\n---- on " + m.name + "\n" }

func fitsOneScreen(report string) bool {
	return strings.Count(report, "\n") <= 24 && strings.Count(report, "next: ") <= 1
}

// awaitReport repeats health until it prints a report, and returns the last one. A member in a crash loop and an election
// each change a report for a moment. The metrics stay out, because they also show how busy the machine of the test is.
func (m *machine) awaitReport(flags string, isWanted func(string) bool) string {
	for deadline := time.Now().Add(patience); ; {
		_, stdout, _ := m.run("health --sample 0 --max-latency 1m --command-timeout 5s" + flags)
		if report := withoutChance(stdout); isWanted(report) || time.Now().After(deadline) {
			return report
		}
	}
}

// byChance are the parts of a report that differ from run to run, with what takes their place.
var byChance = []struct {
	part        *regexp.Regexp
	replacement string
}{
	{noteOfBusyMachine, ""},
	{regexp.MustCompile(`(?m)^not checked:.*\n(.+\n)*\n`), ""},
	{regexp.MustCompile(`\b[0-9a-f]{12,16}\b`), "ID"},
	{regexp.MustCompile(`(?m)etcd ended at .* UTC with: .*$`), "etcd ended at TIME with: MESSAGE"},
	{regexp.MustCompile(`--(cacert|cert|key)=\S+( --(cacert|cert|key)=\S+)*`), "CERTIFICATES"},
	{regexp.MustCompile(`(revision|revision is|node's is) \d+`), "$1 N"},
}

// tableRow finds the name and the status of a member. The other columns are measured.
var tableRow = regexp.MustCompile(`^(\S+) {2,}(?:(?:ENDPOINT|https://\S+) +)?(STATUS|no answer|\S+) {2,}`)

func withoutChance(report string) string {
	for _, each := range byChance {
		report = each.part.ReplaceAllString(report, each.replacement)
	}
	if !strings.HasPrefix(report, "MEMBER") {
		return report
	}
	table, rest, _ := strings.Cut(report, "\n\n")
	var rows []string
	for line := range strings.Lines(table) {
		if cells := tableRow.FindStringSubmatch(line); cells != nil {
			rows = append(rows, fmt.Sprintf("%-7s %s ...\n", cells[1], cells[2]))
		}
	}
	slices.Sort(rows[1:]) // a member without a name is sorted by its ID, which is random
	return strings.Join(rows, "") + "\n" + rest
}
