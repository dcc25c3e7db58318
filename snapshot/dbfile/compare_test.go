package dbfile_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// etcd-io/etcd#20217: which member is best to recover from?
func TestTheDirectoryWithTheNewestEntryIsTheBest(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3})
	c := etcdtest.Client(t, servers.Endpoints()[0])
	etcdtest.Fill(t, c, "k/", 100, 10)
	// The third member lacks the last writes, and the second one is damaged.
	servers.Members[2].Stop()
	etcdtest.Fill(t, c, "l/", 200, 10)
	servers.Members[0].Stop()
	servers.Members[1].Kill()
	dirs := []string{servers.Members[2].DataDir, servers.Members[0].DataDir, servers.Members[1].DataDir}
	damage(t, dbfile.PathIn(dirs[2]))

	all, best, err := dbfile.Compare(t.Context(), places(dirs), snapshottest.LockWait, noProblem)
	if err != nil {
		t.Fatal(err)
	}
	if best != 1 || all[2].Usable() || !all[0].Usable() {
		t.Errorf("best is %d; %+v, %+v, %+v", best, all[0], all[1], all[2])
	}
	_, behind := all[0].LastEntry()
	if _, ahead := all[1].LastEntry(); ahead <= behind {
		t.Errorf("the last entry of the best directory is %d, that of the other one %d", ahead, behind)
	}
}

// damage changes the header of all pages except the meta pages.
func damage(t *testing.T, path string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for page := 2; page < len(b)/4096; page++ {
		copy(b[page*4096+8:], []byte{0x20})
	}
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// places returns the places of data directories that contain their logs.
func places(dirs []string) []dbfile.Place {
	var all []dbfile.Place
	for _, dir := range dirs {
		all = append(all, dbfile.Place{DataDir: dir})
	}
	return all
}

// Directories of different clusters are not compared, and a directory without its
// log is not selected.
func TestDirectoriesThatCannotBeComparedAreNotSelected(t *testing.T) {
	t.Parallel()
	var all []dbfile.Place
	for range 2 {
		s := etcdtest.StartServers(t, etcdtest.ServerOptions{})
		etcdtest.Fill(t, etcdtest.Client(t, s.Endpoints()...), "k/", 10, 10)
		s.Members[0].Stop()
		all = append(all, dbfile.Place{DataDir: s.Members[0].DataDir})
	}
	if _, best, err := dbfile.Compare(t.Context(), all, snapshottest.LockWait, noProblem); !errors.Is(err, dbfile.ErrClusters) || best != -1 {
		t.Errorf("best is %d, %v; want ErrClusters", best, err)
	}
	moved := filepath.Join(t.TempDir(), "wal")
	fail(t, os.Rename(filepath.Join(all[0].DataDir, "member", "wal"), moved))
	if found, best, err := dbfile.Compare(t.Context(), all[:1], snapshottest.LockWait, noProblem); err != nil || best != -1 || found[0].Usable() || !found[0].NoLog || !found[0].Unread {
		t.Errorf("best is %d, %v, %+v; want -1, because the log is missing", best, err, found[0])
	}
	if _, err := dbfile.OpenDataDir(t.Context(), all[0].DataDir, "", snapshottest.LockWait); !errors.Is(err, dbfile.ErrNoLog) {
		t.Errorf("opened without its log: %v", err)
	}
	all[0].WALDir = moved
	if _, best, err := dbfile.Compare(t.Context(), all[:1], snapshottest.LockWait, noProblem); err != nil || best != 0 {
		t.Errorf("best is %d, %v; want 0, because its log is at WALDir", best, err)
	}
	all[1].WALDir = moved
	if d, err := dbfile.OpenDataDir(t.Context(), all[1].DataDir, moved, snapshottest.LockWait); err == nil {
		d.Close()
		t.Error("the log of another cluster was accepted")
	}
}

// What only the log holds is missing from what is shown of a database.
func TestTheDatabaseOfADirectoryLacksWhatOnlyItsLogHolds(t *testing.T) {
	t.Parallel()
	s := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: append(snapshottest.LazyBackend(), "--log-level=info")})
	m := s.Members[0]
	// etcd answers clients shortly before it handles signals. A stop in between would be a kill.
	awaitStart := func(n int) {
		etcdtest.Until(t, "the signal handler of etcd", func(context.Context) bool { return strings.Count(m.Log(), "notifying init daemon") >= n })
	}
	awaitStart(1)
	etcdtest.Fill(t, etcdtest.Client(t, s.Endpoints()...), "k/", 10, 10)
	m.Kill()
	missing := func() (uint64, error) {
		f, err := dbfile.Open(t.Context(), m.DataDir, snapshottest.LockWait)
		fail(t, err)
		defer f.Close() // or the member cannot start
		return f.Unapplied(t.Context())
	}
	if n, err := missing(); err != nil || n == 0 {
		t.Errorf("after a kill the database lacks %d entries, %v; want some", n, err)
	}
	m.Start()
	awaitStart(2)
	m.Stop()
	if n, err := missing(); err != nil || n != 0 {
		t.Errorf("after a clean stop the database lacks %d entries, %v", n, err)
	}
	fail(t, os.Rename(filepath.Join(m.DataDir, "member", "wal"), filepath.Join(t.TempDir(), "wal")))
	if _, err := missing(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without the log: %v", err)
	}
}

func noProblem(dbfile.Place) (string, error) { return "", nil }
