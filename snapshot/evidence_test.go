package snapshot_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// If a proxy returns a page instead of the data, the backup is not damaged.
func TestTheErrorPageOfAProxyIsNotDamage(t *testing.T) {
	t.Parallel()
	repo, _ := saves(t, 1)
	b := only(t, repo)
	page := &bentStore{Folder: repo, broken: ".db", err: store.ErrForeign}
	if v, err := verify.Backup(t.Context(), page, b, verify.Options{Now: time.Now}); !errors.Is(err, store.ErrForeign) {
		t.Errorf("%+v, %v; want no verdict", v, err)
	}
	if b := only(t, repo); b.Verified != nil || !b.Good() {
		t.Errorf("%+v; want no record", b.Verified)
	}
}

// A backup with a time in the future does not make "unchanged" records obsolete.
func TestPruneKeepsRecentUnchangedRecords(t *testing.T) {
	t.Parallel()
	repo, src := saves(t, 1)
	now := time.Now()
	run := func(at time.Time, skip bool) {
		t.Helper()
		saved, err := snapshot.Save(t.Context(), src, repo, snapshot.SaveOptions{SkipUnchanged: skip, Now: func() time.Time { return at }})
		if err != nil || saved.Unchanged != skip {
			t.Fatal(saved, err)
		}
	}
	records := func() int {
		p, err := retention.Prune(t.Context(), repo, retention.PruneOptions{Last: 5, Now: func() time.Time { return now }})
		if err != nil {
			t.Fatal(p, err)
		}
		return len(slices.DeleteFunc(objectKeys(t, repo), func(key string) bool { return !strings.HasSuffix(key, ".seen.json") }))
	}
	run(now.Add(30*24*time.Hour), false)
	now = now.Add(2 * time.Second)
	run(now, true)
	if n := records(); n != 1 {
		t.Errorf("%d records, want the fresh one", n)
	}
	now = now.Add(2 * time.Second)
	run(now, false)
	if n := records(); n != 0 {
		t.Errorf("%d records, want none beside a later backup", n)
	}
}

// A deep verification counts, however many shallower ones came after it.
func TestADeepVerificationCountsDespiteLaterShallowOnes(t *testing.T) {
	t.Parallel()
	repo, _ := saves(t, 1)
	var ages []time.Duration
	for i := range 40 {
		ages = append(ages, time.Duration(i+1)*time.Hour)
	}
	older(t, repo, only(t, repo), "", ages...)
	all, err := repository.List(t.Context(), repo, "")
	fail(t, err)
	for i, b := range all {
		level := repository.LevelStored
		if i == 0 {
			level = repository.LevelDecoded
		}
		if v, err := verify.Backup(t.Context(), repo, b, verify.Options{Now: time.Now, Level: level}); err != nil || !v.OK {
			t.Fatal(v, err)
		}
	}
	f, err := repository.Age(t.Context(), repo, "", 24*time.Hour, 8*24*time.Hour, time.Now())
	if err != nil || f.Verified != all[0].Name {
		t.Errorf("%+v, %v; want %s proven", f, err, all[0].Name)
	}
}

// If the local clock is behind, age uses the clock of the bucket.
func TestAgeUsesTheClockThatIsAhead(t *testing.T) {
	t.Parallel()
	repo, _ := saves(t, 1)
	for ahead, want := range map[time.Duration]error{0: nil, time.Minute: nil, 20 * time.Hour: repository.ErrTooOld, -20 * time.Hour: nil} {
		f, err := repository.Age(t.Context(), withClock{&bentStore{Folder: repo, ahead: ahead}}, "", 10*time.Hour, 0, time.Now())
		if !errors.Is(err, want) || (len(f.Notes) > 0) != (want != nil) {
			t.Errorf("the store is %s ahead: %+v, %v; want %v", ahead, f, err, want)
		}
	}
}

// withClock is a store that has a clock of its own, like a bucket.
type withClock struct{ store.Store }

func (withClock) URL() string { return "s3://bucket/" }
