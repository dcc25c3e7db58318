package config_test

import (
	"testing"

	"github.com/etcdkit/etcdkit/internal/testing/clitest"
)

func TestMain(m *testing.M) { clitest.Main(m) }
