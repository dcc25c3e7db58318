package clitest

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/guide"
)

// GuideCommand is a command line of a guide.
type GuideCommand struct {
	Where  string   // file and line
	Line   string   // without its prompt, continued lines joined
	NotRun string   // why it is not run
	Output []string // the lines that the guide shows below it
}

// GuideCommands returns the command lines in the fenced code blocks of a page, or of "PAGE#ANCHOR".
func GuideCommands(t *testing.T, path string) []GuideCommand {
	t.Helper()
	var all []GuideCommand
	fence, notRun := "", "" // of the open block
	lines := strings.Split(guide.Text(t, path), "\n")
	for i := 0; i < len(lines); i++ {
		text := strings.TrimSpace(lines[i])
		language, isFence := strings.CutPrefix(text, "```")
		hasOutput := fence == "```console" || fence == "```text"
		switch {
		case isFence && fence != "":
			fence, notRun = "", ""
			continue
		case isFence:
			fence = text
			if !guide.IsRun(language) {
				notRun = "its block is marked " + language
			}
			continue
		case fence == "", hasOutput && !strings.HasPrefix(text, "$ "):
			continue
		}
		where := filepath.Base(path) + ":" + strconv.Itoa(i+1)
		for strings.HasSuffix(text, `\`) && i+1 < len(lines) {
			i++
			text = strings.TrimSuffix(text, `\`) + strings.TrimSpace(lines[i])
		}
		if line := regexp.MustCompile(`^(\$ )?(sudo )?(bin/)?`).ReplaceAllString(text, ""); regexp.MustCompile(`^(printf .*\| )?etcdkit `).MatchString(line) {
			all = append(all, GuideCommand{where, line, notRun, sampleOutput(fence, lines[i+1:])})
		}
	}
	return all
}

// sampleOutput returns the lines of a console block up to the next command.
func sampleOutput(fence string, rest []string) []string {
	if fence != "```console" {
		return nil
	}
	return rest[:slices.IndexFunc(rest, func(line string) bool { return strings.HasPrefix(line, "$ ") || strings.HasSuffix(line, "```") })]
}

// GuideShell is where the commands of guides run.
type GuideShell struct {
	Dir, Recipient string
	Env            []string
	restores       int
}

// Write creates a file that a guide takes for granted.
func (sh *GuideShell) Write(t *testing.T, name, content string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(sh.Dir, name), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Run runs the commands of a page.
func (sh *GuideShell) Run(t *testing.T, page string) {
	t.Helper()
	for _, c := range GuideCommands(t, page) {
		if regexp.MustCompile(`^etcdkit (node|job) `).MatchString(c.Line) {
			c.NotRun = "it would change this machine; see make test-nodes"
		}
		if c.NotRun != "" {
			t.Logf("%s: not run: %s", c.Where, c.NotRun)
			continue
		}
		line := sh.Here(c.Line)
		code, out := sh.Sh(t, line)
		if !slices.Contains(allowed(line), code) {
			t.Errorf("%s: %s: exit code %d\n%s", c.Where, line, code, out)
		}
	}
}

// allowed returns the exit codes that a command may end with: those that judge
// may be right about this machine.
func allowed(line string) []int {
	for _, judging := range []string{"etcdkit health", "etcdkit secrets scan", "etcdkit disk check", "etcdkit kube diff"} {
		if strings.Contains(line, judging) {
			return []int{0, 3}
		}
	}
	return []int{0}
}

// Here puts what is on this machine into a line.
func (sh *GuideShell) Here(line string) string {
	sh.restores++
	fresh := "--data-dir restored-" + strconv.Itoa(sh.restores)
	line = regexp.MustCompile(`--data-dir \S+`).ReplaceAllString(line, fresh)
	line = regexp.MustCompile(` --(endpoints|cacert|cert|key|initial-cluster-token|s3-endpoint|s3-region) \S+`).ReplaceAllString(line, "")
	line = regexp.MustCompile(`/[0-9a-f]{16}/[0-9a-f]{8} `).ReplaceAllString(line, "/latest ") // a backup that a plan names
	line = regexp.MustCompile(`(/mnt/m\d\S*/etcd( |$))+`).ReplaceAllString(line, "m1 ")
	return strings.NewReplacer(
		"s3://", "bucket/", "/var/backups/", "directory/", "/var/lib/etcd", "m1", "/root/without-old-key.yaml", "encryption.yaml", "/root/", "", "/etc/etcdkit/sign.key", "etcd.key", "age1...", sh.Recipient,
		"SOURCE", "backup.db", "kube writers", "kube writers --for 2s",
	).Replace(line)
}

// Sh runs one line in the shell.
func (sh *GuideShell) Sh(t *testing.T, line string) (code int, out string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec 2>&1; "+line)
	cmd.WaitDelay = time.Minute // a busy machine reads the rest of the output late
	cmd.Dir, cmd.Env = sh.Dir, sh.Env
	b, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode(), string(b)
	}
	if err != nil {
		t.Fatal(err)
	}
	return 0, string(b)
}
