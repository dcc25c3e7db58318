package snapshot

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

func fingerprinted(revision, below int64, keys ...string) *timeline.Backup {
	return (&repository.Backup{Revision: revision, Fingerprint: &repository.Fingerprint{Below: below, Keys: keys}}).Facts()
}

func TestSameKeys(t *testing.T) {
	t.Parallel()
	const uid, other = "0123456789abcdef", "fedcba9876543210"
	before := fingerprinted(100, 101, "2 2 1 a "+uid, "3 50 7 b -", "9 9 1 - -")
	for name, tc := range map[string]struct {
		after *timeline.Backup
		want  relation
	}{
		"an object with its UUID":            {fingerprinted(200, 201, "2 2 1 a "+uid), same},
		"the object changed":                 {fingerprinted(200, 201, "2 150 3 a "+uid), same},
		"nothing in common":                  {fingerprinted(200, 201, "120 150 3 a "+uid), unproven},
		"names alone":                        {fingerprinted(200, 201, "3 150 8 b -"), unproven},
		"an old key that is new here":        {fingerprinted(200, 201, "2 2 1 a "+uid, "4 4 1 c -"), another},
		"an old key in an incomplete list":   {fingerprinted(200, 0, "2 2 1 a "+uid, "4 4 1 c -"), same},
		"another object at the revision":     {fingerprinted(200, 201, "2 2 1 a "+other), another},
		"another key at the revision":        {fingerprinted(200, 201, "3 50 7 c -"), another},
		"more changes than revisions":        {fingerprinted(200, 201, "3 51 9 b -"), another},
		"fewer changes":                      {fingerprinted(200, 201, "3 150 6 b -"), another},
		"a revision without a change":        {fingerprinted(200, 201, "3 51 7 b -"), another},
		"a form that a later release writes": {fingerprinted(200, 201, "2 2 1 a "+uid+" x", "?"), unproven},
		"a number that cannot be read":       {fingerprinted(200, 201, "2 x 1 a "+uid), unproven},
		"a conflict in an incomplete list":   {fingerprinted(200, 0, "2 2 1 c "+uid), unproven},
		"the first key after the backup":     {fingerprinted(200, 201, "2 2 1 a "+uid, "101 101 1 c -"), same},
		"no fingerprint":                     {&timeline.Backup{Earliest: 200}, unproven},
	} {
		if got, why := sameKeys(before, tc.after, false); got != tc.want || (why != "") != (got == another) {
			t.Errorf("%s: %d, %q; want %d", name, got, why, tc.want)
		}
	}
}

// A manifest reveals neither names nor values. They cannot be guessed either, because 1 in
// 16 wrong names has the same mark as the right one.
func TestAFingerprintRevealsNoData(t *testing.T) {
	t.Parallel()
	state := &mvccdb.State{}
	marks := map[string]int{}
	for i := range 400 {
		key := fmt.Sprintf("/registry/secrets/pin-%d", i)
		got := fingerprintOf("c", mvccdb.Origins{Below: 9, Oldest: []mvccdb.Origin{{Key: []byte(key), CreateRevision: 2, ModRevision: 3, Version: 2}}}, state)
		raw, err := json.Marshal(got)
		if err != nil || strings.Contains(string(raw), "pin") {
			t.Fatalf("%s, %v", raw, err)
		}
		marks[got.Keys[0]]++
	}
	if len(marks) != 16 {
		t.Errorf("400 names have %d marks, want 16: %v", len(marks), marks)
	}
}

// Keys of one transaction share their create revision, so only an unchanged UID identifies them.
func TestKeysOfOneTransactionMatchOnlyByUID(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		before, after string
		want          relation
	}{
		{"2 2 1 - 0123", "2 2 1 - 0123", same},
		{"2 2 1 - 0123", "2 2 1 - 4567", unproven},
		{"2 2 1 - -", "2 2 1 - -", unproven},
	} {
		if got, why := sameKeys(fingerprinted(100, 101, tc.before), fingerprinted(200, 201, tc.after), false); got != tc.want {
			t.Errorf("%s, then %s: %d, %q; want %d", tc.before, tc.after, got, why, tc.want)
		}
	}
}

func TestAFingerprintContainsOnlyWhatIsCertain(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		key   mvccdb.Origin
		state mvccdb.State
		want  string // Below and the entry
	}{
		"a key":                  {want: `^9 0 0 0 \w -$`},
		"an object":              {key: mvccdb.Origin{UID: []byte("u")}, want: `^9 0 0 0 \w \w{16}$`},
		"a key of a transaction": {key: mvccdb.Origin{Shared: true}, want: `^9 0 0 0 - -$`},
		"during a compaction":    {state: mvccdb.State{ScheduledCompact: 5}, want: `^0 0 0 0 \w -$`},
	} {
		f := fingerprintOf("c", mvccdb.Origins{Below: 9, Oldest: []mvccdb.Origin{tc.key}}, &tc.state)
		if got := fmt.Sprint(f.Below, " ", f.Keys[0]); !regexp.MustCompile(tc.want).MatchString(got) {
			t.Errorf("%s: got %q, want %s", name, got, tc.want)
		}
	}
}
