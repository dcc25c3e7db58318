package db_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestEverySourceMayBeInTheDefaultRepository(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	s.PutSecret("a", "web")
	s.Environ = []string{"ETCDKIT_REPOSITORY=" + t.TempDir() + "/"}
	if got := s.Run("snapshot", "save"); got.Code != 0 {
		t.Fatal(got)
	}
	for line, code := range map[string]int{
		"kube get secret/a --from latest": 0, "kube history secret/a --from latest": 0, "kube du --from latest": 0, "kube diff latest live": 0,
		"db info latest": 0, "db diff latest latest": 0, "db history latest /registry/secrets/default/a": 0, "secrets scan latest": 3,
	} {
		if got := s.Run(strings.Fields(line)...); got.Code != code || strings.Count(got.Err, "from ETCDKIT_REPOSITORY") != 1 {
			t.Errorf("%s: got %+v, want exit code %d and one note about the repository", line, got, code)
		}
	}
}
