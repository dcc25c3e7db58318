package everycommand_test

import (
	"context"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// startWatch runs a watch with JSON output until stop is called.
func startWatch(t *testing.T, s *clitest.Session, flags ...string) (out *clitest.LockedBuffer, stop func()) {
	ctx, cancel := context.WithCancelCause(t.Context())
	out, done := &clitest.LockedBuffer{}, make(chan clitest.Outcome, 1)
	go func() { done <- s.RunIn(ctx, out, append([]string{"watch", "-o", "json"}, flags...)...) }()
	return out, func() {
		clitest.Signalled(syscall.SIGINT)(cancel)
		if got := <-done; got.Code != 130 {
			t.Errorf("%+v", got)
		}
	}
}

func TestWatchPrintsItsProgressOnlyOnRequest(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: []string{"--watch-progress-notify-interval=100ms"}}).Endpoints()[0]
	s := &clitest.Session{T: t, Endpoint: endpoint, Client: etcdtest.Client(t, endpoint)}
	awaitLines := func(out *clitest.LockedBuffer, n int) {
		etcdtest.Until(t, "the output of a watch", func(context.Context) bool { return strings.Count(out.String(), "\n") >= n })
	}
	s.Put("quiet", "1")
	plain, stop := startWatch(t, s, "quiet", "--rev", "1")
	defer stop()
	awaitLines(plain, 1)

	regular, stop := startWatch(t, s, "quiet", "--progress-notify")
	defer stop()
	awaitLines(regular, 4)

	typed, stop := startWatch(t, &clitest.Session{T: t, Endpoint: endpoint, Stdin: strings.NewReader("watch quiet\nprogress\n")}, "-i")
	defer stop()
	awaitLines(typed, 1)
	awaitLines(regular, strings.Count(regular.String(), "\n")+3)
	if strings.Count(plain.String(), "\n") != 1 || strings.Count(typed.String(), "\n") != 1 {
		t.Errorf("want one event:\n%s\nand one notification:\n%s", plain, typed)
	}
}
