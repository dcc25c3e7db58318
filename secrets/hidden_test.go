package secrets_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/secrets"
)

func place(r *secrets.Report, p secrets.Place) secrets.Coverage {
	for _, c := range r.Places {
		if c.Place == p {
			return c
		}
	}
	return secrets.Coverage{Place: p, Reason: "not scanned"}
}

// frameOf returns the offset of the log frame that contains offset at.
func frameOf(t *testing.T, data []byte, at int) int {
	t.Helper()
	for from := 0; from < at; {
		length := binary.LittleEndian.Uint64(data[from:])
		size := int(length & (1<<56 - 1))
		if length>>63 == 1 {
			size += int(length >> 56 & 7)
		}
		if from+8+size > at {
			return from
		}
		from += 8 + size
	}
	t.Fatalf("no frame contains offset %d", at)
	return 0
}

// An invalid frame does not end a log if records follow it.
func TestALogIsReadAfterABrokenFrame(t *testing.T) {
	c := newCluster(t)
	for range 5 {
		c.put("/registry/secrets/ns/b", encrypted)
	}
	c.put("/registry/secrets/ns/a", inClear)
	c.put("/registry/secrets/ns/a", encrypted)
	c.Members[0].Stop()
	dir := copyDir(t, c.Members[0].DataDir())
	path, whole, _ := segment(t, dir)
	frame := frameOf(t, whole, bytes.Index(whole, []byte("HIDDEN-MARKER")))
	last := frameOf(t, whole, bytes.LastIndex(whole, []byte("HIDDEN-MARKER")))
	for name, tc := range map[string]struct {
		at     int
		broken []byte
		want   string
	}{
		"a length of 0":                        {frame, make([]byte, 8), "wal 1"},
		"a length beyond the file":             {frame, bytes.Repeat([]byte{0xff}, 8), "wal 1"},
		"a length that includes other records": {frame, binary.LittleEndian.AppendUint64(nil, 4096), "wal 1"},
		"a sector of zeroes":                   {frame &^ 7, make([]byte, 512), "wal"},
		"a wrong checksum":                     {frame + 12, []byte{whole[frame+12] ^ 1}, "wal 1"},
		"garbage in the last record":           {last, bytes.Repeat([]byte{0xff}, 100), "wal 1"},
	} {
		t.Run(name, func(t *testing.T) {
			data := bytes.Clone(whole)
			copy(data[tc.at:], tc.broken)
			writeFile(t, path, data)
			r := scanDir(t, dir)
			if got := outsideFree(r); !strings.Contains(got, tc.want) || place(r, secrets.WAL).Read || r.DamageCount == 0 {
				t.Errorf("got %s, want %s; places %+v, damage %v", got, tc.want, r.Places, r.Damage)
			}
		})
	}
}

// Files that the member does not use are scanned as databases or logs, or
// reported.
func TestUnusedFilesAreScanned(t *testing.T) {
	dir := stopped(t, 0)
	if got := outsideFree(scanDir(t, dir)); got != "live 1 history 0 wal 1" {
		t.Fatalf("got %s", got)
	}
	old := os.DirFS(filepath.Join(dir, "member"))
	moved := filepath.Join(dir, "member.old-20260101T000000Z")
	for _, to := range []string{moved, filepath.Join(dir, ".etcdkit-restore-1234", "member")} {
		if err := os.CopyFS(to, old); err != nil {
			t.Fatal(err)
		}
	}
	copied := mixed(t).bytes(t)
	writeFile(t, filepath.Join(dir, "member", "snap", "db.bak"), copied)
	writeFile(t, filepath.Join(dir, "member", "notes"), []byte("nothing here"))
	writeFile(t, filepath.Join(dir, "member", "dump"), append([]byte("junk"), inClear...))
	outside := t.TempDir()
	writeFile(t, filepath.Join(outside, "other.db"), copied)
	if err := os.Symlink(filepath.Join(outside, "other.db"), filepath.Join(dir, "link.db")); err != nil {
		t.Fatal(err)
	}
	r := scanDir(t, dir)
	byFile := make(map[string]int)
	for _, f := range r.Findings {
		if f.Place == secrets.Other && f.State == secrets.Plain {
			byFile[strings.Split(f.File, string(filepath.Separator))[0]]++
		}
	}
	// Each old member has 1 in its database and 1 in its log, each copy has 14, and dump has 1.
	for file, want := range map[string]int{filepath.Base(moved): 2, ".etcdkit-restore-1234": 2, "link.db": 14, "member": 15} {
		if byFile[file] < want { // unused pages may have more, depending on the commits
			t.Errorf("%s: got %d, want %d", file, byFile[file], want)
		}
	}
	var named []string
	for _, f := range r.NotScanned {
		named = append(named, f.File)
	}
	if want := []string{"member/dump", "member/notes"}; !slices.Equal(named, want) || !place(r, secrets.Other).Read {
		t.Errorf("not scanned %v, want %v; places %+v", named, want, r.Places)
	}
	for name, make := range map[string]func(path string) error{
		"a compressed file":           func(path string) error { return os.WriteFile(path, []byte("\x28\xb5\x2f\xfdxxxxxxxx"), 0o600) },
		"an lz4 file":                 func(path string) error { return os.WriteFile(path, []byte("\x04\x22\x4d\x18xxxxxxxx"), 0o600) },
		"a file of random bytes":      func(path string) error { return os.WriteFile(path, randomBytes(16<<10), 0o600) },
		"a link to another directory": func(path string) error { return os.Symlink(outside, path) },
		"a damaged database":          func(path string) error { return os.WriteFile(path, copied[:40*4096], 0o600) },
	} {
		path := filepath.Join(dir, "member", "snap", "db.tmp.x")
		if name != "a damaged database" {
			path = filepath.Join(dir, "extra")
		}
		if err := make(path); err != nil {
			t.Fatal(err)
		}
		r := scanDir(t, dir)
		if place(r, secrets.Other).Read && place(r, secrets.WAL).Read {
			t.Errorf("%s: all places count as read: %+v", name, r.Places)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
}

// randomBytes returns what a compressed or encrypted file looks like.
func randomBytes(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

// An overwritten copy must not hide a complete one, a broken record's length must
// not hide other records, and the search must include the last byte of the file.
func TestOverwrittenRecordsHideNoSecrets(t *testing.T) {
	whole := mixed(t).bytes(t)
	whole = whole[:len(whole)-32]
	key := []byte("/registry/secrets/ns/dead")
	rec := func(value string, size int) []byte {
		b := append([]byte{0x0a, byte(len(key))}, key...)
		b = append(b, 0x10, 5, 0x18, 6, 0x20, 2, 0x2a)
		return append(binary.AppendUvarint(b, uint64(size)), value...)
	}
	page := func(content ...[]byte) []byte {
		return append(bytes.Join(content, []byte("\x00\x00")), make([]byte, 4096)...)[:4096]
	}
	for name, tc := range map[string]struct {
		pages []byte
		want  string
	}{
		"an overwritten copy first": {
			slices.Concat(page(rec("\x07\x07\x07 overwritten", 15)), page(rec(inClear, len(inClear)))), "secrets free plain 1\n",
		},
		"a length that includes a Secret without a key": {page(rec(encrypted, 23+16*200), []byte(inClear)), "secrets free plain 1\n"},
		"a partial last page":                           {rec(inClear, len(inClear)), "secrets free plain 1\n"},
		"a record with invalid revisions":               {page(bytes.Replace(rec(inClear, len(inClear)), []byte{0x20, 2}, []byte{0x20, 0}, 1)), "secrets free plain 1\n"},
		"only an overwritten copy":                      {page(rec("\x07\x07\x07 overwritten", 15)), "secrets free unknown 1\n"},
	} {
		r := scanBytes(t, slices.Concat(whole, tc.pages))
		got := strings.Replace(summary(r, secrets.Free), "secrets free encrypted aesgcm gcm-prod 3\n", "", 1)
		got = strings.Replace(got, "secrets free encrypted aescbc key1 1\n", "", 1)
		if got != tc.want {
			t.Errorf("%s: got\n%swant\n%s", name, got, tc.want)
		}
	}
}

// changing is a database file whose member commits at every read of a page, until
// it has made settles commits. Until then, all other pages have other contents.
type changing struct {
	file    []byte
	settles int

	mu      sync.Mutex // a scan reads pages concurrently
	commits int
}

func (c *changing) Size() (int64, error) { return int64(len(c.file)), nil }

func (c *changing) ReadAt(b []byte, at int64) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := bytes.Clone(c.file)
	for page := 0; page < 2*4096; page += 4096 { // both meta pages get the number of the commit
		meta := m[page+16:]
		binary.LittleEndian.PutUint64(meta[48:], 1000+uint64(c.commits))
		sum := fnv.New64a()
		sum.Write(meta[:56])
		binary.LittleEndian.PutUint64(meta[56:], sum.Sum64())
	}
	if at >= 2*4096 && c.commits < c.settles {
		c.commits++
		for page := 2 * 4096; page+4096 <= len(m); page += 4096 {
			copy(m[page:], bytes.Repeat([]byte{0xa5}, 64))
		}
	}
	return bytes.NewReader(m).ReadAt(b, at)
}

// The file of a running member is read again. If it still changes, the scan is incomplete.
func TestAChangingFileIsNotReportedAsDamaged(t *testing.T) {
	whole := mixed(t).bytes(t)
	newest := whole[:4096]
	if binary.LittleEndian.Uint64(whole[4096+64:]) > binary.LittleEndian.Uint64(whole[64:]) {
		newest = whole[4096 : 2*4096]
	}
	copy(whole[16:80], newest[16:80])
	copy(whole[4096+16:4096+80], newest[16:80])
	for _, settles := range []int{0, 3, 1 << 30} {
		r, err := secrets.ScanFile(t.Context(), &changing{file: whole, settles: settles}, secrets.Options{Prefixes: []string{"/registry"}})
		switch {
		case settles < 1<<30 && (err != nil || r.DamageCount > 0 || !place(r, secrets.Live).Read || !strings.Contains(counted(r), "live 11 history 3")):
			t.Errorf("file with %d commits: %v, got %+v", settles, err, r)
		case settles == 1<<30 && err == nil && (r.DamageCount > 0 || place(r, secrets.Live).Read || !r.ChangedWhileReading):
			t.Errorf("file that keeps changing: damage %v, places %+v", r.Damage, r.Places)
		case settles == 1<<30 && err != nil && (!errors.Is(err, secrets.ErrIncomplete) || !strings.Contains(err.Error(), "changed the file") || strings.Contains(err.Error(), "page")):
			t.Errorf("file that keeps changing: %v", err)
		}
	}
}

// Advice must not cause harm: after each step, the state is no worse than before, even if the next one never follows. A step that
// can leave clear text is followed by a check.
func TestNextStepsKeepTheirOrder(t *testing.T) {
	c := newCluster(t)
	c.put("/registry/secrets/ns/a", inClear)
	config := func(text string) *kube.EncryptionConfig {
		parsed, err := kube.ParseEncryptionConfig([]byte("apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n" + text))
		if err != nil {
			t.Fatal(err)
		}
		return parsed
	}
	const key = "aescbc: {keys: [{name: k, secret: AAECAwQFBgcICQoLDA0ODw==}]}"
	const store, pass = "store the key outside", "pass the configuration to every API server"
	rewrite := []string{"every API server encrypts with the same key", "only then rewrite", "scan DATADIR"}
	encrypt := slices.Concat([]string{"every API server has the key", "only then move the encrypting provider to the first place"}, rewrite)
	const add = "if the encryption configuration has no encrypting provider"
	for name, tc := range map[string]struct {
		config *kube.EncryptionConfig
		want   []string
	}{
		"no configuration": {nil, slices.Concat([]string{"stop here", store, pass}, encrypt, []string{"rm " + secrets.WorkingCopy})},
		"identity first":   {config("- resources: [secrets]\n  providers: [{identity: {}}, {" + key + "}]\n"), slices.Concat([]string{store}, encrypt)},
		"another resource": {config("- resources: [widgets.example.com]\n  providers: [{" + key + "}]\n"), slices.Concat([]string{add, store, pass}, encrypt)},
		"encryption is on": {config("- resources: [secrets]\n  providers: [{" + key + "}, {identity: {}}]\n"), rewrite},
		"no identity":      {config("- resources: [secrets]\n  providers: [{" + key + "}]\n"), slices.Concat([]string{"as the last provider"}, rewrite)},
	} {
		wantSteps(t, name, c.scanWith(secrets.Options{Config: tc.config}), tc.want...)
	}
	c.put("/registry/secrets/ns/a", encrypted)
	wantSteps(t, "only old copies are in clear text", c.scan(), "change every credential that was in clear text, unless you already have. Then compact", "scan DATADIR", "new backup", "only if that scan")
	other := config("- resources: [secrets]\n  providers: [{" + strings.Replace(key, "name: k,", "name: other,", 1) + "}]\n")
	wantSteps(t, "a key is missing", c.scanWith(secrets.Options{Config: other}), "to the configuration", "the same key", "rewrite", "old key")
	c.put("/registry/x.example.com/$(reboot)/ns/a", `{"kind":"X","apiVersion":"x.example.com/v1"}`)
	for _, s := range c.scanWith(secrets.Options{Config: config("- resources: ['*.*']\n  providers: [{" + key + "}]\n")}).Next {
		if strings.Contains(s.Command, "reboot") {
			t.Errorf("a command contains a name from etcd: %s", s.Command)
		}
	}
}

func wantSteps(t *testing.T, name string, r *secrets.Report, want ...string) {
	t.Helper()
	if !slices.EqualFunc(r.Next, want, func(s secrets.Step, text string) bool { return strings.Contains(s.Why+" "+s.Command, text) }) {
		t.Errorf("%s: got %+v, want %q", name, r.Next, want)
	}
}

// Each step must lead to another one, or an operator who follows only the first would never finish.
func TestTheFirstStepMakesProgress(t *testing.T) {
	c := newCluster(t)
	c.put("/registry/secrets/ns/a", inClear)
	c.put("/registry/secrets/ns/a", encrypted)
	if first := c.scan().Next[0]; !strings.Contains(first.Command, "defrag-all --all --compact") {
		t.Errorf("the first step for old revisions is %+v", first)
	}
	if !slices.ContainsFunc(c.scan().Next, func(s secrets.Step) bool { return strings.Contains(s.Why, "each other node that has a backup job") }) {
		t.Error("pruning would keep the old backups of the other nodes")
	}
	c.compact()
	c.defrag()
	r := c.dataDir()
	wantSteps(t, "only the WAL is left", r)
	r.Conclude(secrets.Options{}, false)
	if !strings.Contains(r.Done, "only has to age out") || !strings.Contains(r.Done, "Backups") {
		t.Errorf("the end is %q", r.Done)
	}
}

// A new key would replace the one in use, and a rewrite with identity first would decrypt objects.
func TestNoStepAssumesWhatTheAPIServersUse(t *testing.T) {
	c := newCluster(t)
	c.put("/registry/secrets/ns/a", inClear)
	c.compact() // commits the database
	if next := c.dataDir().Next; len(next) < 2 || !strings.Contains(next[0].Why, "may be older than the cluster") || !strings.Contains(next[1].Why, "stop here") {
		t.Errorf("the steps for files are %+v", next)
	}
	c.put("/registry/secrets/ns/b", encrypted)
	if next := c.scan().Next; len(next) != 1 || !strings.Contains(next[0].Command, "--encryption-config") {
		t.Errorf("the steps without a configuration are %+v", next)
	}
}

// A control plane that was deleted from the database is still found in the
// member's log and in old logs.
func TestADeletedControlPlaneIsFoundInTheLogs(t *testing.T) {
	c := newCluster(t)
	c.put("/registry/secrets/ns/b", encrypted)
	c.put("/tenant/secrets/ns/a", inClear)
	c.do("delete", func(ctx context.Context) error { _, err := c.client.Delete(ctx, "/tenant/secrets/ns/a"); return err })
	c.put("/registry/secrets/ns/b", encrypted)
	c.compact()
	c.defrag()
	c.Members[0].Stop()
	dir := copyDir(t, c.Members[0].DataDir())
	if r := scanDir(t, dir); !slices.Contains(r.Prefixes, "/tenant") || !strings.Contains(outsideFree(r), "wal 1") {
		t.Errorf("prefixes %v, got %s", r.Prefixes, outsideFree(r))
	}
	opts := secrets.DataDirOptions{Prefixes: []string{"/registry"}}
	if r, err := secrets.ScanDataDir(t.Context(), dir, opts); err != nil || !slices.Equal(r.OtherPrefixes, []string{"/tenant"}) {
		t.Errorf("%v; other prefixes are missing: %+v", err, r)
	}
	young := stopped(t, 0)
	if err := os.Rename(filepath.Join(dir, "member", "wal"), filepath.Join(young, "wal.old")); err != nil {
		t.Fatal(err)
	}
	if r := scanDir(t, young); !slices.Contains(r.Prefixes, "/tenant") || plainNames(r, secrets.Other) == "" {
		t.Errorf("prefixes %v, places %+v", r.Prefixes, r.Places)
	}
}

// The folder of the log may contain any file.
func TestOtherFilesInTheLogFolderAreScanned(t *testing.T) {
	c := newCluster(t)
	c.put("/registry/secrets/ns/b", encrypted)
	c.Members[0].Stop()
	dirty := stopped(t, 0)
	db, log := filepath.Join(dirty, "member", "snap", "db"), filepath.Join(dirty, "member", "wal")
	packed := []byte("\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03xxxxxxxx")
	for name, tc := range map[string]struct {
		make func(wal string) error
		want error
	}{
		"no other file":          {func(string) error { return nil }, nil},
		"a prepared segment":     {func(wal string) error { return os.WriteFile(filepath.Join(wal, "0.tmp"), make([]byte, 4096), 0o600) }, nil},
		"a copy of the database": {func(wal string) error { return os.Link(db, filepath.Join(wal, "db.bak")) }, secrets.ErrHit},
		"an old log":             {func(wal string) error { return os.CopyFS(filepath.Join(wal, "old"), os.DirFS(log)) }, secrets.ErrHit},
		"an old log with the name of a segment": {
			func(wal string) error { return os.CopyFS(filepath.Join(wal, "old.wal"), os.DirFS(log)) }, secrets.ErrHit,
		},
		"a compressed file":           {func(wal string) error { return os.WriteFile(filepath.Join(wal, "old.wal.gz"), packed, 0o600) }, secrets.ErrIncomplete},
		"a link to another directory": {func(wal string) error { return os.Symlink(log, filepath.Join(wal, "old")) }, secrets.ErrIncomplete},
	} {
		t.Run(name, func(t *testing.T) {
			dir, outside := copyDir(t, c.Members[0].DataDir()), filepath.Join(t.TempDir(), "wal")
			if err := tc.make(filepath.Join(dir, "member", "wal")); err != nil {
				t.Fatal(err)
			}
			r := scanDir(t, dir)
			if err := r.Verdict(secrets.DefaultFailOn()); !errors.Is(err, tc.want) || (len(r.NotScanned) > 0 && tc.want == nil) {
				t.Errorf("got %v, want %v; not scanned %v", err, tc.want, r.NotScanned)
			}
			if err := os.Rename(filepath.Join(dir, "member", "wal"), outside); err != nil {
				t.Fatal(err)
			}
			r, err := secrets.ScanDataDir(t.Context(), dir, secrets.DataDirOptions{WALDir: outside})
			if err != nil {
				t.Fatal(err)
			}
			if err := r.Verdict(secrets.DefaultFailOn()); !errors.Is(err, tc.want) {
				t.Errorf("outside the data directory: got %v, want %v", err, tc.want)
			}
		})
	}
}

// A key below the Secrets that looks like a key of another control plane must not
// hide other Secrets.
func TestAnOddKeyHidesNoSecrets(t *testing.T) {
	c := newCluster(t)
	c.put("/registry/secrets/ns/a", inClear)
	c.put("/registry/secrets/secrets/a/b", encrypted)
	c.put("/registry/secrets/pods/a/b", "k8s\x00\n\x09\n\x02v1\x12\x03Pod")
	c.Members[0].Stop()
	if r := scanDir(t, copyDir(t, c.Members[0].DataDir())); plainNames(r, secrets.Live) != "ns/a" {
		t.Errorf("got %q under %v", plainNames(r, secrets.Live), r.Prefixes)
	}
}
