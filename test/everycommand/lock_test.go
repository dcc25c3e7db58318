package everycommand_test

import (
	"context"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// What a session holds ends with its lease. A cluster that does not answer must
// not keep the program until then.
func TestLongASignalEndsALockOfAClusterThatIsStopped(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for name, tc := range map[string]struct {
		holder []string // has it already, so that args queue for it
		args   []string
	}{
		"a lock":                    {args: []string{"lock", "l", "--ttl", "3600"}},
		"a lock that is waited for": {holder: []string{"lock", "l"}, args: []string{"lock", "l", "--ttl", "3600"}},
		"a lock with its command":   {args: []string{"lock", "l", "--ttl", "3600", "--", "sleep", "600"}},
		"leadership":                {args: []string{"elect", "l", "me"}},
		"a campaign":                {holder: []string{"elect", "l", "you"}, args: []string{"elect", "l", "me"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
			s := &clitest.Session{T: t, Endpoint: servers.Endpoints()[0], Client: etcdtest.Client(t, servers.Endpoints()...)}
			keys := int64(1)
			if tc.holder != nil {
				ctx, cancel := context.WithCancel(t.Context())
				held := make(chan clitest.Outcome, 1)
				go func() { held <- s.RunIn(ctx, &clitest.LockedBuffer{}, tc.holder...) }()
				defer func() { cancel(); <-held }()
				etcdtest.Until(t, "the other holds it", func(ctx context.Context) bool { return s.Count(ctx, "l/") == 1 })
				keys++
			}
			ctx, cancel := context.WithCancelCause(t.Context())
			done := make(chan clitest.Outcome, 1)
			go func() { done <- s.RunIn(ctx, &clitest.LockedBuffer{}, tc.args...) }()
			etcdtest.Until(t, "it is held or waited for", func(ctx context.Context) bool { return s.Count(ctx, "l/") == keys })
			servers.Members[0].Pause()
			clitest.Signalled(syscall.SIGTERM)(cancel)
			select {
			case got := <-done:
				if got.Code != 143 || !strings.Contains(got.Err, "which expires within") {
					t.Errorf("exit %d, want 143 and when the lease ends: %s", got.Code, got.Err)
				}
			case <-time.After(50 * time.Second): // the shortest lease is 60 s
				t.Error("still waits for the cluster")
			}
			servers.Members[0].Resume()
		})
	}
}

// A script reads one line to learn that it holds the lock.
func TestASelectionOfAHolderEndsItsLine(t *testing.T) {
	t.Parallel()
	s := &clitest.Session{T: t, Endpoint: etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0]}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	for _, line := range []string{"lock l", "elect e me", "elect e --listen"} {
		out := &clitest.LockedBuffer{}
		running.Go(func() { s.RunIn(ctx, out, strings.Fields(line+" -o jsonpath=kvs[0].version")...) })
		etcdtest.Until(t, "it prints the holder", func(context.Context) bool { return out.String() != "" })
		if got := out.String(); got != "1\n" {
			t.Errorf("%s: got %q, want a whole line", line, got)
		}
	}
}

func TestALockGivesUpAfterItsLongestWait(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	s.Want(0, "ran\n", "lock", "l", "--wait", "0", "--", "echo", "ran")

	ctx, release := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer release()
	running.Go(func() { s.RunIn(ctx, &clitest.LockedBuffer{}, "lock", "l", "--ttl", "3600") })
	etcdtest.Until(t, "the other holds it", func(ctx context.Context) bool { return s.Count(ctx, "l/") == 1 })
	for _, wait := range []string{"0", "300ms"} {
		got := s.Run("lock", "l", "--ttl", "3600", "--wait", wait, "--", "echo", "ran")
		if got.Code != 5 || got.Out != "" || !strings.Contains(got.Err, `another client holds the lock "l"`) {
			t.Errorf("--wait %s: %+v, want a refusal", wait, got)
		}
		if n := s.Count(t.Context(), "l/"); n != 1 {
			t.Errorf("--wait %s: %d keys, want only that of the holder", wait, n)
		}
	}

	running.Go(func() { s.Want(0, "ran\n", "lock", "l", "--wait", "1h", "--", "echo", "ran") })
	etcdtest.Until(t, "it has queued", func(ctx context.Context) bool { return s.Count(ctx, "l/") == 2 })
	release()
}

func TestTheLongestWaitOfALockCoversASilentCluster(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	servers.Members[0].Pause()
	defer servers.Members[0].Resume()
	s := &clitest.Session{T: t, Endpoint: servers.Endpoints()[0]}
	got := s.Run("lock", "l", "--wait", "0", "--command-timeout", "200ms", "--dial-timeout", "1h", "--", "echo", "ran")
	if got.Code != 1 || got.Out != "" || !strings.Contains(got.Err, "did not answer the request for the lock") {
		t.Errorf("%+v, want a timeout", got)
	}
}

func TestLongTheLongestWaitOfALockDoesNotLimitItsCommand(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	clitest.NewSession(t).Want(0, "", "lock", "l", "--wait", "0", "--command-timeout", "10s", "--", "sleep", "11")
}

// After a restart, the client repeats its watch from a revision that may be compacted by then.
func TestLocksAndElectionsOutlastARestartAfterACompaction(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	s := &clitest.Session{T: t, Endpoint: servers.Endpoints()[0], Client: etcdtest.Client(t, servers.Endpoints()...)}
	s.Put("l/holder", "")
	s.Put("e/leader", "first")
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	wants := map[string]string{
		"lock l --ttl 600 -- echo locked":           "locked\n",
		"lock l --ttl 600 --wait 1h -- echo waited": "waited\n",
		"elect e second":                            "\nsecond\n",
		"elect e --listen":                          "\nsecond\n",
	}
	outputs := map[string]*clitest.LockedBuffer{}
	for line := range wants {
		out := &clitest.LockedBuffer{}
		outputs[line] = out
		running.Go(func() {
			got := s.RunIn(ctx, out, strings.Fields(line)...)
			if got.Code != 0 && ctx.Err() == nil {
				t.Errorf("%s: %+v", line, got)
			}
		})
	}
	awaitWatchers := func() {
		etcdtest.Until(t, "all four watch", func(ctx context.Context) bool {
			page, _ := servers.Members[0].Get(ctx, "/metrics")
			watch := strings.Contains(page, "\netcd_debugging_mvcc_watcher_total 4\n") && strings.Contains(page, "\netcd_debugging_mvcc_slow_watcher_total 0\n")
			return watch || t.Failed()
		})
	}
	awaitWatchers()
	s.Put("other", "1")
	last, err := s.Client.Put(ctx, "other", "2")
	if err == nil {
		_, err = s.Client.Compact(ctx, last.Header.Revision, clientv3.WithCompactPhysical())
	}
	if err != nil {
		t.Fatal(err)
	}
	servers.Members[0].Kill()
	servers.Start()
	awaitWatchers()
	s.Want(0, "1\n", "del", "l/holder")
	s.Want(0, "1\n", "del", "e/leader")
	for line, want := range wants {
		etcdtest.Until(t, line+" goes on", func(context.Context) bool { return t.Failed() || strings.HasSuffix(outputs[line].String(), want) })
	}
	if got := outputs["elect e --listen"].String(); strings.Count(got, "first") != 1 {
		t.Errorf("the listener printed %q, want each leader once", got)
	}
}
