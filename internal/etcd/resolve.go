package etcd

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// Resolve maps addresses to other addresses to connect to, like curl's --resolve.
// It reaches a member behind a tunnel at the tunnel's local end, and still checks
// its certificate against the host of the endpoint.
type Resolve map[string]string

// ParseResolve reads entries of the form HOST:PORT=ADDRESS:PORT.
func ParseResolve(entries []string) (Resolve, error) {
	all := Resolve{}
	for _, entry := range entries {
		from, to, _ := strings.Cut(strings.TrimSpace(entry), "=")
		for _, part := range []string{from, to} {
			if host, port, err := net.SplitHostPort(part); err != nil || host == "" || port == "" {
				return nil, hint.With(fmt.Errorf("invalid --resolve %q", entry), "want HOST:PORT=ADDRESS:PORT, such as 10.0.0.1:2379=127.0.0.1:12379")
			}
		}
		from = strings.ToLower(from)
		if other, ok := all[from]; ok && other != to {
			return nil, fmt.Errorf("--resolve sets two addresses for %s", from)
		}
		all[from] = to
	}
	return all, nil
}

// DialContext connects to addr, or to the address that Resolve maps it to, through
// the proxy for that address. All connections to members are opened here.
func (c Config) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	if to, ok := c.Resolve[strings.ToLower(addr)]; ok {
		addr = to
	}
	if network == "tcp" {
		proxy, err := c.proxyOf(addr)
		if err != nil {
			return nil, err
		}
		if proxy != nil {
			return dialThrough(ctx, proxy, addr)
		}
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
}

// Addresses returns the addresses with ports to which DialContext may connect for an endpoint, or nil if they are unknown.
func (c Config) Addresses(ctx context.Context, endpoint string) (addresses []string) {
	target := HostPort(endpoint)
	host, port, err := net.SplitHostPort(cmp.Or(c.Resolve[target], target))
	if err != nil || isSocket(endpoint) {
		return nil
	}
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host) // an unknown name leads nowhere
	for _, ip := range ips {
		addresses = append(addresses, net.JoinHostPort(ip.String(), port))
	}
	return addresses
}

// dialTarget is DialContext for grpc, which marks a Unix socket with the scheme
// unix.
func (c Config) dialTarget(ctx context.Context, target string) (net.Conn, error) {
	if path, ok := strings.CutPrefix(target, "unix:"); ok {
		return c.DialContext(ctx, "unix", strings.TrimPrefix(path, "//"))
	}
	return c.DialContext(ctx, "tcp", target)
}
