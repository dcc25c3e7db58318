package main

import (
	"fmt"
	"strings"

	"github.com/etcdkit/etcdkit/health/problem"
)

const problemsIntroduction = `# Problem codes

Generated from the table of codes. In JSON, each problem of
[health](../health.md), top and the maintenance commands has a code. Match that
in scripts: a code keeps its meaning, while the evidence and the next step can
be reworded. Later releases can add codes.
[The checks](health.md#the-checks) has the thresholds.

| code | check | meaning |
|---|---|---|
`

// problemsPage returns the table of the codes of problems.
func problemsPage() (string, error) {
	var page strings.Builder
	page.WriteString(problemsIntroduction)
	for _, row := range problem.Table() {
		fmt.Fprintf(&page, "| `%s` | `%s` | %s |\n", row.Code, row.Group, cell(row.Meaning))
	}
	return page.String(), nil
}
