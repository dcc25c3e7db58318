//go:build full

package packaging_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/genkube"
)

// promtool runs the tool that comes with Prometheus. To build it takes minutes the first time.
func promtool(t *testing.T, args ...string) {
	t.Helper()
	run := []string{"run", "-modfile=../tools/promtool.mod", "-tags=remove_all_sd", "github.com/prometheus/prometheus/cmd/promtool"}
	if out, err := exec.CommandContext(t.Context(), "go", append(run, args...)...).CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// The cases are in prometheus/rules_test.yaml.
func TestAlertsFireWhenTheyShould(t *testing.T) {
	t.Parallel()
	promtool(t, "check", "rules", "--lint=all", "--lint-fatal", "prometheus/rules.yaml")
	promtool(t, "test", "rules", "prometheus/rules_test.yaml")
}

// writeMetrics runs every command that writes metrics, and returns the folder with their files.
func writeMetrics(t *testing.T) string {
	t.Helper()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	objects, err := genkube.Objects(200, 1)
	fail(t, err)
	client := etcdtest.Client(t, cluster.Endpoints()...)
	fail(t, genkube.Fill(t.Context(), client, objects))
	token := "glpat" + "-" + "aB3dE6gH9jK2mN5pQ8sT"
	_, err = client.Put(t.Context(), "/registry/configmaps/shop/app", `{"kind":"ConfigMap","apiVersion":"v1","data":{"token":"`+token+`"}}`)
	fail(t, err)
	self, err := os.Executable()
	fail(t, err)
	dir := t.TempDir()
	fail(t, os.Symlink(self, filepath.Join(dir, "etcdkit")))
	job := fmt.Sprintf("jobs: {verify: {repository: %s/repository/, metrics-file: %[1]s/verify.prom, flags: {level: decoded}}}", dir)
	fail(t, os.Mkdir(filepath.Join(dir, "settings"), 0o700))
	fail(t, os.WriteFile(filepath.Join(dir, "settings/jobs.yaml"), []byte(job), 0o600))
	for _, line := range []string{
		"snapshot save repository/ --metrics-file backup.prom",
		"job run verify --config settings/config.yaml",
		"snapshot age repository/ --max 1h --verified-max 1h --metrics-file age.prom",
		"health --metrics-file health.prom",
		"secrets scan --detect --fail-on unknown --metrics-file secrets.prom",
		"snapshot archive repository/ --once",
		"put a 1", "put a 2", "compaction %d", // a gap
		"snapshot archive repository/ --once --metrics-file archive.prom",
	} {
		if strings.Contains(line, "%d") {
			answer, err := client.Get(t.Context(), "a")
			fail(t, err)
			line = fmt.Sprintf(line, answer.Header.Revision)
		}
		cmd := exec.CommandContext(t.Context(), "./etcdkit", strings.Fields(line)...)
		cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, machine.Variable + "=" + dir, "ETCDKIT_ENDPOINTS=" + cluster.Endpoints()[0], "ETCDKIT_COMMAND_TIMEOUT=1m"}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
	return dir
}

// scrape returns the metrics in the files of dir as Prometheus stores them.
func scrape(t *testing.T, dir string) (series []map[string]string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.prom"))
	fail(t, err)
	for _, file := range files {
		parser := expfmt.NewTextParser(model.UTF8Validation)
		families, err := parser.TextToMetricFamilies(strings.NewReader(read(t, file)))
		fail(t, err)
		for _, name := range slices.Sorted(maps.Keys(families)) {
			for _, m := range families[name].GetMetric() {
				labels := `instance="cp1"`
				for _, l := range m.GetLabel() {
					labels += fmt.Sprintf(", %s=%q", l.GetName(), l.GetValue())
				}
				series = append(series, map[string]string{"series": name + "{" + labels + "}", "values": fmt.Sprint(m.GetGauge().GetValue())})
			}
		}
	}
	return series
}

// Every query of the dashboard must find data in the files that the commands write.
func TestTheDashboardShowsWhatTheCommandsWrite(t *testing.T) {
	t.Parallel()
	var queries []any
	for _, p := range readDashboard(t).Panels {
		for _, target := range p.Targets {
			queries = append(queries, map[string]any{
				"expr":        "count(" + strings.ReplaceAll(target.Expr, "$instance", "cp1|cp2") + ") > bool 0",
				"eval_time":   "0s",
				"exp_samples": []any{map[string]any{"labels": "{}", "value": 1}},
			})
		}
	}
	checkQueries(t, scrape(t, writeMetrics(t)), queries)
}

func checkQueries(t *testing.T, series, queries any) {
	t.Helper()
	tests, err := json.Marshal(map[string]any{"tests": []any{map[string]any{ // JSON is YAML
		"interval": "1m", "input_series": series, "promql_expr_test": queries,
	}}})
	fail(t, err)
	file := filepath.Join(t.TempDir(), "dashboard.yaml")
	fail(t, os.WriteFile(file, tests, 0o600))
	promtool(t, "test", "rules", file)
}

// The node exporter keeps serving the files of timers that have stopped, and of pods that have moved.
func TestTheDashboardDistrustsOldFiles(t *testing.T) {
	t.Parallel()
	var series, queries []any
	for name, value := range map[string]string{
		`etcdkit_health_verdict{instance="a", verdict="healthy"}`:    "1",
		`etcdkit_health_checked_timestamp_seconds{instance="a"}`:     "-9000",
		`etcdkit_backup_verified_age_seconds{instance="a"}`:          "60",
		`node_textfile_mtime_seconds{instance="a", file="age.prom"}`: "-9000",
		`etcdkit_backup_success{instance="a"}`:                       "1",
		`etcdkit_backup_success{instance="b"}`:                       "0",
		`etcdkit:backup:left_behind{instance="b"}`:                   "-9000",
	} {
		series = append(series, map[string]string{"series": name, "values": value})
	}
	const unknown = 4
	want := map[string]int{"Health": unknown, "Newest verified backup": 9060, "Last run": 1}
	for _, p := range readDashboard(t).Panels {
		if value, ok := want[p.Title]; ok && p.Type == "stat" {
			queries = append(queries, map[string]any{
				"expr":        "min(" + strings.ReplaceAll(p.Targets[0].Expr, "$instance", "a|b") + ")",
				"exp_samples": []any{map[string]any{"labels": "{}", "value": value}},
			})
		}
	}
	if len(queries) != len(want) {
		t.Fatalf("found %d of %d panels", len(queries), len(want))
	}
	checkQueries(t, series, queries)
}
