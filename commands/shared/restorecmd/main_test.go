package restorecmd_test

import (
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestMain(m *testing.M) { clitest.Main(m) }
