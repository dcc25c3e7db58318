package job_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// prints runs commands that must print exactly these lines.
func (m *machine) prints(commands string, lines ...string) {
	m.t.Helper()
	if got, want := strings.TrimSpace(m.run(0, commands)), strings.Join(lines, "\n"); got != want {
		m.t.Errorf("%s\ngot:\n%s\nwant:\n%s", commands, got, want)
	}
}

// advised returns the last command in the hints of an output.
func (m *machine) advised(out string) string {
	m.t.Helper()
	at := strings.LastIndex(out, "\n"+hint.Indent+"etcdkit ")
	if at < 0 {
		m.t.Fatalf("want a command in\n%s", out)
	}
	command, _, _ := strings.Cut(out[at+1:], "\n")
	return strings.TrimSpace(command)
}

func TestSetAndApplyPrintWhatHasChanged(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	const set, updated = "etcdkit job set health ", "health: updated; a test run has succeeded"
	m.writeJobs("jobs: \n  health: {}")
	m.prints("etcdkit job apply", "health: installed; a test run has succeeded", "  - schedule is now 5m")
	m.prints(set, "health: unchanged")
	m.prints(set+"--time-limit 3m --schedule 10m", updated, "  - time-limit is now 3m (was 2m)", "  - schedule is now 10m (was 5m)")
	m.prints("echo http://127.0.0.1:1/sesame >url; "+set+"--ping-url file:url", updated, "  - ping-url is new")
	m.prints(set+"--ping-url http://127.0.0.1:1/sesame --chat-url none", updated, "  - chat-url is now none", "  - ping-url has changed")
	m.prints(set+"--schedule off", "health: disabled", "  - schedule is now off (was 10m)")
	m.prints(set+"--unset time-limit", "health: disabled", "  - time-limit is now 2m (was 3m)")
	m.run(0, set+"--schedule 5m", "health: installed", "cluster: context main", "alert: ping", "next run:")
}

func TestTheListShowsATestRunUntilTheFirstRun(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	m.run(0, "etcdkit snapshot init --context main --schedule hourly; etcdkit job set health")
	m.run(0, "etcdkit job list", "hourly active tested", "5m active tested")
	m.run(0, "etcdkit job list health | grep 'last run'; etcdkit job list -o json", "a test run has succeeded", `"lastTest"`)
	m.run(0, "etcdkit job run health; etcdkit job list", "5m active succeeded")
	m.run(0, "etcdkit job set health --schedule off; etcdkit job list", "off off - -")
}

func TestARunSaysThatItsPingWasDelivered(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	url, wantPings := pingServer(t)
	m.run(0, "etcdkit job set backup --ping-url "+url)
	m.run(0, "etcdkit job run backup", "the ping was delivered")
	m.prints("etcdkit job run backup --quiet")
	m.run(1, breakRepository+"etcdkit job run backup", "the ping for the failure was delivered")
	wantPings("ok ok fail")
}

func TestAFlagBeforeTheDashesGetsItsCommandLine(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	url, _ := pingServer(t)
	for _, c := range []struct{ typed, advised, result string }{
		{"backup --keep-daily 30", "config set-repository main --keep-daily 30", "keep-daily is now 30 (was 14)"},
		{"backup --keep-last=3 --schedule 'daily 04:30'", "job set backup --schedule 'daily 04:30' -- --keep-last 3", "keep-last is now 3"},
		{"local --kind backup --keep-last 6 --repository copy", "job set local --kind backup --repository copy -- --keep-last 6", "keep-last is now 6"},
		{"health --strict --ping-url " + url, "job set health --ping-url URL -- --strict", "strict is now true"},
	} {
		got := m.advised(m.run(2, "etcdkit job set "+c.typed))
		if got != "etcdkit "+c.advised {
			t.Errorf("job set %s advises %s, want etcdkit %s", c.typed, got, c.advised)
		}
		m.run(0, strings.Replace(got, "URL", url, 1), c.result)
	}
	m.run(2, "etcdkit job set backup --shedule daily", "did you mean --schedule?")
	m.run(2, "etcdkit job set backup --keep-dayly 1", "follow after --")
}

func TestOnlyAMistakeInTheFileNamesTheFile(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	m.writeJobs("jobs:\n  backup: {}\n  health: {time-limit: soon}")
	for _, typed := range []string{"backup -- --keep-daily many", "backup --schedule often", "scan --time-limit soon", "health --schedule often"} {
		if out := m.run(2, "etcdkit job set "+typed, "invalid"); strings.Contains(out, "jobs.yaml") {
			t.Errorf("job set %s blames the file:\n%s", typed, out)
		}
	}
	m.run(2, "etcdkit job set health --schedule 10m", "jobs.yaml: job health: invalid time-limit")
}

// The job must reach the store before its time limit, and then wait until that expires.
func TestLongAHangingStoreIsNotTakenForEtcd(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	m, s3 := newMachine(t, "cron", startEtcd(t)), s3test.Start(t, s3test.Options{})
	proxy, bucket := faultproxy.NewHTTP(t, s3.URL), "s3://"+s3.Bucket(t)+"/"
	m.write("etc/etcdkit/backup.env", m.read("etc/etcdkit/backup.env")+strings.Join(s3.Environ(), "\n"))
	m.run(0, fmt.Sprintf("etcdkit job set far --kind backup --repository %s -- --s3-endpoint %s --s3-region %s", bucket, proxy.URL, s3test.Region))
	m.run(0, `sed -i 's/^  far:/&\n    time-limit: 10s/' `+jobsFile)
	var out string
	for _, method := range []string{"", http.MethodPut} {
		proxy.Add(faultproxy.Rule{Method: method, Stall: true})
		out = m.run(1, "etcdkit job run far", "time limit of 10", bucket)
		if strings.Count(out, "hint:") != 1 {
			t.Errorf("want only the hint of the job:\n%s", out)
		}
		m.run(0, "etcdkit job list | grep 'last run failed'", bucket)
		proxy.Clear()
	}
	advised := m.advised(out)
	if advised != "etcdkit job set far --time-limit 20s" {
		t.Errorf("got the advice %s", advised)
	}
	m.run(0, advised+" --dry-run", "time-limit is now 20s (was 10s)") // a test run must not race with this limit
}

func TestARefusedMessageNamesTheURLThatWorks(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	const discord, telegram, teams = "/api/webhooks/12/sesame", "/bot12:sesame/sendMessage", "/workflows/12/triggers/manual/paths/invoke?sig=sesame"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if uri := r.URL.RequestURI(); uri != discord+"/slack" && uri != telegram+"?chat_id=7" {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	t.Cleanup(server.Close)
	use := func(path string) { m.writeJobs("jobs: {backup: {chat-url: '" + server.URL + path + "'}}") }
	const test = "etcdkit job run backup --test-chat"
	var shown string
	for path, want := range map[string]string{discord: "append /slack", telegram: "sendMessage?chat_id=ID", teams: "not as a card", "/other": "complete URL"} {
		use(path)
		shown += m.run(1, test, "400 Bad Request", want)
	}
	for _, path := range []string{discord + "/slack", telegram + "?chat_id=7"} {
		use(path)
		m.run(0, test, "Sent")
	}
	use(discord)
	shown += m.run(1, breakRepository+"etcdkit job run backup --quiet", "append /slack")
	shown += m.run(0, "etcdkit job list", "append /slack")
	if strings.Contains(shown, "sesame") {
		t.Error("the chat URL is shown")
	}
}
