package settings_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
)

// A file below /proc tells no size, and may not end.
func TestAFileWithoutASizeIsBounded(t *testing.T) {
	t.Parallel()
	if _, err := settings.Load("/proc/self/pagemap", &cli.Env{}); err == nil || !strings.Contains(err.Error(), "larger than") {
		t.Errorf("got %v, want an error that it is too large", err)
	}
}
