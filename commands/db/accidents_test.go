package db_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// expect runs a command line, checks its exit code and its output, and returns the output.
func expect(t *testing.T, want int, line string, patterns ...string) string {
	t.Helper()
	code, stdout, stderr := clitest.Kit(t, strings.Fields(line)...)
	if code != want {
		t.Errorf("%s: exit code %d, want %d\n%s%s", line, code, want, stdout, stderr)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(stdout + stderr) {
			t.Errorf("%s: want %q in\n%s%s", line, pattern, stdout, stderr)
		}
	}
	return stdout + stderr
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheFirstLookAtADataDirectory(t *testing.T) {
	t.Parallel()
	const dbName, walName = "member/snap/db", "member/wal/0000000000000000-0000000000000000.wal"
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	m := servers.Members[0]
	writeAndStop := func(from, to int) (db, wal []byte) {
		for i := from; i < to; i++ {
			expect(t, 0, fmt.Sprintf("put k%d value-%d-end --endpoints %s", i, i, servers.Endpoints()[0]))
		}
		m.Stop()
		db, dbErr := os.ReadFile(filepath.Join(m.DataDir, dbName))
		wal, walErr := os.ReadFile(filepath.Join(m.DataDir, walName))
		if dbErr != nil || walErr != nil {
			t.Fatal(dbErr, walErr)
		}
		return db, wal[:1<<16]
	}
	dirOf := func(db, wal []byte) string {
		dir := t.TempDir()
		for name, content := range map[string][]byte{dbName: db, walName: wal} {
			path := filepath.Join(dir, name)
			if os.MkdirAll(filepath.Dir(path), 0o700) != nil || os.WriteFile(path, content, 0o600) != nil {
				t.Fatal("cannot write ", path)
			}
		}
		return dir
	}
	oldDB, oldWAL := writeAndStop(0, 3)
	m.Start()
	db, wal := writeAndStop(3, 10)

	t.Run("intact", func(t *testing.T) {
		expect(t, 4, "db info "+dirOf(db, wal), "10 live", "WAL +all records are intact", "no damage was found")
		expect(t, 0, "db rank "+dirOf(db, wal)+"/member")
	})
	t.Run("the WAL was cut short", func(t *testing.T) {
		dir := dirOf(oldDB, wal[:bytes.Index(wal, []byte("value-6-end"))])
		expect(t, 3, "db info "+dir, "cut short", "rescue +would give an earlier state: revision 7, 6 keys")
		expect(t, 3, "db wal "+dir, "cut short")
		expect(t, 1, "snapshot restore "+dir+" --data-dir "+t.TempDir()+"/new", "cut short", "snapshot rescue")
	})
	t.Run("the database is ahead of the WAL", func(t *testing.T) {
		expect(t, 3, "db info "+dirOf(db, oldWAL), "damage +the database is ahead of the WAL.*drop new writes", "rescue +.* 10 keys")
	})
	t.Run("the list of buckets is lost", func(t *testing.T) {
		const rootInMeta = 32
		torn, size := bytes.Clone(db), os.Getpagesize()
		for meta := range 2 {
			clear(torn[int(binary.NativeEndian.Uint64(db[meta*size+rootInMeta:]))*size:][:size])
		}
		dir := dirOf(torn, wal)
		out := expect(t, 3, "db info "+dir, "WAL +all records are intact", "rescue +would be complete: revision 11, 10 keys")
		if untrue := regexp.MustCompile("0 live|not an etcd database|could not be read").FindString(out); untrue != "" {
			t.Errorf("%q is untrue:\n%s", untrue, out)
		}
		t.Log(out)
		expect(t, 3, "db info -o json "+dir, `"rescue":{"result":"complete","revision":11,"keys":10}`)
	})
	t.Run("the database is empty", func(t *testing.T) {
		expect(t, 3, "db info "+dirOf(nil, wal), "WAL +all records are intact", "rescue +would be complete: revision 11, 10 keys")
		expect(t, 3, "db info -o json "+dirOf(nil, wal), `"integrity":"broken"`)
	})
	t.Run("the database is missing", func(t *testing.T) {
		dir := dirOf(nil, wal)
		must(t, os.Remove(filepath.Join(dir, dbName)))
		expect(t, 3, "db info -o json "+dir, `"integrity":"broken"`, `"damage":\["the database is missing"\]`, `"rescue":{"result":"complete"`, "snapshot rescue")
	})
	t.Run("the WAL is elsewhere", func(t *testing.T) {
		dir, walDir := dirOf(db, wal), filepath.Join(t.TempDir(), "wal")
		must(t, os.Rename(filepath.Join(dir, "member", "wal"), walDir))
		info := "db info " + dir + " --wal-dir "
		if out := expect(t, 4, info+walDir, "WAL +all records are intact", "no damage was found"); strings.Contains(out, "may be missing") {
			t.Errorf("the WAL was read, but:\n%s", out)
		}
		expect(t, 4, info+t.TempDir(), "contains no WAL")
		expect(t, 2, "db info --wal-dir= "+dir, "is empty")
		expect(t, 2, "db info "+filepath.Join(dir, dbName)+" --wal-dir "+walDir, "requires a data directory")
		must(t, os.Remove(filepath.Join(dir, dbName)))
		expect(t, 3, info+walDir, "rescue +would be complete: revision 11, 10 keys", "--wal-dir "+walDir)
	})
}

func TestSnapshotsOfTwoClustersAreNotRanked(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	m, endpoint := servers.Members[0], " --endpoints "+servers.Endpoints()[0]
	saveAfter := func(lines ...string) string {
		file := " " + filepath.Join(t.TempDir(), "s.db")
		for _, line := range append(lines, "snapshot save"+file) {
			expect(t, 0, line+endpoint)
		}
		return file
	}
	first, second, compacted := saveAfter("put a 1"), saveAfter("put a 2"), saveAfter("put a 3", "compaction 4 --physical --yes")
	expect(t, 0, "db rank"+second+compacted+first, "recover from"+compacted)
	expect(t, 4, "db rank -o json"+first+" "+clitest.MixedKeyspace, `"best":""`, "no member in common")

	m.Stop()
	if err := os.RemoveAll(m.DataDir); err != nil {
		t.Fatal(err)
	}
	m.Start() // with the same IDs
	expect(t, 4, "db rank -o json"+first+saveAfter("put b 1", "put b 2"), `"best":""`, "different writes at revision 2")
}

func TestInfoFindsADatabaseThatIsOlderThanTheRaftSnapshot(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: []string{"--snapshot-count=3"}})
	m, endpoint := servers.Members[0], " --endpoints "+servers.Endpoints()[0]
	backup := filepath.Join(t.TempDir(), "s.db")
	expect(t, 0, "snapshot save "+backup+endpoint)
	for i := range 10 {
		expect(t, 0, fmt.Sprintf("put k%d v%s", i, endpoint))
	}
	m.Stop()
	expect(t, 4, "db info "+m.DataDir, "no damage was found")

	if err := os.Rename(backup, filepath.Join(m.DataDir, "member", "snap", "db")); err != nil {
		t.Fatal(err)
	}
	expect(t, 3, "db info "+m.DataDir, "damage +the database is outdated", "rescue +would be complete: revision 11, 10 keys")
}
