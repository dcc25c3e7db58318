package node

import (
	"context"

	"github.com/etcdkit/etcdkit/internal/apiserver"
)

// knockAtAPIServer is knock for the port of an API server, which a load balancer may have. That accepts connections
// also when nothing runs behind it. A listener that says nothing counts, because a starting API server is one.
func (m *Machine) knockAtAPIServer(ctx context.Context, address string) portState {
	if state := m.knock(ctx, address); state != listening {
		return state
	}
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	if _, answers := apiserver.Probe(ctx, address, ""); answers || ctx.Err() != nil {
		return listening
	}
	return closed
}
