// Package porttest gives tests free ports. It is apart from etcdtest, so that a test program that
// needs only a port does not link etcd's server.
package porttest

import (
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded/ports"
)

// Reserve keeps a free loopback port for the test and returns its address.
func Reserve(t testing.TB) string {
	t.Helper()
	p, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Release)
	return p.Addr()
}
