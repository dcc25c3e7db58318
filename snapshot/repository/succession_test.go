package repository

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// A successor has only later backups, no lower revision, a raft log that began again, and old keys in common. Commands that delete
// never use this rule.
func TestOnlyARestoredClusterIsASuccessor(t *testing.T) {
	t.Parallel()
	backup := func(cluster string, at int64, index uint64) *Backup {
		return &Backup{
			Schema: 1, ClusterID: cluster, CreatedAt: time.Unix(at, 0), Endpoint: "a:1", MemberName: "m1", Revision: 50, AppliedIndex: index,
			Writer: Writer{Context: "prod"}, Fingerprint: &Fingerprint{Below: 51, Keys: []string{"2 9 3 a -", "4 4 1 b -"}},
		}
	}
	for name, change := range map[string]func(first, last *Backup){
		"restored":                func(_, _ *Backup) {},
		"restored, other member":  func(_, b *Backup) { b.MemberName, b.Endpoint = "m2", "b:1" },
		"empty":                   func(_, b *Backup) { b.Fingerprint.Keys = nil },
		"lower revision":          func(_, b *Backup) { b.Revision = 49 },
		"set up by the same tool": func(_, b *Backup) { b.AppliedIndex = 60 },
		"another key":             func(_, b *Backup) { b.Fingerprint.Keys[0] = "3 3 1 a -" },
		"another history":         func(_, b *Backup) { b.Fingerprint.Keys[0] = "2 8 3 a -" },
		"another name":            func(_, b *Backup) { b.MemberName = "test" },
		"another context":         func(_, b *Backup) { b.Writer.Context = "test" },
		"both ran at once":        func(b, _ *Backup) { b.CreatedAt = time.Unix(5, 0) },
	} {
		old, first, last := backup("aa", 10, 60), backup("bb", 20, 8), backup("bb", 30, 8)
		change(first, last)
		e := &AmbiguousError{Clusters: []string{"aa", "bb"}, backups: []*Backup{old, last}, first: []*Backup{old, first}}
		want := strings.HasPrefix(name, "restored")
		if got, _ := e.Successor([]string{"a:1", "b:1"}, "here"); (got == "bb") != want || got == "aa" {
			t.Errorf("%s: selected %q", name, got)
		}
		if got := e.SavedFrom([]string{"a:1"}, "here"); got != nil {
			t.Errorf("%s: the endpoint of the old cluster selected %s", name, got.ClusterID)
		}
		if got := hint.Of(AdviseCluster(e, "r/")); strings.Contains(got, "these\nNEW, replaced aa") != want {
			t.Errorf("%s: got the hint %q", name, got)
		}
	}
}
