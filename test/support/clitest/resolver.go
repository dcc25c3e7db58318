package clitest

import (
	"context"
	"net"
	"sync/atomic"
)

// DNSServer is the address of the name server that this process asks, if it is set.
var DNSServer atomic.Pointer[string] //nolint:gochecknoglobals // the resolver of a process is global

// resolver asks DNSServer. TestMain installs it before any connection reads the
// resolver of the process.
func resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if server := DNSServer.Load(); server != nil {
			network, address = "udp", *server
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
}
