package everycommand_test

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

// The commands that people type most fit a narrow and a wide terminal. go test -v prints the screens.
func TestEverydayCommandsFitTerminals(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	dir := t.TempDir()
	playground := clitest.Program(t, "etcdkit", "", "playground --members 3 --kubernetes")
	playground.Env = append(playground.Env, "TMPDIR="+t.TempDir())
	term := pty.Start(t, 80, playground)
	term.Wait("Press Ctrl-C")
	endpoints := clitest.Found(t, term, `ETCDKIT_ENDPOINTS=(\S+)`)
	for _, tc := range []struct{ line, want string }{
		{"--help", "health"},
		{"helath", "health"},
		{"health --sample 0 --max-latency 1m", "tolerates 1 more failure"},
		{"endpoint status", "ENDPOINT"},
		{"endpoint health", "healthy"},
		{"member list", "m3"},
		{"lease list", "REMAINING"},
		{"alarm list", "no alarm is active"},
		{"user list", "no users found"},
		{"role list", "no roles found"},
		{"get /registry", "no key matches; --prefix"},
		{"get pods", "etcdkit kube get pods -A"},
		{"lease grant 600", "granted with TTL(10 min)"},
		{"lease list", "10 min"},
		{"check consistency", "revision"},
		{"defrag-all --all --dry-run", "defrag m1"},
		{"snapshot save backups/ --yes", "Saved"},
		{"snapshot restore backups/ --dry-run", "each restore prints the command"},
		{"snapshot restore backups/ --dry-run", "/*"}, // in place of the long name of the backup
		{"snapshot restore backups/ --data-dir $COLUMNS", " --data-dir=$COLUMNS\n\n1. If one member is what you want, start"}, // the warning comes before the steps
		{"snapshot list backups/", "CREATED"},
		{"snapshot show backups/", "SHA-256"},
		{"snapshot verify backups/ --latest", "OK"},
		{"snapshot age backups/ --max 1h", "newest backup"},
		{"snapshot prune backups/ --keep-last 1 --dry-run", "keep"},
		{"db du backups/", "/registry/"},
		{"kube get pods -A", "RESTARTS"},
		{"kube get pods -A --show-labels", "app=web"},
		{"kube get all,pv,pvc,storageclasses,ingresses,nodes,crds,secrets,leases,clusterrolebindings -A", "deployment.apps/web"},
		{"kube api-resources", "customresourcedefinitions"},
		{"db keys backups/ -o table", "/registry/pods/"},
		{"kube events -A", "MESSAGE"},
		{"kube history deployment web -n shop", "kubectl"},
		{"kube du", "pods"},
		{"secrets scan", "\nnext: "},
		{"secrets scan -o wide", "next steps"},
		{"config view", "endpoints"},
	} {
		for _, columns := range []int{80, 140} {
			cmd := clitest.Program(t, "etcdkit", endpoints, strings.ReplaceAll(tc.line, "$COLUMNS", fmt.Sprint(columns)))
			cmd.Dir = dir
			screen := withoutProgress(clitest.OnTerminal(t, columns, cmd))
			name := fmt.Sprintf("etcdkit %s (%d columns)", tc.line, columns)
			t.Log(name + screen)
			if !strings.Contains(screen, strings.ReplaceAll(tc.want, "$COLUMNS", fmt.Sprint(columns))) {
				t.Errorf("%s: %q is missing", name, tc.want)
			}
			for line := range strings.SplitSeq(screen, "\n") {
				oneValue := strings.HasPrefix(tc.line, "snapshot restore") && !strings.Contains(strings.Trim(line, ` #\`), " ") // is never broken
				if utf8.RuneCountInString(line) > columns && !oneValue {
					t.Errorf("%s: too wide: %s", name, line)
				}
			}
		}
	}
}

// withoutProgress returns text without what was overwritten after a carriage return.
func withoutProgress(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = line[strings.LastIndex(line, "\r")+1:]
	}
	return strings.Join(lines, "\n")
}
