package job_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/guide"
	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestARunWaitsForEtcdAndPingsOnce(t *testing.T) {
	t.Parallel()
	proxy := faultproxy.NewTCP(t, strings.TrimPrefix(startEtcd(t), "http://"))
	m := newMachine(t, "cron", "http://"+proxy.Addr())
	url, wantPings := pingServer(t)
	m.run(0, "etcdkit job set backup --ping-url "+url)

	proxy.Set(faultproxy.Faults{Refuse: true})
	m.run(0, "(set +e; etcdkit job run backup; echo code=$?) >out 2>&1 & until grep -qs -e 'trying again' -e code= out; do sleep 0.1; done")
	wantPings("")
	proxy.Set(faultproxy.Faults{})
	m.run(0, "until grep -q code= out; do sleep 0.1; done; cat out", "trying again in 2 s, for up to 10 min in all", "Saved", "code=0")
	wantPings("ok")
	m.run(0, "etcdkit job list backup --strict", "succeeded tries:", "the last reason to try again", proxy.Addr())
}

func TestALostPingShows(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	healthchecks := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "OK (not found)") }))
	t.Cleanup(healthchecks.Close)
	url, wantPings := pingServer(t)
	m.run(0, "etcdkit job set backup --ping-url "+healthchecks.URL+" --ping-fail-url "+url+"/fail; etcdkit job run backup")
	m.run(3, "cat var/lib/etcdkit/backup.prom; etcdkit job list --strict", "does not know this check", `etcdkit_job_ping_success{job_name="backup",kind="backup"} 0`)
	wantPings("")
	m.run(1, "rm -r var/backups/etcd; etcdkit job run backup || exit 1")
	wantPings("fail")
}

func TestTheListLooksAtTheMachine(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	wantStatus := func(after, want string) {
		t.Helper()
		m.run(0, after)
		if got := m.list()["backup"].Status; got != want {
			t.Errorf("after %s, the job is %s, want %s", after, got, want)
		}
	}
	wantStatus("etcdkit job set backup", "active")
	wantStatus("touch -d '2 hours ago' var/lib/etcdkit/jobs/backup.tested", "active")
	wantStatus("touch -d '4 hours ago' var/lib/etcdkit/jobs/backup.tested", "overdue")
	m.run(3, "etcdkit job list --strict")
	wantStatus("etcdkit job run backup", "active")
	wantStatus(`sed -i 's,[^ ]*/etcdkit job run,/gone/etcdkit job run,' `+cronFile, "broken")
	wantStatus("etcdkit job apply; etcdkit job list --strict", "active")

	m.run(0, "echo \"BACKUP_FLAGS='--label a=b'\" >>etc/etcdkit/backup.env; etcdkit job list backup", "BACKUP_FLAGS")
	m.run(2, "etcdkit job set backup --unset label", "BACKUP_FLAGS")
}

func TestTheListNoticesThatRunsCannotBeRecorded(t *testing.T) {
	t.Parallel()
	need.Granted(t, need.Namespaces, exec.CommandContext(t.Context(), "unshare", "--mount", "true").Run())
	m := newMachine(t, "cron", startEtcd(t))
	m.run(0, "etcdkit job set backup; etcdkit job run backup")
	m.run(3, "unshare --mount sh -c 'mount --bind -r var/lib/etcdkit var/lib/etcdkit && ! etcdkit job run backup && etcdkit job list --strict'",
		"broken", "read-only file system; a run that cannot record its result fails")
}

func TestADefragJobSaysThatTheQuotaIsStillNear(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: []string{"--quota-backend-bytes=8388608"}})
	m := newMachine(t, "cron", servers.Endpoints()[0])
	m.run(0, "etcdkit job set defrag -- --all")
	if mail := m.run(0, m.scheduled()["defrag"].start); mail != "" {
		t.Errorf("with enough room, cron sends a mail:\n%s", mail)
	}
	client := etcdtest.Client(t, m.endpoint)
	for i := range 900 { // about 88% of the quota
		_, err := client.Put(t.Context(), fmt.Sprintf("%03d", i), strings.Repeat("x", 8000))
		must(t, err)
	}
	m.run(0, m.scheduled()["defrag"].start, "quota", "also after this job")
}

func TestASignalKeepsTheCauseOfTheRetries(t *testing.T) {
	t.Parallel()
	proxy := faultproxy.NewTCP(t, strings.TrimPrefix(startEtcd(t), "http://"))
	m := newMachine(t, "cron", "http://"+proxy.Addr())
	m.run(0, "etcdkit job set backup")
	m.run(0, `printf '    flags: {dial-timeout: 1s, command-timeout: 5s}\n' >>`+jobsFile)
	proxy.Set(faultproxy.Faults{Refuse: true})
	m.run(143, "etcdkit job run backup --quiet & until grep -qs tries var/lib/etcdkit/jobs/backup.json; do sleep 0.1; done; kill $!; wait $!",
		"the last reason to try again", proxy.Addr())
	m.run(0, "etcdkit job list", "interrupted by signal", "(try ", proxy.Addr())
}

func TestAJobHasMetricsBeforeItsFirstRun(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	const labels, installed = `{job_name="health",kind="health"}`, "etcdkit_job_installed_timestamp_seconds"
	const read = "; cat exporter/health.prom"
	link := strings.NewReplacer("/var/lib/prometheus/node-exporter", "exporter", "/var/", m.root+"/var/").
		Replace(guide.Read(t, "../../docs/monitoring.md").Block("ln -s"))
	m.run(0, "etcdkit job set health; mkdir exporter\n"+link)
	m.run(0, "! grep _success exporter/health.prom"+read, installed+labels, "etcdkit_job_interval_seconds"+labels+" 300")
	m.run(0, "etcdkit job set health --schedule daily"+read, "etcdkit_job_interval_seconds"+labels+" 86400")
	if out := m.run(0, "etcdkit job run health; etcdkit job set health --schedule 6h"+read, "etcdkit_job_success"+labels+" 1"); strings.Contains(out, installed) {
		t.Errorf("the job has run:\n%s", out)
	}
}
