package manual_test

import (
	"os"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/guide"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/tempdir"
)

func TestTheInstallScriptStopsUnlessTheDiskIsFast(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	dir := tempdir.New(t)
	clitest.Installed(t, dir)
	sh := &clitest.GuideShell{Dir: dir, Env: []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir}}
	script := guide.Follow(t, docs+"disk.md").Block("#!/bin/sh")
	const short = " --rounds 1 --size 512KiB --skip-bandwidth --force" // other tests run an etcd on this disk
	for args, want := range map[string]struct {
		code int
		text string
	}{
		"new --require p99=1h":  {0, "The disk is fast enough"},
		"new --require p99=1ns": {1, "The disk is too slow"},
		"/dev/null/new":         {1, "The disk could not be measured"},
	} {
		code, out := sh.Sh(t, "set -e\n"+strings.ReplaceAll(script, "/var/lib/etcd", args+short))
		if code != want.code || !strings.Contains(out, want.text) {
			t.Errorf("%s: exit code %d, want %+v:\n%s", args, code, want, out)
		}
	}
}
