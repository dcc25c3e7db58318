package snapshot_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// refreshable returns a cluster, and a function that gives it a new ID and no data at the same address.
func refreshable(t *testing.T) (m withMain, refresh func(token string)) {
	t.Helper()
	server := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	m = withMain{&clitest.Session{T: t, Endpoint: server.Endpoints()[0]}, t.TempDir()}
	m.Environ = []string{"ETCDKIT_CONFIG=" + filepath.Join(m.dir, "config.yaml")}
	m.must("config set-repository main DIR/repo/")
	return m, func(token string) {
		member := server.Members[0]
		member.Stop()
		if err := os.RemoveAll(member.DataDir); err != nil {
			t.Fatal(err)
		}
		member.AddFlags("--initial-cluster-token", token)
		server.Start()
	}
}

func TestAnErrorForATimeNamesTheClustersThatItHasLeftOut(t *testing.T) {
	t.Parallel()
	m, refresh := refreshable(t)
	m.must("put key old")
	old := m.must("snapshot save @main -o jsonpath={.clusterID}")
	between := time.Now().UTC().Format(time.RFC3339Nano)
	refresh("second")
	m.must("put key new")
	m.must("snapshot save @main")
	for _, line := range []string{"db get @main/@TIME key", "db get @TIME key"} {
		got := m.run(strings.Replace(line, "TIME", between, 1))
		command := regexp.MustCompile(`(?m)^ +etcdkit (.*` + old + `.*)$`).FindStringSubmatch(got.Err)
		if got.Code == 0 || !strings.Contains(got.Err, "the repository also has backups of "+old) || command == nil {
			t.Fatalf("%s: want an error with a command for %s, got %+v", line, old, got)
		}
		if value := m.must(command[1]); value != "old" {
			t.Errorf("%s: got %q", command[1], value)
		}
	}
	for _, line := range []string{"snapshot verify @main/@TIME", "snapshot restore @main --to-time TIME --dry-run", "db get @main/@end key"} {
		got := m.run(strings.Replace(line, "TIME", between, 1) + " --endpoints " + m.Endpoint)
		if got.Code == 0 || !strings.Contains(got.Err, "@main/"+old+"/@") {
			t.Errorf("%s: want an error with a command for %s, got %+v", line, old, got)
		}
	}
}

func TestListNamesTheBackupsOfReplacedClusters(t *testing.T) {
	t.Parallel()
	m, refresh := refreshable(t)
	const note = "of 1 replaced cluster"
	m.must("snapshot save @main")
	first := m.must("snapshot save @main -o jsonpath={.clusterID}")
	m.must("snapshot save @main --endpoints " + etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0])
	if got := m.run("snapshot list @main"); strings.Contains(got.Err, "replaced") {
		t.Errorf("a cluster at another address replaces none:\n%s", got.Err)
	}
	refresh("second")
	second := m.must("snapshot save @main -o jsonpath={.clusterID}")
	got := m.run("snapshot list @main --endpoints " + m.Endpoint)
	command := regexp.MustCompile(`(?m)^ +etcdkit (.*` + first + `.*)$`).FindStringSubmatch(got.Err)
	if !regexp.MustCompile(`2 backups `+note+`.* KiB`).MatchString(got.Err) || command == nil {
		t.Fatalf("want the size and a command for %s:\n%s", first, got.Err)
	}
	m.must(command[1] + " --yes")
	refresh("third")
	m.must("snapshot save @main --continues " + second)
	if got := m.run("snapshot list @main"); strings.Contains(got.Err, note) {
		t.Errorf("the rules prune a cluster that another one continues:\n%s", got.Err)
	}
}

func TestAPruneWithoutBackupsSaysWhatItHasLeftAlone(t *testing.T) {
	t.Parallel()
	m := newWithMain(t, "DIR/")
	m.must("snapshot save DIR/etcd-snapshot-1")
	got := m.run("snapshot prune @main --keep-last 1")
	if got.Code != 0 || !strings.Contains(got.Err, "no backups in") || !strings.Contains(got.Err, "1 snapshot of other tools") {
		t.Errorf("got %+v", got)
	}
}

func TestATruncatedBackupShowsNoVerification(t *testing.T) {
	t.Parallel()
	m := newWithMain(t, "DIR/repo/")
	m.must("snapshot save @main")
	m.must("snapshot verify @main")
	if err := os.Truncate(must(filepath.Glob(m.dir + "/repo/*/*.db"))(t)[0], 100); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"snapshot list @main", "snapshot list @main -o json"} {
		if out := m.must(line); strings.Contains(out, "decoded") || strings.Contains(out, "never") {
			t.Errorf("%s:\n%s", line, out)
		}
	}
}
