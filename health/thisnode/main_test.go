package thisnode_test

import (
	"testing"

	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestMain(m *testing.M) { machinetest.Main(m) }
