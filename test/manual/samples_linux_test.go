package manual_test

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// The guides show output as it appears on a terminal. Numbers and names vary, so only titles and labels are compared.
func TestTheSampleOutputsOfTheGuidesAreCurrent(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	objects := fillWithSample(t, client)
	sh := newGuideShell(t, cluster)
	sh.Write(t, "config.yaml", "repositories: {main: {url: "+sh.Dir+"/bucket/backups/etcd/, keepLast: 9}}\n")
	sh.Env = append(sh.Env, "ETCDKIT_CONFIG="+filepath.Join(sh.Dir, "config.yaml"), "TERM=xterm", "NO_COLOR=1")
	if _, err := client.Delete(t.Context(), "/registry/services/specs/payments/ledger"); err != nil { // for kube diff
		t.Fatal(err)
	}
	if code, out := sh.Sh(t, sh.Here("etcdkit snapshot save /var/backups/etcd/")); code != 0 {
		t.Fatalf("exit code %d\n%s", code, out)
	}
	go objects.Run(t.Context(), client)
	compared := 0
	for _, page := range []string{"health.md", "inspect.md", "../README.md"} { // the README saves, which would leave kube diff nothing to show
		for _, c := range clitest.GuideCommands(t, filepath.Join("../../docs", page)) {
			if c.NotRun != "" || len(c.Output) == 0 {
				continue
			}
			cmd := exec.CommandContext(t.Context(), "sh", "-c", sh.Here(c.Line))
			cmd.Dir, cmd.Env = sh.Dir, sh.Env
			got := clitest.OnTerminal(t, 200, cmd) // at 80 columns, the data decides which columns fit
			words, labels := strings.Fields(got), labelsIn(c.Output)
			compared += len(labels)
			if missing := slices.DeleteFunc(labels, func(label string) bool { return slices.Contains(words, label) }); len(missing) > 0 {
				t.Errorf("%s: the sample has %q, but the command prints:%s", c.Where, missing, got)
			}
		}
	}
	if compared < 20 {
		t.Errorf("compared only %d titles and labels", compared)
	}
}

// labelsIn returns the words that are the same in every run: the titles of columns, the labels
// at the start of lines, and the flags of suggested commands.
func labelsIn(output []string) (labels []string) {
	titles := regexp.MustCompile(`^[A-Z][A-Z/() -]+$`)
	label := regexp.MustCompile(`^(?: *ok +)?([a-z]+)  |^([A-Z][a-z]+ed|[a-z][a-z ]*:) `)
	flag := regexp.MustCompile(`--[a-z-]+\b`)
	for _, line := range output {
		if titles.MatchString(line) {
			labels = append(labels, strings.Fields(line)...)
		} else if m := label.FindStringSubmatch(line); m != nil {
			labels = append(labels, strings.Fields(m[1]+m[2])...)
		}
		if strings.HasSuffix(line, `\`) {
			labels = append(labels, flag.FindAllString(line, -1)...)
		}
	}
	// Warnings and old data depend on earlier commands.
	return slices.DeleteFunc(labels, func(label string) bool { return label == "etcdkit:" || label == "renamed" })
}
