package snapshot_test

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"aead.dev/minisign"
	"filippo.io/age"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// logObjects returns the number of objects in the log.
func (l *logged) logObjects() int {
	l.t.Helper()
	all, err := l.repo.List(l.t.Context(), changelog.Folder(l.first.ClusterID))
	if err != nil {
		l.t.Fatal(err)
	}
	return len(all)
}

// Without --keep-log, only the change log before the oldest kept backup is deleted. With it, one backup of each day stays as a later
// starting point.
func TestPruningKeepsTheLogOfKeptBackups(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(30)
	second := l.save()
	l.write(10)
	l.archive()
	before := l.logObjects()
	prune := func(p retention.Policy) *retention.Pruned {
		t.Helper()
		pruned, err := retention.Prune(t.Context(), l.repo, retention.PruneOptions{Policy: p, Now: time.Now, Force: true, Runs: repository.Runs{Dir: t.TempDir()}})
		if err != nil {
			t.Fatal(err)
		}
		return pruned
	}
	pruned := prune(retention.Policy{Last: 1, Log: 7 * 24 * time.Hour})
	if reasons := strings.Join(pruned.Decisions[0].Reasons, ", "); !pruned.Decisions[0].Keep || !strings.Contains(reasons, "log") || l.logObjects() != before {
		t.Errorf("with a rule for the log: the first backup has %q, and %d of %d objects are left", reasons, l.logObjects(), before)
	}
	const record = 1 // the object that says up to where the log was pruned
	pruned = prune(retention.Policy{Last: 1})
	if len(pruned.Logs) != 1 || !pruned.Logs[0].Deleted || pruned.Logs[0].UpTo != second.Revision || l.logObjects() != before-pruned.Logs[0].Objects+record || l.logObjects() == 0 {
		t.Errorf("without a rule for the log: %+v, and %d of %d objects are left", pruned.Logs, l.logObjects(), before)
	}
	for _, rev := range []int64{second.Revision + 1, l.at.First - 1} {
		if _, value, err := l.restore(repository.Moment{Revision: rev}); err != nil || value != l.values[rev] {
			t.Errorf("revision %d after pruning: %q, %v", rev, value, err)
		}
	}
}

// This log has no lock, so the last backup takes the lineage of the one before it, and joins that of the log.
func TestPruningKeepsTheBaseOfAJoinedLog(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(3)
	l.saveTo(denying{l.repo, l.first.Name}, snapshot.SaveOptions{Now: time.Now})
	l.write(3)
	if last := l.save(); len(last.Joined) != 1 || last.Joined[0] != l.first.Lineage {
		t.Fatalf("the last backup joins %q, want the lineage of the log", last.Joined)
	}
	end := l.write(3)
	l.archive()
	base := l.first.Name + repository.ManifestSuffix
	for _, repo := range []flawed{{unreadable: "-0123abcd.json"}, {unreadable: base, reads: new(atomic.Int32)}, {}} {
		repo.Store = l.repo
		_, err := retention.Prune(t.Context(), repo, retention.PruneOptions{Last: 1, Now: time.Now, Force: true, Runs: repository.Runs{Dir: t.TempDir()}})
		if _, value, restoreErr := l.restore(repository.Moment{Revision: end}); err != nil || restoreErr != nil || value != l.values[end] {
			t.Fatalf("after pruning (%v) without access to %q: %q, %v", err, repo.unreadable, value, restoreErr)
		}
	}
}

// By its own time, the second backup is older than the log that must be kept.
func TestABackupWithAWrongTimeDoesNotShortenTheLog(t *testing.T) {
	t.Parallel()
	for _, wrong := range []bool{false, true} {
		l := newLogged(t, store.NewFolder(t.TempDir()))
		l.write(30)
		second := l.save()
		l.write(10)
		snapshottest.Archive(t, l.repo, l.at, snapshottest.Changes(t, snapshottest.Take(t, l.client), l.first.Revision), func(revision int64) time.Time {
			if revision <= second.Revision && !wrong {
				return second.CreatedAt
			}
			return l.timeOf(revision)
		})
		before := l.logObjects()
		_, err := retention.Prune(t.Context(), l.repo, retention.PruneOptions{
			Last: 1, Log: time.Nanosecond, Now: time.Now, Force: true, Runs: repository.Runs{Dir: t.TempDir()},
		})
		if kept := l.logObjects() == before; err != nil || kept != wrong {
			t.Errorf("wrong time %t: %d of %d objects are left, %v", wrong, l.logObjects(), before, err)
		}
	}
}

// Releases that know no logs must not take them for leftovers. Their cleanup is the same as today.
func TestTheCleanupIgnoresLogs(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(10)
	l.archive()
	before := l.logObjects()
	left, err := clean(t.Context(), l.repo, retention.CleanOptions{StaleAfter: 1, Now: time.Now, Force: true, Runs: repository.Runs{Dir: t.TempDir()}})
	if err != nil || len(left) > 0 || l.logObjects() != before {
		t.Errorf("%+v, %v; %d of %d objects are left", left, err, l.logObjects(), before)
	}
}

// No rule keeps the second of three backups of one day, but the log may not lead to it.
func TestPruningKeepsABackupThatTheLogCannotReplace(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		size                    func(before int64) int64 // of the data that replaces the first segment
		required, newUser, kept bool
	}{
		"a sound log":         {},
		"a truncated segment": {size: func(int64) int64 { return 1 }, kept: true},
		"changed bytes":       {size: func(before int64) int64 { return before }, kept: true},
		"a new user":          {newUser: true, kept: true},
		"a required base":     {required: true, kept: true},
	} {
		l := newLogged(t, store.NewFolder(t.TempDir()))
		l.write(10)
		if tc.newUser {
			if _, err := l.client.UserAdd(t.Context(), "alice", "password"); err != nil {
				t.Fatal(err)
			}
		}
		second, err := snapshot.Save(t.Context(), source(l.client.Endpoints()[0]), l.repo, snapshot.SaveOptions{Required: tc.required})
		if err != nil {
			t.Fatal(err)
		}
		after := l.write(10)
		l.write(1)
		l.save()
		l.archive()
		if objects, err := l.repo.List(t.Context(), changelog.Folder(l.first.ClusterID)); err != nil {
			t.Fatal(err)
		} else if tc.size != nil { // the manifest of the first segment comes before its data
			if _, err := l.repo.Put(t.Context(), objects[1].Key, strings.NewReader(strings.Repeat("x", int(tc.size(objects[1].Size)))), store.PutOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		pruned, err := retention.Prune(t.Context(), l.repo, retention.PruneOptions{
			Last: 1, Log: 7 * 24 * time.Hour, Now: time.Now, Force: true, Runs: repository.Runs{Dir: t.TempDir()},
		})
		if err != nil {
			t.Fatal(err)
		}
		beginsADay := second.Manifest.CompletedAt().Truncate(24 * time.Hour).After(l.first.CompletedAt())
		if d := pruned.Decisions[1]; d.Backup.Name != second.Manifest.Name || d.Keep != (tc.kept || beginsADay) {
			t.Errorf("%s: %+v, want kept: %t", name, d, tc.kept)
		}
		if _, value, err := l.restore(repository.Moment{Revision: after}); err != nil || value != l.values[after] {
			t.Errorf("%s: after pruning: %q, %v", name, value, err)
		}
	}
}

// saveKind saves a backup. The letters in kind mean: a, by an archiver; e, encrypted; s, signed with a new key; d, damaged; k, kept.
func (l *logged) saveKind(kind, recipient string) *repository.Manifest {
	l.t.Helper()
	repo, opts := l.repo, snapshot.SaveOptions{Continues: func(string) string { return l.first.Lineage }}
	opts.Keep = strings.Contains(kind, "k")
	var err error
	if strings.Contains(kind, "a") {
		opts.Base = changelog.LaterBase
	}
	if strings.Contains(kind, "e") {
		opts.Recipients, err = repository.ParseRecipients([]byte(recipient))
	}
	if strings.Contains(kind, "s") {
		var key minisign.PrivateKey
		_, key, err = minisign.GenerateKey(nil)
		repo = repository.Signing{Key: &key}.Repository(repo)
	}
	if err != nil {
		l.t.Fatal(err)
	}
	m := l.saveTo(repo, opts)
	if strings.Contains(kind, "d") {
		l.damage(m)
	}
	return m
}

// An ordinary backup comes first, and the backups of each case follow. A plus marks those that must stay, and a minus the others.
func TestOnlyASuitableBackupReplacesOthers(t *testing.T) {
	t.Parallel()
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	const allOld, allNew = time.Nanosecond, 7 * 24 * time.Hour
	for name, tc := range map[string]struct {
		log     time.Duration
		backups string
	}{
		"the change log begins with the newest base": {allOld, "-a +a"},
		"or with a later backup with the same keys":  {allOld, "-a +"},
		"but not with one for other recipients":      {allOld, "+a +e"},
		"or with an unsigned one":                    {allOld, "+as +"},
		"or with a damaged base":                     {allOld, "+a +ad"},
		"or with a backup before a base":             {allOld, "+a - +ad"},
		"a base replaces later backups":              {allNew, "+a - -a +a"},
		"a restore takes the newest kept backup":     {allNew, "+a +kd + - +a -a +a"},
		"the newest base stays":                      {allNew, "+a +a - +"},
		"a damaged base replaces nothing":            {allNew, "+ad + - +a"},
		"only a base replaces a base with a new key": {allNew, "+a +e -e +ae -ae +ae"},
		"an old key that returns needs a base":       {allNew, "+a +ae +a +a"},
		"another signing key needs a base":           {allNew, "+as +as +a"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, kinds := newLogged(t, store.NewFolder(t.TempDir())), map[string]string{}
			for kind := range strings.FieldsSeq(tc.backups) {
				l.write(3)
				kinds[l.saveKind(kind, id.Recipient().String()).Name] = kind
			}
			l.write(1)
			snapshottest.Archive(t, l.repo, l.at, snapshottest.Changes(t, snapshottest.Take(t, l.client), l.first.Revision), func(revision int64) time.Time {
				if l.values[revision+1] == "" { // the window has not ended yet
					return l.timeOf(revision)
				}
				return l.first.CreatedAt
			})
			pruned, err := retention.Prune(t.Context(), l.repo, retention.PruneOptions{Last: 1, Log: tc.log, Now: time.Now, Force: true, DryRun: true})
			if err != nil {
				t.Fatal(err)
			}
			newDay := time.Now().Truncate(24 * time.Hour).After(l.first.CreatedAt) // its first backup stays, too
			for _, d := range pruned.Decisions {
				if kind := kinds[d.Backup.Name]; kind != "" && d.Keep != (kind[0] == '+') && !newDay {
					t.Errorf("%q at revision %d: kept: %t, %q", kind, d.Backup.Revision, d.Keep, d.Reasons)
				}
			}
		})
	}
}

func TestASegmentWithoutItsSignatureCountsAsDamaged(t *testing.T) {
	t.Parallel()
	_, key, err := minisign.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	l := newLogged(t, repository.Signing{Key: &key}.Repository(store.NewFolder(t.TempDir())))
	for range 2 {
		l.write(20)
		l.save()
	}
	l.archive()
	objects, err := l.repo.List(t.Context(), changelog.Folder(l.first.ClusterID))
	if err == nil {
		_, err = l.repo.Put(t.Context(), objects[4].Key, strings.NewReader("x"), store.PutOptions{}) // the signature of the second segment
	}
	if err != nil {
		t.Fatal(err)
	}
	pruned, err := retention.Prune(t.Context(), l.repo, retention.PruneOptions{Last: 1, Log: time.Hour, Now: time.Now, Force: true, DryRun: true})
	if err != nil || !pruned.Decisions[1].Keep {
		t.Errorf("the backup after the segment is not kept: %v", err)
	}
	links, err := verify.Log(t.Context(), repository.Trusted(l.repo), "", verify.Options{Now: time.Now, Scratch: t.TempDir()})
	if err != nil || links[0].Result != repository.ResultBad {
		t.Errorf("the first link is not bad: %v", err)
	}
}

// A base is stored before its change log, so a prune can see it without a segment.
func TestABaseIsKeptBeforeItsFirstSegmentArrives(t *testing.T) {
	t.Parallel()
	for _, afterGap := range []bool{false, true} {
		l := newLogged(t, store.NewFolder(t.TempDir()))
		l.write(3)
		if afterGap {
			l.archive()
			l.write(3)
		}
		l.saveKind("a", "")
		l.write(3)
		l.save()
		pruned, err := retention.Prune(t.Context(), l.repo, retention.PruneOptions{Last: 1, Log: time.Hour, Now: time.Now, Force: true, DryRun: true})
		if err != nil || !pruned.Decisions[1].Keep {
			t.Errorf("after a gap: %t: the base is not kept: %v", afterGap, err)
		}
	}
}

// readingData is a repository that counts how often the data of segments is read.
type readingData struct {
	store.Store
	reads atomic.Int64
}

func (r *readingData) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	if strings.Contains(key, ".log") {
		r.reads.Add(1)
	}
	return r.Store.Get(ctx, key)
}

func TestPruningDoesNotReadTheLogAgainForEachBackup(t *testing.T) {
	t.Parallel()
	const backups = 8
	repo := &readingData{Store: store.NewFolder(t.TempDir())}
	l := newLogged(t, repo)
	for range backups {
		l.write(7) // one segment
		l.save()
	}
	l.archive()
	repo.reads.Store(0)
	_, err := retention.Prune(t.Context(), repo, retention.PruneOptions{Last: 1, Log: 7 * 24 * time.Hour, Now: time.Now, Force: true, DryRun: true})
	if n := repo.reads.Load(); err != nil || n == 0 || n > 2*backups {
		t.Errorf("%v; read %d segments, want at most %d", err, n, 2*backups)
	}
}
