package healthtest

import (
	"io"
	"net"
	"strings"
	"testing"
)

// StartBalancer returns the address of a load balancer that sends each connection to the next endpoint.
func StartBalancer(t *testing.T, endpoints []string) string {
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for n := 0; ; n++ {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer client.Close()
				if member, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", strings.TrimPrefix(endpoints[n%len(endpoints)], "http://")); err == nil {
					go func() { _, _ = io.Copy(member, client); member.Close() }()
					_, _ = io.Copy(client, member)
				}
			}()
		}
	}()
	return listener.Addr().String()
}
