package secrets_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/secrets"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// The member is new and has no objects. A copy beside it has Secrets in clear.
func TestAControlPlaneInACopyAloneIsFound(t *testing.T) {
	young := etcdtest.Start(t, embedded.Options{})
	young.Members[0].Stop()
	dir := copyDir(t, young.Members[0].DataDir())
	writeFile(t, filepath.Join(dir, "snapshot.db"), mixed(t).bytes(t))
	for name, opts := range map[string]secrets.Options{
		"everything":        {},
		"other files alone": {Places: []secrets.Place{secrets.Other}},
		"with its prefix":   {Prefixes: []string{"/registry"}},
	} {
		r, err := secrets.ScanDataDir(t.Context(), dir, secrets.DataDirOptions{Options: opts})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if err := r.Verdict(secrets.DefaultFailOn()); !errors.Is(err, secrets.ErrHit) || !slices.Equal(r.Prefixes, []string{"/registry"}) {
			t.Errorf("%s: got %v, want ErrHit; prefixes %v", name, err, r.Prefixes)
		}
	}
}

// A control plane that is only in a copy, and that the scan was not asked for, is
// named.
func TestOtherPrefixesInACopyAreNamed(t *testing.T) {
	c, other := newCluster(t), newCluster(t)
	other.put("/tenant/secrets/ns/b", encrypted)
	c.put("/registry/secrets/ns/a", encrypted)
	c.Members[0].Stop()
	other.Members[0].Stop()
	dir := copyDir(t, c.Members[0].DataDir())
	copied, err := os.ReadFile(filepath.Join(other.Members[0].DataDir(), "member", "snap", "db"))
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, "snapshot.db"), copied)
	for _, places := range [][]secrets.Place{nil, {secrets.Other}} {
		opts := secrets.Options{Prefixes: []string{"/registry"}, Places: places}
		r, err := secrets.ScanDataDir(t.Context(), dir, secrets.DataDirOptions{Options: opts})
		if err != nil || !slices.Equal(r.OtherPrefixes, []string{"/tenant"}) {
			t.Errorf("places %v: %v, other prefixes %v, want /tenant", places, err, r)
		}
	}
	// An ordinary member has nothing in other files, and that is no error.
	opts := secrets.Options{Places: []secrets.Place{secrets.Other}}
	if r, err := secrets.ScanDataDir(t.Context(), c.Members[0].DataDir(), secrets.DataDirOptions{Options: opts}); err != nil || r.Verdict(secrets.DefaultFailOn()) != nil {
		t.Errorf("other files of an ordinary member: %v, %+v", err, r)
	}
}

// A control plane that only an old log has is found wherever that log is, also if the
// data directory or a folder in it is a link.
func TestAnOldLogIsFoundBehindLinks(t *testing.T) {
	gone, c := newCluster(t), newCluster(t)
	gone.put("/tenant/secrets/ns/a", inClear)
	gone.Members[0].Stop()
	c.put("/registry/secrets/ns/a", encrypted)
	c.Members[0].Stop()
	from, old := copyDir(t, c.Members[0].DataDir()), copyDir(t, gone.Members[0].DataDir())
	for _, dir := range []string{from, old} { // a log is mostly zeroes, which cost time
		path, data, end := segment(t, dir)
		if err := os.RemoveAll(filepath.Dir(path)); err != nil {
			t.Fatal(err)
		}
		if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, path, data[:min(end+4096, len(data))])
	}
	for _, place := range []string{"wal.old", "member/wal.old", "member/wal/old"} {
		dir, moved := copyDir(t, from), filepath.Join(t.TempDir(), "moved")
		if err := os.CopyFS(filepath.Join(dir, place), os.DirFS(filepath.Join(old, "member", "wal"))); err != nil {
			t.Fatal(err)
		}
		for _, link := range []string{"", "member", "."} { // what is moved away, and replaced by a link
			path := filepath.Join(dir, link)
			if link != "" {
				if err := errors.Join(os.Rename(path, moved+filepath.Base(path)), os.Symlink(moved+filepath.Base(path), path)); err != nil {
					t.Fatal(err)
				}
			}
			if r := scanDir(t, dir); !slices.Contains(r.Prefixes, "/tenant") || plainNames(r, secrets.Other) != "ns/a" {
				t.Errorf("log in %s, link at %q: prefixes %v, found %q", place, link, r.Prefixes, plainNames(r, secrets.Other))
			}
		}
	}
}
