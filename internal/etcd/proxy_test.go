package etcd_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
)

// connectProxy opens connections for its clients, or answers with a refusal.
func connectProxy(t *testing.T, refusal int) (proxy *url.URL, asked *atomic.Int32) {
	t.Helper()
	asked = &atomic.Int32{}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		if refusal != 0 {
			w.WriteHeader(refusal)
			return
		}
		server, err := net.Dial("tcp", r.Host)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer server.Close()
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer client.Close()
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(server, client); server.Close() }()
		_, _ = io.Copy(client, server)
	}))
	t.Cleanup(s.Close)
	proxy, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	return proxy, asked
}

// The request and its diagnosis take the same way.
func TestAProxyIsUsedAndNamed(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	at := func(proxy *url.URL, endpoint string) etcd.Config {
		c := config(endpoint)
		c.Proxy = http.ProxyURL(proxy)
		return c
	}
	open, asked := connectProxy(t, 0)
	if err := get(t, at(open, cluster.Endpoints()[0])); err != nil || asked.Load() == 0 {
		t.Errorf("%v, after %d requests to the proxy", err, asked.Load())
	}
	if err := get(t, at(open, "127.0.0.1:1")); err == nil || !strings.Contains(err.Error(), "502 Bad Gateway") || !strings.Contains(hint.Of(err), "HTTPS_PROXY") {
		t.Errorf("nobody listens behind it: %v, hint %q", err, hint.Of(err))
	}
	closed, _ := connectProxy(t, http.StatusForbidden)
	if err := get(t, at(closed, cluster.Endpoints()[0])); err == nil || !strings.Contains(err.Error(), "403 Forbidden") || !strings.Contains(hint.Of(err), "NO_PROXY") {
		t.Errorf("it refuses: %v, hint %q", err, hint.Of(err))
	}
	gone := &url.URL{Scheme: "http", Host: "127.0.0.1:1"}
	if err := get(t, at(gone, cluster.Endpoints()[0])); err == nil || !strings.Contains(err.Error(), "connect to proxy 127.0.0.1:1") {
		t.Errorf("it is not there: %v", err)
	}
}

// A change that was sent and not answered may have been applied; one that was
// not sent has not.
func TestAChangeWithoutAnAnswerIsOpen(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	const open = "may have been applied"
	proxy := faultproxy.NewTCP(t, cluster.Endpoints()[0])
	c := config(proxy.Addr())
	c.Writes = &etcd.Writes{}
	client, err := etcd.Dial(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	first, err := client.Put(t.Context(), "a", "1")
	if err != nil {
		t.Fatal(err)
	}
	proxy.Set(faultproxy.Faults{ToClient: faultproxy.Flow{StallAfter: 1}})
	brief, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err = client.Get(brief, "a")
	if err = etcd.Diagnose(brief, c, err); err == nil || strings.Contains(err.Error(), open) {
		t.Errorf("get: %v", err)
	}
	applied := etcdtest.Client(t, cluster.Endpoints()...).Watch(t.Context(), "a", clientv3.WithRev(first.Header.Revision+1))
	untilApplied, expire := etcdtest.Expiring(t.Context())
	go func() {
		defer expire()
		select {
		case <-applied:
		case <-time.After(time.Minute):
		}
	}()
	_, err = client.Put(untilApplied, "a", "2")
	err = etcd.Diagnose(untilApplied, c, err)
	if err == nil || strings.Count(etcd.Diagnose(t.Context(), c, err).Error(), open) != 1 {
		t.Errorf("put: %v; want that it %s", err, open)
	}
	c = config("127.0.0.1:1")
	c.Writes = &etcd.Writes{}
	lost, err := etcd.Dial(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	defer lost.Close()
	_, err = lost.Put(t.Context(), "a", "3")
	if err = etcd.Diagnose(t.Context(), c, err); err == nil || strings.Contains(err.Error(), open) {
		t.Errorf("put to nobody: %v", err)
	}
}
