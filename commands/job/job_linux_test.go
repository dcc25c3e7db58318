package job_test

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/guide"
)

func TestTheGuideWorks(t *testing.T) {
	t.Parallel()
	const docs = "../../docs/"
	m := newMachine(t, "cron", startEtcd(t))
	m.run(0, "cp old/etc/etcdkit/backup.key etc/etcdkit/")
	url, wantPings := pingServer(t)
	m.write("etc/etcdkit/ping-url", url)
	here := strings.NewReplacer("/etc/", m.root+"/etc/", "/var/", m.root+"/var/")
	m.run(0, here.Replace("etcdkit job set backup --ping-url file:/etc/etcdkit/ping-url")) // the guide gives it to snapshot init
	for _, step := range []struct{ page, block string }{
		{"jobs.md", "set health"},
		{"jobs.md", "job remove"},
		{"backups.md", "job run"},
		{"jobs.md", "job run"},
		{"jobs.md", "job list"},
		{"backups.md", "set verify"},
		{"backups.md", "--kind backup"},
		{"monitoring.md", "set health"},
		{"maintenance.md", "set defrag"},
	} {
		m.run(0, here.Replace(guide.Read(t, docs+step.page).Block(step.block)))
	}
	m.run(0, "etcdkit job set defrag -- --compact")
	wantPings("ok ok")
	const byHand = "reference/configuration.md#edit-the-file-of-the-jobs"
	_, example, _ := strings.Cut(guide.Text(t, docs+byHand), "```yaml\n")
	example, _, _ = strings.Cut(here.Replace(example), "```")
	m.write(jobsFile, example)
	jobs := guide.Read(t, docs+byHand)
	jobs.Shows("backup: updated", m.run(0, here.Replace(jobs.Block("job apply"))+"cat "+cronFile, "30 4 * * * root"))
	if m.read(jobsFile) != example {
		t.Error("job apply has changed the file")
	}
	m.run(0, "etcdkit job list", "defrag: each run fails")
	m.run(0, "sed -i s/hourly/daily/ "+jobsFile+"; etcdkit job list", `says "daily"`)
}

func TestASecondCopyHasTheSameKeyAndItsOwnRulesAndMetrics(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	const count = "echo count=$(ls copy/*/*.db.zst.age | wc -l)"
	m.run(0, "etcdkit job set backup; etcdkit job set local --kind backup --repository copy", "never deletes")
	m.run(0, "etcdkit job set local -- --keep-last 1; "+count, "count=2")
	m.run(0, "etcdkit job run local; "+count, "count=1")
	m.run(0, "etcdkit snapshot verify copy/ --level decoded --identity old/etc/etcdkit/backup.key")
	m.run(0, "rm -r copy; etcdkit job run local || etcdkit job set local || test ! -e copy")
	m.run(0, "etcdkit job run backup; cat var/lib/etcdkit/*.prom", "etcdkit_backup_success 1",
		`etcdkit_backup_success{job_name="local"} 0`, `etcdkit_backup_last_success_timestamp_seconds{job_name="local"}`)
	m.run(0, "etcdkit job remove local; test ! -e var/lib/etcdkit/job-local.prom")
}

func TestTheCallerDoesNotChangeAJob(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	url, wantPings := pingServer(t)
	m.write("etc/etcdkit/backup.env", "; comment\r\nETCDKIT_ENDPOINTS="+m.endpoint+"\r\nBACKUP_FLAGS=--label 'a=b c' \\\r\n --ping-url "+url+"\r\n")
	m.run(0, "etcdkit job set backup; etcdkit config set-context other --endpoints 127.0.0.1:1 --user nobody --use")
	if out := m.run(0, "ETCDKIT_CONTEXT=other ETCDCTL_USER=x:y ETCDCTL_WRITE_OUT=bad etcdkit job run backup --quiet"); out != "" {
		t.Errorf("a passing run prints:\n%s", out)
	}
	wantPings("ok")
	if strings.Contains(m.run(0, "etcdkit job list backup; etcdkit job list -o json", "label=a=b c", "no-create=true"), "token") {
		t.Error("the list shows the ping URL")
	}
}

func TestBrokenSettingsFailLoudly(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	url, wantPings := pingServer(t)
	m.run(0, "etcdkit job set backup --ping-url "+url+"; cp -Rp etc good")
	for _, c := range []struct{ accident, want string }{
		{"echo '    flags: {keep-last: many}' >>" + jobsFile, "job backup: keep-last: invalid value"},
		{"echo '[' >>etc/etcdkit/config.yaml", "config.yaml"},
		{"chmod 666 " + jobsFile, "written by other users"},
		{"rm " + jobsFile, "is not in"},
	} {
		m.run(0, "etcdkit job run backup; "+c.accident)
		m.run(2, "etcdkit job run backup --quiet", c.want)
		m.run(0, "cp -Rp good/. etc; etcdkit job list; cat var/lib/etcdkit/backup.prom", "FAILED", c.want,
			"etcdkit_backup_success 0", `etcdkit_job_success{job_name="backup",kind="backup"} 0`, "etcdkit_job_last_success")
	}
	wantPings("ok fail ok fail ok ok") // an untrusted or missing file has no URL
}

func TestDefragJobsTakeTurns(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	url, wantPings := pingServer(t)
	const thresholds = " -- --min-free 1MiB"
	m.run(0, "for i in 1 2 3 4 5 6; do head -c 900000 /dev/zero | etcdkit put a --context main; done; etcdkit del a --context main")
	m.run(0, "etcdkit job set defrag --ping-url "+url+thresholds+" --compact --keep 0", "single member")
	m.run(0, "etcdkit job set second --kind defrag"+thresholds+" --compact --keep 0")
	lock, err := maintain.AcquireLock(t.Context(), etcdtest.Client(t, m.endpoint), 10*time.Minute)
	must(t, err)
	m.run(5, "etcdkit defrag-all --context main --all --wait-for-lock 1s", "holds the lock")

	const waiting = "until grep -qs 'waiting for another' $job.out; do sleep 0.1; done; "
	m.run(0, "job=defrag; etcdkit job run $job >$job.out 2>&1 & echo $! >pid; "+waiting+"etcdkit job list", "running")
	m.run(5, "etcdkit job run defrag", "already running")
	m.run(0, "kill -9 $(cat pid); rm defrag.out; until etcdkit job list | grep KILLED; do sleep 0.1; done")
	wantPings("")
	m.run(1, `sed -i 's/^  defrag:/&\n    time-limit: 1s/' `+jobsFile+"; etcdkit job run defrag", "time limit")

	m.run(0, "sed -i /time-limit/d "+jobsFile+"; for job in defrag second; do (set +e; etcdkit job run $job; echo code=$?) >$job.out 2>&1 & "+waiting+"done")
	must(t, lock.Release(t.Context()))
	out := m.run(0, "until grep -q code= defrag.out && grep -q code= second.out; do sleep 0.1; done; cat *.out")
	if strings.Count(out, "code=0") != 2 || strings.Count(out, "ok     defrag") != 1 {
		t.Errorf("want two successes and one defragmentation:\n%s", out)
	}
	wantPings("fail ok")
}

func TestAnEditedJobIsNotTakenOver(t *testing.T) {
	t.Parallel()
	const dropIn = "mkdir -p " + units + "etcdkit-backup.service.d; echo >" + units + "etcdkit-backup.service.d/override.conf "
	endpoint := startEtcd(t)
	for scheduler, edits := range map[string][]string{
		"cron":    {"sed -i 's/$/ --keep/' " + cronFile, "sed -i 1iAWS_PROFILE=other " + cronFile},
		"systemd": {dropIn + "ExecStart=etcdkit snapshot save @main --keep", dropIn + "Environment=AWS_PROFILE=other"},
	} {
		m := newMachine(t, scheduler, endpoint)
		for _, edit := range edits {
			m.installOldJob()
			m.run(5, edit+"; rm -rf before; cp -R etc before; etcdkit job set backup", "was edited in "+m.root)
			for _, flags := range []string{"", "--schedule daily", "--schedule 6h", "--dry-run", "--keep-last 3"} {
				m.run(5, "etcdkit snapshot init "+flags, "was edited in "+m.root, "job set backup")
			}
			m.run(0, "diff -r before etc")
		}
		m.installOldJob()
		m.run(0, dropIn+"MemoryMax=1G; etcdkit job set backup; etcdkit job list backup", "schedule: daily")
	}
}

func TestTheOperatorsTimesWin(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "systemd", startEtcd(t))
	m.installOldJob()
	m.write(units+"etcdkit-backup.timer.d/override.conf", "[Timer]\nOnCalendar=\nOnCalendar=*-*-* 04:00:00")
	m.run(0, "etcdkit job set backup --schedule 6h; etcdkit job list backup", "schedule: daily 04:00", "drop-in of your own")
	m.run(0, "etcdkit snapshot init --schedule hourly", "daily 04:00, by", "your own drop-in")
}
