package repository_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

func TestLatest(t *testing.T) {
	t.Parallel()
	now := time.Now()
	lineage := func(all []*repository.Backup, names ...string) []*repository.Backup {
		for i, name := range names {
			all[i].Lineage = name
		}
		return all
	}
	for name, tc := range map[string]struct {
		all  []*repository.Backup
		any  bool
		want string
	}{
		"the newest":                      {repositorytest.Backups(t, now, "3h 2h 1h"), false, "1h"},
		"not one without quorum":          {repositorytest.Backups(t, now, "3h 2h 1h!"), false, "2h"},
		"unless requested":                {repositorytest.Backups(t, now, "3h 2h 1h!"), true, "1h!"},
		"of the newest lineage":           {lineage(repositorytest.Backups(t, now, "3h 2h 1h"), "x", "x", "y"), false, "1h"},
		"newest lineage, its good one":    {lineage(repositorytest.Backups(t, now, "3h 2h 1h!"), "x", "y", "y"), false, "2h"},
		"by revision, not by clock":       {repositorytest.Backups(t, now, "3h#9 2h#1 1h#2"), false, "3h#9"},
		"by time at the same revision":    {repositorytest.Backups(t, now, "3h#2 2h#2 1h#1"), false, "2h#2"},
		"of a lineage with low revisions": {lineage(repositorytest.Backups(t, now, "2h#9 1h#1"), "x", "y"), false, "1h#1"},
		"by time without a lineage":       {lineage(repositorytest.Backups(t, now, "2h!#9 1h!#1"), "", ""), true, "1h!#1"},
		"none":                            {nil, false, "error"},
		"none is good":                    {repositorytest.Backups(t, now, "1h!"), false, "error"},
	} {
		t.Run(name, func(t *testing.T) {
			b, err := repository.Latest(tc.all, tc.any)
			got := "error"
			if err == nil {
				got = b.Name
			}
			if got != tc.want {
				t.Errorf("got %s, want %s", fmt.Sprint(got), tc.want)
			}
		})
	}
}

func TestJoinedLineagesCountAsOne(t *testing.T) {
	t.Parallel()
	// Each word is a backup, oldest first: its lineage, those that it has joined, and ! if it had no quorum.
	for backups, want := range map[string]string{
		"a a":       "a",
		"a b":       "b a",
		"a b a":     "a b",
		"a b+a":     "b",
		"a b+a b":   "b",
		"a b c+a":   "c b",
		"a b c+a+b": "c",
		"a b!":      "a",
		"a b+a!":    "a",
	} {
		var all []*repository.Backup
		for word := range strings.FieldsSeq(backups) {
			word, noQuorum := strings.CutSuffix(word, "!")
			names := strings.Split(word, "+")
			all = append(all, &repository.Backup{Lineage: names[0], Joined: names[1:], Quorum: !noQuorum})
		}
		if got := strings.Join(repository.Lineages(all), " "); got != want {
			t.Errorf("%s: got %q, want %q", backups, got, want)
		}
	}
}

// An unreadable backup may be the latest one, unless its name or its manifest proves otherwise.
func TestWhichUnreadableBackupsMayBeNewer(t *testing.T) {
	t.Parallel()
	type backup = repository.Backup
	noon := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	for name, tc := range map[string]struct {
		change func(*backup)
		want   bool
	}{
		"a later one":                         {func(*backup) {}, true},
		"an earlier one":                      {func(b *backup) { b.CreatedAt = noon }, false},
		"of another cluster":                  {func(b *backup) { b.ClusterID = "d" }, false},
		"without quorum":                      {func(b *backup) { b.Quorum = false }, false},
		"the same revision":                   {func(b *backup) { b.Revision = 5 }, true},
		"a lower revision":                    {func(b *backup) { b.Revision = 4 }, false},
		"a lower revision of another lineage": {func(b *backup) { b.Revision, b.Lineage = 4, "b" }, true},
		"only a name, of the same second":     {func(b *backup) { b.Manifest = repository.Manifest{ClusterID: "c", CreatedAt: noon} }, true},
		"only a name, of the second before":   {func(b *backup) { b.Schema, b.CreatedAt = 0, noon.Add(-time.Second) }, false},
	} {
		all := repositorytest.Backups(t, noon.Add(time.Second), "500ms#5 0s#6")
		all[1].Unreadable, all[1].Problem = true, "timeout"
		tc.change(all[1])
		if got := len(repository.NewerUnread(all, all[0])) > 0; got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}
