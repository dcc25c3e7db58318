package packaging_test

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/etcdkit/etcdkit/test/support/commandstest"
	"github.com/etcdkit/etcdkit/test/support/guide"
)

// alertRules is a file of rules for Prometheus.
type alertRules struct {
	Groups []struct {
		Name  string
		Rules []alertRule
	}
}

type alertRule struct {
	Alert       string
	Record      string
	Expr        string
	For         string
	Labels      struct{ Severity string }
	Annotations struct{ Summary, Description string }
}

func readAlerts(t *testing.T) []alertRule {
	t.Helper()
	d := yaml.NewDecoder(strings.NewReader(read(t, "prometheus/rules.yaml")))
	d.KnownFields(true)
	var file alertRules
	if err := d.Decode(&file); err != nil {
		t.Fatal(err)
	}
	var all []alertRule
	for _, group := range file.Groups {
		all = append(all, group.Rules...)
	}
	return slices.DeleteFunc(all, func(rule alertRule) bool { return rule.Record != "" })
}

func TestAlertsNameTheNextCommand(t *testing.T) {
	t.Parallel()
	commandLine := regexp.MustCompile(`(?m)^  etcdkit (.+)$`)
	for _, rule := range readAlerts(t) {
		t.Run(rule.Alert, func(t *testing.T) {
			t.Parallel()
			if rule.Alert == "" || rule.Expr == "" || rule.Annotations.Summary == "" {
				t.Fatalf("the rule is incomplete: %+v", rule)
			}
			if !slices.Contains([]string{"critical", "warning", "info"}, rule.Labels.Severity) {
				t.Errorf("unknown severity %q", rule.Labels.Severity)
			}
			lines := commandLine.FindAllStringSubmatch(rule.Annotations.Description, -1)
			if len(lines) == 0 {
				t.Errorf("the description has no command:\n%s", rule.Annotations.Description)
			}
			for _, line := range lines {
				commandstest.CheckLine(t, strings.Fields(line[1]))
			}
		})
	}
}

func TestAlertsAreTestedAndDocumented(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"prometheus/rules_test.yaml", "../docs/reference/alerts.md"} {
		text := read(t, path)
		for _, rule := range readAlerts(t) {
			if !regexp.MustCompile(`\b` + rule.Alert + `\b`).MatchString(text) {
				t.Errorf("%s does not mention %s", path, rule.Alert)
			}
		}
	}
}

// metric matches the metrics of etcdkit, and pages of the reference.
var metric = regexp.MustCompile(`\betcdkit_(?:archive|backup|health|job|secrets)_[a-z_]+(?:\.md)?`)

func metricsIn(text string) []string {
	names := slices.DeleteFunc(metric.FindAllString(text, -1), func(name string) bool { return strings.HasSuffix(name, ".md") })
	slices.Sort(names)
	return slices.Compact(names)
}

// writtenMetrics returns the names of the metrics in the code.
func writtenMetrics(t *testing.T) []string {
	t.Helper()
	var code strings.Builder
	for _, dir := range []string{"../commands", "../disk", "../health", "../jobs", "../secrets", "../snapshot"} {
		err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
				code.WriteString(read(t, path))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	names := metricsIn(code.String())
	if len(names) < 20 {
		t.Fatalf("found only the metrics %q", names)
	}
	return names
}

func TestMonitoringUsesTheMetricsThatExist(t *testing.T) {
	t.Parallel()
	written := writtenMetrics(t)
	docs := guide.UserPages(t, "../docs")
	for _, path := range append(docs, "prometheus/rules.yaml", "prometheus/rules_test.yaml", "grafana/etcdkit.json") {
		for _, name := range metricsIn(read(t, path)) {
			if !slices.Contains(written, name) {
				t.Errorf("%s uses the metric %s, which no command writes", path, name)
			}
		}
	}
	shown, documented := metricsIn(read(t, "grafana/etcdkit.json")), metricsIn(read(t, "../docs/reference/metrics.md"))
	for _, name := range written {
		if !slices.Contains(shown, name) {
			t.Errorf("the dashboard does not show %s", name)
		}
		if !slices.Contains(documented, name) {
			t.Errorf("docs/reference/metrics.md does not explain %s", name)
		}
	}
}

type dashboard struct {
	Panels []struct {
		ID      int
		Type    string
		Title   string
		GridPos struct{ X, Y, W, H int }
		Targets []struct {
			Expr    string
			Instant bool
		}
	}
}

func readDashboard(t *testing.T) (d dashboard) {
	t.Helper()
	fail(t, json.Unmarshal([]byte(read(t, "grafana/etcdkit.json")), &d))
	return d
}

// A query over a range would still show HEALTHY for a machine that stopped reporting days ago.
func TestTheDashboardShowsOnlyCurrentValuesAsCurrent(t *testing.T) {
	t.Parallel()
	for _, p := range readDashboard(t).Panels {
		for _, target := range p.Targets {
			if p.Type == "stat" && !target.Instant {
				t.Errorf("%s can show an old value", p.Title)
			}
		}
	}
}

func TestDashboardPanelsDoNotOverlap(t *testing.T) {
	t.Parallel()
	taken, ids := map[[2]int]string{}, map[int]string{}
	for _, p := range readDashboard(t).Panels {
		if other := ids[p.ID]; other != "" {
			t.Errorf("%s and %s have the same ID", p.Title, other)
		}
		ids[p.ID] = p.Title
		if p.Type != "row" && len(p.Targets) == 0 {
			t.Errorf("%s has no query", p.Title)
		}
		for x := p.GridPos.X; x < p.GridPos.X+p.GridPos.W; x++ {
			for y := p.GridPos.Y; y < p.GridPos.Y+p.GridPos.H; y++ {
				if other := taken[[2]int{x, y}]; other != "" || x >= 24 {
					t.Fatalf("%s overlaps %q or the edge", p.Title, other)
				}
				taken[[2]int{x, y}] = p.Title
			}
		}
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	raw, err := os.ReadFile(path)
	fail(t, err)
	return string(raw)
}

func fail(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
