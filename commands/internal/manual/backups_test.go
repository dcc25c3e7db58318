package manual_test

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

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
		if strings.HasPrefix(row, "| `s3:") && !strings.Contains(row, "`--lock-until`") && !strings.Contains(row, "optional") {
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
