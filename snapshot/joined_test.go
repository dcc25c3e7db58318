package snapshot

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

var errStore = errors.New("input/output error")

// If the newest backup is of another cluster with the same ID, older ones are read.
func TestALineageIsFoundBehindAnother(t *testing.T) {
	t.Parallel()
	backup := func(lineage string) *repository.Backup {
		return &repository.Backup{Schema: 1, Name: lineage, Lineage: lineage, Quorum: true, Revision: 10}
	}
	mine, other := backup("mine"), backup("other")
	answers := history("mine")
	answers["other"] = answer{another, "revision 9 wrote something else"}
	s := &Saved{Manifest: &repository.Manifest{Quorum: true, Revision: 20}}
	err := s.setLineage(earlier{backups: []*repository.Backup{other}, answers: answers, more: func() []*repository.Backup { return []*repository.Backup{mine, other} }})
	if err != nil || s.Manifest.Lineage != "mine" || len(s.Warnings) > 0 {
		t.Errorf("lineage %s, %q, %v; want the one that is proven", s.Manifest.Lineage, s.Warnings, err)
	}
}

func TestEarlierBackupsThatCannotBeRead(t *testing.T) {
	t.Parallel()
	s := &Saved{Manifest: &repository.Manifest{Quorum: true}}
	if err := s.setLineage(earlier{err: errStore}); !errors.Is(err, errStore) {
		t.Errorf("got %v, want the error of the store", err)
	}
	if err := s.setLineage(earlier{err: store.ErrDenied}); err != nil || s.Manifest.Lineage == "" || len(s.Warnings) > 0 {
		t.Errorf("write-only access: lineage %q, %q, %v; want a new one without a warning", s.Manifest.Lineage, s.Warnings, err)
	}
}

// A save compares its snapshot with the newest backup of each lineage that it reads.
func TestWhichBackupsASaveComparesWith(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(b []*repository.Manifest)
		want   string // ages
	}{
		"of each lineage":                {func([]*repository.Manifest) {}, "2h 1h"},
		"none if the bytes are the same": {func(b []*repository.Manifest) { b[3].SnapshotSHA256 = strings.Repeat("a", 64) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s, names := repositorytest.New(), map[string]string{}
				var all []*repository.Manifest
				for i, lineage := range []string{"a", "a", "b", "c"} {
					all = append(all, s.Add(t, time.Duration(4-i)*time.Hour, func(m *repository.Manifest) {
						m.Lineage, m.Recipients = lineage, []string{"age1"} // encrypted ones are compared without the member
					}))
					names[all[i].Name] = []string{"4h", "3h", "2h", "1h"}[i]
				}
				tc.change(all)
				s.PutJSON(t, repositorytest.ClusterID+"/"+all[3].Name+repository.ManifestSuffix, all[3])
				e := (&keeper{repo: s, opts: SaveOptions{Now: time.Now}}).readEarlier(t.Context(), &candidate{}, &repository.Manifest{ClusterID: repositorytest.ClusterID, SnapshotSHA256: strings.Repeat("a", 64)})
				var asked []string
				for _, name := range slices.Sorted(maps.Keys(e.answers)) {
					asked = append(asked, names[name])
				}
				if got := strings.Join(asked, " "); got != tc.want || e.err != nil {
					t.Errorf("compared with %q, %v; want %q", got, e.err, tc.want)
				}
				if more := e.more(); len(more) != len(all) {
					t.Errorf("%d backups of all lineages, want %d", len(more), len(all))
				}
			})
		})
	}
}

// Other lineages are read only if the newest backup may have another history.
func TestALineageThatContinuesNeedsNoOtherBackups(t *testing.T) {
	t.Parallel()
	last := &repository.Backup{Schema: 1, Name: "last", Lineage: "l", Quorum: true, Revision: 10}
	for name, all := range map[string][]*repository.Backup{"the first backup": nil, "a proven one": {last}} {
		e := earlier{
			backups: all, answers: history("last"),
			more: func() []*repository.Backup { t.Errorf("%s: more backups are read", name); return all },
		}
		if err := (&Saved{Manifest: &repository.Manifest{Quorum: true, Revision: 20}}).setLineage(e); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A manifest lists at most 32 lineages with another history, except those joined to the last one.
func TestTheListOfOtherHistoriesIsLimited(t *testing.T) {
	t.Parallel()
	for joined, want := range map[int]int{0: 2, 30: 32, 31: 32} {
		first := &repository.Backup{Schema: 1, Name: "first", Lineage: "a", Quorum: true}
		for i := range joined {
			first.Joined = append(first.Joined, fmt.Sprint("joined", i))
		}
		second := &repository.Backup{Schema: 1, Name: "second", Lineage: "b", Quorum: true}
		s := &Saved{Manifest: &repository.Manifest{Quorum: true, Revision: 20}}
		s.addOtherHistories(heads([]*repository.Backup{first, second}), map[string]answer{"first": {relation: another}, "second": {relation: another}})
		if got := len(s.Manifest.Apart); got != want {
			t.Errorf("%d joined lineages: the manifest lists %d, want %d", joined, got, want)
		}
	}
}

// A save reads at most 32 more backups to find its lineage.
func TestWhichEarlierBackupsCanBeCompared(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := repositorytest.New()
		var all []*repository.Manifest
		for age := 40; age > 0; age-- {
			all = append(all, s.Add(t, time.Duration(age)*time.Hour, func(m *repository.Manifest) { m.Quorum = age != 39 }))
		}
		k := &keeper{repo: s}
		if n := len(k.recentLineages(t.Context(), repositorytest.ClusterID)); n != 32 {
			t.Errorf("%d backups are read, want 32", n)
		}
		s.Errs["Get "+repositorytest.ManifestKey(all[39])] = store.ErrUnreachable
		if more := k.recentLineages(t.Context(), repositorytest.ClusterID); more != nil {
			t.Errorf("the store is out of reach, but %d backups are returned", len(more))
		}
		s.Errs["List"] = errStore
		if more := k.recentLineages(t.Context(), repositorytest.ClusterID); more != nil {
			t.Errorf("the listing fails, but %d backups are returned", len(more))
		}
	})
}

func TestAContinuedLineageLearnsOfOtherHistories(t *testing.T) {
	t.Parallel()
	older := &repository.Backup{
		Schema: 1, Name: "older", Lineage: "a", Quorum: true, Apart: []string{"lost", "replaced"}, Supersedes: []string{"replaced"},
	}
	newer := &repository.Backup{Schema: 1, Name: "newer", Lineage: "b", Quorum: true}
	s := &Saved{Manifest: &repository.Manifest{Quorum: true, Revision: 20}, apart: []string{"logged"}}
	err := s.setLineage(earlier{backups: []*repository.Backup{older, newer}, answers: map[string]answer{"older": {relation: same}, "newer": {relation: same}}})
	if got, want := fmt.Sprint(s.Manifest.Apart, s.Manifest.Supersedes), "[lost replaced logged] [replaced]"; err != nil || got != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
