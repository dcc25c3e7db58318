package restore_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// restoreDir restores the data directory of a stopped member to a member of
// another cluster.
func restoreDir(t *testing.T, from *etcdtest.Server, to *etcdtest.Servers, i int) *restore.Restored {
	t.Helper()
	d, err := dbfile.OpenDataDir(t.Context(), from.DataDir, from.WALDir, snapshottest.LockWait)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	opts := snapshottest.MemberOf(to, i)
	opts.WALDir = to.Members[i].WALDir
	r, err := restore.Run(t.Context(), restore.FromDataDir(d), opts)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// A restore applies a log with the same result as etcd itself: keys with their
// revisions and leases, users, roles, alarms and versions. Some entries are
// refused when they are applied.
func TestARestoreAppliesTheLogAsEtcdDoes(t *testing.T) {
	t.Parallel()
	programs := reference.Servers()
	if !fullRun {
		programs = programs[len(programs)-1:]
	}
	for _, program := range programs {
		t.Run(string(program), func(t *testing.T) {
			t.Parallel()
			from := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: program})
			m := from.Members[0]
			m.Stop()
			old := *m // with the present database, and the later log
			old.DataDir = filepath.Join(t.TempDir(), "old")
			fail(t, os.CopyFS(old.DataDir, os.DirFS(m.DataDir)))
			m.Start()
			before := contentOf(t, inhabit(t, m.Endpoint))
			m.Kill()
			old.WALDir = filepath.Join(m.DataDir, "member", "wal")

			to := etcdtest.NewServers(t, etcdtest.ServerOptions{Program: program})
			r := restoreDir(t, &old, to, 0)
			if r.Replayed.Entries < 100 {
				t.Fatalf("%+v; want at least 100 entries, because the database was copied before the writes", r.Replayed)
			}
			to.Start()
			got := contentOf(t, rootOf(t, to.Endpoints()[0]))
			from.Start()
			want := contentOf(t, rootOf(t, from.Endpoints()[0]))
			if want != before {
				t.Errorf("after its restart, etcd has\n%s\nwant\n%s", want, before)
			}
			if got != want {
				t.Errorf("the restored member has\n%s\nwant\n%s", got, want)
			}
		})
	}
}

// inhabit writes entries of every kind, also some that are refused only when they
// are applied. It returns a client of root.
func inhabit(t *testing.T, endpoint string) *clientv3.Client {
	t.Helper()
	ctx, c := t.Context(), etcdtest.Client(t, endpoint)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	etcdtest.Fill(t, c, "/a/", 300, 50)
	for i := range 100 {
		must(c.Put(ctx, fmt.Sprintf("/b/%d", i%10), fmt.Sprint(i)))
	}
	kept, err := c.Grant(ctx, 3600)
	must(kept, err)
	gone, err := c.Grant(ctx, 1800)
	must(gone, err)
	must(c.Put(ctx, "/leased/kept", "v", clientv3.WithLease(kept.ID)))
	must(c.Put(ctx, "/leased/gone", "v", clientv3.WithLease(gone.ID)))
	must(c.Revoke(ctx, gone.ID))
	if _, err := c.Put(ctx, "/leased/never", "v", clientv3.WithLease(12345)); err == nil {
		t.Fatal("a put with a lease that does not exist was accepted")
	}
	must(c.Txn(ctx).If(clientv3.Compare(clientv3.Version("/b/1"), ">", 3)).Then(clientv3.OpPut("/txn", "yes"), clientv3.OpDelete("/b/2")).
		Else(clientv3.OpPut("/txn", "no")).Commit())
	del, err := c.Delete(ctx, "/a/0001", clientv3.WithPrefix())
	must(del, err)
	must(c.Compact(ctx, del.Header.Revision-5, clientv3.WithCompactPhysical()))
	etcdtest.EnableAuth(t, c, "secret", etcdtest.User{Name: "ann", Password: "pw", Prefix: "/b/"})
	root := rootOf(t, endpoint)
	must(root.Put(ctx, "/b/after", "auth"))
	must(root.RoleAdd(ctx, "late"))
	must(root.Put(ctx, "/b/last", "one"))
	return root
}

func rootOf(t *testing.T, endpoint string) *clientv3.Client {
	t.Helper()
	return etcdtest.ClientOf(t, clientv3.Config{Endpoints: []string{endpoint}, Username: "root", Password: "secret"})
}

// contentOf returns the complete content of a member as text.
func contentOf(t *testing.T, c *clientv3.Client) string {
	t.Helper()
	ctx := t.Context()
	var all strings.Builder
	kvs, err := c.Get(ctx, "\x00", clientv3.WithFromKey())
	fail(t, err)
	for _, kv := range kvs.Kvs {
		b, err := proto.MarshalOptions{Deterministic: true}.Marshal(kv)
		fail(t, err)
		fmt.Fprintf(&all, "%q\n", b)
	}
	hash, err := c.HashKV(ctx, c.Endpoints()[0], 0)
	fail(t, err)
	fmt.Fprintf(&all, "revision %d, compacted %d, hash %d\n", kvs.Header.Revision, hash.CompactRevision, hash.Hash)
	leases, err := c.Leases(ctx)
	fail(t, err)
	for _, l := range leases.Leases {
		ttl, err := c.TimeToLive(ctx, l.ID, clientv3.WithAttachedKeys())
		fail(t, err)
		fmt.Fprintf(&all, "lease %d of %d: %q\n", l.ID, ttl.GrantedTTL, ttl.Keys)
	}
	users, err := c.UserList(ctx)
	fail(t, err)
	for _, u := range users.Users {
		roles, err := c.UserGet(ctx, u)
		fail(t, err)
		fmt.Fprintf(&all, "user %s: %v\n", u, roles.Roles)
	}
	roles, err := c.RoleList(ctx)
	fail(t, err)
	for _, r := range roles.Roles {
		perm, err := c.RoleGet(ctx, r)
		fail(t, err)
		fmt.Fprintf(&all, "role %s: %v\n", r, perm.Perm)
	}
	status, err := c.AuthStatus(ctx)
	fail(t, err)
	alarms, err := c.AlarmList(ctx)
	fail(t, err)
	fmt.Fprintf(&all, "auth %t at %d, alarms %v\n", status.Enabled, status.AuthRevision, alarms.Alarms)
	return all.String()
}

// Restores of equal directories get the same token, and those of different
// directories get different tokens.
func TestLongTheTokenDependsOnTheLog(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	from := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: snapshottest.LazyBackend()})
	m := from.Members[0]
	etcdtest.Fill(t, etcdtest.Client(t, from.Endpoints()...), "k/", 100, 10)
	m.Kill()
	copied := filepath.Join(t.TempDir(), "copy")
	fail(t, os.CopyFS(copied, os.DirFS(m.DataDir)))
	tokens := make([]string, 3)
	for i, dir := range []string{m.DataDir, m.DataDir, copied} {
		if i == 2 {
			m.Start()
			etcdtest.Fill(t, etcdtest.Client(t, from.Endpoints()...), "l/", 100, 10)
			m.Kill()
			dir = m.DataDir
		}
		d, err := dbfile.OpenDataDir(t.Context(), dir, "", snapshottest.LockWait)
		fail(t, err)
		facts, err := restore.Plan(t.Context(), restore.FromDataDir(d), snapshottest.Single(filepath.Join(t.TempDir(), "plan")))
		fail(t, errors.Join(err, d.Close()))
		d, err = dbfile.OpenDataDir(t.Context(), dir, "", snapshottest.LockWait)
		fail(t, err)
		r, err := restore.Run(t.Context(), restore.FromDataDir(d), snapshottest.Single(filepath.Join(t.TempDir(), "d")))
		fail(t, errors.Join(err, d.Close()))
		tokens[i] = r.Token
		if facts.Token != r.Token {
			t.Errorf("the plan has token %s, the restore %s", facts.Token, r.Token)
		}
	}
	if tokens[0] != tokens[1] || tokens[0] == tokens[2] {
		t.Errorf("tokens %q, want two equal ones and another", tokens)
	}
}

// A log that cannot be read completely is refused. Only an incomplete last record
// is dropped.
func TestADamagedLogIsRefused(t *testing.T) {
	t.Parallel()
	from := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: snapshottest.LazyBackend()})
	m := from.Members[0]
	etcdtest.Fill(t, etcdtest.Client(t, from.Endpoints()...), "k/", 2000, 100)
	m.Kill()
	segments, err := filepath.Glob(filepath.Join(m.DataDir, "member", "wal", "*.wal"))
	fail(t, err)
	slices.Sort(segments)
	segment, err := os.ReadFile(segments[0])
	fail(t, err)
	end := len(segment)
	for end > 0 && segment[end-1] == 0 {
		end--
	}
	segment = segment[:end+8192] // most of the file is zeros
	all := openKeys(t, m.DataDir)
	for name, tc := range map[string]struct {
		change func(b []byte) []byte
		keys   int // -1 if the log must be refused
	}{
		"as it is":                          {func(b []byte) []byte { return b }, all},
		"the last record cut off":           {func(b []byte) []byte { clear(b[end-700:]); return b }, all - 1},
		"the file cut off":                  {func(b []byte) []byte { return b[:end-300] }, -1},
		"a bit flipped in the middle":       {func(b []byte) []byte { b[end/2] ^= 4; return b }, -1},
		"a bit flipped in the last record":  {func(b []byte) []byte { b[end-20] ^= 4; return b }, -1},
		"a sector of zeros in the middle":   {func(b []byte) []byte { clear(b[end/2&^511:][:512]); return b }, -1},
		"the length of a record made large": {func(b []byte) []byte { b[lengthBefore(b, end/2)+5] = 1; return b }, -1},
		"the length of a record made 0":     {func(b []byte) []byte { clear(b[lengthBefore(b, end/2):][:8]); return b }, -1},
		"nothing but zeros":                 {func(b []byte) []byte { clear(b); return b }, -1},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "copy")
			fail(t, os.Mkdir(dir, 0o700))
			fail(t, os.WriteFile(filepath.Join(dir, filepath.Base(segments[0])), tc.change(slices.Clone(segment)), 0o600))
			d, err := dbfile.OpenDataDir(t.Context(), m.DataDir, dir, snapshottest.LockWait)
			if tc.keys < 0 {
				if err == nil {
					t.Errorf("accepted: %+v", d.Log)
					d.Close()
				}
				return
			}
			fail(t, err)
			defer d.Close()
			r, err := restore.Run(t.Context(), restore.FromDataDir(d), snapshottest.Single(filepath.Join(t.TempDir(), "d")))
			fail(t, err)
			if r.Report.LiveKeys < tc.keys-100 || r.Report.LiveKeys > all || tc.keys < all != r.Replayed.Torn {
				t.Errorf("%d keys of %d, %+v", r.Report.LiveKeys, all, r.Replayed)
			}
		})
	}
}

// lengthBefore returns the offset of the last length of a record before at.
func lengthBefore(b []byte, at int) int {
	next, before := 0, 0
	for next < at {
		before = next
		size := int(b[next]) | int(b[next+1])<<8 | int(b[next+2])<<16
		if b[next+7]&0x80 != 0 {
			size += int(b[next+7] & 7)
		}
		next += 8 + size
	}
	return before
}

func openKeys(t *testing.T, dir string) int {
	t.Helper()
	d, err := dbfile.OpenDataDir(t.Context(), dir, "", snapshottest.LockWait)
	fail(t, err)
	defer d.Close()
	r, err := restore.Run(t.Context(), restore.FromDataDir(d), snapshottest.Single(filepath.Join(t.TempDir(), "d")))
	fail(t, err)
	return r.Report.LiveKeys
}

// A restore that is interrupted returns an error, and leaves nothing behind.
func TestApplyingALogStopsWhenItsContextEnds(t *testing.T) {
	t.Parallel()
	from := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: snapshottest.LazyBackend()})
	m := from.Members[0]
	etcdtest.Fill(t, etcdtest.Client(t, from.Endpoints()...), "k/", 100, 10)
	m.Kill()
	d, err := dbfile.OpenDataDir(t.Context(), m.DataDir, "", snapshottest.LockWait)
	fail(t, err)
	defer d.Close()
	ctx, cancel := context.WithCancel(t.Context())
	target := filepath.Join(t.TempDir(), "d")
	opts := snapshottest.Single(target)
	opts.Progress = func(int64, int64) { cancel() }
	if _, err := restore.Run(ctx, restore.FromDataDir(d), opts); err == nil {
		t.Error("an interrupted restore succeeded")
	}
	if _, err := os.Stat(target); !os.IsNotExist(err) {
		t.Errorf("left behind: %v", err)
	}
}

// If etcd was killed before it could replace its database by one that the leader
// had sent, the sent database is used, because it is newer.
func TestADatabaseSentByTheLeaderIsUsed(t *testing.T) {
	t.Parallel()
	from := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	m, c := from.Members[0], etcdtest.Client(t, from.Endpoints()...)
	etcdtest.Fill(t, c, "k/", 100, 10)
	m.Stop()
	snapDir := filepath.Join(m.DataDir, "member", "snap")
	old, err := os.ReadFile(filepath.Join(snapDir, "db"))
	fail(t, err)
	m.Start()
	etcdtest.Fill(t, c, "l/", 100, 10)
	m.Stop()
	state, err := snapshottest.Open(t, m.DataDir).State(t.Context())
	fail(t, err)
	sent := filepath.Join(snapDir, fmt.Sprintf("%016x.snap.db", state.ConsistentIndex))
	fail(t, os.Rename(filepath.Join(snapDir, "db"), sent))
	fail(t, os.WriteFile(filepath.Join(snapDir, "db"), old, 0o600))

	d, err := dbfile.OpenDataDir(t.Context(), m.DataDir, "", snapshottest.LockWait)
	fail(t, err)
	defer d.Close()
	if d.File.Path != sent || d.State.ConsistentIndex != state.ConsistentIndex {
		t.Errorf("got %s at index %d, want %s", d.File.Path, d.State.ConsistentIndex, sent)
	}
	r, err := restore.Run(t.Context(), restore.FromDataDir(d), snapshottest.Single(filepath.Join(t.TempDir(), "d")))
	if err != nil || r.Report.LiveKeys != 200 {
		t.Errorf("restore: %v, %v; want 200 keys", r, err)
	}
	fail(t, os.WriteFile(sent, old[:1000], 0o600))
	if d, err := dbfile.OpenDataDir(t.Context(), m.DataDir, "", snapshottest.LockWait); err == nil {
		d.Close()
		t.Error("a damaged database from the leader was ignored")
	}
}
