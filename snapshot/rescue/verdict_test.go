package rescue_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/etcdkit/etcdkit/snapshot/rescue"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// expect rescues sources, and compares the result with the ledger.
func (f *film) expect(t *testing.T, want rescue.Result, paths ...string) rescue.Report {
	t.Helper()
	r := judge{film: f, t: t, end: f.revision, counts: map[string]int{}}.rescue(rescue.Options{}, paths...)
	if r.Result != want || (want == rescue.Complete && r.Revision != f.revision) {
		t.Errorf("%s at revision %d of %d, want %s: %q %q %q", r.Result, r.Revision, f.revision, want, r.Damage, r.Unused, r.Reasons)
	}
	return r
}

func fileWith(t *testing.T, content []byte) string {
	path := filepath.Join(t.TempDir(), "backup.db")
	check(t, os.WriteFile(path, content, 0o600))
	return path
}

// committed returns a copy of the first member in which both commits of the database have all writes.
func (f *film) committed(t *testing.T) string {
	for range 2 {
		must(f.root[0].RoleAdd(t.Context(), fmt.Sprint("role-", f.random.Uint64())))(t)
		f.backup()
	}
	return f.shoot().images[0].write(t, t.TempDir())
}

func (f *film) compactAll(ctx context.Context) {
	f.await(must(f.root[0].Get(ctx, "/"))(f.t).Header.Revision)
	must(f.root[0].Compact(ctx, f.revision, clientv3.WithCompactPhysical()))(f.t)
}

func editFile(t *testing.T, pattern string, edit func([]byte) []byte) {
	path := must(filepath.Glob(pattern))(t)[0]
	check(t, os.WriteFile(path, edit(must(os.ReadFile(path))(t)), 0o600))
}

func TestAnUndamagedDirectoryIsComplete(t *testing.T) {
	t.Parallel()
	f := newCluster(t, kind{name: "3.7", etcd: reference.Path(t, reference.Etcd37), members: 1}, 1)
	f.age(100)
	ctx, client, old, recent := t.Context(), f.root[0], fileWith(t, f.old), fileWith(t, f.recent)
	alarm := func(action pb.AlarmRequest_AlarmAction) {
		must(pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{Action: action, MemberID: 1, Alarm: pb.AlarmType_NOSPACE}))(t)
	}
	for _, c := range []struct {
		name string
		do   func()
	}{
		{"STM with conflicts", func() {
			tries := 0
			must(concurrency.NewSTM(client, func(stm concurrency.STM) error {
				stm.Put("/b", stm.Get("/a"))
				stm.Del("/a")
				tries++
				if tries < 5 {
					must(client.Put(ctx, "/a", fmt.Sprint(tries%2)))(t)
				}
				return nil
			}))(t)
		}},
		{"a transaction that expects a future revision", func() {
			must(client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision("/b"), "=", f.revision+1)).Then(clientv3.OpDelete("/b")).Commit())(t)
			must(client.Put(ctx, "/b", "now"))(t)
		}},
		{"NOSPACE", func() {
			alarm(pb.AlarmRequest_ACTIVATE)
			if _, err := client.Put(ctx, "/refused", "x"); err == nil {
				t.Fatal("the alarm refuses nothing")
			}
		}},
		{"a large compaction", func() {
			must(client.Delete(ctx, "/registry/", clientv3.WithPrefix()))(t)
			must(client.Delete(ctx, "/b"))(t)
			f.compactAll(ctx)
		}},
		{"a defragmentation", func() {
			must(client.Defragment(ctx, f.clients[0]))(t)
			alarm(pb.AlarmRequest_DEACTIVATE)
		}},
	} {
		c.do()
		t.Run(c.name, func(t *testing.T) {
			dir := f.committed(t)
			for _, paths := range [][]string{{dir}, {dir, old, recent}, {recent, dir, dir}} {
				if r := f.expect(t, rescue.Complete, paths...); len(r.Damage) > 0 {
					t.Errorf("a false alarm: %q", r.Damage)
				}
			}
		})
	}
}

func TestDamageThatLooksWhole(t *testing.T) {
	t.Parallel()
	f := newCluster(t, kind{name: "3.7", etcd: reference.Path(t, reference.Etcd37), members: 1}, 2)
	large := strings.Repeat("an old value ", 200)
	must(f.root[0].Put(t.Context(), "/large", large))(t)
	f.await(2)
	delete(f.now, "/large") // the writer leaves it alone
	f.age(100)
	recent, before := fileWith(t, f.recent), f.committed(t)
	f.write(30)
	must(f.root[0].Put(t.Context(), "/last", "the last value"))(t)
	f.compactAll(t.Context())
	f.committed(t)
	f.stop()
	damaged := func(edit func(db []byte) []byte) string {
		dir := f.frames[len(f.frames)-1].images[0].write(t, t.TempDir())
		editFile(t, dir+"/member/snap/db", edit)
		return dir
	}
	for name, which := range map[string]func([]int) int{"first": func([]int) int { return 0 }, "last": func(all []int) int { return len(all) - 1 }} {
		t.Run("the "+name+" leaf is the root of the keys", func(t *testing.T) {
			dir := damaged(func(db []byte) []byte {
				for _, commit := range []*tree{treeOf(db, false), treeOf(db, true)} {
					order.PutUint64(db[commit.keysAt:], uint64(commit.leaves[which(commit.leaves)]))
				}
				return db
			})
			f.expect(t, rescue.Partial, dir)
			f.expect(t, rescue.Partial, dir, dir)
			f.expect(t, rescue.Complete, dir, recent)
		})
	}
	t.Run("only free pages show that the WAL has lost its end", func(t *testing.T) {
		dir := damaged(func(db []byte) []byte {
			for page := range slices.Chunk(db, pageSize) {
				if bytes.Contains(page, []byte("consistent_index")) {
					clear(page)
				}
			}
			return db
		})
		editFile(t, dir+"/member/wal/*.wal", func([]byte) []byte {
			return must(os.ReadFile(must(filepath.Glob(before + "/member/wal/*.wal"))(t)[0]))(t)
		})
		for _, path := range must(filepath.Glob(dir + "/member/snap/*.snap"))(t) {
			check(t, os.Remove(path))
		}
		if r := f.expect(t, rescue.Earlier, dir, recent); !r.HasNewer || !slices.Contains(r.Losses, rescue.Loss{Key: "/last", Kind: rescue.LostWrite}) {
			t.Error("the report does not name the later write")
		}
	})
	t.Run("an old database with a cut WAL", func(t *testing.T) {
		dir := damaged(func([]byte) []byte { return must(os.ReadFile(before + "/member/snap/db"))(t) })
		editFile(t, dir+"/member/wal/*.wal", func(wal []byte) []byte { return wal[:bytes.Index(wal, []byte("the last value"))] })
		f.expect(t, rescue.Earlier, dir)
		f.expect(t, rescue.Earlier, dir, dir)
	})
	t.Run("a zeroed sector in a value", func(t *testing.T) {
		dir := damaged(func(db []byte) []byte {
			for at := bytes.Index(db, []byte(large)); at >= 0; at = bytes.Index(db, []byte(large)) {
				clear(db[(at/sectorSize+2)*sectorSize:][:sectorSize])
			}
			return db
		})
		if r := f.expect(t, rescue.Partial, dir); !slices.Contains(r.Losses, rescue.Loss{Key: "/large", Kind: rescue.LostWrite}) || len(r.Losses) > 5 {
			t.Errorf("the losses are %v, want the key and few others", r.Losses)
		}
		f.expect(t, rescue.Complete, dir, recent)
	})
	t.Run("a backup was copied over the database", func(t *testing.T) {
		dir := damaged(func([]byte) []byte { return f.recent })
		f.expect(t, rescue.Complete, dir)
		f.tryToStart(t, 0, dir, 5*time.Minute)
		if r := f.expect(t, rescue.Complete, dir); !strings.Contains(fmt.Sprint(r.Damage), "a backup was copied over") {
			t.Errorf("the damage is %q", r.Damage)
		}
	})
}

func TestANewerPartOfTheTreeHasReplacedItsRoot(t *testing.T) {
	t.Parallel()
	f := newCluster(t, kind{name: "3.7", etcd: reference.Path(t, reference.Etcd37), members: 1}, 4)
	for i := range 400 { // enough for three levels
		f.await(must(f.root[0].Put(t.Context(), fmt.Sprint("/old/", i), strings.Repeat("x", 1500)))(t).Header.Revision)
	}
	clear(f.now) // the writer leaves them alone
	f.age(0)
	f.compactAll(t.Context())
	dir := f.committed(t)
	f.stop()
	editFile(t, dir+"/member/snap/db", func(db []byte) []byte {
		for _, commit := range []*tree{treeOf(db, false), treeOf(db, true)} {
			root := db[order.Uint64(db[commit.keysAt:])*pageSize:]
			copy(db[commit.keysAt:], root[16*int(order.Uint16(root[10:]))+8:][:8]) // its last child
		}
		return db
	})
	f.expect(t, rescue.Partial, dir)
}

func TestLongAMemberThatWasDownDoesNotHideTheOthers(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	f := newCluster(t, kind{name: "3.7", etcd: reference.Path(t, reference.Etcd37), members: 3}, 3)
	f.write(60)
	f.shoot()
	outdated := filepath.Join(t.TempDir(), "outdated")
	check(t, os.CopyFS(outdated, os.DirFS(f.dataDir(2))))
	f.age(60)
	now := f.shoot()
	f.stop()
	first, second := now.images[0].write(t, t.TempDir()), now.images[1].write(t, t.TempDir())
	f.expect(t, rescue.Complete, outdated, first, second)
	f.expect(t, rescue.Complete, first, second, outdated)
	f.expect(t, rescue.Earlier, first, first)
}
