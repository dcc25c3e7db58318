package snapshot_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/snapshot/dbfile/repack"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/guide"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

const rescueSecret = "never-print-this-value"

// crashed is a restored member that was killed. Its database has the ConfigMaps c0 to c59, and only its WAL c60 to c62.
type crashed struct {
	db, wal    []byte
	peerURL    string
	repository string // with a backup of c0 to c29
}

func newCrashed(t *testing.T) crashed {
	t.Helper()
	cluster := etcdtest.NewServers(t, etcdtest.ServerOptions{Flags: snapshottest.LazyBackend()})
	m, c := cluster.Members[0], crashed{repository: t.TempDir() + "/"}
	kit(t, 0, "snapshot restore "+clitest.MixedKeyspace+" --bump-revision none --name m1 --initial-advertise-peer-urls "+m.PeerURL+" --data-dir "+m.DataDir)
	cluster.Start()
	client := etcdtest.Client(t, m.Endpoint)
	for i := range 63 {
		key := fmt.Sprint("/registry/configmaps/shop/c", i)
		value := fmt.Sprintf(`{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"c%d","namespace":"shop"},"data":{"a":"%s-%d-%0300d"}}`, i, rescueSecret, i, 0)
		if _, err := client.Txn(t.Context()).If(clientv3.Compare(clientv3.ModRevision(key), "=", 0)).Then(clientv3.OpPut(key, value)).Commit(); err != nil {
			t.Fatal(err)
		}
		switch i {
		case 10: // only the WAL remembers this object and its resource
			const order = "/registry/example.com/orders/shop/o1"
			_, _ = client.Put(t.Context(), order, `{"apiVersion":"example.com/v1","kind":"Order","metadata":{"name":"o1","namespace":"shop"},"spec":{"item":"teapot"}}`)
			deleted, _ := client.Delete(t.Context(), order)
			written, _ := client.Put(t.Context(), "/after", fmt.Sprint(deleted.Deleted))
			_, _ = client.Compact(t.Context(), written.Header.Revision, clientv3.WithCompactPhysical())
		case 29:
			kit(t, 0, "snapshot save --compress zstd "+c.repository+" --endpoints "+m.Endpoint)
		case 54, 59:
			snapshottest.Take(t, client) // commits
		}
	}
	kit(t, 4, "snapshot rescue --timeout 1ms "+m.DataDir, "stop etcd")
	m.Kill()
	c.peerURL = m.PeerURL
	c.db, c.wal = contentOf(t, m.DataDir+"/member/snap/db"), contentOf(t, m.DataDir+"/member/wal/"+firstWAL)[:1<<20]
	return c
}

const firstWAL = "0000000000000000-0000000000000000.wal"

func contentOf(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// damaged writes a data directory, and fails the test at its end if the files have changed.
func (c crashed) damaged(t *testing.T, damage func(db, wal []byte)) string {
	t.Helper()
	dir, files := t.TempDir(), map[string][]byte{"member/snap/db": bytes.Clone(c.db), "member/wal/" + firstWAL: bytes.Clone(c.wal)}
	damage(files["member/snap/db"], files["member/wal/"+firstWAL])
	for name, content := range files {
		if os.MkdirAll(filepath.Dir(dir+"/"+name), 0o700) != nil || os.WriteFile(dir+"/"+name, content, 0o600) != nil {
			t.Fatal("cannot write ", name)
		}
	}
	t.Cleanup(func() {
		_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, _ error) error {
			if !e.IsDir() && !bytes.Equal(contentOf(t, dir+"/"+name), files[name]) {
				t.Errorf("%s was changed", name)
			}
			return nil
		})
	})
	return dir
}

// kit runs a command line. Its output must match all patterns.
func kit(t *testing.T, code int, line string, patterns ...string) (stdout string) {
	t.Helper()
	got, stdout, stderr := clitest.Kit(t, strings.Fields(line)...)
	if got != code {
		t.Fatalf("%s: exit code %d, want %d\n%s%s", line, got, code, stdout, stderr)
	}
	for _, p := range patterns {
		if !regexp.MustCompile(p).MatchString(stdout + stderr) {
			t.Errorf("%s: nothing matches %q:\n%s%s", line, p, stdout, stderr)
		}
	}
	if !strings.Contains(line, " get ") && strings.Contains(stdout+stderr, rescueSecret) {
		t.Errorf("%s prints a value", line)
	}
	return stdout
}

func valueOf(i int) []byte { return fmt.Appendf(nil, "%s-%d-", rescueSecret, i) }

// lastRoot returns the offset of the root page of the last commit.
func lastRoot(meta []byte) int64 {
	order := binary.NativeEndian
	if order.Uint64(meta[4096+64:]) > order.Uint64(meta[64:]) {
		meta = meta[4096:]
	}
	return int64(order.Uint64(meta[32:])) * 4096
}

func tearLastCommit(db, _ []byte) { clear(db[lastRoot(db):][:4096]) }

func losePageOf(i int) func(db, _ []byte) {
	return func(db, _ []byte) {
		for at := bytes.Index(db, valueOf(i)); at >= 0; at = bytes.Index(db, valueOf(i)) {
			clear(db[at/4096*4096:][:4096])
		}
	}
}

func damageEntryOf(i int) func(_, wal []byte) {
	return func(_, wal []byte) { wal[bytes.Index(wal, valueOf(i))] ^= 1 }
}

func TestRescue(t *testing.T) {
	t.Parallel()
	c := newCrashed(t)
	const leadsToRescue = `(?s)stop etcd.*cp -a .*etcdkit snapshot rescue \S+ --to rescued.db`
	t.Run("a torn commit loses nothing", func(t *testing.T) {
		dir, out := c.damaged(t, tearLastCommit), t.TempDir()
		kit(t, 3, "db info "+dir, leadsToRescue)
		kit(t, 3, "db rank "+dir, leadsToRescue)
		kit(t, 1, "snapshot restore "+dir+" --data-dir "+out+"/refused", leadsToRescue)
		kit(t, 3, "kube get cm c62 -n shop --from "+dir, `(?m)^c62`, "rebuilt with the WAL")
		kit(t, 0, "snapshot rescue "+dir, "^COMPLETE", "wrong page number", "to write the snapshot")
		kit(t, 2, "snapshot rescue "+dir+" --to "+dir+"/member/x.db", "must stay as it is")
		kit(t, 0, "snapshot rescue "+dir+" --to "+out+"/r.db --accept partial", "^COMPLETE", "--data-dir "+dir+" --name m1", "--initial-cluster m1=http")
		kit(t, 5, "snapshot rescue "+dir+" --to "+out+"/r.db", "exists")
		if info, err := os.Stat(out + "/r.db"); err != nil || info.Mode().Perm()&0o077 != 0 || len(clitest.Entries(t, out)) != 1 {
			t.Errorf("%v, %v, %q; want only a private snapshot", info, err, clitest.Entries(t, out))
		}
		kit(t, 0, "snapshot res "+out+"/r.db --data-dir "+out+"/new")
		kit(t, 0, "db get "+out+"/new /registry/configmaps/shop/c62", string(valueOf(62)))
	})
	t.Run("an entry that the database contains", func(t *testing.T) {
		dir := c.damaged(t, damageEntryOf(40))
		kit(t, 3, "db info "+dir, `damage +the WAL is damaged at byte`, leadsToRescue)
		kit(t, 3, "db rank "+dir, leadsToRescue)
		kit(t, 3, "db wal "+dir, `txn-put .*/shop/c39\nDAMAGE at byte \d+ of 0.*checksum.*\n.* txn-put .*/shop/c41\n`, leadsToRescue)
		kit(t, 0, "snapshot rescue "+dir, "^COMPLETE")
		kit(t, 4, "kube history orders.example.com/o1 -n shop --diff --from "+dir, "teapot", "the WAL is damaged")
	})
	t.Run("an entry that the database lacks", func(t *testing.T) {
		dir, file := c.damaged(t, damageEntryOf(61)), t.TempDir()+"/r.db"
		kit(t, 5, "snapshot rescue "+dir+" --to "+file, "^EARLIER", `later write +configmaps +shop +c62`, "--to "+file+" --accept earlier")
		var got struct {
			Result, File string
			Revision     int64
			Plan         []struct{ Member string }
		}
		if err := json.Unmarshal([]byte(kit(t, 0, "snapshot rescue -o json --accept earlier "+dir+" --to "+file)), &got); err != nil || got.Result != "earlier" || len(got.Plan) != 1 {
			t.Fatalf("%+v, %v", got, err)
		}
		kit(t, 0, "db get -o json "+got.File+" /registry/configmaps/shop/c60", fmt.Sprintf(`"modRevision":%d,`, got.Revision))
		kit(t, 0, "snapshot rescue "+dir, "--newest --accept partial")
		kit(t, 0, "snapshot rescue --newest --accept partial "+dir+" --to "+file+"2", "^PARTIAL")
		kit(t, 0, "db get "+file+"2 /registry/configmaps/shop/c62", string(valueOf(62)))
	})
	t.Run("a lost page", func(t *testing.T) {
		kit(t, 3, "db get "+c.damaged(t, losePageOf(10))+" /registry/configmaps/shop/c10", string(valueOf(10))) // the WAL has it
		dir, out := c.damaged(t, func(db, wal []byte) { losePageOf(10)(db, wal); damageEntryOf(10)(db, wal) }), t.TempDir()
		kit(t, 3, "db get "+dir+" /registry/configmaps/shop/c40", string(valueOf(40)), `lost revisions: \d+`)
		kit(t, 3, "db keys "+dir, "shop/c62")
		kit(t, 3, "kube extract "+out+"/objects -n shop configmaps/c40 --from "+dir, "what is intact")
		kit(t, 5, "snapshot rescue --accept earlier "+dir+" --to "+out+"/r.db", "^PARTIAL", `unconfirmed +configmaps +shop +c62\n`, `lost +revisions \d+`,
			`configmaps +0 +\d+ +\d+ +compare`, "etcdkit kube diff BACKUP")
		kit(t, 0, "snapshot rescue "+dir+" "+c.repository+" --to "+out+"/r.db", "^COMPLETE")
	})
	t.Run("health on a node whose etcd is down", func(t *testing.T) {
		dir, root, url := c.damaged(t, tearLastCommit), t.TempDir(), "http://"+porttest.Reserve(t)
		settings := "ETCD_DATA_DIR=" + dir + "\nETCD_LISTEN_CLIENT_URLS=" + url + "\nETCD_ADVERTISE_CLIENT_URLS=" + url + "\n"
		if os.MkdirAll(root+"/etc/default", 0o700) != nil || os.WriteFile(root+"/etc/default/etcd", []byte(settings), 0o600) != nil {
			t.Fatal("cannot write the settings")
		}
		machinetest.Share(t, machine.Root(root), dir)
		clitest.Installed(t, root)
		health := exec.CommandContext(t.Context(), root+"/etcdkit", "health")
		health.Env = []string{machine.Variable + "=" + root, "HOME=" + root}
		out, _ := health.CombinedOutput()
		if !regexp.MustCompile(`(?s)data directory is damaged.*systemctl stop etcd.*etcdkit snapshot rescue ` + root + dir).Match(out) {
			t.Errorf("health names neither the damage nor the rescue:\n%s", out)
		}
	})
	t.Run("the rescue of a copy plans the restore into the directory of the node", func(t *testing.T) {
		dir, own := c.damaged(t, tearLastCommit), t.TempDir()
		for peerURL, want := range map[string]string{c.peerURL: own, "http://127.0.0.1:1": dir} { // the second node is of another cluster
			root := t.TempDir()
			settings := "ETCD_DATA_DIR=" + own + "\nETCD_LISTEN_CLIENT_URLS=http://" + porttest.Reserve(t) + "\nETCD_INITIAL_ADVERTISE_PEER_URLS=" + peerURL + "\n"
			if os.MkdirAll(root+"/etc/default", 0o700) != nil || os.WriteFile(root+"/etc/default/etcd", []byte(settings), 0o600) != nil {
				t.Fatal("cannot write the settings")
			}
			clitest.Installed(t, root)
			cmd := exec.CommandContext(t.Context(), root+"/etcdkit", "snapshot", "rescue", dir, "--to", root+"/r.db", "-o", "json")
			cmd.Env = []string{machine.Variable + "=" + root, "HOME=" + root}
			out, err := cmd.CombinedOutput()
			if _, plan, _ := strings.Cut(string(out), `"plan"`); err != nil || !strings.Contains(plan, want) {
				t.Errorf("%v; the plan does not name %s:\n%s", err, want, out)
			}
		}
		if err := os.Symlink(dir, own+"/etcd.damaged"); err != nil {
			t.Fatal(err)
		}
		kit(t, 0, "snapshot rescue "+own+"/etcd.damaged --to "+own+"/r.db", "--data-dir "+own+"/etcd ", "if etcd uses another directory")
	})
	t.Run("a member that was restored and never started", func(t *testing.T) {
		dir := t.TempDir() + "/new"
		kit(t, 0, "snapshot restore "+clitest.MixedKeyspace+" --data-dir "+dir)
		kit(t, 0, "snapshot rescue "+dir, `^COMPLETE.* revision 1000000\d{3},`, "none found")
	})
	t.Run("etcd has replaced the lost database by an empty one", func(t *testing.T) {
		var empty bytes.Buffer
		none := func(func(key, value []byte) bool) {}
		meta, err := repack.Build(&empty, 4096, []repack.Bucket{{Name: "key", Elements: none}, {Name: "meta", Elements: none}})
		if err != nil {
			t.Fatal(err)
		}
		dir := c.damaged(t, func(db, _ []byte) { clear(db); copy(db, empty.Bytes()); copy(db, meta) })
		kit(t, 0, "snapshot rescue "+dir, "^PARTIAL", "contains no entry of the WAL")
		kit(t, 0, "snapshot rescue "+dir+" "+c.repository, "^COMPLETE")
	})
	t.Run("the guide", func(t *testing.T) {
		dir, out := c.damaged(t, tearLastCommit), t.TempDir()
		here := strings.NewReplacer("/var/lib/etcd", dir, "rescued.db", out+"/rescued.db", "etcdkit ", "")
		for _, command := range clitest.GuideCommands(t, "../../docs/rescue.md") {
			if line, _, _ := strings.Cut(command.Line, "|"); command.NotRun == "" {
				got := kit(t, map[bool]int{true: 3}[strings.Contains(line, "db info")], here.Replace(line))
				if len(command.Output) > 0 {
					guide.Read(t, "../../docs/rescue.md").Shows(line, strings.ReplaceAll(got, dir, "/var/lib/etcd"))
				}
			}
		}
		kit(t, 0, "snapshot status "+out+"/rescued.db")
	})
	t.Run("nothing is left", func(t *testing.T) {
		dir := c.damaged(t, func(db, wal []byte) { clear(db); clear(wal) })
		kit(t, 3, "snapshot rescue --accept partial "+dir+" --to "+t.TempDir()+"/r.db", "nothing can be recovered")
		kit(t, 3, "snapshot rescue "+t.TempDir(), "not a data directory")
		kit(t, 4, "snapshot rescue "+dir+"/missing")
		kit(t, 2, "snapshot rescue "+dir+" --accept all", "want complete, earlier or partial")
	})
}
