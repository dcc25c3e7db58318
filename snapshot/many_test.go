package snapshot_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// Whoever lists a repository keeps little of each backup, however much its manifest
// says of the keys.
func TestAListOfManyBackupsTakesLittleMemory(t *testing.T) {
	need.FirstTier(t)
	const backups, most = 1000, 3 << 10 // bytes of each
	dir, cluster := t.TempDir(), "0123456789abcdef"
	if err := os.Mkdir(filepath.Join(dir, cluster), 0o700); err != nil {
		t.Fatal(err)
	}
	m := repository.Manifest{
		Schema: repository.Schema, ClusterID: cluster, Lineage: "1", MemberID: cluster, Quorum: true, Revision: 1,
		SnapshotBytes: 1, StoredBytes: 1, SnapshotSHA256: strings.Repeat("0", 64), StoredSHA256: strings.Repeat("0", 64), Fingerprint: &repository.Fingerprint{},
	}
	for i := range 64 {
		m.Fingerprint.Keys = append(m.Fingerprint.Keys, fmt.Sprintf("%d 100000 100 a 0123456789abcdef", i))
	}
	for i := range backups {
		m.CreatedAt = time.Now().Add(time.Duration(i-backups) * time.Minute)
		m.Name = fmt.Sprintf("%s-%s-%08x", m.CreatedAt.UTC().Format("20060102T150405Z"), cluster, i)
		m.Data = m.Name + ".db"
		raw, err := json.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		for name, content := range map[string][]byte{m.Data: {0}, m.Name + ".json": raw} {
			if err := os.WriteFile(filepath.Join(dir, cluster, name), content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	all, err := repository.List(t.Context(), store.NewFolder(dir), "")
	runtime.GC()
	runtime.ReadMemStats(&after)
	if err != nil || len(all) != backups || !all[0].Good() {
		t.Fatalf("%d backups, %v", len(all), err)
	}
	if each := (int64(after.HeapAlloc) - int64(before.HeapAlloc)) / backups; each > most {
		t.Errorf("%d bytes for each backup, want at most %d", each, most)
	}
	if each := (after.TotalAlloc - before.TotalAlloc) / backups; each > 128<<10 {
		t.Errorf("%d bytes were allocated for each backup", each)
	}
	runtime.KeepAlive(all)
}
