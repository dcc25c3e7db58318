package etcd_test

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// The proxy of a published port accepts a connection, and closes it if the container refuses.
func TestAPublishedPortThatLeadsNowhere(t *testing.T) {
	t.Parallel()
	proxy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { proxy.Close() })
	go func() {
		for conn, err := proxy.Accept(); err == nil; conn, err = proxy.Accept() {
			conn.Close()
		}
	}()
	for _, scheme := range []string{"http://", "https://"} {
		var err error
		for try := 0; try < diagnoses && !strings.Contains(hint.Of(err), "--listen-client-urls"); try++ {
			err = etcd.Diagnose(t.Context(), config(scheme+proxy.Addr().String()), context.DeadlineExceeded)
		}
		if !strings.Contains(hint.Of(err), "--listen-client-urls") {
			t.Errorf("%s: got %v, hint %q", scheme, err, hint.Of(err))
		}
	}
}
