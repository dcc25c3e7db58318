package snapshot_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/snapshot"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// A record that is listed but unreadable or invalid may report damage. Its backup then does
// not displace another one, and no command relies on it.
func TestAListedRecordThatCannotBeReadIsUnknown(t *testing.T) {
	t.Parallel()
	repo, src := saves(t, 2)
	all, err := repository.List(t.Context(), repo, "")
	fail(t, err)
	newer := all[1]
	data := repo.Path(newer.ClusterID + "/" + newer.Data)
	b, err := os.ReadFile(data)
	fail(t, err)
	b[9000] ^= 0x55
	fail(t, os.WriteFile(data, b, 0o600))
	if v, err := verify.Backup(t.Context(), repo, newer, verify.Options{Now: time.Now}); err != nil || v.OK {
		t.Fatalf("%+v, %v; want damage", v, err)
	}
	records, err := filepath.Glob(filepath.Join(repo.Path(newer.ClusterID), "*.verify-*.json"))
	if err != nil || len(records) != 1 {
		t.Fatal(records, err)
	}
	record, err := os.ReadFile(records[0])
	fail(t, err)
	for name, tc := range map[string]struct {
		content string
		err     error
	}{
		"not returned by the store": {string(record), store.ErrNotExist},
		"a page":                    {"<html>Please log in</html>", nil},
		"cut short":                 {string(record[:len(record)/2]), nil},
		"of another kind":           {"{}", nil},
	} {
		t.Run(name, func(t *testing.T) {
			fail(t, os.WriteFile(records[0], []byte(tc.content), 0o600))
			bent := &bentStore{Folder: repo, err: tc.err}
			if tc.err != nil {
				bent.broken = filepath.Base(records[0])
			}
			p, err := retention.Prune(t.Context(), bent, retention.PruneOptions{Last: 1, Now: time.Now, DryRun: true})
			if err != nil || len(p.Decisions) != 2 || !p.Decisions[0].Keep || !p.Decisions[1].Keep {
				t.Errorf("prune: %+v, %v; want both kept", p, err)
			}
			if _, err := repository.Age(t.Context(), bent, "", time.Nanosecond, 0, time.Now()); !errors.Is(err, repository.ErrUnread) {
				t.Errorf("age: %v, want ErrUnread", err)
			}
			saved, err := snapshot.Save(t.Context(), src, bent, snapshot.SaveOptions{SkipUnchanged: true})
			if err != nil || saved.Unchanged {
				t.Fatalf("save: %+v, %v; want a new backup", saved, err)
			}
			for _, key := range []string{saved.Manifest.Name + ".json", saved.Manifest.Data} {
				fail(t, repo.Delete(t.Context(), saved.Manifest.ClusterID+"/"+key))
			}
		})
	}
}

// Every backup that counts for --max-size is read first. A backup without quorum does not
// displace a good one.
func TestOnlyGoodBackupsCountForMaxSize(t *testing.T) {
	t.Parallel()
	repo, _ := saves(t, 1)
	all, err := repository.List(t.Context(), repo, "")
	fail(t, err)
	newest := all[0].Manifest
	content, err := os.ReadFile(repo.Path(newest.ClusterID + "/" + newest.Data))
	fail(t, err)
	for i := 1; i < 9; i++ { // 1 to 3 are good, 4 to 6 were taken without quorum, 7 and 8 are good
		m := newest
		m.CreatedAt = newest.CreatedAt.Add(-time.Duration(i) * time.Hour)
		m.Name = m.CreatedAt.Format("20060102T150405Z") + newest.Name[strings.Index(newest.Name, "-"):]
		m.Data, m.Quorum = m.Name+".db", i < 4 || i > 6
		raw, err := json.Marshal(m)
		fail(t, err)
		fail(t, os.WriteFile(repo.Path(m.ClusterID+"/"+m.Data), content, 0o600))
		fail(t, os.WriteFile(repo.Path(m.ClusterID+"/"+m.Name+".json"), raw, 0o600))
	}
	for name, policy := range map[string]retention.Policy{
		"size alone":     {MaxSize: newest.StoredBytes*13/2 + 1},
		"with an age":    {MaxSize: newest.StoredBytes*13/2 + 1, Within: 72 * time.Hour},
		"with a counter": {MaxSize: newest.StoredBytes*13/2 + 1, Last: 9},
	} {
		p, err := retention.Prune(t.Context(), repo, retention.PruneOptions{Policy: policy, Now: time.Now, DryRun: true})
		fail(t, err)
		for _, d := range p.Decisions {
			if d.Backup.Quorum && !d.Keep {
				t.Errorf("%s: deletes the good %s: %v", name, d.Backup.Name, d.Reasons)
			}
		}
	}
}

// The last backup only replaces a new one if it has the requested labels and mark.
func TestUnchangedRequiresTheRequestedProperties(t *testing.T) {
	t.Parallel()
	repo, src := saves(t, 1)
	now := time.Now()
	save := func(opts snapshot.SaveOptions) bool {
		now = now.Add(time.Second) // names sort by the second
		opts.SkipUnchanged, opts.Now = true, func() time.Time { return now }
		saved, err := snapshot.Save(t.Context(), src, repo, opts)
		fail(t, err)
		return saved.Unchanged
	}
	if !save(snapshot.SaveOptions{}) {
		t.Fatal("nothing has changed, and a backup was taken")
	}
	if save(snapshot.SaveOptions{Labels: map[string]string{"why": "upgrade"}}) {
		t.Error("the label is dropped")
	}
	if save(snapshot.SaveOptions{Keep: true}) {
		t.Error("the mark is dropped")
	}
	if !save(snapshot.SaveOptions{Keep: true}) {
		t.Error("a new backup was taken although the marked one suffices")
	}
}

// An "unchanged" record with a time in the future does not hide later records.
func TestARecordFromTheFutureIsIgnored(t *testing.T) {
	t.Parallel()
	repo, src := saves(t, 1)
	now := time.Now()
	for _, ahead := range []time.Duration{30 * 24 * time.Hour, 20 * time.Hour} {
		saved, err := snapshot.Save(t.Context(), src, repo, snapshot.SaveOptions{SkipUnchanged: true, Now: func() time.Time { return now.Add(ahead) }})
		if err != nil || !saved.Unchanged {
			t.Fatal(saved, err)
		}
	}
	f, err := repository.Age(t.Context(), repo, "", time.Hour, 0, now.Add(20*time.Hour+time.Minute))
	if err != nil || !f.OK {
		t.Errorf("%+v, %v; want the record of a minute ago", f, err)
	}
}

func TestCopyConfirmsThatTheBackupIsStored(t *testing.T) {
	t.Parallel()
	repo, _ := saves(t, 1)
	for _, ending := range []string{".json", ".db"} {
		to := &bentStore{Folder: store.NewFolder(t.TempDir()), forget: ending}
		if copied, err := snapshot.CopyBackups(t.Context(), repo, to, snapshot.CopyOptions{}); !errors.Is(err, snapshot.ErrNotStored) {
			t.Errorf("%s: %+v, %v; want that it is not stored", ending, copied, err)
		}
	}
}

// A run that was killed while it replaced an encrypted file does not block the next one.
func TestAKilledReplacementDoesNotBlockLaterOnes(t *testing.T) {
	t.Parallel()
	src, file := source(cluster(t, 1, 3).Endpoints()...), filepath.Join(t.TempDir(), "b.db")
	id, err := age.GenerateX25519Identity()
	fail(t, err)
	sealed := snapshot.SaveOptions{Recipients: []age.Recipient{id.Recipient()}}
	save := func() {
		_, err := snapshot.SaveFile(t.Context(), src, file, sealed)
		fail(t, err)
	}
	save()
	aside := filepath.Join(filepath.Dir(file), ".b.db.json.old")
	fail(t, os.Rename(file+".json", aside)) // the state that the killed run left
	save()
	if _, err := os.Stat(aside); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the old manifest is left: %v", err)
	}
	fail(t, os.Remove(file+".json"))
	if _, err := snapshot.SaveFile(t.Context(), src, file, sealed); !errors.Is(err, snapshot.ErrOverwrite) {
		t.Errorf("got %v, want that an unknown file is not replaced", err)
	}
}

// If a listing has newer data without a manifest, latest checks that manifest.
func TestLatestIsFoundIfTheListingLacksItsManifest(t *testing.T) {
	t.Parallel()
	repo, _ := saves(t, 2)
	all, err := repository.List(t.Context(), repo, "")
	fail(t, err)
	bent := &bentStore{Folder: repo, hidden: all[1].Name + ".json"}
	b, _, err := repository.Choose(t.Context(), bent, repository.Choice{Name: "latest"})
	if err != nil || b.Name != all[1].Name {
		t.Errorf("%+v, %v; want %s", b, err, all[1].Name)
	}
}
