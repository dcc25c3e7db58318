package clitest

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

// Shows waits until the screen contains a text, and no longer something older.
func Shows(t *testing.T, term *pty.Terminal, want string) {
	t.Helper()
	screen, looks := "", regexp.MustCompile(`\x1b\[[\d;]*m`)
	defer func() {
		if !strings.Contains(screen, want) {
			t.Logf("the screen:\n%s", screen)
		}
	}()
	etcdtest.Until(t, want+" on the screen", func(context.Context) bool {
		screen = looks.ReplaceAllString(strings.Join(term.Screen(), "\n"), "")
		return strings.Contains(screen, want)
	})
}

// Found returns what the first group of the pattern matches on the terminal.
func Found(t *testing.T, term *pty.Terminal, pattern string) string {
	t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(term.Text())
	if m == nil {
		t.Fatalf("no %q in\n%s", pattern, term.Text())
	}
	return m[1]
}
