package dbfile

import (
	"cmp"
	"errors"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// member returns a candidate whose log has one entry of each of these terms. Its
// database contains the first applied entries.
func member(t *testing.T, dir string, commit, applied int, terms ...uint64) *Candidate {
	t.Helper()
	l := &LogState{Commit: uint64(commit)}
	for i, term := range terms {
		l.extend(wal.Position{Index: uint64(i + 1), Term: term})
	}
	state := mvccdb.State{ConsistentIndex: uint64(applied), Term: terms[applied-1]}
	return &Candidate{DataDir: dir, Log: l, Report: &mvccdb.Report{State: state}}
}

// The ends of logs cannot be compared if the directories have different
// histories. A directory that cannot be used may also contain writes that the
// others lack.
func TestADirectoryThatLacksCommittedWritesIsNeverTheBest(t *testing.T) {
	t.Parallel()
	damaged := func(c *Candidate, problem string) *Candidate { c.Problem = problem; return c }
	withoutLog := damaged(member(t, "m1", 5, 5, 2, 2, 2, 2, 2), "no log")
	withoutLog.Log = nil
	withoutDatabase := damaged(member(t, "m1", 5, 5, 2, 2, 2, 2, 2), "no database")
	withoutDatabase.Report = nil
	purged := member(t, "m1", 5, 5, 2, 2, 2, 2, 2)
	purged.Log.terms, purged.Log.First = []termRun{{4, 2}}, 4
	logElsewhere := member(t, "m3", 2, 2, 2, 2)
	logElsewhere.WALDir = "/wal/m3"
	withRequest := func(index uint64, terms ...uint64) *Candidate {
		c := damaged(member(t, "m1", 2, 2, terms...), "damaged")
		c.Log.lastRequest = wal.Position{Index: index, Term: terms[index-1]}
		return c
	}
	for name, tc := range map[string]struct {
		all        []*Candidate
		best       int
		want, hint string
	}{
		"one lacks an entry of the other": {[]*Candidate{member(t, "m1", 3, 1, 2, 2, 2), member(t, "m2", 2, 2, 2, 2)}, 0, "", ""},
		"an uncommitted entry that was replaced": {
			[]*Candidate{member(t, "m1", 2, 1, 2, 2, 2), member(t, "m2", 3, 1, 2, 2, 3)}, 1, "", "",
		},
		"one was started alone": {
			[]*Candidate{member(t, "m1", 5, 1, 2, 2, 2, 2, 2), member(t, "m3", 3, 3, 2, 2, 3)}, 1, "entry 3 was committed in both", "--force-new-cluster",
		},
		"one was started with an empty disk, and the logs have no common entry": {
			[]*Candidate{purged, member(t, "m3", 3, 3, 2, 2, 3)}, 1, "committed entries up to 5, but the second has a later term", "an empty disk",
		},
		"the newest has a damaged log": {
			[]*Candidate{damaged(member(t, "m1", 5, 5, 2, 2, 2, 2, 2), "damaged"), member(t, "m3", 2, 2, 2, 2)}, 1, "m1 contains committed entries up to 5", "m1/member/snap/db --skip-hash-check",
		},
		"the newest has no log": {[]*Candidate{withoutLog, member(t, "m3", 2, 2, 2, 2)}, 1, "up to 5", "m1/member/snap/db"},
		"the best has its log elsewhere": {
			[]*Candidate{withoutDatabase, logElsewhere}, 1, "up to 5", "restore m3 --source-wal-dir /wal/m3 --data-dir NEW",
		},
		"a damaged one has a write that it has not recorded as committed": {
			[]*Candidate{withRequest(3, 2, 2, 2), member(t, "m3", 2, 2, 2, 2)}, 1, "later writes, up to entry 3 of term 2", "rescue it",
		},
		"a damaged one has only begun a term":                    {[]*Candidate{withRequest(2, 2, 2, 3), member(t, "m3", 2, 2, 2, 2)}, 1, "", ""},
		"a damaged one has a write that a later leader replaced": {[]*Candidate{withRequest(4, 2, 2, 2, 2), member(t, "m3", 2, 2, 2, 2, 3)}, 1, "", ""},
		"the best is the first":                                  {[]*Candidate{member(t, "m3", 2, 2, 2, 2), withoutDatabase}, 0, "up to 5", "restore m3 --data-dir NEW"},
		"none can be used":                                       {[]*Candidate{withoutDatabase}, -1, "", ""},
		"a damaged one ends at the same entry":                   {[]*Candidate{damaged(member(t, "m1", 3, 2, 2, 2, 2), "damaged"), member(t, "m3", 3, 2, 2, 2, 2)}, 1, "", ""},
		"an older one has a problem":                             {[]*Candidate{damaged(member(t, "m1", 2, 2, 2, 2), "damaged"), member(t, "m3", 3, 2, 2, 2, 2)}, 1, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			err := cmp.Or(checkHistories(tc.all, tc.best), checkNothingIsLost(tc.all, tc.best))
			if tc.want == "" && err == nil {
				return
			}
			if !errors.Is(err, ErrUndecided) || tc.want == "" || !strings.Contains(err.Error(), tc.want) || !strings.Contains(hint.Of(err), tc.hint) {
				t.Errorf("got %v, hint %q; want %q, hint %q", err, hint.Of(err), tc.want, tc.hint)
			}
		})
	}
}
