package problem_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/problem"
)

func TestEachCodeHasOneRow(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("code.go")
	if err != nil {
		t.Fatal(err)
	}
	var declared, described []string
	for _, found := range regexp.MustCompile(`Code = "(.*)"`).FindAllStringSubmatch(string(source), -1) {
		declared = append(declared, found[1])
	}
	for _, row := range problem.Table() {
		if slices.Contains(described, string(row.Code)) || row.Code.Group() == "" || row.Meaning == "" {
			t.Errorf("the row %v is repeated or incomplete", row)
		}
		described = append(described, string(row.Code))
	}
	if !slices.Equal(declared, described) {
		t.Errorf("the constants and the table differ:\n%s\n%s", strings.Join(declared, " "), strings.Join(described, " "))
	}
}

// The advice of a problem is that of its cause, so a circle would have none.
func TestNoProblemCausesItself(t *testing.T) {
	t.Parallel()
	var visit func(path []problem.Code)
	visit = func(path []problem.Code) {
		for _, cause := range path[len(path)-1].Causes() {
			if slices.Contains(path, cause.Code) {
				t.Fatalf("%s follows from itself: %v", cause.Code, path)
			}
			if cause.Code != "" {
				visit(append(slices.Clip(path), cause.Code))
			}
		}
	}
	for _, row := range problem.Table() {
		visit([]problem.Code{row.Code})
	}
}
