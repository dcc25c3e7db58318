package restore

import (
	"crypto/sha256"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// An automatic bump is the same number for every member, and for all data.
func TestWhereARestorePutsTheRevision(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		kubernetes string
		bump       Bump
		revision   int64
		compacted  bool
		refused    bool
	}{
		"as it was":                      {"/registry", Bump{}, 10, false, false},
		"by a number":                    {"", Bump{By: 5}, 15, false, false},
		"by a number, compacted":         {"", Bump{By: 5, Compacted: true}, 15, true, false},
		"automatic, without Kubernetes":  {"", Bump{Auto: true, By: 5, Compacted: true}, 1_000_000_010, true, false},
		"automatic, with Kubernetes":     {"/registry", Bump{Auto: true, By: 5}, 1_000_000_010, true, false},
		"to the largest revision":        {"", Bump{By: math.MaxInt64 - 10}, math.MaxInt64, false, false},
		"past the largest revision":      {"", Bump{By: math.MaxInt64 - 9}, 0, false, true},
		"by more than a revision can be": {"", Bump{By: math.MaxUint64}, 0, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &Restored{Kubernetes: tc.kubernetes, Report: &mvccdb.Report{Revision: 10}}
			err := r.setRevision(tc.bump)
			if r.Revision != tc.revision || r.Compacted != tc.compacted || (err != nil) != tc.refused {
				t.Errorf("revision %d, compacted %t, %v; want %+v", r.Revision, r.Compacted, err, tc)
			}
		})
	}
}

// A snapshot ends with the SHA-256 of its database, a database file does not.
func TestWhichSourcesNeedAChecksum(t *testing.T) {
	t.Parallel()
	sum := sha256.Sum256([]byte("database"))
	other := sha256.Sum256([]byte("other"))
	for name, tc := range map[string]struct {
		trailer  []byte
		database bool // the source is a database file
		skip     bool
		want     error
	}{
		"the right checksum":       {sum[:], false, false, nil},
		"another one":              {other[:], false, false, new(ChecksumError)},
		"another one, skipped":     {other[:], false, true, nil},
		"none":                     {nil, false, false, ErrNoTrailer},
		"none, skipped":            {nil, false, true, nil},
		"none in a database file":  {nil, true, false, nil},
		"a wrong one in such file": {other[:], true, false, new(ChecksumError)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			err := (&Copied{Trailer: tc.trailer, DatabaseSHA256: sum}).checkTrailer(Source{Name: "s", Database: tc.database}, tc.skip)
			_, wrong := errors.AsType[*ChecksumError](err)
			_, wantWrong := tc.want.(*ChecksumError) //nolint:errorlint // the table's own value
			if wrong != wantWrong || (!wantWrong && !errors.Is(err, tc.want)) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
		})
	}
}

// Members restored from one snapshot get one token, and a log that was applied
// counts as content.
func TestTheTokenComesFromTheContent(t *testing.T) {
	t.Parallel()
	c := Copied{DatabaseSHA256: sha256.Sum256([]byte("a"))}
	token := c.Token()
	if !IsToken(token) {
		t.Errorf("%s is not taken for a token", token)
	}
	c.Replayed = &Replayed{}
	if got := c.Token(); got != token {
		t.Errorf("a log without entries changed the token from %s to %s", token, got)
	}
	c.Replayed = &Replayed{Entries: 1, digest: sha256.Sum256([]byte("entry"))}
	if got := c.Token(); got == token || !IsToken(got) {
		t.Errorf("an applied entry gives token %s, want another one than %s", got, token)
	}
	c.Replayed, c.toRevision = nil, 5
	if got := c.Token(); got == token || !IsToken(got) {
		t.Errorf("an earlier revision gives token %s, want another one than %s", got, token)
	}
	for _, text := range []string{"", "etcd-cluster", "etcdkit-", token + "0", token[:len(token)-1], "etcdkit-" + strings.Repeat("x", 12), strings.TrimPrefix(token, "etcdkit-")} {
		if IsToken(text) {
			t.Errorf("%q is taken for a token", text)
		}
	}
}

type changes struct{ ChangeLog }

// A source has the revisions after its last compaction. Its log may continue beyond the newest one.
// A bump must pass the newest revision, because clients may know it.
func TestWhichRevisionsCanBeRestored(t *testing.T) {
	t.Parallel()
	report := &mvccdb.Report{Revision: 100, State: mvccdb.State{FinishedCompact: 20}}
	errBump := errors.New("the bump is too small")
	for name, tc := range map[string]struct {
		revision int64
		log      ChangeLog
		bump     Bump
		want     error
	}{
		"the compacted one":             {20, nil, Bump{}, nil},
		"one before the compaction":     {19, nil, Bump{}, keyspace.ErrCompacted},
		"the newest":                    {100, nil, Bump{}, nil},
		"a later one":                   {101, nil, Bump{}, keyspace.ErrFuture},
		"a later one with a log":        {101, changes{}, Bump{}, nil},
		"bumped to the newest":          {90, nil, Bump{By: 10}, errBump},
		"bumped beyond the newest":      {90, nil, Bump{By: 11}, nil},
		"bumped by an automatic choice": {90, nil, Bump{Auto: true, By: 10}, nil},
	} {
		err := checkRange(Source{Name: "s", Changes: tc.log}, report.State.CompactRevision(), report.Revision, Options{ToRevision: tc.revision, Bump: tc.bump})
		if tc.want == errBump { //nolint:errorlint // the table's own value
			if !strings.Contains(hint.Of(err), "--bump-revision 11 or more") {
				t.Errorf("%s: got %v (%s), want the smallest bump", name, err, hint.Of(err))
			}
		} else if !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}

// A restore to a revision keeps the last change of each key up to there. A deletion only stays if
// it belongs to this revision itself. Leases of removed changes are forgotten.
func TestWhichChangesSurviveARestoreToARevision(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ changes, want string }{
		"one change":                     {"a1", "a1"},
		"the last of two":                {"a1 a2", "a2"},
		"of each key":                    {"a1 b2 a3", "b2 a3"},
		"not a later one":                {"a1 a4", "a1"},
		"a deletion at the revision":     {"a1 a3-", "a3-"},
		"no earlier deletion":            {"a1 a2-", ""},
		"not what a deletion superseded": {"a1 a2- a3", "a3"},
		"with a lease":                   {"a1+", "a1+"},
		"a lease that was dropped":       {"a1+ a2", "a2"},
		"not a later lease":              {"a1 b4+", "a1"},
	} {
		words := strings.Fields(tc.changes)
		for inFile := range len(words) + 1 {
			if got := survivorsOf(t, words[:inFile], words[inFile:]); got != tc.want {
				t.Errorf("%s, with %d in the database: got %q, want %q", name, inFile, got, tc.want)
			}
		}
	}
}

// survivorsOf returns the changes that survive a restore to revision 3. A change consists of a key, a
// revision, and - for a deletion or + for a lease.
func survivorsOf(t *testing.T, inFile, inLog []string) string {
	t.Helper()
	s, words := newSurvivors(Options{ToRevision: 3}), slices.Concat(inLog, inFile)
	slices.Reverse(words[:len(inLog)])
	s.inLog = uint32(len(inLog))
	for _, w := range words {
		m := recordMark{key: s.keys.ID([]byte(w[:1])), rev: int64(w[1] - '0'), deleted: strings.HasSuffix(w, "-")}
		if strings.HasSuffix(w, "+") {
			m.lease = 7
		}
		s.add(m)
	}
	var left []string
	for i := range words {
		number := uint32(len(inLog) + i)
		if i >= len(inFile) {
			number = uint32(len(words) - 1 - i)
		}
		if !s.isRemoved(number) {
			left = append(left, words[number])
		}
		if wants := !s.isRemoved(number) && strings.HasSuffix(words[number], "+"); (s.leases[number] == 7) != wants {
			t.Errorf("%v: %s has lease %d", words, words[number], s.leases[number])
		}
	}
	return strings.Join(left, " ")
}

// The newest revision of a lease key decides whether an API server still announces itself. The
// revisions arrive in any order.
func TestWhichAPIServersAreStillAnnounced(t *testing.T) {
	t.Parallel()
	written, deleted := mvccdb.Revision{Main: 5, Sub: 1}, mvccdb.Revision{Main: 5, Sub: 2}
	for name, tc := range map[string]struct {
		written, deleted mvccdb.Revision
		stale            bool
	}{
		"deleted in the same transaction": {written, deleted, false},
		"written in the same transaction": {deleted, written, true},
		"deleted later":                   {written, mvccdb.Revision{Main: 6}, false},
		"written later":                   {mvccdb.Revision{Main: 6}, deleted, true},
	} {
		key := []byte("/registry/masterleases/10.0.0.1")
		records := []mvccdb.Record{{Key: key, Rev: tc.written}, {Key: key, Rev: tc.deleted, Tombstone: true}}
		for range 2 {
			w := newKeyWatch()
			for i := range records {
				w.addLease(&records[i])
			}
			if stale := len(w.stale()) == 1; stale != tc.stale {
				t.Errorf("%s: stale %t, want %t", name, stale, tc.stale)
			}
			records[0], records[1] = records[1], records[0]
		}
	}
}

func TestOnlyTheLastOfManyChangesSurvives(t *testing.T) {
	t.Parallel()
	const changes = 130
	s := newSurvivors(Options{ToRevision: 1})
	for range changes {
		s.add(recordMark{key: s.keys.ID([]byte("a")), rev: 1})
	}
	for i := range uint32(changes) {
		if s.isRemoved(i) != (i < changes-1) {
			t.Errorf("change %d is removed: %t", i, s.isRemoved(i))
		}
	}
	if prefix := newKeyWatch().prefix(); prefix != "" {
		t.Errorf("without keys, the prefix of Kubernetes is %s", prefix)
	}
}

// With the history, superseded changes stay. Only live keys need their leases.
func TestWhichChangesSurviveWithTheHistory(t *testing.T) {
	t.Parallel()
	s := newSurvivors(Options{ToRevision: 3, KeepHistory: true})
	key := s.keys.ID([]byte("a"))
	err := s.addAll([]recordMark{{key: key, rev: 1, lease: 7}, {key: key, rev: 2, deleted: true}, {key: key, rev: 4}})
	if err != nil || s.isRemoved(0) || s.isRemoved(1) || !s.isRemoved(2) || len(s.leases) != 0 {
		t.Errorf("removed %b, leases %v, %v; want only the last change removed, and no lease", s.removed, s.leases, err)
	}
}

// Members of one cluster may be restored by different releases of etcdkit, so tokens must never change.
func TestTokensStayTheSame(t *testing.T) {
	t.Parallel()
	var digest logDigest
	digest.add(&mvccdb.Record{RawKey: []byte("a"), RawValue: []byte("bc")})
	for want, c := range map[string]*Copied{
		"etcdkit-000000000000": {},
		"etcdkit-11f94b124ac2": {toRevision: 5, changes: digest.bytes()},
	} {
		if got := c.Token(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// A temporary copy contains all secrets, so it exists only if the plan must read the keys of a stream.
func TestWhenAPlanCopiesItsSource(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		src  Source
		opts Options
		want bool
	}{
		"only the token is needed": {},
		"an automatic bump":        {opts: Options{Bump: Bump{Auto: true}}},
		"old data to pass":         {opts: Options{Served: 5}, want: true},
		"an earlier revision":      {opts: Options{ToRevision: 5}, want: true},
		"a file":                   {src: Source{At: strings.NewReader("")}, opts: Options{ToRevision: 5}},
	} {
		kept := newPlanCopy(t.Context(), tc.src, tc.opts)
		if (kept.File != nil) != tc.want {
			t.Errorf("%s: got %v, want a copy: %t", name, kept.File, tc.want)
		}
		kept.remove() // writes now fail, as on a full disk
		if _, err := readForPlan(t.Context(), Source{Reader: strings.NewReader("data")}, &kept); err != nil || kept.File != nil {
			t.Errorf("%s: got %v and %v, want the plan to continue without the copy", name, err, kept.File)
		}
	}
}

func TestOnlyUnappliedEntriesNeedMoreSpace(t *testing.T) {
	t.Parallel()
	for applied, want := range map[uint64]int64{5: 1000, 4: 1020} {
		src := Source{Size: 1000, Log: &dbfile.LogState{Last: 5, Applied: applied, EntryBytes: 10}}
		if got := src.spaceNeeded(); got != want {
			t.Errorf("%d of 5 entries are applied: got %d bytes, want %d", applied, got, want)
		}
	}
}

func TestOnlyAFileInADataDirectoryMayLackItsChecksum(t *testing.T) {
	t.Parallel()
	for dir, want := range map[string]error{"": ErrNoTrailer, "/var/lib/etcd": nil} {
		if err := new(Copied).checkTrailer(FromFile(&dbfile.File{DataDir: dir}), false); !errors.Is(err, want) {
			t.Errorf("data directory %q: got %v, want %v", dir, err, want)
		}
	}
}

// Entries of the write-ahead log add revisions, which a plan cannot count.
func TestAPlanChecksTheRevisionUnlessEntriesAreApplied(t *testing.T) {
	t.Parallel()
	for entries, checks := range map[uint64]bool{0: true, 1: false} {
		c := Copied{Replayed: &Replayed{Entries: entries}}
		if err := c.planRevision(t.Context(), Source{At: strings.NewReader("")}, Options{ToRevision: 5}); (err != nil) != checks {
			t.Errorf("%d entries and an empty database: %v", entries, err)
		}
	}
}

func TestStaleAPIServersAreSorted(t *testing.T) {
	t.Parallel()
	w := newKeyWatch()
	for i := range byte(20) {
		w.addLease(&mvccdb.Record{Key: []byte{'z' - i}})
	}
	if got := w.stale(); !slices.IsSorted(got) {
		t.Errorf("got %q", got)
	}
}

// The number of a record must not wrap around, or the wrong records would be removed.
func TestTooManyRevisionsAreRefused(t *testing.T) {
	t.Parallel()
	s := &survivors{count: math.MaxUint32}
	if full, over := s.addAll(nil), s.addAll(make([]recordMark, 1)); full != nil || over == nil {
		t.Errorf("at the limit: %v; above it: %v", full, over)
	}
}
