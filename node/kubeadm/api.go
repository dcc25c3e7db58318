package kubeadm

import (
	"bytes"
	"context"
	"net"
	"strings"

	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

// Endpoint returns the host and the port through which the nodes reach the control plane, or "" if it has none.
func (c *ControlPlane) Endpoint() string {
	endpoint := c.config.Endpoint
	if _, _, err := net.SplitHostPort(endpoint); err == nil || endpoint == "" {
		return endpoint
	}
	return net.JoinHostPort(strings.Trim(endpoint, "[]"), c.apiPort()) // as kubeadm does
}

// IsEndpointTaken reports whether an API server other than that of this machine answers at the endpoint of the
// control plane. Each API server has a certificate of its own.
func (c *ControlPlane) IsEndpointTaken(ctx context.Context) bool {
	// A load balancer takes turns between its backends, one of which can be this machine.
	const tries = 6
	host, _, err := net.SplitHostPort(c.Endpoint())
	if err != nil {
		return false
	}
	for range tries {
		there, answers := apiserver.Probe(ctx, c.Endpoint(), host)
		if !answers {
			continue
		}
		own, _ := apiserver.Probe(ctx, c.apiAddress(), host) // nil while this machine has no API server
		if !bytes.Equal(there, own) {
			return ctx.Err() == nil // a request that was cut off is no evidence
		}
	}
	return false
}
