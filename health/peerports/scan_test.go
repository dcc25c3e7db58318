package peerports

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

func TestTheStateOfAPeerPort(t *testing.T) {
	t.Parallel()
	ports := Ports{Timeout: time.Hour, AskPeer: func(ctx context.Context, url string) (etcd.Roster, error) {
		return etcd.AskPeer(ctx, &http.Transport{DisableKeepAlives: true}, url)
	}}
	serve := func(handler http.HandlerFunc) string {
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		return server.URL
	}
	ctx, timeOut := context.WithCancel(t.Context())
	hanging := serve(func(_ http.ResponseWriter, r *http.Request) { timeOut(); <-r.Context().Done() })
	if got := ports.askURLs(ctx, hanging)[0].State; got != Hangs {
		t.Errorf("a port that stays silent has the state %d", got)
	}

	refusing := serve(http.NotFound)
	if got := ports.askURLs(t.Context(), refusing)[0].State; got != Unclear {
		t.Errorf("another program has the state %d", got)
	}
	ports.Ping = func(context.Context, string) error { return nil }
	if got := ports.askURLs(t.Context(), refusing)[0]; got.State != Runs || got.Err == nil {
		t.Errorf("a member that refuses this host is seen as %+v", got)
	}

	for failure, want := range map[error]State{syscall.ECONNREFUSED: Stopped, syscall.EHOSTUNREACH: Off} {
		dialer := &net.Dialer{Control: func(string, string, syscall.RawConn) error { return failure }}
		ports.AskPeer = func(ctx context.Context, url string) (etcd.Roster, error) {
			return etcd.AskPeer(ctx, &http.Transport{DialContext: dialer.DialContext}, url)
		}
		if got := ports.askURLs(t.Context(), refusing)[0].State; got != want {
			t.Errorf("%v gives the state %d, want %d", failure, got, want)
		}
	}
}

func TestAPeerThatHasAcceptedTheConnectionIsAwaited(t *testing.T) {
	t.Parallel()
	const patience = 200 * time.Millisecond
	slow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(2 * patience)
		w.Header().Set("X-Etcd-Cluster-ID", "2")
		_, _ = w.Write([]byte("[]"))
	}))
	defer slow.Close()
	ports := Ports{Timeout: time.Hour, Patience: patience, AskPeer: func(ctx context.Context, url string) (etcd.Roster, error) {
		return etcd.AskPeer(ctx, &http.Transport{DisableKeepAlives: true}, url)
	}}
	for range 50 { // a starved machine may not connect in time
		if ports.askURLs(t.Context(), slow.URL)[0].Cluster == 2 {
			return
		}
	}
	t.Error("it was not awaited")
}
