package thisnode

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

// unitRun returns a run with messages of systemd.
func unitRun(messages ...string) (r etcdlog.Run) {
	for _, m := range messages {
		r = append(r, etcdlog.Record{Text: "etcd.service: " + m})
	}
	return r
}

func TestWhatSystemdSaysAboutAStoppedEtcd(t *testing.T) {
	t.Parallel()
	const failed, killed = "Failed with result 'exit-code'.", "Main process exited, code=killed, status=9/KILL"
	exited := func(status string) []etcdlog.Run {
		return []etcdlog.Run{unitRun("Main process exited, code=exited, status="+status, failed)}
	}
	for name, tc := range map[string]struct {
		runs []etcdlog.Run
		want string
	}{
		"no working directory": {exited("200/CHDIR"), "{systemd cannot enter the WorkingDirectory"},
		"no program":           {exited("203/EXEC"), "systemctl cat etcd.service"},
		"no user":              {exited("217/USER"), "{the user or the group"},
		"another step":         {exited("226/NAMESPACE"), "status=226/NAMESPACE; systemd's result is exit-code read its messages"},
		"no message of etcd":   {exited("1/FAILURE"), "{etcd is stopped; systemd's result is exit-code (code=exited, status=1/FAILURE) read its messages"},
		"no variables":         {[]etcdlog.Run{unitRun("Failed to load environment files: No such file or directory")}, "{systemd cannot read an EnvironmentFile"},
		"out of memory":        {[]etcdlog.Run{unitRun(killed, "Failed with result 'oom-kill'.")}, "(code=killed, status=9/KILL) etcd has run out of memory"},
		"no quorum in time":    {[]etcdlog.Run{unitRun("Failed with result 'timeout'.")}, "check that the other members run"},
		"a failed mount":       {[]etcdlog.Run{unitRun("Job etcd.service/start failed with result 'dependency'.")}, "result is dependency repair the unit that etcd requires"},
		"an ordinary stop":     {[]etcdlog.Run{unitRun("Scheduled restart job, restart counter is at 2."), unitRun("Deactivated successfully.")}, "{etcd is stopped on this node"},
		"a stored value":       {[]etcdlog.Run{{{Text: `{"request":"etcd.service: Failed with result 'hunter2'"}`}}}, "{etcd is stopped on this node"},
		"too many starts": {
			[]etcdlog.Run{unitRun(killed, "Failed with result 'signal'.", "Scheduled restart job, restart counter is at 5.", "Start request repeated too quickly.")},
			"signal (code=killed, status=9/KILL); it was restarted 5 times; systemd has stopped trying",
		},
	} {
		f := Facts{State: Silent, Node: distro.Node{Journal: "etcd.service"}, isStopped: true, failure: lastFailure(tc.runs), ending: endingOf(tc.runs, 0)}
		if got := fmt.Sprint(Judge(f)); !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestAKilledUnitHasItsTimeAndItsLimit(t *testing.T) {
	t.Parallel()
	root := machinetest.New(t, fstest.MapFS{"etc/systemd/system/etcd.service": {Data: []byte("[Service]\nMemoryMax=50M\n")}})
	run := unitRun("Failed with result 'oom-kill'.")
	run[0].Time = time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
	f := Facts{State: Silent, Node: distro.Node{Etcd: distro.Service{Manager: distro.Systemd}}, isStopped: true}
	f.readEnding(t.Context(), root, []etcdlog.Run{run})
	if got, want := Judge(f).Why, "etcd is stopped; systemd's result is oom-kill at 2026-01-02 03:00:00 UTC; its memory limit is 50M"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAPodThatIsStoppedAfterEachStart(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
	for name, tc := range map[string]struct {
		restarts     int
		before, last time.Duration // the ages of the last two signals
		manifest     string
		isLoop       bool
	}{
		"a loop":                {41, 6 * time.Minute, time.Minute, "spec:", true},
		"stopped by a command":  {41, 6 * time.Minute, time.Minute, "", false},
		"restarted twice":       {1, 6 * time.Minute, time.Minute, "spec:", false},
		"reboots a month apart": {41, 720 * time.Hour, time.Minute, "spec:", false},
		"over since yesterday":  {41, 24 * time.Hour, 24 * time.Hour, "spec:", false},
	} {
		root := fstest.MapFS{}
		for number, age := range map[int]time.Duration{tc.restarts - 1: tc.before, tc.restarts: tc.last} {
			text := now.Add(-age).Format(time.RFC3339) + ` stderr F {"level":"info","msg":"received signal; shutting down","signal":"terminated"}` + "\n"
			root[fmt.Sprintf("var/log/pods/kube-system_etcd-a_01/etcd/%d.log", number)] = &fstest.MapFile{Data: []byte(text), ModTime: now.Add(-age)}
		}
		known := Known{State: Silent, Now: now}
		got := Judge(Facts{Known: known, isStopped: true, manifest: tc.manifest, ending: endingOf(readRuns(t.Context(), machinetest.New(t, root), known), podRestarts(root, known))})
		namesLoop := strings.Contains(got.Why, "(signal: terminated); it was restarted 41 times") && strings.Contains(got.Advice.String(), "cgroup driver")
		if namesLoop != tc.isLoop || (!tc.isLoop && got.Why != "etcd is stopped") {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestACrashInALogFile(t *testing.T) {
	t.Parallel()
	const start = `{"level":"info","ts":"2026-01-02T05:00:00.000000+0200","msg":"Running: "}` + "\n"
	const crash = `{"level":"fatal","ts":"2026-01-02T03:00:01.000000Z","msg":"unexpected panic during defrag","panic":"bad page"}` + "\n"
	const message = "unexpected panic during defrag: bad page"
	at := time.Date(2026, 1, 2, 3, 0, 1, 0, time.UTC)
	n := distro.Node{EtcdFlags: distro.Settings{"log-outputs": "stderr,/etcd.log"}}
	for name, tc := range map[string]struct {
		file    string
		printed failure
		want    string
		isPast  bool
	}{
		"only in the file":      {file: start + crash, want: message},
		"started again":         {file: start + crash + start, want: message, isPast: true},
		"also in the journal":   {file: start + crash, printed: failure{time: at.Add(time.Second), text: "panic: x"}, want: message},
		"a wrong flag later on": {file: start + crash, printed: failure{time: at.Add(time.Hour), text: etcdlog.UnknownFlag}, want: etcdlog.UnknownFlag},
		"a later warning":       {file: crash + `{"level":"warn","ts":"2026-01-02T04:00:00Z","msg":"slow"}`, want: message, isPast: true},
		"the rest of a value":   {file: "panic: hunter2\n" + start},
	} {
		got := tc.printed.withFile(lastFailure(etcdlog.FileRuns(fstest.MapFS{"etcd.log": {Data: []byte(tc.file)}}, n)))
		if got.text != tc.want || got.isPast != tc.isPast {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
