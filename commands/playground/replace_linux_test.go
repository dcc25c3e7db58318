package playground_test

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

// The user repairs m2, and then replaces the healthy m2 as well. Each answer of the playground is followed.
func TestLongAPlaygroundLeadsARemovedMemberBack(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	cmd := clitest.Program(t, "etcdkit", "", "playground --members 3")
	cmd.Env = append(cmd.Env, "TMPDIR="+t.TempDir())
	playground := pty.Start(t, 200, cmd)
	playground.Wait("Press Ctrl-C")
	endpoints := clitest.Found(t, playground, `ETCDKIT_ENDPOINTS=(\S+)`)
	onTerminal := func(line string) *pty.Terminal {
		return pty.Start(t, 200, clitest.Program(t, "etcdkit", endpoints, line))
	}
	succeeds := func(line string) {
		etcdtest.Until(t, line, func(context.Context) bool {
			code, _, _ := clitest.Run(t, append([]string{"etcdkit", "--endpoints", endpoints}, strings.Fields(line)...)...)
			return code == 0
		})
	}
	// answers repeats a line, because the members learn of a change one after the other. It returns the match.
	answers := func(typed, pattern string) (found string) {
		seen, want := len(playground.Text()), regexp.MustCompile(pattern)
		etcdtest.Until(t, "the answer "+pattern, func(context.Context) bool {
			found = want.FindString(playground.Text()[seen:])
			if found == "" {
				playground.Type(typed + "\n")
			}
			return found != ""
		})
		return found
	}
	finish := func(replace *pty.Terminal) {
		replace.Wait("start the new member")
		answers("start m2", "m2 is running")
		if text := replace.End(); !strings.Contains(text, "ok     promote m2") {
			t.Fatalf("the replacement has failed:\n%s", text)
		}
		succeeds("endpoint health")
	}

	playground.Type("wipe m2\n")
	byID := answers("start m2", `member replace [0-9a-f]{16} .*\n`)
	finish(onTerminal(byID))
	if text := onTerminal(byID).End(); !strings.Contains(text, "already has a vote") {
		t.Fatalf("the repeated hint:\n%s", text)
	}

	byName := regexp.MustCompile(`[0-9a-f]{16}`).ReplaceAllString(byID, "m2")
	declined := onTerminal(byName)
	declined.Wait("[y/N]")
	declined.Type("n\n")
	declined.Wait("nothing was changed")

	// With --yes, the command does not ask.
	replace := onTerminal(byName + " --yes")
	replace.Wait("start the new member")
	answers("start m2", "m2 was removed .* wipe m2")
	answers("status", `m2 .* removed`)
	playground.Type("wipe m2\n")
	finish(replace)
	out, _ := clitest.Program(t, "etcdkit", endpoints, byName+" --deadline 1ms --yes").CombinedOutput()
	abort := regexp.MustCompile(`member replace --abort \w+`).Find(out)
	if abort == nil || !strings.Contains(string(out), "ok     remove m2") {
		t.Fatalf("without a terminal:\n%s", out)
	}

	// After the abort, the cluster has neither the old member nor a new one.
	succeeds(string(abort))
	playground.Type("wipe m2\n")
	succeeds(answers("start m2", `member add m2 .*\n`))
	answers("start m2", "m2 is running")
}
