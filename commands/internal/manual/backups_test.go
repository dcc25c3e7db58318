package manual_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/testing/clitest"
)

// parses fails if etcdkit does not know a documented command line.
func parses(t *testing.T, line []string) {
	t.Helper()
	if code, _, stderr := clitest.Run(t, append(append([]string{"etcdkit"}, line[1:]...), "--help")...); code != 0 || filepath.Base(line[0]) != "etcdkit" {
		t.Errorf("%q: exit code %d, %s", line, code, stderr)
	}
}

func TestTheDocumentedCommandLinesParse(t *testing.T) {
	t.Parallel()
	raw, err := os.ReadFile("../../../docs/backups.md")
	if err != nil {
		t.Fatal(err)
	}
	lines := regexp.MustCompile(`(?m)^(?:\$ |ExecStart=|.*; )?([/\w]*etcdkit snapshot [^\n|>;]*)`).FindAllStringSubmatch(string(raw), -1)
	if len(lines) < 5 {
		t.Fatalf("found only %q", lines)
	}
	for _, line := range lines {
		parses(t, strings.Fields(line[1]))
	}
}

func TestTheDocumentedPolicyAllowsWhatBackupsNeed(t *testing.T) {
	t.Parallel()
	read := func(path string) string {
		raw, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(raw)
	}
	block := regexp.MustCompile("(?s)```json\n(.*?)```").FindStringSubmatch(read("../../../docs/repositories.md"))
	if block == nil {
		t.Fatal("the guide has no policy")
	}
	var policy struct {
		Statement []struct {
			Effect, Resource string
			Action           []string
		}
	}
	if err := json.Unmarshal([]byte(block[1]), &policy); err != nil {
		t.Fatal(err)
	}
	var allowed []string
	for _, s := range policy.Statement {
		allowed = append(allowed, s.Action...)
	}
	var needed []string
	permission := regexp.MustCompile("`(s3:[A-Za-z]+)`")
	for row := range strings.Lines(read("../../../docs/repositories.md")) {
		if strings.HasPrefix(row, "| `s3:") && !strings.Contains(row, "`--lock-until`") {
			for _, name := range permission.FindAllStringSubmatch(row, -1) {
				needed = append(needed, name[1])
			}
		}
	}
	slices.Sort(allowed)
	slices.Sort(needed)
	if len(needed) == 0 || !slices.Equal(allowed, needed) {
		t.Errorf("the policy allows %q; the table says that backups need %q", allowed, needed)
	}
}
