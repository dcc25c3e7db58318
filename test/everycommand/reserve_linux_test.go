package everycommand_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/smalldisk"
)

// keepingLines write to etcd's disk, which is also their working directory and their TMPDIR. They must stop. SAFE is a
// directory on another disk.
func keepingLines() []string {
	return []string{
		"snapshot save file.db", "snapshot save file.db --force", "snapshot save repo/", "snapshot save repo/ --compress zstd",
		"snapshot save SAFE/staged/ --stage . --compress zstd",
		"snapshot init repo/ --config SAFE/init/config.yaml",
		"snapshot archive repo/ --once", "snapshot check-store repo/",
		"snapshot copy SAFE/repo/ repo/", "snapshot copy SAFE/repo/latest file.db", "snapshot copy SAFE/plain.db repo/",
		"snapshot verify SAFE/repo/latest --level restored", "snapshot status SAFE/repo/latest",
		"job run backup --config SAFE/job/config.yaml",
		"db diff SAFE/repo/latest live", "db du SAFE/repo/latest", "db get SAFE/repo/latest k", "db history SAFE/repo/latest k",
		"db info SAFE/repo/latest", "db keys SAFE/repo/latest", "hashkv SAFE/repo/latest",
		"kube extract objects",
		"kube api-resources --from SAFE/repo/latest", "kube describe cm c0 -n shop --from SAFE/repo/latest", "kube diff SAFE/repo/latest live",
		"kube du --from SAFE/repo/latest", "kube events --from SAFE/repo/latest", "kube get cm --from SAFE/repo/latest",
		"kube history cm c0 -n shop --from SAFE/repo/latest",
		"secrets scan SAFE/repo/latest",
		"playground -- true", "playground --from SAFE/plain.db -- true",
		"defrag --data-dir stopped",
		"db put-back SAFE/repo/latest --prefix /registry/ --force --yes",
	}
}

// recoveringLines take the reserve, and warn.
func recoveringLines() []string {
	return []string{
		"snapshot restore SAFE/plain.db --data-dir restored",
		"snapshot rescue stopped --to rescued.db",
	}
}

// writesLittle matches the commands that write no file, or only settings, records and reports.
func writesLittle() *regexp.Regexp {
	return regexp.MustCompile(`^(` + strings.Join([]string{
		`|help|completion|options|version|get|put|del|txn|watch|lock|elect|compaction|move-leader|make-mirror|health|top|slowlog|defrag-all|migrate`,
		`alarm (list|disarm)|auth (enable|disable|status)|check (consistency|datascale|perf)|downgrade (cancel|enable|validate)|endpoint (hashkv|health|status)`,
		`lease (grant|keep-alive|list|revoke|timetolive)|member (add|list|promote|remove|replace|update)`,
		`role (add|delete|get|grant-permission|list|revoke-permission)|user (add|delete|get|grant-role|list|passwd|revoke-role)`,
		`config (current-context|(delete|rename|set|use)-context|(delete|set)-repository|get-(contexts|repositories)|example|validate|view)`,
		`job (apply|list|remove|set)|db (rank|wal)|kube (decode|writers)|secrets encrypt|snapshot (age|delete|keygen|list|prune|show)`,
	}, "|") + `)$`)
}

func TestEachCommandThatWritesFilesHasALineForTheSmallDisk(t *testing.T) {
	t.Parallel()
	onNode := regexp.MustCompile(`^(node (stop|start|restart|restore|rejoin|rebuild)|alarm recover)$`) // they are tested in their packages
	little := writesLittle()
	for _, cmd := range commandsBelow(commands.Tree("etcdkit", &cli.Env{})) {
		path := app.PathOf(cmd)
		begins := func(line string) bool { return strings.HasPrefix(line, path+" ") }
		recovers := onNode.MatchString(path) || slices.ContainsFunc(recoveringLines(), begins)
		switch {
		case cmd.HasSubCommands(), path == "disk check": // it refuses a disk in memory, so package disk has its test
		case recovers != app.IsRecovery(cmd):
			t.Errorf("%s: declared as a recovery: %t, want %t", path, !recovers, recovers)
		case !recovers && !little.MatchString(path) && !slices.ContainsFunc(keepingLines(), begins):
			t.Errorf("%s: add it to keepingLines, or to writesLittle", path)
		}
	}
}

// besideEtcd runs commands on the disk of a member.
type besideEtcd struct {
	*smalldisk.Disk
	t          *testing.T
	endpoint   string
	work, safe string
}

func (b *besideEtcd) run(program, line string) (code int, out string) {
	b.t.Helper()
	cmd := clitest.Program(b.t, program, b.endpoint, strings.ReplaceAll(line, "SAFE", b.safe))
	cmd.Dir, cmd.Env = b.work, append(slices.Concat(cmd.Env, b.Environ()), "TMPDIR="+b.work, "PATH="+os.Getenv("PATH"))
	text, err := cmd.CombinedOutput()
	if _, hasExited := err.(*exec.ExitError); err != nil && !hasExited { //nolint:errorlint // it is not wrapped
		b.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(text)
}

// largeFiles returns those that the commands have left.
func (b *besideEtcd) largeFiles() (names []string) {
	_ = filepath.WalkDir(b.work, func(name string, entry fs.DirEntry, err error) error {
		if err == nil {
			if info, err := entry.Info(); err == nil && info.Size() > 100_000 {
				names = append(names, name)
			}
		}
		return nil
	})
	return names
}

func TestEtcdSurvivesEachCommandThatWritesToItsSmallDisk(t *testing.T) {
	t.Parallel()
	disk, member := smalldisk.WithEtcd(t)
	b := &besideEtcd{Disk: disk, t: t, endpoint: member.Endpoint, work: filepath.Join(disk.Dir, "work"), safe: t.TempDir()}
	client, random := etcdtest.Client(t, member.Endpoint), rand.NewChaCha8([32]byte{})
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for i := range 24 {
		data := make([]byte, 200_000)
		_, _ = random.Read(data) // never fails
		_, err := client.Put(t.Context(), fmt.Sprint("/registry/configmaps/shop/c", i),
			fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"c%d","namespace":"shop","creationTimestamp":"2026-01-01T00:00:00Z"},"data":{"a":%q}}`, i, hex.EncodeToString(data)))
		check(err)
	}
	_, err := client.Put(t.Context(), "/registry/namespaces/shop", `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"shop","creationTimestamp":"2026-01-01T00:00:00Z"}}`)
	check(err)
	for _, dir := range []string{b.work, b.safe + "/init", b.safe + "/job"} {
		check(os.Mkdir(dir, 0o700))
	}
	check(os.WriteFile(b.safe+"/init/config.yaml", nil, 0o600))
	check(os.WriteFile(b.safe+"/job/config.yaml", fmt.Appendf(nil, "repositories: {main: {url: %s/repo/}}\n", b.work), 0o600))
	check(os.WriteFile(b.safe+"/job/backup.env", []byte("AWS_EC2_METADATA_DISABLED=true\nETCDKIT_DISCOVER=none\nETCDKIT_ENDPOINTS="+member.Endpoint+"\n"), 0o600))
	check(os.WriteFile(b.safe+"/job/jobs.yaml", []byte("jobs: {backup: {flags: {no-create: false}}}\n"), 0o600))
	for _, line := range []string{"snapshot save SAFE/plain.db", "snapshot save SAFE/repo/ --compress zstd", "snapshot restore SAFE/plain.db --data-dir stopped"} {
		if code, out := b.run("etcdkit", line); code != 0 || strings.Contains(out, "must stay free") {
			t.Fatalf("%s, with ample room: exit code %d\n%s", line, code, out)
		}
	}
	stop := keepWriting(t, client)

	const spare = 2 << 20
	before := b.largeFiles()
	for _, line := range keepingLines() {
		b.Leave(freespace.ReserveBytes + spare)
		code, out := b.run("etcdkit", line)
		if code == 0 || !strings.Contains(out, "(128 MB) must stay free") || !strings.Contains(out, "--ignore-space") {
			t.Errorf("%s: exit code %d, want a failure for the reserve\n%s", line, code, out)
		}
		if left := b.largeFiles(); !slices.Equal(left, before) {
			t.Fatalf("%s has left files: %q", line, left)
		}
	}
	for _, line := range recoveringLines() {
		b.Leave(freespace.ReserveBytes + spare)
		if strings.HasPrefix(line, "snapshot restore") { // it also needs two WAL files
			b.Leave(2*freespace.ReserveBytes - spare)
		}
		if code, out := b.run("etcdkit", line); code != 0 || strings.Count(out, "because this is a recovery") != 1 {
			t.Errorf("%s: exit code %d, want 0 and one warning\n%s", line, code, out)
		}
	}
	for _, c := range [][2]string{
		{"etcdkit", "snapshot save ignoring.db --ignore-space"},
		{"etcdctl", "snapshot save upstream.db"},
		{"etcdkit", "job run backup --config SAFE/job/config.yaml --ignore-space"},
		{"etcdkit", "snapshot verify SAFE/repo/latest"},
		{"etcdkit", "snapshot save SAFE/repo/"},
		{"etcdkit", "kube extract few configmaps c1 -n shop"},
	} {
		b.Leave(freespace.ReserveBytes - spare)
		if code, out := b.run(c[0], c[1]); code != 0 || strings.Contains(out, "must stay free") {
			t.Errorf("%s: exit code %d, want 0 and no warning\n%s", c, code, out)
		}
	}

	b.Leave(freespace.ReserveBytes)
	padding := clientv3.OpPut("never", strings.Repeat("x", 1<<20)) // it fills only the WAL
	for range 64 {
		_, err := client.Txn(t.Context()).Else(padding).Commit()
		check(err)
	}
	disk.AwaitNextWAL(member)
	stop()

	member.Kill()
	b.Leave(freespace.ReserveBytes - spare)
	if code, out := b.run("etcdkit", "snapshot copy SAFE/repo/latest without-etcd.db"); code != 0 {
		t.Errorf("a disk without a running etcd has a reserve: exit code %d\n%s", code, out)
	}
}

// keepWriting writes a small key again and again, until stop is called. Each write must succeed.
func keepWriting(t *testing.T, client *clientv3.Client) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for sleep.For(ctx, 100*time.Millisecond) == nil {
			if _, err := client.Put(ctx, "k", "v"); err != nil && ctx.Err() == nil {
				t.Errorf("etcd refuses a write: %v", err)
				return
			}
		}
	})
	stop = func() { cancel(); writer.Wait() }
	t.Cleanup(stop)
	return stop
}
