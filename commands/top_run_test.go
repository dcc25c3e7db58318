package commands

import (
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/embedded"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
)

// mute is a terminal that nobody reads.
type mute struct{ cli.Terminal }

func (mute) Write(p []byte) (int, error) { return len(p), nil }

// top can run for weeks. The test is not parallel, because it measures the whole process.
func TestACommandInTopLeavesNoMemoryBehind(t *testing.T) {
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
	const runs, allowed = 20, 200 << 10 // the commands of one run take 600 KiB
	heapAfterRuns := func() int64 {
		for range runs {
			if code := run(t.Context(), []string{"get", "a"}, output.ID(list.Header.GetClusterId()), mute{}, 80); code != 0 {
				t.Fatalf("exit code %d", code)
			}
		}
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	if before, after := heapAfterRuns(), heapAfterRuns(); after-before > runs*allowed {
		t.Errorf("each run leaves %s behind", output.Bytes((after-before)/runs))
	}
}
