package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

const alertRules = "packaging/prometheus/rules.yaml"

// alertsPage returns the table of the alerts. The comment above each alert says when it fires.
func alertsPage() (string, error) {
	raw, err := os.ReadFile(alertRules)
	if err != nil {
		return "", err
	}
	var file struct {
		Groups []struct {
			Name  string
			Rules []yaml.Node
		}
	}
	if err := yaml.Unmarshal(raw, &file); err != nil {
		return "", fmt.Errorf("%s: %w", alertRules, err)
	}
	var page strings.Builder
	fmt.Fprintf(&page, "# Alerts\n\nGenerated from [%[1]s](../../%[1]s). [Monitoring](../monitoring.md) shows how to load them.\n\n", alertRules)
	page.WriteString("| group | alert | severity | fires if |\n|---|---|---|---|\n")
	for _, group := range file.Groups {
		for _, node := range group.Rules {
			var rule struct {
				Alert  string
				Labels struct{ Severity string }
			}
			if err := node.Decode(&rule); err != nil {
				return "", fmt.Errorf("%s: %w", alertRules, err)
			}
			if rule.Alert == "" { // a recording rule
				continue
			}
			condition, ok := strings.CutPrefix(node.HeadComment, "# Fires if ")
			if !ok {
				return "", fmt.Errorf(`%s:%d: write a comment "# Fires if ..." above %s`, alertRules, node.Line, rule.Alert)
			}
			condition = strings.TrimSuffix(strings.ReplaceAll(condition, "\n#", ""), ".")
			fmt.Fprintf(&page, "| `%s` | `%s` | %s | %s |\n", group.Name, rule.Alert, rule.Labels.Severity, cell(condition))
		}
	}
	return page.String(), nil
}

// prometheusRule returns the rules as an object for the Prometheus Operator. It indents their text, which keeps the comments.
func prometheusRule() (string, error) {
	const head = `# The alerts of rules.yaml for the Prometheus Operator. "make gen" writes this file.
# In your copy, delete the group of a command that you do not run.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: etcdkit
  labels:
    release: kube-prometheus-stack # that stack loads only the rules with the name of its Helm release
spec:
  groups:
`
	raw, err := os.ReadFile(alertRules)
	if err != nil {
		return "", err
	}
	_, groups, ok := strings.Cut(string(raw), "\ngroups:\n")
	if !ok {
		return "", fmt.Errorf(`%s: the line "groups:" is missing`, alertRules)
	}
	return head + regexp.MustCompile(`(?m)^.`).ReplaceAllString(groups, "  $0"), nil
}

// cell returns a text as the cell of a Markdown table.
func cell(text string) string {
	return strings.ReplaceAll(strings.Join(strings.Fields(text), " "), "|", `\|`)
}
