package everycommand_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/test/support/clitest"
)

// A checkRun is a check with its arguments, and whether it passes.
type checkRun struct {
	command, args string
	passes        bool
}

// checkRuns has every check, except check perf, whose result depends on the machine.
var checkRuns = []checkRun{
	{"health", "--sample 0 --max-latency 1h", true},
	{"health", "--sample 0 --max-latency 1ns --strict", false},
	{"health", "--sample 0 --metrics-file DIR/missing/health.prom", false},
	{"check consistency", "", true},
	{"check consistency", "--endpoints 127.0.0.1:1", false},
	{"endpoint health", "", true},
	{"endpoint health", "--endpoints ENDPOINT,127.0.0.1:1", false},
	{"endpoint hashkv", "--cluster", true},
	{"endpoint hashkv", "--cluster --rev 99999", false},
	{"config validate", "DIR/config.yaml", true},
	{"disk check", "DIR --rounds 1 --size 256KiB --skip-bandwidth --force --require p99=1m", true},
	{"disk check", "DIR --rounds 1 --size 256KiB --skip-bandwidth --force --require p99=1ns", false},
	{"job list", "--strict --config DIR/config.yaml", true},
	{"job list", "health --strict --config DIR/config.yaml", true},
	{"job list", "--strict --config DIR/other/config.yaml", false},
	{"secrets scan", "--etcd-prefix /registry", true},
	{"secrets scan", clitest.MixedKeyspace, false},
	{"snapshot age", "DIR/a/", true},
	{"snapshot age", "DIR/a/ --verified-max 1h", false},
	{"snapshot age", "DIR/{context}/ --config DIR/config.yaml --all-contexts", false},
	{"snapshot check-store", "DIR/a/", true},
	{"snapshot status", "DIR/good.db", true},
	{"snapshot status", "DIR/bad.db", false},
	{"snapshot verify", "DIR/a/ --no-record", true},
	{"snapshot verify", "DIR/a/ --no-record --chain", true},
	{"snapshot verify", "DIR/bad.db", false},
}

// Exit code 3 means that a check has failed, so a command that has it is a check, unless it is listed here.
func TestAllChecksAreListed(t *testing.T) {
	t.Parallel()
	others := regexp.MustCompile(`^((db|kube) .*|alarm recover|auth enable|defrag-all|get|hashkv|job run|playground|secrets encrypt|snapshot (init|rescue|save)|check perf)$`)
	for _, cmd := range commandsBelow(commands.Tree("etcdkit", &cli.Env{})) {
		path := app.PathOf(cmd)
		isCheck := regexp.MustCompile(`(?s)Exit codes:.*\s3\s`).MatchString(cmd.Long) && !others.MatchString(path)
		if isCheck && !slices.ContainsFunc(checkRuns, func(r checkRun) bool { return r.command == path }) {
			t.Errorf("add %s to checkRuns", path)
		}
	}
}

func TestOKAndQuietFollowTheExitCode(t *testing.T) {
	t.Parallel()
	s, dir := clitest.NewSession(t), t.TempDir()
	s.Put("/registry/secrets/shop/db", "k8s:enc:aescbc:v1:key1:"+strings.Repeat("\x9c", 48))
	run := func(line string) clitest.Outcome {
		return s.Run(strings.Fields(strings.NewReplacer("DIR", dir, "ENDPOINT", s.Endpoint).Replace(line))...)
	}
	for _, line := range []string{
		"snapshot save DIR/good.db", "snapshot archive DIR/a/ --once", "put a 1", "snapshot archive DIR/a/ --once",
		"config set-context a --config DIR/config.yaml --endpoints ENDPOINT", "config set-context b --config DIR/config.yaml --endpoints ENDPOINT",
		"job set health --schedule off --config DIR/config.yaml",
	} {
		if got := run(line); got.Code != 0 {
			t.Fatalf("%s: %+v", line, got)
		}
	}
	snapshot, err := os.ReadFile(filepath.Join(dir, "good.db"))
	if err != nil {
		t.Fatal(err)
	}
	snapshot[len(snapshot)-1]++
	if err := os.WriteFile(filepath.Join(dir, "bad.db"), snapshot, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, check := range checkRuns {
		line := check.command + " " + check.args
		if got := run(line + " -o json --quiet"); (got.Code == 0) != check.passes || !hasMatchingOK(got) {
			t.Errorf("%s: want ok to be %t, with a matching exit code: %+v", line, check.passes, got)
		}
		if got := run(line + " --quiet"); (got.Code == 0) != check.passes || (got.Out == "") != check.passes {
			t.Errorf("%s --quiet: want a report only after a failure: %+v", line, got)
		}
	}
	if got := run("check perf --duration 1s -o json"); !hasMatchingOK(got) {
		t.Errorf("check perf: ok differs from the exit code: %+v", got)
	}
	if got := run("check perf --duration 1s --quiet"); (got.Out == "") != (got.Code == 0) {
		t.Errorf("check perf --quiet: want a report only after a failure: %+v", got)
	}
}

// hasMatchingOK reports whether a result, or each element of a list, has an ok that agrees with the exit code.
func hasMatchingOK(got clitest.Outcome) bool {
	list := got.Out
	if !strings.HasPrefix(list, "[") {
		list = "[" + list + "]"
	}
	var results []map[string]any
	if err := json.Unmarshal([]byte(list), &results); err != nil || len(results) == 0 {
		return false
	}
	return !slices.ContainsFunc(results, func(r map[string]any) bool { return r["ok"] != (got.Code == 0) })
}
