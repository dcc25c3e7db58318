package commands

import (
	"context"
	"io"
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// mute is a terminal that discards its output.
type mute struct{ cli.Terminal }

func (mute) Write(p []byte) (int, error) { return len(p), nil }

// top can run for weeks.
func TestACommandInTopLeavesNoMemoryBehind(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	list, err := etcdtest.Client(t, endpoint).MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	env := &cli.Env{Out: io.Discard, Err: io.Discard, Now: time.Now, Environ: []string{"ETCDKIT_CONFIG=none", "ETCDKIT_ENDPOINTS=" + endpoint}}
	a, flags := app.New("etcdkit", cli.Native, env), pflag.NewFlagSet("top", pflag.ContinueOnError)
	a.Global.Bind(flags, cli.Native)
	if err := a.Global.Fill(flags, env); err != nil {
		t.Fatal(err)
	}
	run, err := runnerOf(a)
	if err != nil {
		t.Fatal(err)
	}
	terminal := &mute{}
	used := weak.Make(terminal) // all commands of the run refer to it
	if code := run(t.Context(), []string{"get", "a"}, output.ID(list.Header.GetClusterId()), terminal, 80); code != 0 {
		t.Fatalf("exit code %d", code)
	}
	etcdtest.Until(t, "the release of the commands", func(context.Context) bool {
		runtime.GC()
		return used.Value() == nil
	})
}

func TestTopDoesNotOfferThePlaceOfAnEncryptedBackup(t *testing.T) {
	t.Parallel()
	a := app.New("etcdkit", cli.Native, &cli.Env{Out: io.Discard, Err: io.Discard, Environ: []string{"HOME=" + t.TempDir()}})
	for _, step := range []struct {
		recipients []string
		want       string
	}{{nil, "/old"}, {[]string{"age1"}, ""}, {nil, "/old"}} {
		destination{place: "/old"}.check(a, &snapshot.Saved{Manifest: &repository.Manifest{ClusterID: "c1", Recipients: step.recipients}})
		if got := otherDestination(a, "c1", "backups/"); got != step.want {
			t.Errorf("after a backup for %q: got %q, want %q", step.recipients, got, step.want)
		}
	}
}
