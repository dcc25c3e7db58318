package dbfile

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// A restored member boots in the version that wrote its state and in the next one. An
// older etcd panics, and a newer one refuses to skip a version.
func TestVersionsInWhichAStateBoots(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ storage, cluster, want string }{
		"no version is stored":           {"", "", "3.5 3.6"},
		"3.4":                            {"", "3.4.0", "3.4 3.5"},
		"3.5":                            {"", "3.5.0", "3.5 3.6"},
		"3.6":                            {"3.6.0", "3.6.0", "3.6 3.7"},
		"the cluster's version is newer": {"3.6.0", "3.7.0", "3.7"},
		"the storage version is newer":   {"3.7.0", "3.6.0", "3.7"},
		"the newest":                     {"3.7.0", "3.7.0", "3.7"},
		"a version that does not exist":  {"3.99.0", "3.99.0", ""},
		"another major version":          {"4.0.0", "4.0.0", ""},
		"no version at all":              {"x", "3.6.0", ""},
	} {
		if got := strings.Join(BootsIn(mvccdb.State{StorageVersion: tc.storage, ClusterVersion: tc.cluster}), " "); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestDirectoriesOfTwoClustersAreRefused(t *testing.T) {
	t.Parallel()
	of := func(ids ...uint64) (all []*Candidate) {
		for _, id := range ids {
			all = append(all, &Candidate{DataDir: "d", Log: &LogState{ClusterID: id}})
		}
		return append(all, &Candidate{DataDir: "without a log"})
	}
	for name, tc := range map[string]struct {
		all  []*Candidate
		want error
	}{
		"none":                  {of(), nil},
		"one cluster":           {of(7, 7), nil},
		"one that is not known": {of(7, 0), nil},
		"two clusters":          {of(7, 8), ErrClusters},
	} {
		if err := oneCluster(tc.all); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}

// The end of a directory is that of its log. Without a readable log the database tells.
func TestTheEndOfADirectory(t *testing.T) {
	t.Parallel()
	log := &LogState{Last: 9, LastTerm: 3, Commit: 8}
	report := &mvccdb.Report{State: mvccdb.State{ConsistentIndex: 5, Term: 2}}
	for name, tc := range map[string]struct {
		candidate              Candidate
		term, index, committed uint64
	}{
		"log and database":        {Candidate{Log: log, Report: report}, 3, 9, 8},
		"a database alone":        {Candidate{Report: report}, 2, 5, 5},
		"a log alone":             {Candidate{Log: log}, 3, 9, 8},
		"neither":                 {Candidate{}, 0, 0, 0},
		"a log that lost its end": {Candidate{Log: &LogState{Last: 4, LastTerm: 2, Commit: 8}}, 2, 4, 4},
		"a log that is behind":    {Candidate{Log: &LogState{Last: 4, LastTerm: 2, Commit: 4}, Report: report}, 2, 4, 5},
	} {
		term, index := tc.candidate.LastEntry()
		if got := []uint64{term, index, tc.candidate.committed()}; !slices.Equal(got, []uint64{tc.term, tc.index, tc.committed}) {
			t.Errorf("%s: got term, end and committed %v", name, got)
		}
	}
}

// Raft compares terms first: a longer log of an older term is older.
func TestTheNewerLog(t *testing.T) {
	t.Parallel()
	at := func(term, index uint64) *Candidate {
		return &Candidate{Log: &LogState{LastTerm: term, Last: index}, Report: new(mvccdb.Report)}
	}
	for name, tc := range map[string]struct {
		a, b *Candidate
		want bool
	}{
		"longer":           {at(2, 9), at(2, 8), true},
		"equal":            {at(2, 9), at(2, 9), false},
		"of a later term":  {at(3, 5), at(2, 9), true},
		"of an older term": {at(2, 9), at(3, 5), false},
	} {
		if got := newer(tc.a, tc.b); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// The term of an entry comes from the log, or from an undamaged database that ends
// with this entry.
func TestTheTermOfAnEntry(t *testing.T) {
	t.Parallel()
	state := mvccdb.State{ConsistentIndex: 5, Term: 2}
	whole, damaged := &mvccdb.Report{State: state}, &mvccdb.Report{State: state, DamageCount: 1}
	for name, tc := range map[string]struct {
		report *mvccdb.Report
		index  uint64
		want   uint64
		known  bool
	}{
		"the last of the database": {whole, 5, 2, true},
		"another":                  {whole, 4, 0, false},
		"of a damaged database":    {damaged, 5, 0, false},
		"without a database":       {nil, 5, 0, false},
		"of an old etcd":           {&mvccdb.Report{State: mvccdb.State{ConsistentIndex: 5}}, 5, 0, false},
	} {
		if term, known := (&Candidate{Report: tc.report}).termOf(tc.index); term != tc.want || known != tc.known {
			t.Errorf("%s: got %d, %t", name, term, known)
		}
	}
}
