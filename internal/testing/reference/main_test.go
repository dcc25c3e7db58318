package reference_test

import (
	"testing"

	"github.com/etcdkit/etcdkit/internal/testing/machinetest"
)

func TestMain(m *testing.M) { machinetest.Main(m) }
