package snapshot_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// followNextStep runs the commands of the next step that init has printed.
func followNextStep(t *testing.T, run func(int, string, ...string) string, out string) {
	t.Helper()
	_, next, _ := strings.Cut(out, "next: ")
	var commands []string
	for line := range strings.Lines(next) {
		if strings.HasPrefix(strings.TrimSpace(line), "etcdkit ") {
			commands = append(commands, line)
		}
	}
	if len(commands) == 0 {
		t.Fatalf("the next step has no command:\n%s", out)
	}
	run(0, strings.Join(commands, ""))
}

func TestTheNextStepsOfInitLeadToCheckedBackups(t *testing.T) {
	t.Parallel()
	run, endpoint := cronNode(t), etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	out := run(0, "etcdkit snapshot init repo --endpoints "+endpoint, "etc/etcdkit to your password manager", "To schedule one")
	followNextStep(t, run, out)
	followNextStep(t, run, run(0, "etcdkit snapshot init", "etcdkit job set verify", "etcdkit job set age"))
	followNextStep(t, run, run(0, "etcdkit snapshot init", "etcdkit job list"))
	run(0, "test -f etc/etcdkit/backup.key")
}

func TestARepeatedInitShowsTheScheduleAsItWasGiven(t *testing.T) {
	t.Parallel()
	run := cronNode(t)
	run(0, "etcdkit snapshot init repo --schedule 'daily 02:00' --endpoints "+etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	run(0, "etcdkit snapshot init", "schedule: daily 02:00, by")
	run(0, "etcdkit snapshot init --dry-run -o jsonpath='{.schedule}.'", "daily 02:00.")
	run(0, "sed -i 's/^0 2 /0 * /' etc/cron.d/etcdkit; etcdkit snapshot init --dry-run", "schedule: hourly, by")
}

func TestInitShowsTheRuleOfTheChangeLogOnlyIfItMatters(t *testing.T) {
	t.Parallel()
	run := cronNode(t)
	if out := run(0, "etcdkit snapshot init repo --endpoints "+etcdtest.Start(t, embedded.Options{}).Endpoints()[0]); strings.Contains(out, "keep-log") {
		t.Errorf("the repository has no change log:\n%s", out)
	}
	run(0, "etcdkit snapshot init -o json", "keep-log")
	run(0, "etcdkit snapshot archive @main --once; etcdkit put a 1; etcdkit snapshot archive @main --once")
	run(0, "etcdkit snapshot init", "keep-log=7d")
}

func TestTheBackupsOfInitHaveTheirDrillAndTheirReasons(t *testing.T) {
	t.Parallel()
	run := cronNode(t)
	out := run(0, "etcdkit snapshot init repo --schedule hourly --endpoints "+etcdtest.Start(t, embedded.Options{}).Endpoints()[0], "drill OK")
	out += run(0, "etcdkit snapshot list @main", ", drill", "newest good backup apart from test runs")
	run(0, "etcdkit snapshot list @main | tail -1", "newest good backup, from a test run")
	out += run(0, "etcdkit snapshot verify @main --drill", "OK (drill)")
	out += run(0, "etcdkit snapshot show @main/latest", "drill ok")
	for _, other := range []string{"drilled", "level: restored", ", restored", "restored ok"} {
		if strings.Contains(out, other) {
			t.Errorf("a drill is also called %q:\n%s", other, out)
		}
	}
	run(0, "etcdkit snapshot list @main -o jsonpath='{.backups[0].verified.level}'", "restored")
	run(0, "etcdkit snapshot save @main; etcdkit snapshot prune @main --dry-run | grep 'newest good backup$'")
}

func TestTheShortHelpTeachesRetentionAndAlerts(t *testing.T) {
	t.Parallel()
	run := cronNode(t)
	run(0, "etcdkit snapshot init -h", "--keep-daily int", "--ping-url string", "--chat-url string", "--s3-endpoint string")
	run(0, "etcdkit snapshot save -h", "--keep-within 7d")
	run(0, "etcdkit snapshot prune -h", "--keep-within 2d")
}
