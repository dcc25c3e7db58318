package health_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestMain(m *testing.M) { clitest.Main(m) }

// hasAll reports whether out has the texts, and none of those that begin with "!".
func hasAll(out string, texts []string) bool {
	for _, text := range texts {
		if absent, negated := strings.CutPrefix(text, "!"); strings.Contains(out, absent) == negated {
			return false
		}
	}
	return true
}
