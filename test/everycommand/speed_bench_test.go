//go:build bench && linux

package everycommand_test

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/reference"
)

// startRounds is how often each program runs for a time of its start.
const startRounds = 41

// speedRun has the settings and the results of BenchmarkCommands.
type speedRun struct {
	builds []*build
	scale  float64
	rounds int
	limit  time.Duration
	copies map[string]string        // of each binary
	starts map[string]time.Duration // the CPU time of the start of each binary
	legend []string
}

// build is a binary of etcdkit with its results.
type build struct {
	name, path string
	results    []*result
}

// BenchmarkCommands runs the rows of speedRows, and prints them by their distance from the goals.
// docs/dev/performance.md has its method and its variables.
func BenchmarkCommands(b *testing.B) {
	s := &speedRun{
		builds: []*build{{name: "now", path: builtProgram(b)}}, copies: map[string]string{}, starts: map[string]time.Duration{},
		scale: setting(b, "BENCH_SCALE", "1"), rounds: max(int(setting(b, "BENCH_ROUNDS", "1")), 1),
		limit: time.Duration(setting(b, "BENCH_SECONDS", "20") * float64(time.Second)),
	}
	if before := os.Getenv("BENCH_BEFORE"); before != "" {
		s.builds = append(s.builds, &build{name: "before", path: before})
	}
	for _, build := range s.builds {
		s.install(b, build.path)
	}
	s.install(b, reference.Path(b, reference.Etcdctl))
	s.install(b, reference.Path(b, reference.Etcdutl))
	rows := speedRows()
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		b.Run(string(name), func(b *testing.B) { s.runShape(b, name, selected(b, rows[name])) })
	}
	s.print(os.Stdout)
	for _, r := range s.builds[0].results {
		if r.err != nil {
			b.Errorf("%s: %s: %v", r.shape, r.title(), r.err)
		}
	}
}

// install copies a binary. The way in which a file was written decides the size of its pages in the cache, and so the
// memory and the time of a start.
func (s *speedRun) install(b *testing.B, binary string) {
	b.Helper()
	s.copies[binary] = filepath.Join(b.TempDir(), filepath.Base(binary))
	must(b, exec.CommandContext(b.Context(), "cp", binary, s.copies[binary]).Run())
}

func setting(b *testing.B, variable, usual string) float64 {
	b.Helper()
	n, err := strconv.ParseFloat(cmp.Or(os.Getenv(variable), usual), 64)
	if err != nil || n <= 0 {
		b.Fatalf("%s must be a positive number", variable)
	}
	return n
}

// selected returns the rows that -bench selects. They are measured outside of their benchmarks, so that a shape without
// rows needs no input, and the package testing repeats nothing.
func selected(b *testing.B, rows []row) (some []row) {
	b.Helper()
	for _, r := range rows {
		b.Run(strings.ReplaceAll(r.title(), "/", ""), func(b *testing.B) {
			some = append(some, r)
			b.SkipNow()
		})
	}
	return some
}

// title returns the line without the parts that tell a reader nothing.
func (r row) title() string {
	short := strings.NewReplacer(inStore, "", " --to-s3-endpoint=$STORE", "", " --allow-clear-text", "", " --no-record", "", " --yes", "",
		overDistant, "", "${REPO}", "REPO/", "$", "")
	return strings.TrimSpace(r.program + " " + short.Replace(r.line))
}

func (s *speedRun) runShape(b *testing.B, name shape, rows []row) {
	b.Helper()
	if len(rows) == 0 {
		return
	}
	g, began := generators()[name], time.Now()
	usual := max(int(float64(g.usual)*s.scale), 3)
	inputs := []*input{newInput(b)}
	if g.usual > 0 {
		inputs = append(inputs, newInput(b))
		g.fill(inputs[0], usual)
		g.fill(inputs[1], 10*usual)
		s.legend = append(s.legend, fmt.Sprintf("%s: %d and %d %s", name, usual, 10*usual, g.unit))
	}
	filled := time.Since(began)
	for _, r := range rows {
		s.runRow(b, name, r, inputs)
	}
	fmt.Printf("%s: %.0f s for the inputs, %.0f s for the rows\n", name, filled.Seconds(), (time.Since(began) - filled).Seconds())
}

// runRow runs each build on each input, and upstream's program on the largest.
func (s *speedRun) runRow(b *testing.B, name shape, r row, inputs []*input) {
	b.Helper()
	var programs []string
	var results []*result
	for _, build := range s.builds {
		link := filepath.Join(b.TempDir(), cmp.Or(r.program, "etcdkit"))
		must(b, os.Symlink(s.copies[build.path], link))
		one := &result{row: r, shape: name, start: s.startOf(inputs[0], s.copies[build.path])}
		programs, results, build.results = append(programs, link), append(results, one), append(build.results, one)
	}
	rounds := s.rounds
	if name == startShape {
		rounds = startRounds
	}
	for i, in := range inputs {
		comparesUpstream := i == len(inputs)-1 && r.upstream != ""
		if comparesUpstream {
			programs = append(programs, s.copies[reference.Path(b, r.upstream)])
		}
		costs, errs := s.inTurns(in, programs, r, rounds)
		for j, one := range results {
			one.costs, one.err = append(one.costs, costs[j]), cmp.Or(one.err, errs[j])
			if !comparesUpstream {
				continue
			}
			last := len(programs) - 1
			one.theirs, one.theirStart = costs[last], s.startOf(in, programs[last])
			if errs[last] != nil && one.err == nil {
				one.err = fmt.Errorf("upstream: %w", errs[last])
			}
		}
	}
}

// inTurns returns the run with the median CPU time of each program. A program that has failed does not run again.
func (s *speedRun) inTurns(in *input, programs []string, r row, rounds int) (medians []cost, errs []error) {
	runs := make([][]cost, len(programs))
	errs = make([]error, len(programs))
	for range rounds {
		for i, program := range programs {
			if errs[i] == nil {
				c, err := in.measure(program, r, s.limit)
				runs[i], errs[i] = append(runs[i], c), err
			}
		}
	}
	for _, costs := range runs {
		slices.SortFunc(costs, func(a, b cost) int { return cmp.Compare(a.cpu, b.cpu) })
		medians = append(medians, costs[len(costs)/2])
	}
	return medians, errs
}

// startOf returns the CPU time in which a binary prints its version.
func (s *speedRun) startOf(in *input, program string) time.Duration {
	if s.starts[program] == 0 {
		costs, errs := s.inTurns(newInput(in.b), []string{program}, row{line: "version"}, startRounds)
		must(in.b, errs[0])
		s.starts[program] = costs[0].cpu
	}
	return s.starts[program]
}
