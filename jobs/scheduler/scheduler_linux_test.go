package scheduler

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// newMachine returns a machine of root with these files. Its systemctl records its calls, and enables timers. The tests
// on real nodes have the real one.
func newMachine(t *testing.T, files ...string) Machine {
	t.Helper()
	root := t.TempDir()
	t.Chdir(root)
	t.Setenv("PATH", root)
	write(t, "systemctl", `#!/bin/sh
echo "$*" >>calls
wants=./etc/systemd/system/timers.target.wants
case $1 in
enable) /bin/mkdir -p $wants; : >$wants/$3 ;;
disable) /bin/rm $wants/$3 ;;
cat) /bin/cat ./etc/systemd/system/$2 ;;
start) /bin/cp ./run/systemd/system/$2 started ;;
esac
`)
	write(t, "crontab", "#!/bin/sh\nif [ $1 = -l ]; then /bin/cat table; else /bin/cat >table; fi\n")
	for _, path := range files {
		write(t, root+path, "# mine")
	}
	return Machine{Root: machine.Root(root), IsRoot: true, User: "ada", Home: root, ConfigHome: root + "/home"}
}

const withSystemd = "/run/systemd/system/.keep"

func schedulerOf(t *testing.T, m Machine, j Job) Scheduler {
	t.Helper()
	s, err := m.Scheduler(t.Context(), j)
	must(t, err)
	return s
}

func install(t *testing.T, m Machine, j Job, schedule Schedule) string {
	t.Helper()
	s := schedulerOf(t, m, j)
	_, err := s.Plan(t.Context(), schedule)
	must(t, err)
	must(t, s.Install(t.Context(), schedule, func(context.Context) error { return nil }))
	return s.Name()
}

func wantIn(t *testing.T, path string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if got := readText(path); strings.Count(got, text) != 1 {
			t.Errorf("want %q once in %s:\n%s", text, path, got)
		}
	}
}

func TestAJobIsInstalledOnceChangedAndEnded(t *testing.T) {
	const sixHours = "6h"
	for name, c := range map[string]struct {
		isRoot             bool
		has                string
		file, daily, other string
	}{
		"timer":         {true, withSystemd, unitFolder + "etcdkit-backup.timer" + timesDropIn, "=*-*-* 00:00:00", "=*-*-* 00/6:00:00"},
		"cron":          {true, cronFile + " /usr/sbin/cron", cronFile, "# mine\n0 0 * * * root /opt/etcdkit", "# mine\n0 */6 * * * root /opt/etcdkit"},
		"cron stays":    {false, withSystemd + " /table", "/table", "# mine\n0 0 * * * /opt/etcdkit", "# mine\n0 */6 * * * /opt/etcdkit"},
		"first crontab": {false, "", "/table", "0 0 * * * /opt/etcdkit job run backup --config /e/config.yaml --quiet", "0 */6 * * * /opt"},
		"user's timer":  {false, withSystemd + " /var/lib/systemd/linger/ada", "/home/systemd/user/etcdkit-backup.timer" + timesDropIn, "=*-*-* 00:00:00", "=*-*-* 00/6:00:00"},
	} {
		t.Run(name, func(t *testing.T) {
			m, job := newMachine(t, strings.Fields(c.has)...), Job{Program: "/opt/etcdkit", Name: Main, Config: "/e/config.yaml"}
			m.IsRoot = c.isRoot
			install(t, m, job, Daily)
			install(t, m, job, Daily)
			wantIn(t, m.Root.Path(c.file), c.daily)
			install(t, m, job, sixHours)
			wantIn(t, m.Root.Path(c.file), c.other)
			if got := readText(m.Root.Path(c.file)); strings.Contains(got, c.daily) || strings.Count(got, "job run") > 1 {
				t.Errorf("the old schedule is still there:\n%s", got)
			}
			must(t, schedulerOf(t, m, job).Remove(t.Context()))
			if got := readText(m.Root.Path(c.file)); got != "" && got != "# mine\n" {
				t.Errorf("the job is still there:\n%s", got)
			}
		})
	}
}

func TestEachFolderHasUnitsOfItsOwn(t *testing.T) {
	shipped, err := filepath.Abs("../../packaging/systemd/etcdkit-backup.service")
	must(t, err)
	m := newMachine(t, withSystemd, SystemFolder+"/"+VariablesFile)
	units := m.Root.Path(unitFolder)
	jobIn := func(folder string) Job {
		return Job{Program: m.Root.Path("/usr/bin/etcdkit"), Name: Main, Config: m.Root.Path(folder) + "/config.yaml"}
	}
	names := map[string]bool{}
	for range 2 {
		for _, folder := range []string{"/etc/etcdkit-two", SystemFolder, "/srv/two"} {
			names[install(t, m, jobIn(folder), Hourly)] = true
		}
	}
	if len(names) != 3 || !names["etcdkit-backup.timer"] || readText(units+"etcdkit-backup.service") != readText(shipped) {
		t.Errorf("want three timers, and the shipped one as it is: %v", names)
	}
	wantIn(t, units+"etcdkit-backup-two.service"+dropIn, m.Root.Path("/etc/etcdkit-two/config.yaml"))
	if path := m.MetricsFile(jobIn("/etc/etcdkit-two")); filepath.Base(path) != "backup-two.prom" {
		t.Errorf("the second cluster writes %s", path)
	}
	for _, name := range []string{"backup-two", "defrag", "age"} {
		for _, folder := range []string{"/etc/etcdkit-two", SystemFolder, "/srv/two"} {
			unit := install(t, m, Job{Name: name, Config: jobIn(folder).Config}, Daily)
			if names[unit] {
				t.Errorf("two jobs have %s", unit)
			}
			names[unit] = true
		}
	}
	wantIn(t, units+"etcdkit-.service.d/sandbox.conf", "ProtectSystem=strict")

	must(t, schedulerOf(t, m, jobIn("/etc/etcdkit-two")).Remove(t.Context()))
	must(t, schedulerOf(t, m, jobIn("/etc/never")).Remove(t.Context()))
	wantIn(t, "calls", "disable", "disable --now etcdkit-backup-two.timer")
	if exists(units+"etcdkit-backup-two.service") || !exists(units+"etcdkit-backup.service") {
		t.Error("want only the units of the ended job deleted")
	}
}

// Earlier builds gave the shipped units to a job in any folder.
func TestTheShippedUnitsStayWithTheJobThatHasThem(t *testing.T) {
	m := newMachine(t, withSystemd, SystemFolder+"/"+VariablesFile)
	write(t, m.Root.Path(unitFolder)+"etcdkit-backup.service"+dropIn, "[Service]\nEnvironmentFile=\nEnvironmentFile=/etc/100%%/backup.env\n")
	if name := install(t, m, Job{Name: Main, Config: "/etc/100%/config.yaml"}, Daily); name != "etcdkit-backup.timer" {
		t.Errorf("the job has moved to %s", name)
	}
	if name := install(t, m, Job{Name: Main, Config: m.Root.Path("/etc/etcdkit/config.yaml")}, Daily); name == "etcdkit-backup.timer" {
		t.Error("another job has taken the units")
	}
}

func TestTheServiceMayWriteBehindALink(t *testing.T) {
	m := newMachine(t, withSystemd, "/mnt/disk/file", "/var/backups/file")
	must(t, os.Symlink(m.Root.Path("/mnt/disk"), "var/backups/link"))
	install(t, m, Job{Name: Main, Config: m.Root.Path("/etc/etcdkit/config.yaml"), Writes: []string{m.Root.Path("/var/backups/link/etcd/")}}, Hourly)
	wantIn(t, m.Root.Path(unitFolder)+"etcdkit-backup.service"+dropIn, `ReadWritePaths="-`+m.Root.Path(`/mnt/disk/etcd"`))
}

func TestAFailedTestRunChangesNoUnit(t *testing.T) {
	m, job := newMachine(t, withSystemd), Job{Program: "/opt/good", Name: Main, Config: "/e/config.yaml"}
	install(t, m, job, Daily)
	job.Program = "/opt/bad"
	s, failure := schedulerOf(t, m, job), errors.New("failed")
	err := s.Install(t.Context(), Hourly, func(ctx context.Context) error {
		wantIn(t, m.Root.Path(unitFolder)+"etcdkit-backup.service"+dropIn, "/opt/good")
		_, err := s.Try(ctx)
		return errors.Join(err, failure)
	})
	if !errors.Is(err, failure) {
		t.Errorf("got %v", err)
	}
	wantIn(t, m.Root.Path(unitFolder)+"etcdkit-backup.service"+dropIn, "/opt/good")
	wantIn(t, m.Root.Path(unitFolder)+"etcdkit-backup.timer"+timesDropIn, "00:00:00")
	wantIn(t, "started", `ExecStart="/opt/bad" job run backup --test --draft`)
	if strings.Contains(readText("started"), "OnFailure") || exists("run/systemd/system/test-etcdkit-backup.service") {
		t.Error("the test run raises an alert, or its unit stays")
	}
}

func TestAnEditedCronLineKeepsItsEdits(t *testing.T) {
	m := newMachine(t, "/usr/sbin/cron")
	job := Job{Program: "/opt/other", Name: Main, Config: m.Root.Path("/100%/config.yaml")}
	write(t, job.variables(), "OF_FILE=1\n")
	write(t, "bin/etcdkit", "#!/bin/sh\necho $OF_FILE $ABOVE $BELOW $OF_SHELL $*\n")
	t.Setenv("OF_SHELL", "4")
	above := "PATH=" + m.Root.Path("/bin\nABOVE = '2'\n#0 * * * * root etcdkit job run backup\n")
	config := escapeForCron(hint.ShellLine("--config", job.Config))
	command := " * * * root set -a; . " + escapeForCron(hint.ShellLine(job.variables())) + "; etcdkit job run backup " + config + " --debug # mine\nBELOW=3\n"
	write(t, m.Root.Path(cronFile), above+"5 3"+command)

	if out, err := schedulerOf(t, m, job).Try(t.Context()); err != nil || out != "1 2 job run backup --test --draft --config "+job.Config+" --debug\n" {
		t.Errorf("the test run prints %q: %v", out, err)
	}
	install(t, m, job, Daily)
	wantIn(t, m.Root.Path(cronFile), above+"5 3"+command)
	install(t, m, job, Hourly)
	wantIn(t, m.Root.Path(cronFile), above+"0 *"+command)

	must(t, schedulerOf(t, m, job).Remove(t.Context()))
	wantIn(t, m.Root.Path(cronFile), above+"#off# 0 *"+command)
	if status, err := schedulerOf(t, m, job).Status(t.Context(), time.Now()); err != nil || status.Schedule != Off {
		t.Errorf("the ended job has the status %+v: %v", status, err)
	}
	install(t, m, job, Daily)
	wantIn(t, m.Root.Path(cronFile), above+"0 0"+command)
}

func TestTheCronLineOfSomebodyElseIsNotDoubled(t *testing.T) {
	m := newMachine(t, "/usr/sbin/cron")
	for line, isRefused := range map[string]bool{
		"root etcdkit snapshot save @main":                                     true,
		"root etcdkit snapshot save @main --config /e/config.yaml":             true,
		"ada set -a; . /e/backup.env; etcdkit snapshot save @main":             true,
		"root set -a; . /other/e/backup.env; etcdkit snapshot save @main":      false,
		"root etcdkit snapshot save @main --config /other/config.yaml --quiet": false,
		"root etcdkit snapshot save @mainframe":                                false,
	} {
		write(t, m.Root.Path(cronFile), "0 * * * * "+line+"\n")
		if _, err := schedulerOf(t, m, Job{Name: Main, Config: "/e/config.yaml"}).Plan(t.Context(), Hourly); errors.Is(err, ErrOtherJob) != isRefused {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestCronMustAlsoRunForAUser(t *testing.T) {
	m, job := newMachine(t, "/proc/1/comm"), Job{Name: Main, Config: "/e/config.yaml"}
	m.IsRoot = false
	install(t, m, job, Hourly)
	if status, err := schedulerOf(t, m, job).Status(t.Context(), time.Now()); err != nil || status.Problem != "cron is not running" {
		t.Errorf("got %+v and %v, want a problem", status, err)
	}
}

func TestCronMustRun(t *testing.T) {
	m, job := newMachine(t, "/usr/sbin/cron", cronFile, "/proc/1/comm"), Job{Name: Main, Config: "/e/config.yaml"}
	install(t, m, job, Hourly)
	for _, want := range []string{"cron is not running", ""} {
		status, err := schedulerOf(t, m, job).Status(t.Context(), time.Now())
		if err != nil || status.Problem != want || status.Next.IsZero() != (want != "") {
			t.Errorf("got %+v and %v, want %q", status, err, want)
		}
		write(t, "proc/77/comm", "crond\n")
	}
}
