package repository_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

const (
	day     = 24 * time.Hour
	maxSkew = 5 * time.Minute // accepted difference of clocks
)

var errStore = errors.New("input/output error")

// ageCase judges the age of twelve backups, which were taken 12 to 1 days ago.
type ageCase struct {
	change           func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest)
	limit, verified  time.Duration
	newest, deepest  int // age in days, 0 for none
	err              error
	problem, noteHas string
}

// addVerification adds a verification, and returns its key.
func addVerification(t *testing.T, s *repositorytest.Memory, m *repository.Manifest, result repository.Result, level repository.Level) string {
	t.Helper()
	v := repository.Verification{Name: m.Name, At: time.Now().UTC(), OK: result == repository.ResultOK, Result: result, Level: level}
	key := m.ClusterID + "/" + v.RecordName()
	s.PutJSON(t, key, v)
	return key
}

// addSeen adds a record of a run that found the cluster unchanged, and returns its key.
func addSeen(t *testing.T, s *repositorytest.Memory, age time.Duration, m *repository.Manifest) string {
	t.Helper()
	key := repositorytest.ClusterID + "/" + repository.BaseName(time.Now().Add(-age), 1, "00000002") + repository.SeenSuffix
	s.PutJSON(t, key, repository.Seen{At: time.Now().Add(-age), Backup: m.Name})
	return key
}

func (tc ageCase) check(t *testing.T) {
	s, all, names := repositorytest.New(), []*repository.Manifest{}, map[int]string{}
	for days := 12; days > 0; days-- {
		m := s.Add(t, time.Duration(days)*day, nil)
		all, names[days] = append(all, m), m.Name
	}
	if tc.change != nil {
		tc.change(t, s, all)
	}
	f, err := repository.Age(t.Context(), withClock{s}, "", tc.limit, tc.verified, time.Now())
	if !errors.Is(err, tc.err) {
		t.Fatalf("got %v, want %v", err, tc.err)
	}
	if f == nil {
		return
	}
	if f.Newest != names[tc.newest] || f.Verified != names[tc.deepest] {
		t.Errorf("newest %s, verified %s; want those of %d and %d days ago", f.Newest, f.Verified, tc.newest, tc.deepest)
	}
	if len(f.Notes) > 1 || (len(f.Notes) > 0) != (tc.noteHas != "") || !strings.Contains(strings.Join(f.Notes, "")+"\n", tc.noteHas) {
		t.Errorf("notes %q, want %q", f.Notes, tc.noteHas)
	}
	if !strings.Contains(strings.Join(f.Problems, "\n"), tc.problem) {
		t.Errorf("problems %q, want %q", f.Problems, tc.problem)
	}
}

func checkAges(t *testing.T, cases map[string]ageCase) {
	t.Parallel()
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, tc.check)
		})
	}
}

// The newest good backup counts. A backup that cannot be read may be newer.
func TestTheAgeOfTheNewestBackup(t *testing.T) {
	checkAges(t, map[string]ageCase{
		"new enough":     {nil, day, 0, 1, 0, nil, "", ""},
		"a second older": {nil, day - time.Second, 0, 1, 0, repository.ErrTooOld, "is over 24 h old", ""},
		"the listing fails": {func(_ *testing.T, s *repositorytest.Memory, _ []*repository.Manifest) {
			s.Errs["List"] = errStore
		}, day, 0, 0, 0, errStore, "", ""},
		"new enough, so no older one is read": {func(_ *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			s.Errs["Get "+repositorytest.ManifestKey(b[0])] = store.ErrUnreachable
		}, day, 0, 1, 0, nil, "", ""},
		"none may be read": {func(_ *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			for _, m := range b {
				s.Errs["Get "+repositorytest.ManifestKey(m)] = store.ErrDenied
			}
		}, day, 0, 0, 0, store.ErrDenied, "", ""},
		"none is good": {func(_ *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			for _, m := range b {
				delete(s.Objects, repositorytest.ClusterID+"/"+m.Data)
			}
		}, day, 0, 0, 0, repository.ErrTooOld, "no good backup found", "(and 11 others)"},
		"two clusters": {func(t *testing.T, s *repositorytest.Memory, _ []*repository.Manifest) {
			s.Add(t, time.Hour, func(m *repository.Manifest) { m.ClusterID = "00000000000000dd" })
		}, day, 0, 0, 0, repository.ErrAmbiguous, "", ""},
		"the newest has lost its data": {func(_ *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			delete(s.Objects, repositorytest.ClusterID+"/"+b[11].Data)
		}, day, 0, 2, 0, repository.ErrTooOld, "", "is ignored: " + repository.MissingData + "\n"},
		"the newest three have lost their data": {func(_ *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			for _, m := range b[9:] {
				delete(s.Objects, repositorytest.ClusterID+"/"+m.Data)
			}
		}, 9 * day, 0, 4, 0, nil, "", "(and 2 others)"},
		"the newest cannot be read": {func(_ *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			s.Errs["Get "+repositorytest.ManifestKey(b[11])] = errStore
		}, day, 0, 2, 0, repository.ErrUnread, "cannot read backup", "cannot read backup"},
		"the newest cannot be read, but the next one is new enough": {func(_ *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			s.Errs["Get "+repositorytest.ManifestKey(b[11])] = errStore
		}, 2 * day, 0, 2, 0, nil, "", "cannot read backup"},
	})
}

// The newest verified backup counts as well, however old it is.
func TestTheAgeOfTheNewestVerifiedBackup(t *testing.T) {
	checkAges(t, map[string]ageCase{
		"one without proof follows the verified one": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			b[11].Lineage = "new"
			s.PutJSON(t, repositorytest.ManifestKey(b[11]), b[11])
			addVerification(t, s, b[10], repository.ResultOK, repository.LevelDecoded)
		}, day, 3 * day, 1, 2, nil, "", ""},
		"the last one before a restore was verified": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			b[11].Lineage, b[11].Apart = "new", []string{"l"}
			s.PutJSON(t, repositorytest.ManifestKey(b[11]), b[11])
			addVerification(t, s, b[4], repository.ResultOK, repository.LevelDecoded)
		}, day, 8 * day, 1, 8, nil, "", ""},
		"that was too long ago": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			b[11].Lineage, b[11].Apart = "new", []string{"l"}
			s.PutJSON(t, repositorytest.ManifestKey(b[11]), b[11])
			addVerification(t, s, b[3], repository.ResultOK, repository.LevelDecoded)
		}, day, 8 * day, 1, 9, repository.ErrTooOld, "is 9 d old", ""},
		"an old one was verified": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			addVerification(t, s, b[0], repository.ResultOK, repository.LevelDecoded)
		}, day, 12 * day, 1, 12, nil, "", ""},
		"an old one was verified, so others are not read": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			addVerification(t, s, b[0], repository.ResultOK, repository.LevelDecoded)
			s.Errs["Get "+repositorytest.ManifestKey(b[1])] = store.ErrUnreachable
		}, day, 12 * day, 1, 12, nil, "", ""},
		"eight were verified, so the oldest is not read": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			for _, m := range b[:8] {
				addVerification(t, s, m, repository.ResultOK, repository.LevelDecoded)
			}
			s.Errs["Get "+repositorytest.ManifestKey(b[0])] = store.ErrUnreachable
		}, day, 12 * day, 1, 5, nil, "", ""},
		"only the oldest of eight was verified deeply": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			addVerification(t, s, b[0], repository.ResultOK, repository.LevelDecoded)
			for _, m := range b[1:8] {
				addVerification(t, s, m, repository.ResultOK, repository.LevelStored)
			}
		}, day, 2 * day, 1, 12, repository.ErrTooOld, "is 12 d old", ""},
		"the newest was verified, too": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			addVerification(t, s, b[0], repository.ResultOK, repository.LevelDecoded)
			addVerification(t, s, b[11], repository.ResultOK, repository.LevelDecoded)
		}, day, day, 1, 1, nil, "", ""},
		"the verified one cannot be read by this user": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			addVerification(t, s, b[0], repository.ResultOK, repository.LevelDecoded)
			s.Errs["Get "+repositorytest.ManifestKey(b[0])] = store.ErrDenied
		}, day, 12 * day, 1, 0, repository.ErrTooOld, "no verified backup found", ""},
		"the verification cannot be read": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			s.Errs["Get "+addVerification(t, s, b[0], repository.ResultOK, repository.LevelDecoded)] = errStore
		}, day, 12 * day, 1, 0, repository.ErrUnread, "cannot read backup", "cannot read backup"},
		"the store is gone before it is found": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			addVerification(t, s, b[0], repository.ResultOK, repository.LevelDecoded)
			s.Errs["Get "+repositorytest.ManifestKey(b[0])] = store.ErrUnreachable
		}, day, 12 * day, 0, 0, store.ErrUnreachable, "", ""},
		"only its stored bytes were": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			addVerification(t, s, b[0], repository.ResultOK, repository.LevelStored)
		}, day, 12 * day, 1, 0, repository.ErrTooOld, "no verified backup found", ""},
		"the newest is damaged": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			addVerification(t, s, b[11], repository.ResultBad, "")
		}, day, 0, 2, 0, repository.ErrTooOld, "", ""},
		"the verification of the newest cannot be read": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			s.Errs["Get "+addVerification(t, s, b[11], repository.ResultOK, repository.LevelDecoded)] = errStore
		}, day, 0, 2, 0, repository.ErrUnread, "cannot read backup", "cannot read backup"},
	})
}

// A run that found the cluster unchanged makes its backup newer. A wrong clock does not.
func TestTheAgeDependsOnRecordsAndClocks(t *testing.T) {
	withLog := func(ahead time.Duration) func(*testing.T, *repositorytest.Memory, []*repository.Manifest) {
		return func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			s.Ahead = ahead
			s.PutJSON(t, b[0].ClusterID+"/log/idle.json", nil)
		}
	}
	checkAges(t, map[string]ageCase{
		"the good one is behind three of a wrong clock": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			b[11].Quorum = false
			s.PutJSON(t, repositorytest.ManifestKey(b[11]), b[11])
			for ahead := range 3 {
				s.Add(t, -day-time.Duration(ahead)*time.Hour, nil)
			}
		}, 2 * day, 0, 2, 0, nil, "", "in the future"},
		"unchanged an hour ago": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			addSeen(t, s, time.Hour, b[11])
		}, time.Hour, 0, 1, 0, nil, "", ""},
		"a record from the future is ignored": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			addSeen(t, s, time.Hour, b[11])
			addSeen(t, s, -day, b[11])
		}, time.Hour, 0, 1, 0, nil, "", ""},
		"a record that has just been deleted is ignored": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			s.Errs["Get "+addSeen(t, s, time.Minute, b[11])] = store.ErrNotExist
			addSeen(t, s, time.Hour, b[11])
		}, time.Hour, 0, 1, 0, nil, "", ""},
		"a record that cannot be read": {func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
			s.Errs["Get "+addSeen(t, s, time.Hour, b[11])] = errStore
		}, day, 0, 0, 0, errStore, "", ""},
		"the clock of the store is ahead": {func(_ *testing.T, s *repositorytest.Memory, _ []*repository.Manifest) { s.Ahead = time.Hour }, day, 0, 1, 0, repository.ErrTooOld, "", "is 1 h behind the clock of the store"},
		"the clock of the store is ahead by a little more than it may": {func(_ *testing.T, s *repositorytest.Memory, _ []*repository.Manifest) {
			s.Ahead = maxSkew + time.Second
		}, day, 0, 1, 0, repository.ErrTooOld, "", "behind the clock of the store"},
		"the clock of the store is ahead by minutes":  {func(_ *testing.T, s *repositorytest.Memory, _ []*repository.Manifest) { s.Ahead = maxSkew }, day, 0, 1, 0, nil, "", ""},
		"with a log, two minutes are too much":        {withLog(2 * time.Minute), day, 0, 1, 0, repository.ErrTooOld, "", "2 min behind the clock of the store"},
		"with a log, a store that is behind is named": {withLog(-2 * time.Minute), day, 0, 1, 0, nil, "", "2 min ahead of the clock of the store"},
		"the store has no clock": {func(_ *testing.T, s *repositorytest.Memory, _ []*repository.Manifest) {
			s.Ahead, s.Errs["Now"] = time.Hour, store.ErrNoClock
		}, day, 0, 1, 0, nil, "", ""},
	})
}

// A restore gives the cluster a new ID. The weekly verification must not be overdue because of that.
func TestTheVerificationBeforeARestoreCountsForTheNewCluster(t *testing.T) {
	t.Parallel()
	const restored = "00000000000000dd"
	for keys, want := range map[string]error{"2 9 3 a -": nil, "5 9 3 a -": repository.ErrTooOld} {
		synctest.Test(t, func(t *testing.T) {
			s := repositorytest.New()
			old := s.Add(t, 3*day, func(m *repository.Manifest) {
				m.Endpoint, m.MemberName, m.Fingerprint = "a:1", "m1", &repository.Fingerprint{Below: 31, Keys: []string{"2 9 3 a -"}}
				m.Revision, m.AppliedIndex = 30, 60
			})
			addVerification(t, s, old, repository.ResultOK, repository.LevelRestored)
			s.Add(t, time.Hour, func(m *repository.Manifest) {
				m.Endpoint, m.MemberName, m.Fingerprint = "a:1", "m1", &repository.Fingerprint{Below: 51, Keys: []string{keys}}
				m.ClusterID, m.Revision, m.AppliedIndex = restored, 50, 8
			})
			if _, err := repository.Age(t.Context(), s, restored, day, 8*day, time.Now()); !errors.Is(err, want) {
				t.Errorf("with the key %q: got %v, want %v", keys, err, want)
			}
		})
	}
}

// withClock is a store that has a clock of its own, like a bucket.
type withClock struct{ store.Store }

func (withClock) URL() string { return "s3://bucket/" }

// The check for lost data reads the oldest backup, which snapshot init has verified.
func TestAnOldVerificationDoesNotHideANewerOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, ageCase{verified: 8 * day, newest: 1, deepest: 6, change: func(t *testing.T, s *repositorytest.Memory, b []*repository.Manifest) {
		addVerification(t, s, b[0], repository.ResultOK, repository.LevelDecoded)
		addVerification(t, s, b[6], repository.ResultOK, repository.LevelDecoded)
	}}.check)
}
