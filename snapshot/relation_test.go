package snapshot

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// A revision, a log and a term never go back in one history. Apart from that only
// the same content or an answer of the member proves one.
func TestRelationOfTwoBackups(t *testing.T) {
	t.Parallel()
	fingerprint := func(below, changed int64, version int) *repository.Fingerprint { // of an object and of a key that was changed
		return &repository.Fingerprint{Below: below, Keys: []string{"2 2 1 a 0123456789abcdef", fmt.Sprintf("3 %d %d b -", changed, version)}}
	}
	for name, tc := range map[string]struct {
		change func(m, before *repository.Manifest)
		answer answer
		want   relation
	}{
		"nothing is known":                     {func(_, _ *repository.Manifest) {}, answer{}, unproven},
		"the revision went back":               {func(_, b *repository.Manifest) { b.Revision = 106 }, answer{}, another},
		"the revision stayed":                  {func(_, b *repository.Manifest) { b.Revision = 105 }, answer{}, unproven},
		"a member without quorum is behind":    {func(m, b *repository.Manifest) { m.Quorum, b.Revision = false, 106 }, answer{}, unproven},
		"it went back behind an unread backup": {func(_, b *repository.Manifest) { b.Revision, b.RevisionBefore, b.RevisionAfter = 0, 106, 300 }, answer{}, another},
		"an unread backup may be as old":       {func(_, b *repository.Manifest) { b.Revision, b.RevisionBefore, b.RevisionAfter = 0, 105, 300 }, answer{}, unproven},
		"more revisions than entries":          {func(m, _ *repository.Manifest) { m.AppliedIndex = 189 }, answer{}, another},
		"an entry for each revision":           {func(m, _ *repository.Manifest) { m.AppliedIndex = 190 }, answer{}, unproven},
		"the same bytes":                       {func(m, b *repository.Manifest) { m.SnapshotSHA256, b.SnapshotSHA256 = "x", "x" }, answer{}, same},
		"an empty keyspace":                    {func(_, b *repository.Manifest) { b.Revision, b.AppliedIndex = 1, 4 }, answer{}, same},
		"the member has the content":           {func(_, _ *repository.Manifest) {}, answer{same, ""}, same},
		"the member has other content":         {func(_, _ *repository.Manifest) {}, answer{another, "revision 9 wrote something else"}, another},
		"the same objects": {func(m, b *repository.Manifest) {
			m.Fingerprint, b.Fingerprint = fingerprint(101, 99, 8), fingerprint(91, 85, 7)
		}, answer{}, same},
		"the earlier backup is ahead of it": {func(m, b *repository.Manifest) {
			m.Revision, m.Fingerprint, b.Fingerprint = 80, fingerprint(81, 50, 7), fingerprint(91, 85, 8)
		}, answer{}, same},
		"a revision beats an answer": {func(_, b *repository.Manifest) { b.Revision = 106 }, answer{same, ""}, another},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := &repository.Manifest{Quorum: true, Revision: 100, RevisionAfter: 105, AppliedIndex: 200}
			before := &repository.Backup{Name: "before", Revision: 90, AppliedIndex: 180, RaftTerm: 3}
			tc.change(m, &before.Manifest)
			s := &Saved{Manifest: m, after: position{210, 3}}
			if got, why := s.relationTo(before, map[string]answer{"before": tc.answer}); got != tc.want || (why != "") != (got == another) {
				t.Errorf("got %d, %q; want %d", got, why, tc.want)
			}
		})
	}
}

// The log of a cluster never gets shorter, and its term never decreases.
func TestAHistoryWhoseLogWentBackIsAnother(t *testing.T) {
	t.Parallel()
	before := &repository.Backup{Name: "before", Revision: 90, AppliedIndex: 180, RaftTerm: 3}
	for after, want := range map[position]relation{
		{179, 3}: another, {180, 3}: unproven, {0, 3}: unproven, {210, 2}: another, {210, 0}: unproven,
	} {
		s := &Saved{Manifest: &repository.Manifest{Quorum: true, Revision: 100, RevisionAfter: 105, AppliedIndex: 200}, after: after}
		if got, why := s.relationTo(before, nil); got != want || (why != "") != (got == another) {
			t.Errorf("%+v: got %d, %q; want %d", after, got, why, want)
		}
	}
}

// Each new backup is compared with one of each lineage: its newest good one.
func TestTheHeadsOfLineages(t *testing.T) {
	t.Parallel()
	all := func(drawing string) (all []*repository.Backup) { // name, lineage, revision, ! without quorum
		for i, word := range strings.Fields(drawing) {
			lineage, revision, _ := strings.Cut(strings.TrimSuffix(word, "!"), "#")
			b := &repository.Backup{Schema: 1, Name: word, Lineage: lineage, Quorum: !strings.HasSuffix(word, "!"), CreatedAt: time.Unix(int64(i), 0)}
			if _, err := fmt.Sscan(revision, &b.Revision); err != nil {
				t.Fatal(err)
			}
			all = append(all, b)
		}
		return all
	}
	for drawing, want := range map[string]string{
		"":                                    "",
		"a#1 a#2":                             "a#2",
		"a#1 a#2 b#1":                         "b#1 a#2",
		"a#2 a#1":                             "a#2",
		"a#2 a#02":                            "a#02", // the later one
		"a#1 a#2!":                            "a#1",
		"a#1 b#1!":                            "a#1",
		"a#1 b#1 c#1 d#1 e#1 f#1 g#1 h#1 i#1": "i#1 h#1 g#1 f#1 e#1 d#1 c#1 b#1",
	} {
		var got []string
		for _, b := range heads(all(drawing)) {
			got = append(got, b.Name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", drawing, got, want)
		}
	}
}

func TestLineagesOfAnotherHistoryAreNotJoined(t *testing.T) {
	t.Parallel()
	m := &repository.Manifest{Lineage: "a", Apart: []string{"x"}}
	for _, b := range []repository.Manifest{
		{Lineage: "b", Joined: []string{"c", "x", "a"}},
		{Lineage: "b"},
		{Lineage: "a"},
		{Lineage: "x"},
		{Lineage: "d", Apart: []string{"a"}},
	} {
		joinLineage(m, &repository.Backup{Manifest: b})
	}
	if !slices.Equal(m.Joined, []string{"b", "c"}) {
		t.Errorf("joined %v, want b and c", m.Joined)
	}
}

// A restored copy of a cluster has all keys of the original, so a backup may look like
// the next one of both. Its log tells which it continues.
func TestOfTwoHistoriesTheCloserOneGoesOn(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		older, newer uint64 // applied index at revision 10
		wrote        int64  // revisions that the newer one has more
		apart        bool
		want         string
		joined       int
	}{
		"the original":                           {100, 50, 0, true, "older", 0},
		"the original, after writes to the copy": {100, 105, 50, true, "older", 0},
		"the copy":                               {50, 100, 0, true, "newer", 0},
		"both as close":                          {50, 50, 0, true, "newer", 0},
		"two names of one history":               {100, 50, 0, false, "newer", 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			backup := func(lineage string, index uint64) *repository.Backup {
				return &repository.Backup{Schema: 1, Name: lineage, Lineage: lineage, Quorum: true, Revision: 10, AppliedIndex: index}
			}
			older, newer := backup("older", tc.older), backup("newer", tc.newer)
			newer.Revision += tc.wrote
			if tc.apart {
				newer.Apart = []string{"older"}
			}
			s := &Saved{Manifest: &repository.Manifest{Quorum: true, Revision: 100, AppliedIndex: 1000}}
			if err := s.setLineage(earlier{backups: []*repository.Backup{older, newer}, answers: history("older", "newer")}); err != nil {
				t.Fatal(err)
			}
			if s.Manifest.Lineage != tc.want || len(s.Manifest.Joined) != tc.joined {
				t.Errorf("lineage %s, joined %v; want %s and %d", s.Manifest.Lineage, s.Manifest.Joined, tc.want, tc.joined)
			}
		})
	}
}

// What a new lineage says about those before it.
func TestWhatANewLineageRemembers(t *testing.T) {
	t.Parallel()
	backup := func(lineage string) *repository.Backup {
		return &repository.Backup{Schema: 1, Name: lineage + "-1", Lineage: lineage, Quorum: true, Revision: 10, AppliedIndex: 50}
	}
	other := answer{another, "revision 9 wrote something else"}
	for name, tc := range map[string]struct {
		all      []*repository.Backup
		answers  map[string]answer
		unproven string
		apart    []string
		warning  string
	}{
		"nothing was there":           {nil, nil, "", nil, ""},
		"nothing proves the one":      {[]*repository.Backup{backup("a")}, nil, "a-1", nil, ""},
		"it is another history":       {[]*repository.Backup{backup("a")}, map[string]answer{"a-1": other}, "", []string{"a"}, "--supersede a "},
		"both are other histories":    {[]*repository.Backup{backup("a"), backup("b")}, map[string]answer{"a-1": other, "b-1": other}, "", []string{"a", "b"}, "--supersede b "},
		"one may be, another is not":  {[]*repository.Backup{backup("a"), backup("b")}, map[string]answer{"b-1": other}, "a-1", []string{"b"}, "--supersede b "},
		"the last one cannot be read": {[]*repository.Backup{{Name: "u", Unreadable: true}}, nil, "u", nil, ""},
		"of two the newer may go on":  {[]*repository.Backup{backup("a"), backup("b")}, nil, "b-1", nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &Saved{Manifest: &repository.Manifest{Quorum: true, Revision: 100, AppliedIndex: 1000}}
			if err := s.setLineage(earlier{backups: tc.all, answers: tc.answers}); err != nil {
				t.Fatal(err)
			}
			m, warnings := s.Manifest, strings.Join(s.Warnings, "\n")
			if m.Lineage == "" || m.Unproven != tc.unproven || !slices.Equal(m.Apart, tc.apart) || !strings.Contains(warnings, tc.warning) || (tc.warning == "") != (warnings == "") {
				t.Errorf("unproven %q, apart %v, warnings %q", m.Unproven, m.Apart, warnings)
			}
		})
	}
}

// A new backup is the newest one, even if an earlier clock was ahead.
func TestANewBackupIsOrderedLast(t *testing.T) {
	t.Parallel()
	now := time.Unix(1000, 0)
	for ahead, want := range map[time.Duration]time.Time{-time.Hour: now, 0: now, time.Minute: now.Add(time.Minute + time.Millisecond)} {
		s := &Saved{Manifest: &repository.Manifest{CreatedAt: now}}
		s.setOrder([]*repository.Backup{{CreatedAt: now.Add(ahead)}}, now)
		if got := s.Manifest.Order(); !got.Equal(want) {
			t.Errorf("after a backup that is %s ahead: got %s, want %s", ahead, got, want)
		}
	}
	first := &Saved{Manifest: &repository.Manifest{CreatedAt: now}}
	first.setOrder(nil, now)
	if !first.Manifest.Order().Equal(now) {
		t.Errorf("the first backup: got %s, want %s", first.Manifest.Order(), now)
	}
}

// Keys that were written once look alike in every cluster that the same script has
// set up. Several keys must have been changed alike, too.
func TestHowManyKeysProveAHistory(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		changed, names int
		want           relation
	}{
		"enough":             {3, 6, same},
		"too few changed":    {2, 6, unproven},
		"too few altogether": {3, 5, unproven},
	} {
		var keys []string
		for i := range tc.names {
			key := fmt.Sprintf("%d %d 1 a -", 10+i, 10+i)
			if i < tc.changed {
				key = fmt.Sprintf("%d 50 3 a -", 10+i)
			}
			keys = append(keys, key)
		}
		if got, _ := sameKeys(fingerprinted(100, 101, keys...), fingerprinted(200, 201, keys...), false); got != tc.want {
			t.Errorf("%s: got %d, want %d", name, got, tc.want)
		}
	}
}

// An object may be deleted and made again under its name. Several at once are other
// objects, unless one is still there.
func TestOtherObjectsUnderTheSameNames(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		others, kept int
		below        int64
		want         relation
	}{
		"two":                     {2, 0, 201, unproven},
		"three":                   {3, 0, 201, another},
		"three, and one is there": {3, 1, 201, same},
		"three, perhaps":          {3, 0, 0, unproven},
	} {
		var before, after []string
		for i := range tc.others + tc.kept {
			before = append(before, fmt.Sprintf("%d 50 3 a %016d", 10+i, i))
			uid := i
			if i < tc.others {
				uid += 100
			}
			after = append(after, fmt.Sprintf("%d 150 4 a %016d", 10+i, uid))
		}
		earlier, later := fingerprinted(100, 101, before...), fingerprinted(200, tc.below, after...)
		if got, why := sameKeys(earlier, later, false); got == another {
			t.Errorf("%s, without Kubernetes: %s", name, why)
		}
		later.Keys.Kubernetes = true
		if got, _ := sameKeys(earlier, later, false); got != tc.want {
			t.Errorf("%s: got %d, want %d", name, got, tc.want)
		}
	}
}
