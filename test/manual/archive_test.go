package manual_test

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/guide"
	"github.com/etcdkit/etcdkit/test/support/process"
)

// The tutorial ends with the keys that were deleted.
func TestTheArchiveTutorialWorksToItsEnd(t *testing.T) {
	t.Parallel()
	sh := newGuideShell(t, etcdtest.StartServers(t, etcdtest.ServerOptions{}))
	tutorial := guide.Text(t, docs+"point-in-time-recovery.md#try-it")
	revision := ""
	dated := regexp.MustCompile(`(?m)^(\d+) +(created|deleted) +\d{4}-`)
	for _, line := range regexp.MustCompile(`(?m)^etcdkit .*$`).FindAllString(tutorial, -1) {
		switch {
		case line == "etcdkit playground": // the cluster of this test
			continue
		case strings.Contains(line, "snapshot archive"):
			process.Start(t, process.Command{Path: "/bin/sh", Args: []string{"-c", "cd " + sh.Dir + " && exec " + line}, Env: sh.Env, Log: sh.Dir + "/archive.log"})
			etcdtest.Until(t, "the first base", func(context.Context) bool {
				_, out := sh.Sh(t, "etcdkit snapshot list archive/")
				return strings.Contains(out, "good")
			})
			continue
		}
		line = strings.ReplaceAll(line, "REVISION", revision)
		out := ""
		etcdtest.Until(t, line, func(context.Context) bool {
			var code int
			code, out = sh.Sh(t, line)
			isHistory := strings.Contains(line, "db history")
			return code == 0 && (!isHistory || len(dated.FindAllString(out, -1)) == 2) // the time is known a moment after the change
		})
		if strings.Contains(line, "db history") {
			rows := dated.FindAllStringSubmatch(out, -1)
			if len(rows) != 2 || rows[0][2] != "created" || rows[1][2] != "deleted" {
				t.Fatalf("want the creation and the deletion, each with its time:\n%s", out)
			}
			revision = rows[0][1] // any one before the deletion
		}
		if (strings.Contains(line, "db get") && !strings.HasSuffix(strings.TrimSpace(out), "3")) || (strings.Contains(line, "--from") && !strings.Contains(out, "shop/apples\n3\n")) {
			t.Errorf("%s:\n%s", line, out)
		}
	}
}
