package kube_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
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

// The commands that read a live cluster find out what fills it, and what is written.
func TestKubeUsageOfALiveCluster(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	client := etcdtest.Client(t, endpoint)
	put := func(i int) error {
		secret := fmt.Sprint("k8s\x00\n\x0c\n\x02v1\x12\x06Secret\x12\x14MARKER", i)
		_, err := client.Put(t.Context(), "/registry/secrets/payments/tls", secret)
		return err
	}
	if err := put(0); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"kube du", "db du"} {
		code, out, errs := clitest.Run(t, append([]string{"etcdkit", "--endpoints", endpoint}, strings.Fields(command)...)...)
		if code != 0 || !strings.Contains(out, "secrets ") || strings.Contains(out+errs, "MARKER") {
			t.Errorf("%s: exit code %d;\n%s\n%s", command, code, out, errs)
		}
	}
	done := make(chan struct{})
	written := make(chan error, 1)
	go func() { // until the command has seen enough
		for i := 1; ; i++ {
			select {
			case <-done:
				written <- nil
				return
			case <-time.After(time.Millisecond):
			}
			if err := put(i); err != nil {
				written <- err
				return
			}
		}
	}()
	var code int
	var out, errs string
	etcdtest.Until(t, "a second with a write", func(context.Context) bool {
		code, out, errs = clitest.Run(t, "etcdkit", "--endpoints", endpoint, "kube", "writers", "--for", "1s", "-o", "json")
		return code != 0 || strings.Contains(out, "payments/tls")
	})
	close(done)
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	var got struct {
		Total   struct{ Writes int }
		Objects []struct{ Name string }
	}
	if err := json.Unmarshal([]byte(out), &got); err != nil || code != 0 || strings.Contains(out+errs, "MARKER") {
		t.Fatalf("exit code %d, %v;\n%s\n%s", code, err, out, errs)
	}
	if got.Total.Writes == 0 || len(got.Objects) != 1 || got.Objects[0].Name != "secrets payments/tls" {
		t.Errorf("got %+v, want writes to one secret", got)
	}
}
