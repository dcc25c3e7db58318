package snapshot_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// logged is a repository with backups and a log of a live cluster.
type logged struct {
	t      *testing.T
	client *clientv3.Client
	repo   store.Store
	first  *repository.Manifest // of the first backup
	at     changelog.Origin     // where the log continues
	values map[int64]string     // of the only key, by revision
}

func newLogged(t *testing.T, repo store.Store) *logged {
	t.Helper()
	members := etcdtest.Start(t, embedded.Options{})
	l := &logged{t: t, client: etcdtest.Client(t, members.Endpoints()...), repo: repo, values: map[int64]string{}}
	etcdtest.Fill(t, l.client, "other/", 20, 100) // prove that later backups belong to the same lineage
	l.write(5)
	l.first = l.save()
	l.at = changelog.Origin{ClusterID: l.first.ClusterID, Lineage: l.first.Lineage, First: l.first.Revision + 1}
	return l
}

func (l *logged) save() *repository.Manifest {
	l.t.Helper()
	return l.saveTo(l.repo, snapshot.SaveOptions{})
}

// damage replaces the data of a backup with other bytes of the same size.
func (l *logged) damage(m *repository.Manifest) {
	l.t.Helper()
	if _, err := l.repo.Put(l.t.Context(), m.ClusterID+"/"+m.Data, strings.NewReader(strings.Repeat("x", int(m.StoredBytes))), store.PutOptions{}); err != nil {
		l.t.Fatal(err)
	}
}

func (l *logged) saveTo(repo store.Store, opts snapshot.SaveOptions) *repository.Manifest {
	l.t.Helper()
	saved, err := snapshot.Save(l.t.Context(), source(l.client.Endpoints()[0]), repo, opts)
	if err != nil {
		l.t.Fatal(err)
	}
	return saved.Manifest
}

// write changes the key n times, and returns the last revision.
func (l *logged) write(n int) (revision int64) {
	l.t.Helper()
	for range n {
		value := fmt.Sprint("value ", len(l.values))
		r, err := l.client.Put(l.t.Context(), "key", value)
		if err != nil {
			l.t.Fatal(err)
		}
		revision = r.Header.GetRevision()
		l.values[revision] = value
	}
	return revision
}

// archive stores all changes that the log does not contain yet.
func (l *logged) archive() {
	l.t.Helper()
	changes := snapshottest.Changes(l.t, snapshottest.Take(l.t, l.client), l.at.First-1)
	l.at = snapshottest.Archive(l.t, l.repo, l.at, changes, l.timeOf)
	l.at.First = changes[len(changes)-1].Rev.Main + 1
}

// timeOf returns the time of a revision in the log: a minute for each revision after the first backup.
func (l *logged) timeOf(revision int64) time.Time {
	return l.first.CreatedAt.Add(time.Hour + time.Duration(revision-l.first.Revision)*time.Minute)
}

// restore restores a moment, and returns the value of the key.
func (l *logged) restore(m repository.Moment) (r *restore.Restored, value string, err error) {
	l.t.Helper()
	ctx := l.t.Context()
	o, err := repository.OpenBackup(ctx, l.repo, "", "latest", repository.OpenOptions{Moment: m})
	if err != nil {
		return nil, "", err
	}
	opts := snapshottest.Single(filepath.Join(l.t.TempDir(), "m1"))
	opts.ToRevision = o.Revision
	r, err = restore.Run(ctx, o.Source(), opts)
	if err := errors.Join(err, o.Close()); err != nil {
		l.t.Fatal(err)
	}
	db := snapshottest.Open(l.t, dbfile.PathIn(r.DataDir))
	if _, err := db.Keyspace(nil).Each(ctx, keyspace.Range{Prefix: "key", Exact: true}, func(rec *keyspace.Record) error {
		value += string(rec.Value)
		return nil
	}); err != nil {
		l.t.Fatal(err)
	}
	return r, value, nil
}

// Every revision and every time since the first backup can be restored, whatever backups there are.
func TestEveryMomentInALogIsRestored(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(10)
	second := l.save()
	last := l.write(20)
	l.archive()
	for _, tc := range []struct {
		moment repository.Moment
		want   int64
	}{
		{repository.Moment{Revision: l.first.Revision + 1}, l.first.Revision + 1},
		{repository.Moment{Revision: second.Revision}, second.Revision},
		{repository.Moment{Revision: second.Revision + 4}, second.Revision + 4},
		{repository.Moment{Revision: changelog.End}, last},
		{repository.Moment{Time: l.timeOf(second.Revision + 9).Add(30 * time.Second)}, second.Revision + 9},
		{repository.Moment{Time: l.first.CreatedAt.Add(30 * time.Minute)}, l.first.Revision}, // the log contradicts the time of the second backup
	} {
		r, value, err := l.restore(tc.moment)
		if err != nil {
			t.Errorf("%+v: %v", tc.moment, err)
			continue
		}
		if r.SourceRevision != tc.want || value != l.values[tc.want] {
			t.Errorf("%+v: revision %d with %q, want %d with %q", tc.moment, r.SourceRevision, value, tc.want, l.values[tc.want])
		}
	}
	for name, tc := range map[string]struct {
		moment repository.Moment
		want   error
	}{
		"after the end":            {repository.Moment{Time: l.timeOf(last + 1)}, changelog.ErrTime},
		"a revision after the end": {repository.Moment{Revision: last + 1}, changelog.ErrGap},
		"before the first backup":  {repository.Moment{Time: l.first.CreatedAt.Add(-time.Hour)}, repository.ErrMoment},
		"a revision in the future": {repository.Moment{Revision: 1 << 40}, changelog.ErrGap},
	} {
		_, _, err := l.restore(tc.moment)
		if !errors.Is(err, tc.want) || !strings.Contains(hint.Of(err), fmt.Sprintf("revisions %d to %d", l.first.Revision, last)) {
			t.Errorf("%s: %v, hint %q; want %v and what can be restored", name, err, hint.Of(err), tc.want)
		}
	}
}

// Members are restored one after the other, while the log grows and new backups arrive. They must form one cluster.
func TestMembersRestoredMinutesApartAreEqual(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(20)
	l.archive()
	one, value, err := l.restore(repository.Moment{Revision: changelog.End})
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		l.save()
		l.write(10)
		l.archive()
		other, again, err := l.restore(repository.Moment{Revision: one.SourceRevision})
		if err != nil {
			t.Fatal(err)
		}
		if other.Token != one.Token || other.ClusterID != one.ClusterID || other.Report.HashKV != one.Report.HashKV || again != value {
			t.Errorf("%s, %x, %+v; want %s, %x, %+v", other.Token, other.ClusterID, other.Report.HashKV, one.Token, one.ClusterID, one.Report.HashKV)
		}
	}
	before, _, err := l.restore(repository.Moment{Revision: one.SourceRevision - 1})
	if err != nil {
		t.Fatal(err)
	}
	if before.Token == one.Token {
		t.Errorf("another revision has the token %s", before.Token)
	}
}

// A backup that began before a revision can arrive after the first member was restored. The other members must still
// be restored from the same backup.
func TestALateBackupDoesNotChangeTheToken(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l := newLogged(t, store.NewFolder(dir))
	l.write(5)
	late := l.save()
	revision := l.write(10)
	l.archive()
	folder := filepath.Join(dir, late.ClusterID)
	manifest := filepath.Join(folder, late.Name+".json")
	raw, err := os.ReadFile(manifest)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(manifest); err != nil {
		t.Fatal(err)
	}
	one, _, err := l.restore(repository.Moment{Revision: revision})
	if err != nil {
		t.Fatal(err)
	}
	before := fmt.Sprintf(`"revisionAfter": %d`, late.RevisionAfter)
	changed := strings.Replace(string(raw), before, fmt.Sprintf(`"revisionAfter": %d`, revision), 1)
	if changed == string(raw) {
		t.Fatalf("the manifest lacks %s", before)
	}
	if err := os.WriteFile(manifest, []byte(changed), 0o600); err != nil {
		t.Fatal(err)
	}
	if other, _, err := l.restore(repository.Moment{Revision: revision}); err != nil || other.Token != one.Token {
		t.Errorf("%v, %v; want token %s", other, err, one.Token)
	}
}

// A gap is never bridged: moments in it are refused with both edges.
func TestAMomentInAGapIsRefused(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	end := l.write(10)
	l.archive()
	if _, err := l.client.Compact(t.Context(), l.write(5)); err != nil { // nobody archives them
		t.Fatal(err)
	}
	next := l.save()
	l.at.First, l.at.Previous = next.Revision+1, ""
	last := l.write(5)
	l.archive()
	for _, m := range []repository.Moment{{Revision: end + 2}, {Revision: next.Revision - 1}} {
		if _, _, err := l.restore(m); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("the change log lacks revisions %d to %d", end+1, next.Revision-1)) {
			t.Errorf("%+v: %v, want the gap after revision %d", m, err, end)
		}
	}
	for _, rev := range []int64{end, last} {
		if _, value, err := l.restore(repository.Moment{Revision: rev}); err != nil || value != l.values[rev] {
			t.Errorf("revision %d: %q, %v", rev, value, err)
		}
	}
	found, err := repository.ReadContents(t.Context(), l.repo, "")
	if err != nil {
		t.Fatal(err)
	}
	if len(found.Windows) != 2 || found.Windows[0].Last != end || found.Windows[1].First != next.Revision {
		t.Errorf("%+v; want two windows", found.Windows)
	}
}

func TestALogMakesTheNewestBackupAsNewAsItsEnd(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	l.write(200)
	l.archive()
	end := l.timeOf(l.at.First - 1)
	f, err := repository.Age(t.Context(), l.repo, "", 2*time.Minute, 0, end.Add(time.Minute))
	if err != nil || f.LogRevision != l.at.First-1 || *f.AgeSeconds > 61 {
		t.Errorf("age: %+v, %v", f, err)
	}
	found, err := repository.ReadContents(t.Context(), l.repo, "")
	if err != nil || len(found.Windows) != 1 || !found.Windows[0].To.Equal(end) {
		t.Errorf("list: %+v, %v", found, err)
	}
	if _, err := repository.Age(t.Context(), l.repo, "", 2*time.Minute, 0, end.Add(3*time.Minute)); !errors.Is(err, repository.ErrTooOld) {
		t.Errorf("3 minutes after the end of the log: %v, want ErrTooOld", err)
	}
}

// A restore begins to read the log after the revision in the manifest, which can be wrong. If the log lacks this revision,
// OpenBackup already fails.
func TestTheSnapshotDecidesWhereItsLogBegins(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	last, results := l.write(10), map[string]bool{}
	l.archive()
	for _, expected := range []int64{l.first.Revision, l.first.Revision + 1, last, 0} {
		o, err := repository.OpenBackup(t.Context(), l.repo, "", "latest", repository.OpenOptions{Revision: last})
		if err != nil {
			t.Fatal(err)
		}
		src, opts := o.Source(), snapshottest.Single(filepath.Join(t.TempDir(), "m1"))
		src.Revision, opts.ToRevision = expected, last
		r, err := restore.Run(t.Context(), src, opts)
		if err := errors.Join(err, o.Close()); err != nil {
			t.Fatalf("with revision %d in the manifest: %v", expected, err)
		}
		results[fmt.Sprint(r.Token, r.Report.HashKV, r.Rewound.Applied)] = true
	}
	if len(results) != 1 {
		t.Errorf("got different results: %v", results)
	}
}
