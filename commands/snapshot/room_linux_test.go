package snapshot_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/smalldisk"
)

// onSmallDisk is a member with 8 MB of data, and the commands on its machine.
type onSmallDisk struct {
	*smalldisk.Disk
	*clitest.Session
	config, repo string
	ago          time.Duration // by which the clock of a command is behind
}

func newOnSmallDisk(t *testing.T) *onSmallDisk {
	t.Helper()
	disk, member := smalldisk.WithEtcd(t)
	s := &onSmallDisk{
		Disk: disk, Session: &clitest.Session{T: t, Endpoint: member.Endpoint, Client: etcdtest.Client(t, member.Endpoint)},
		config: filepath.Join(t.TempDir(), "config.yaml"), repo: disk.Dir + "/backups/",
	}
	if err := os.WriteFile(s.config, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, 80_000)
	for i := range 100 {
		_, _ = random.Read(value) // never fails
		s.Put(fmt.Sprint("/app/", i), string(value))
	}
	return s
}

func (s *onSmallDisk) runIn(ctx context.Context, out *clitest.LockedBuffer, args ...string) int {
	env := clitest.NewEnv(s.T, args, out, out)
	env.Machine, env.Environ = s.Machine, slices.Concat(env.Environ, s.Disk.Environ(), []string{"ETCDKIT_CONFIG=" + s.config, "ETCDCTL_ENDPOINTS=" + s.Endpoint})
	ago := s.ago
	env.Now = func() time.Time { return time.Now().Add(-ago) }
	return commands.Main(ctx, append([]string{"etcdkit"}, args...), env)
}

func (s *onSmallDisk) run(args ...string) (code int, text string) {
	var out clitest.LockedBuffer
	code = s.runIn(s.T.Context(), &out, args...)
	return code, out.String()
}

func (s *onSmallDisk) succeed(args ...string) string {
	s.T.Helper()
	code, out := s.run(args...)
	if code != 0 {
		s.T.Fatalf("%q: exit code %d\n%s", args, code, out)
	}
	return out
}

// followAdviceAndSave runs the commands of an error, and then more saves than the disk could hold.
func (s *onSmallDisk) followAdviceAndSave(messages string) {
	s.T.Helper()
	for line := range strings.Lines(messages) {
		if hint.IsCommand(line) {
			s.succeed(clitest.ShellWords(strings.TrimSpace(line))[1:]...)
		}
	}
	for range 10 {
		s.succeed("snapshot", "save", "@main")
	}
}

func TestTheAdviceAlsoWorksAfterAWeekOfRefusals(t *testing.T) {
	t.Parallel()
	s := newOnSmallDisk(t)
	s.succeed("config", "set-repository", "main", s.repo, "--keep-hourly", "48", "--keep-within", "24h")
	for i := range 8 {
		s.ago = time.Duration(7*24-i) * time.Hour
		s.succeed("snapshot", "save", "@main")
	}
	s.ago = 0
	s.Leave(freespace.ReserveBytes + 1<<20)
	code, out := s.run("snapshot", "save", "@main")
	if code != 1 || !strings.Contains(out, "--force") {
		t.Fatalf("exit code %d\n%s", code, out)
	}
	s.followAdviceAndSave(out)
}

func TestTheAdviceOfARefusedSaveMakesAllLaterOnesSucceed(t *testing.T) {
	t.Parallel()
	s := newOnSmallDisk(t)
	s.Leave(freespace.ReserveBytes + 80<<20)
	if out := s.succeed("snapshot", "init", s.repo); !strings.Contains(out, "the retention rules will not fit beside etcd") {
		t.Errorf("init does not warn:\n%s", out)
	}
	metrics := filepath.Join(s.Dir, "backup.prom")
	code, out := 0, ""
	for i := 0; i < 20 && code == 0; i++ {
		code, out = s.run("snapshot", "save", "@main", "--metrics-file", metrics)
	}
	written, _ := os.ReadFile(metrics) // the comparison fails without it
	if code != 1 || !strings.Contains(out, "must stay free") || !strings.Contains(string(written), "etcdkit_backup_success 0") || s.Free() < freespace.ReserveBytes {
		t.Fatalf("exit code %d, %d bytes free\n%s\n%s", code, s.Free(), out, written)
	}
	s.followAdviceAndSave(out)
	if out := s.succeed("snapshot", "init", s.repo); strings.Contains(out, "will not fit") {
		t.Errorf("init still warns:\n%s", out)
	}
}

func TestAnArchiverWithoutRoomKeepsItsSpoolAndResumes(t *testing.T) {
	t.Parallel()
	s := newOnSmallDisk(t)
	ctx, stop := context.WithCancel(t.Context())
	var out clitest.LockedBuffer
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.runIn(ctx, &out, "snapshot", "archive", s.repo, "--spool", filepath.Join(t.TempDir(), "spool"), "--interval", "1s")
	}()
	defer func() { stop(); <-ended }()
	says := func(text string) {
		t.Helper()
		etcdtest.Until(t, text, func(context.Context) bool { return strings.Contains(out.String(), text) })
	}
	says("saved base")
	s.Leave(freespace.ReserveBytes - 10<<20)
	s.Put("/late", "kept")
	says("must stay free for the etcd that runs on this disk; new segments wait in")
	says("free space on that disk")
	s.Leave(2 * freespace.ReserveBytes)
	says("the spool is empty")
	etcdtest.Until(t, "the change in the repository", func(context.Context) bool {
		_, value := s.run("db", "get", s.repo, "/late")
		return strings.Contains(value, "kept")
	})
}

func TestTheErrorForAFullDiskNamesTheBackupsOfReplacedClusters(t *testing.T) {
	t.Parallel()
	s, old := newOnSmallDisk(t), etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0]
	s.succeed("config", "set-repository", "main", s.repo, "--keep-last", "1")
	s.succeed("put", "/app/0", "v", "--endpoints", old)
	for _, endpoint := range []string{old, s.Endpoint} {
		s.succeed("config", "set-context", "staging", "--endpoints", endpoint)
		s.succeed("snapshot", "save", "@main", "--context", "staging")
	}
	s.Leave(freespace.ReserveBytes + 1<<20)
	code, out := s.run("snapshot", "save", "@main", "--context", "staging")
	if code != 1 || !strings.Contains(out, "1 backup of 1 replaced cluster") || !strings.Contains(out, "snapshot delete @main/") {
		t.Errorf("exit code %d\n%s", code, out)
	}
}
