package retention

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

var errStore = errors.New("input/output error")

// pruneCase prunes six backups, which were taken 6 to 1 hours ago.
type pruneCase struct {
	policy Policy
	change func(s *repositorytest.Memory, b []*repository.Manifest, opts *PruneOptions)
	want   string // ages of the deleted backups
	err    error
	note   string // in the notes, the hint or a reason
}

func (tc pruneCase) check(t *testing.T) {
	s, opts := repositorytest.New(), PruneOptions{Policy: tc.policy, Now: time.Now}
	var all []*repository.Manifest
	for age := 6 * time.Hour; age > 0; age -= time.Hour {
		all = append(all, s.Add(t, age, nil))
	}
	if tc.change != nil {
		tc.change(s, all, &opts)
	}
	for _, m := range all {
		s.PutJSON(t, repositorytest.ManifestKey(m), m)
	}
	p, err := Prune(t.Context(), s, opts)
	if !errors.Is(err, tc.err) {
		t.Fatalf("got %v, want %v", err, tc.err)
	}
	if p == nil {
		p = &Pruned{}
	}
	if slices.Contains(p.Backups(), nil) {
		t.Error("the result lacks a backup")
	}
	said, reported := append(p.Notes, hint.Of(err)), 0
	for _, d := range p.Decisions {
		said = append(said, d.Reasons...)
		if d.Keep && slices.Contains(d.Reasons, "not kept by any rule") {
			t.Errorf("%s is kept because of %q", d.Backup.Name, d.Reasons)
		}
		if d.Deleted {
			reported++
		}
	}
	if got := deletedAges(s, all); got != tc.want || !strings.Contains(strings.Join(said, "\n"), tc.note) {
		t.Errorf("deleted %q, want %q; said %q", got, tc.want, said)
	}
	deleted := len(strings.Fields(tc.want))
	if err == nil && reported != deleted {
		t.Errorf("%d backups are reported as deleted, want %d", reported, deleted)
	}
	if left := len(all) - deleted; len(s.Objects) > 2*left {
		t.Errorf("%d objects remain of %d backups", len(s.Objects), left)
	}
}

func checkPrunes(t *testing.T, cases map[string]pruneCase) {
	t.Parallel()
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, tc.check)
		})
	}
}

// Only backups that the policy does not keep are deleted, if no lock protects them and the store
// confirms what is wrong with them.
func TestWhatPruningDeletes(t *testing.T) {
	checkPrunes(t, map[string]pruneCase{
		"by number":                             {Policy{Last: 2}, nil, "6h 5h 4h 3h", nil, ""},
		"by size, as the listing shows it":      {Policy{MaxSize: 300}, nil, "6h 5h 4h", nil, "exceeds --max-size"},
		"by size, without reading them":         {Policy{MaxSize: 400}, nil, "6h 5h", nil, "exceeds --max-size"},
		"nothing by a size that lacks its unit": {Policy{MaxSize: 50}, nil, "", nil, "add the missing unit"},
		"no marked backup":                      {Policy{Last: 2}, func(_ *repositorytest.Memory, b []*repository.Manifest, _ *PruneOptions) { b[0].Keep = true }, "5h 4h 3h", nil, "marked with --keep"},
		"nothing in a dry run":                  {Policy{Last: 2}, func(_ *repositorytest.Memory, _ []*repository.Manifest, o *PruneOptions) { o.DryRun = true }, "", nil, "not kept by any rule"},
		"a backup is the newest although its clock was behind": {Policy{Last: 2}, func(_ *repositorytest.Memory, b []*repository.Manifest, _ *PruneOptions) {
			b[0].Ordered = time.Now()
		}, "5h 4h 3h", nil, "newest good backup"},
		"no locked manifest": {Policy{Last: 2}, func(s *repositorytest.Memory, b []*repository.Manifest, _ *PruneOptions) {
			s.Locks[repositorytest.ManifestKey(b[0])] = store.Lock{Until: time.Now().Add(time.Hour)}
		}, "5h 4h 3h", nil, "locked until"},
		"no locked data": {Policy{Last: 2}, func(s *repositorytest.Memory, b []*repository.Manifest, _ *PruneOptions) {
			s.Locks[repositorytest.ClusterID+"/"+b[0].Data] = store.Lock{LegalHold: true}
		}, "5h 4h 3h", nil, "under legal hold"},
		"a locked backup that a rule keeps anyway": {Policy{Last: 2}, func(s *repositorytest.Memory, b []*repository.Manifest, _ *PruneOptions) {
			s.Locks[repositorytest.ClusterID+"/"+b[5].Data] = store.Lock{LegalHold: true}
		}, "6h 5h 4h 3h", nil, "last 1 of 2"},
		"what is deleted already has no lock": {Policy{Last: 2}, func(s *repositorytest.Memory, b []*repository.Manifest, _ *PruneOptions) {
			s.Errs["Locked "+repositorytest.ClusterID+"/"+b[3].Data] = store.ErrNotExist
		}, "6h 5h 4h 3h", nil, ""},
		"a backup without its data": {Policy{Last: 9}, func(s *repositorytest.Memory, b []*repository.Manifest, _ *PruneOptions) {
			delete(s.Objects, repositorytest.ClusterID+"/"+b[4].Data)
		}, "2h", nil, ""},
		"a backup without its data, which no rule counts": {Policy{Last: 2}, func(s *repositorytest.Memory, b []*repository.Manifest, _ *PruneOptions) {
			delete(s.Objects, repositorytest.ClusterID+"/"+b[4].Data)
		}, "6h 5h 4h 2h", nil, ""},
	})
}

// An error before the first deletion prevents all deletions.
func TestPruningStopsAtAnError(t *testing.T) {
	unreachable := func(i int, lineage string) func(*repositorytest.Memory, []*repository.Manifest, *PruneOptions) {
		return func(s *repositorytest.Memory, b []*repository.Manifest, o *PruneOptions) {
			s.Errs["Get "+repositorytest.ManifestKey(b[i])], o.Lineage = store.ErrUnreachable, lineage
		}
	}
	noRuns := func(_ *repositorytest.Memory, _ []*repository.Manifest, o *PruneOptions) {
		o.Runs.Dir = "/dev/null/runs"
	}
	checkPrunes(t, map[string]pruneCase{
		"no rule":                             {Policy{}, nil, "", errPolicy, ""},
		"the listing fails":                   {Policy{Last: 2}, func(s *repositorytest.Memory, _ []*repository.Manifest, _ *PruneOptions) { s.Errs["List"] = errStore }, "", errStore, ""},
		"the newest backup cannot be reached": {Policy{Last: 2}, unreachable(5, ""), "", store.ErrUnreachable, ""},
		"the newest backup cannot be reached, and all stay":     {Policy{Last: 9}, unreachable(5, ""), "", store.ErrUnreachable, ""},
		"the oldest backup cannot be reached":                   {Policy{Last: 2}, unreachable(0, ""), "", store.ErrUnreachable, ""},
		"the oldest backup need not be read, because it stays":  {Policy{Last: 9}, unreachable(0, ""), "", nil, ""},
		"the oldest backup of a given lineage need not be read": {Policy{Last: 9}, unreachable(0, "l"), "", nil, ""},
		"the run cannot be registered":                          {Policy{Last: 2}, noRuns, "", syscall.ENOTDIR, ""},
		"a run that deletes nothing is not registered":          {Policy{Last: 9}, noRuns, "", nil, ""},
		"no backup can be read": {Policy{Last: 2}, func(s *repositorytest.Memory, b []*repository.Manifest, _ *PruneOptions) {
			for _, m := range b {
				s.Errs["Get "+repositorytest.ManifestKey(m)] = errStore
			}
		}, "", nil, "unreadable: "},
		"a lock is unknown": {Policy{Last: 2}, func(s *repositorytest.Memory, b []*repository.Manifest, _ *PruneOptions) {
			s.Errs["Locked "+repositorytest.ClusterID+"/"+b[3].Data] = errStore
		}, "", errStore, ""},
		"a deletion fails, which ends the run": {Policy{Last: 2}, func(s *repositorytest.Memory, b []*repository.Manifest, _ *PruneOptions) {
			s.Errs["Delete "+repositorytest.ClusterID+"/"+b[0].Data] = errStore
		}, "6h", errStore, ""},
	})
}

// Nothing is deleted while the time is uncertain, unless --force confirms it.
func TestPruningNeedsTheTime(t *testing.T) {
	asleep := func(force bool) func(*repositorytest.Memory, []*repository.Manifest, *PruneOptions) {
		return func(_ *repositorytest.Memory, _ []*repository.Manifest, o *PruneOptions) {
			time.Sleep(1440 * time.Hour)
			o.Force = force
		}
	}
	checkPrunes(t, map[string]pruneCase{
		"two months without a backup":         {Policy{Last: 2}, asleep(false), "", repository.ErrUnsureTime, "--keep-last 2 --force"},
		"two months without a backup, forced": {Policy{Last: 2}, asleep(true), "1446h 1445h 1444h 1443h", nil, ""},
		"two clocks differ":                   {Policy{Last: 2}, func(s *repositorytest.Memory, _ []*repository.Manifest, _ *PruneOptions) { s.Ahead = time.Hour }, "", repository.ErrUnsureTime, "--keep-last 2 --force"},
		"two clocks differ, forced": {Policy{Last: 2}, func(s *repositorytest.Memory, _ []*repository.Manifest, o *PruneOptions) {
			s.Ahead, o.Force = time.Hour, true
		}, "6h 5h 4h 3h", nil, ""},
		"two clocks differ in a dry run": {Policy{Last: 2}, func(s *repositorytest.Memory, _ []*repository.Manifest, o *PruneOptions) {
			s.Ahead, o.DryRun = time.Hour, true
		}, "", nil, "without --force, pruning would be refused"},
		"two clocks differ, but nothing is to be deleted": {Policy{Last: 9}, func(s *repositorytest.Memory, _ []*repository.Manifest, _ *PruneOptions) { s.Ahead = time.Hour }, "", nil, ""},
		"the store has no clock": {Policy{Last: 2}, func(s *repositorytest.Memory, _ []*repository.Manifest, _ *PruneOptions) {
			s.Errs["Now"] = store.ErrNoClock
		}, "", repository.ErrUnsureTime, "check that the time is correct"},
	})
}

// Each pause is more than twice the one before it, so none of them becomes usual.
func TestASavePostponesPruningAtMostTwice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := repositorytest.New()
		for hours := range 12 {
			s.Add(t, time.Duration(hours)*time.Hour, nil)
		}
		for i, days := range []time.Duration{3, 7, 30} {
			time.Sleep(days * 24 * time.Hour)
			m := s.Add(t, 0, nil)
			p, err := Prune(t.Context(), s, PruneOptions{Last: 1, Saved: m, Own: []string{m.Name}, Now: time.Now})
			if err != nil {
				t.Fatal(err)
			}
			if isPostponed := i < 2; (len(p.Notes) == 1) != isPostponed || dooms(p.Decisions) == isPostponed || (len(s.Objects) > 2) != isPostponed {
				t.Errorf("after %d days: %d objects, notes %q", days, len(s.Objects), p.Notes)
			}
		}
	})
}

func TestTheFirstBackupOfARunDoesNotHideAPause(t *testing.T) {
	t.Parallel()
	s := repositorytest.New()
	for hours := range 12 {
		s.Add(t, time.Duration(1000+hours)*time.Hour, nil)
	}
	first, second := s.Add(t, time.Minute, nil), s.Add(t, 0, nil)
	p, err := Prune(t.Context(), s, PruneOptions{Last: 1, Saved: second, Own: []string{second.Name, first.Name}, Now: time.Now})
	if err != nil || dooms(p.Decisions) {
		t.Errorf("pruning is not postponed: %v", err)
	}
}

// The backups of a cluster that is no longer saved are kept, with the command that deletes them.
func TestTheBackupsOfAnAbandonedClusterAreKept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := repositorytest.New()
		for days := range 3 {
			s.Add(t, time.Duration(days+60)*24*time.Hour, func(m *repository.Manifest) { m.ClusterID = "000000000000000d" })
			s.Add(t, time.Duration(days+1)*time.Hour, nil)
		}
		p, err := Prune(t.Context(), s, PruneOptions{Last: 1, Now: time.Now})
		if err != nil || len(p.Notes) != 1 || !strings.Contains(p.Notes[0], "--keep-last 1 --cluster-id 000000000000000d --force") {
			t.Fatalf("got %v, %+v; want a note about the cluster", err, p)
		}
		for _, d := range p.Decisions {
			if d.Deleted && d.Backup.ClusterID != repositorytest.ClusterID {
				t.Errorf("%s of the abandoned cluster is deleted", d.Backup.Name)
			}
		}
		if left := len(s.Objects); left != 2*(3+1) {
			t.Errorf("%d objects are left, want those of four backups", left)
		}
	})
}

// If a deletion fails, the file of the run lists what the next run has to finish.
func TestAFailedDeletionIsListed(t *testing.T) {
	t.Parallel()
	for _, fails := range []bool{false, true} {
		s, runs := repositorytest.New(), repository.Runs{Dir: t.TempDir()}
		var data []string
		for _, age := range []time.Duration{3 * time.Hour, 2 * time.Hour, time.Hour} {
			data = append(data, repositorytest.ClusterID+"/"+s.Add(t, age, nil).Data)
		}
		var want []string
		if fails {
			s.Errs["Delete "+data[1]], want = errStore, data[:2]
		}
		if _, err := Prune(t.Context(), s, PruneOptions{Last: 1, Runs: runs, Now: time.Now}); errors.Is(err, errStore) != fails {
			t.Errorf("got %v, want an error: %t", err, fails)
		}
		var listed []string
		ended, living := runs.Read(repository.PlaceOf(s))
		for _, d := range ended {
			listed = append(listed, d.File.Deleting...)
			d.Run.Abandon()
		}
		if !slices.Equal(listed, want) || len(living) > 0 {
			t.Errorf("the file lists %q, want %q; %d runs have not ended", listed, want, len(living))
		}
	}
}

// deletedAges returns the ages of the backups whose manifests are gone.
func deletedAges(s *repositorytest.Memory, all []*repository.Manifest) string {
	var ages []string
	for _, m := range all {
		if _, ok := s.Objects[repositorytest.ManifestKey(m)]; !ok {
			ages = append(ages, strings.TrimSuffix(time.Since(m.CreatedAt).Truncate(time.Hour).String(), "0m0s"))
		}
	}
	return strings.Join(ages, " ")
}

// Pruning is about one history: the one that was asked for, that of the run's own backup, or
// the current one.
func TestWhichHistoryIsPruned(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(s *repositorytest.Memory, b []*repository.Manifest)
		opts   PruneOptions
		want   string
		err    error
	}{
		"the newest":                             {nil, PruneOptions{}, "4h 3h 2h", nil},
		"the one that was asked for":             {nil, PruneOptions{Lineage: "a"}, "6h", nil},
		"an old one of which all stay":           {nil, PruneOptions{Lineage: "a", Last: 2}, "", nil},
		"an unknown one":                         {nil, PruneOptions{Lineage: "x"}, "", repository.ErrNoBackup},
		"that of the run's backup":               {nil, PruneOptions{Saved: &repository.Manifest{Lineage: "a"}}, "6h", nil},
		"all, without a contradiction":           {func(_ *repositorytest.Memory, b []*repository.Manifest) { b[5].Apart = nil }, PruneOptions{}, "6h 5h 4h 3h 2h", nil},
		"only the named part of the current one": {func(_ *repositorytest.Memory, b []*repository.Manifest) { b[5].Apart = nil }, PruneOptions{Lineage: "a"}, "6h", nil},
		"none, if a newer backup cannot be read": {func(s *repositorytest.Memory, b []*repository.Manifest) {
			s.Errs["Get "+repositorytest.ManifestKey(b[5])] = errStore
		}, PruneOptions{}, "", nil},
		"the older ones, if another is asked for": {func(s *repositorytest.Memory, b []*repository.Manifest) {
			s.Errs["Get "+repositorytest.ManifestKey(b[5])] = errStore
		}, PruneOptions{Lineage: "a"}, "6h", nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := repositorytest.New()
				var all []*repository.Manifest
				for i, lineage := range []string{"a", "a", "b", "b", "b", "b"} {
					all = append(all, s.Add(t, time.Duration(6-i)*time.Hour, func(m *repository.Manifest) { m.Lineage = lineage }))
				}
				all[5].Apart = []string{"a"}
				if tc.change != nil {
					tc.change(s, all)
				}
				s.PutJSON(t, repositorytest.ManifestKey(all[5]), all[5])
				tc.opts.Last, tc.opts.Now = max(1, tc.opts.Last), time.Now
				if _, err := Prune(t.Context(), s, tc.opts); !errors.Is(err, tc.err) {
					t.Errorf("got %v, want %v", err, tc.err)
				}
				if got := deletedAges(s, all); got != tc.want {
					t.Errorf("deleted %q, want %q", got, tc.want)
				}
			})
		})
	}
}

// A backup is not deleted for missing data that appears a moment later, or that cannot be
// looked for.
func TestABackupWhoseDataMayExistIsKept(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		stored  bool
		err     error
		problem string
		kept    bool
	}{
		"it is missing":            {false, nil, repository.MissingData, false},
		"it has appeared":          {true, nil, repository.MissingData, true},
		"it cannot be looked for":  {false, errStore, repository.MissingData, true},
		"it exists, but is broken": {true, nil, "its data object has 5 bytes, but the manifest says 100", false},
		"nothing is wrong with it": {false, errStore, "", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := repositorytest.New()
				m := s.Add(t, time.Hour, nil)
				key := repositorytest.ClusterID + "/" + m.Data
				if tc.problem == repository.MissingData {
					delete(s.Objects, key)
				} else if tc.problem != "" {
					s.Objects[key] = []byte("short")
				}
				all, err := repository.List(t.Context(), s, "")
				if err != nil || all[0].Problem != tc.problem {
					t.Fatal(all, err)
				}
				s.Errs["Stat "+key] = tc.err
				if tc.stored {
					s.Objects[key] = []byte("short")
				}
				d := &Decision{Backup: all[0], Reasons: []string{"not kept by any rule"}}
				(&Pruned{Decisions: []*Decision{d}}).confirmBroken(t.Context(), s)
				if d.Keep != tc.kept || len(d.Reasons) != 1 {
					t.Errorf("kept %t, %q; want %t", d.Keep, d.Reasons, tc.kept)
				}
			})
		})
	}
}

// A record that the cluster was unchanged is useless as soon as there is a newer backup.
func TestObsoleteUnchangedRecordsAreDeleted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := repositorytest.New()
		s.Add(t, 2*time.Hour, nil)
		s.Add(t, -time.Hour, nil) // a wrong clock makes no record obsolete
		for _, age := range []time.Duration{3 * time.Hour, 2 * time.Hour, time.Hour} {
			s.PutJSON(t, repositorytest.ClusterID+"/"+repository.BaseName(time.Now().Add(-age), 1, "00000002")+repository.SeenSuffix, repository.Seen{})
		}
		if _, err := Prune(t.Context(), s, PruneOptions{Last: 1, Now: time.Now}); err != nil {
			t.Fatal(err)
		}
		if left := len(s.Objects) - 4; left != 2 {
			t.Errorf("%d records are left, want the two that are not older than the backup", left)
		}
	})
}
