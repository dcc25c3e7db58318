//go:build !linux

package machinetest

import (
	"testing"

	"github.com/etcdkit/etcdkit/internal/machine"
)

// Forbid skips the test: only on Linux can it make a path unreadable for every user.
func Forbid(t testing.TB, _ machine.Root, _ string) {
	t.Helper()
	t.Skip("needs Linux")
}
