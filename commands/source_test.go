package commands_test

import (
	"strings"
	"testing"
)

func TestEverySourceMayBeInTheDefaultRepository(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	s.putSecret("a", "web")
	s.environ = []string{"ETCDKIT_REPOSITORY=" + t.TempDir() + "/"}
	if got := s.run("snapshot", "save"); got.code != 0 {
		t.Fatal(got)
	}
	for line, code := range map[string]int{
		"kube get secret/a --from latest": 0, "kube history secret/a --from latest": 0, "kube du --from latest": 0, "kube diff latest live": 0,
		"db info latest": 0, "db diff latest latest": 0, "db history latest /registry/secrets/default/a": 0, "secrets scan latest": 3,
	} {
		if got := s.run(strings.Fields(line)...); got.code != code || strings.Count(got.err, "from ETCDKIT_REPOSITORY") != 1 {
			t.Errorf("%s: got %+v, want exit code %d and one note about the repository", line, got, code)
		}
	}
}
