package restoreplan

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

func TestStoredVoters(t *testing.T) {
	t.Parallel()
	first := mvccdb.Member{Name: "m1", PeerURLs: []string{firstURL}}
	for name, c := range map[string]struct {
		other mvccdb.Member
		want  string
	}{
		"a voter":       {mvccdb.Member{Name: "m2"}, twoMembers},
		"a learner":     {mvccdb.Member{Name: "m2", Learner: true}, "m1=" + firstURL},
		"never started": {mvccdb.Member{}, ""},
		"the same name": {mvccdb.Member{Name: "m1"}, ""},
		"a line break":  {mvccdb.Member{Name: "m\n2"}, ""},
	} {
		c.other.PeerURLs = []string{secondURL}
		if _, got := StoredVoters(&mvccdb.State{Members: []mvccdb.Member{c.other, first}}); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTheStartOfTheSecondMember(t *testing.T) {
	t.Parallel()
	const oneHost = "m1=http://127.0.0.1:2380,m2=http://localhost:2480"
	dir := repository.Absolute("d")
	stored := []string{"https://10.0.0.2:4001"}
	state := &mvccdb.State{Members: []mvccdb.Member{{Name: "renamed", PeerURLs: []string{secondURL}, ClientURLs: stored}}}
	for name, c := range map[string]struct {
		cluster, dataDir, walDir string
		wantData, wantWAL        string
		wantURLs                 []string
		wantPort                 int
	}{
		"its own host":           {twoMembers, "d", "w", "d", "w", stored, 2379},
		"a name in the path":     {twoMembers, "m1.etcd", "", "m2.etcd", "", stored, 2379},
		"a host for two members": {oneHost, "d", "d/w", dir + "-m2", filepath.Join(dir+"-m2", "w"), nil, 2479},
	} {
		opts := restore.Options{Name: "m1", InitialCluster: c.cluster, DataDir: c.dataDir, WALDir: c.walDir}
		got := StartOf(restore.Members(opts)[1], opts, state)
		if got.DataDir != c.wantData || got.WALDir != c.wantWAL || !slices.Equal(got.ClientURLs, c.wantURLs) || got.GuessedPort != c.wantPort {
			t.Errorf("%s: got %#v", name, got)
		}
	}
}
