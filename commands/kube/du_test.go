package kube_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestKubeDu(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"":               "secrets ",
		"--quota 1MiB":   "% of the quota of 1.0 MiB",
		"--top 1":        " more rows; --top sets how many are shown",
		"--by namespace": "payments ",
		"--by manager":   "(encrypted) ",
		"--by manager -o json --encryption-config " + clitest.MixedConfig: `"name":"kubectl-create","keys":35,`,
		"--by object":            "secrets payments/web-tls ",
		"--top 100":              "ranges (allocated service IPs and node ports) ",
		"-o json":                `"kubernetesPrefixes":["/registry"]`,
		"--etcd-prefix registry": "secrets ",
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			code, out, errs := clitest.KubeRun(t, "", append([]string{"du", "--from", clitest.KubeData + "mixed.db"}, strings.Fields(args)...)...)
			if code != 0 || !strings.Contains(out, want) || strings.Contains(out+errs, "MARKER") {
				t.Errorf("exit code %d, want 0 and %q;\n%s\n%s", code, want, out, errs)
			}
		})
	}
	for args, want := range map[string]int{"--by size": 2, "--top 0": 2, "--quota much": 2, "--etcd-prefix /other": 4} {
		if code, out, errs := clitest.KubeRun(t, "", append([]string{"du", "--from", clitest.KubeData + "mixed.db"}, strings.Fields(args)...)...); code != want {
			t.Errorf("%s: exit code %d, want %d;\n%s\n%s", args, code, want, out, errs)
		}
	}
}

// closedPipe is a standard output whose reader has ended.
type closedPipe struct{}

func (closedPipe) Write([]byte) (int, error) {
	return 0, &fs.PathError{Op: "write", Path: "/dev/stdout", Err: syscall.EPIPE}
}

// If the reader of its output has ended, a command ends silently, as after SIGPIPE.
func TestAClosedPipeIsNoError(t *testing.T) {
	t.Parallel()
	for _, args := range []string{"kube du --from", "kube du -o json --from", "kube history cm app -n team-a --from", "kube get ns --from", "db du", "db info", "db keys"} {
		var errs strings.Builder
		env := clitest.NewEnv(t, nil, closedPipe{}, &errs)
		code := commands.Main(t.Context(), append(append([]string{"etcdkit"}, strings.Fields(args)...), clitest.MixedKeyspace), env)
		if code != 128+int(syscall.SIGPIPE) || errs.Len() > 0 {
			t.Errorf("%s: exit code %d, want that of SIGPIPE;\n%s", args, code, errs.String())
		}
	}
}

func putSecret(ctx context.Context, client *clientv3.Client, version int) error {
	_, err := client.Put(ctx, "/registry/secrets/payments/tls", fmt.Sprint("k8s\x00\n\x0c\n\x02v1\x12\x06Secret\x12\x14MARKER", version))
	return err
}

// withSecret returns a member that stores one secret, and its client.
func withSecret(t *testing.T) (*etcdtest.Server, *clientv3.Client) {
	t.Helper()
	member := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Members[0]
	client := etcdtest.Client(t, member.Endpoint)
	if err := putSecret(t.Context(), client, 0); err != nil {
		t.Fatal(err)
	}
	return member, client
}

// The commands that read a live cluster find out what fills it, and what is written.
func TestKubeUsageOfALiveCluster(t *testing.T) {
	t.Parallel()
	member, client := withSecret(t)
	for _, command := range []string{"kube du", "db du"} {
		code, out, errs := clitest.Run(t, append([]string{"etcdkit", "--endpoints", member.Endpoint}, strings.Fields(command)...)...)
		if code != 0 || !strings.Contains(out, "secrets ") || strings.Contains(out+errs, "MARKER") {
			t.Errorf("%s: exit code %d;\n%s\n%s", command, code, out, errs)
		}
	}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	out, ended := startWriters(ctx, t, member, client, "--for", "100ms", "--watch")
	etcdtest.Until(t, "all writes", func(context.Context) bool { return countedWrites(t, out.String()) >= secretWrites })
	interrupt()
	if got := <-ended; countedWrites(t, got.Out) != secretWrites || strings.Contains(got.Out+got.Err, "MARKER") {
		t.Errorf("got %+v, want %d writes and no value", got, secretWrites)
	}
}

// The writes must arrive before a real period ends.
func TestLongKubeWritersEndsAfterOnePeriod(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	member, client := withSecret(t)
	_, ended := startWriters(t.Context(), t, member, client, "--for", "10s")
	if got := <-ended; got.Code != 0 || countedWrites(t, got.Out) != secretWrites || strings.Contains(got.Out+got.Err, "MARKER") {
		t.Errorf("got %+v, want %d writes and no value", got, secretWrites)
	}
}

const secretWrites = 5

// startWriters starts kube writers, and writes the secret as soon as etcd has the watch.
func startWriters(ctx context.Context, t *testing.T, member *etcdtest.Server, client *clientv3.Client, flags ...string) (*clitest.LockedBuffer, <-chan clitest.Outcome) {
	t.Helper()
	s, out, ended := &clitest.Session{T: t, Endpoint: member.Endpoint}, new(clitest.LockedBuffer), make(chan clitest.Outcome, 1)
	go func() { ended <- s.RunIn(ctx, out, append([]string{"kube", "writers", "-o", "json"}, flags...)...) }()
	etcdtest.Until(t, "the watch", func(ctx context.Context) bool {
		metrics, _ := member.Get(ctx, "/metrics")
		return strings.Contains(metrics, "\netcd_debugging_mvcc_watcher_total 1\n")
	})
	for i := range secretWrites {
		if err := putSecret(ctx, client, i+1); err != nil {
			t.Fatal(err)
		}
	}
	return out, ended
}

// countedWrites adds up the periods that kube writers has printed so far. All writes must be those of the secret.
func countedWrites(t *testing.T, out string) (writes int) {
	t.Helper()
	for periods := json.NewDecoder(strings.NewReader(out)); ; {
		var got struct {
			Total   struct{ Writes int }
			Objects []struct{ Name string }
		}
		if periods.Decode(&got) != nil {
			return writes
		}
		if got.Total.Writes > 0 && (len(got.Objects) != 1 || got.Objects[0].Name != "secrets payments/tls") {
			t.Fatalf("got %+v, want writes to one secret", got)
		}
		writes += got.Total.Writes
	}
}
