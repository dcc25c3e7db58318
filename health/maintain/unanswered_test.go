package maintain

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

func TestEachEndpointHasItsOwnCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, endpoints := soundWorld(t, 3)
		w.members[0].dead, w.members[1].stopped, w.members[2].stopped = true, true, true
		start := time.Now()
		_, err := DefragDryRun(etcd.WithGivenTimeout(t.Context(), time.Minute), w.tools(), endpoints, DefragOptions{})
		if took := time.Since(start); !errors.Is(err, verdict.ErrUnknown) || took < time.Minute {
			t.Fatalf("%v after %s; want ErrUnknown after the given minute", err, took)
		}
		for _, want := range []string{endpoints[0] + ": " + errNoConnection.Error(), endpoints[1] + ": timed out", endpoints[2] + ": timed out", "--command-timeout"} {
			if got := err.Error() + "\n" + hint.Of(err); !strings.Contains(got, want) {
				t.Errorf("want %q in:\n%s", want, got)
			}
		}
	})
}

func TestAReplacementWaitsOutAStall(t *testing.T) {
	for _, stall := range []time.Duration{20 * time.Second, time.Hour} {
		for _, before := range []string{"the note", actionRemove, actionAdd, actionPromote} {
			synctest.Test(t, func(t *testing.T) {
				w, endpoints := soundWorld(t, 3)
				w.members[2].dead = true
				opts := ReplaceOptions{Old: "m3", Name: "m4", PeerURLs: []string{"http://new:2380"}}
				opts.Added = func(command string) { w.join(opts, command) }
				var until time.Time
				tools := w.tools()
				tools.Starting = func(action, _ string) {
					if action == before && until.IsZero() {
						until = time.Now().Add(stall)
					}
				}
				tools.Planned = func([]Action) { tools.Starting("the note", "") }
				_, err := Replace(t.Context(), stalling(tools, &until), endpoints, opts)
				switch {
				case until.IsZero():
					t.Errorf("no stall before %s", before)
				case stall < time.Minute && (err != nil || len(w.keys) > 0 || len(w.harm) > 0):
					t.Errorf("a short stall before %s: %v, keys %v, harm %v", before, err, w.keys, w.harm)
				case stall > time.Minute && !strings.Contains(hint.Of(err), "rerun the same command"):
					t.Errorf("a long stall before %s: %v, hint %q; want the way to resume", before, err, hint.Of(err))
				}
			})
		}
	}
}

// stalling returns tools whose connections time out until a time.
func stalling(tools Tools, until *time.Time) Tools {
	wait := func() error {
		if time.Now().After(*until) {
			return nil
		}
		time.Sleep(cluster.DefaultTimeout)
		return hint.With(context.DeadlineExceeded, "check the network")
	}
	dial, operate := tools.Dial, tools.Operate
	tools.Dial = func(ctx context.Context, url string) (ask.Client, error) {
		if err := wait(); err != nil {
			return nil, err
		}
		return dial(ctx, url)
	}
	tools.Operate = func(ctx context.Context, url string) (Operator, error) {
		if err := wait(); err != nil {
			return nil, err
		}
		return operate(ctx, url)
	}
	return tools
}
