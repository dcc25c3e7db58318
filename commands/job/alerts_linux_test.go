package job_test

import (
	"strings"
	"testing"
)

// breakRepository makes the next run of the job backup fail.
const breakRepository = "mv var/backups/etcd away; "

func TestAllJobsShareAChatUnlessTheyHaveTheirOwn(t *testing.T) {
	t.Parallel()
	m, shared, own := newMachine(t, "cron", startEtcd(t)), newChat(t), newChat(t)
	const fail = "etcdkit job run backup --quiet || exit 1"
	setShared := "etcdkit job set --chat-url '" + shared.url + "'"
	alerts := func(want string) {
		t.Helper()
		m.run(0, "etcdkit job list | awk '/ active / {print $1 \"=\" $(NF-3)}'", want)
	}
	m.run(0, "etcdkit job set backup; etcdkit job set health")
	alerts("backup=none health=none")
	m.run(2, setShared+" --schedule daily", "only the chat can be changed for all jobs")
	m.run(2, "etcdkit job set --chat-url sesame", "chat-url: invalid URL")
	shown := m.run(0, setShared+" --dry-run", "health: would be updated", "chat-url is new")
	alerts("backup=none health=none")

	shown += m.run(0, setShared, "backup: updated", "health: updated")
	alerts("backup=chat health=chat")
	m.apply(0, "", "backup=unchanged health=unchanged")
	m.run(0, setShared, "The chat of all jobs is unchanged")
	m.run(1, breakRepository+"etcdkit job run backup || "+fail)
	shared.want("`backup`", "(`context main`) has FAILED")

	// A chat that is new to a failing job has not heard of the failure.
	m.write(jobsFile, strings.Replace(m.read(jobsFile), "  backup:\n", "  backup:\n    chat-url: "+own.url+"\n", 1))
	m.run(1, "etcdkit job run backup || "+fail)
	own.want("has FAILED")
	shared.want()

	m.run(0, "mv away var/backups/etcd; etcdkit job set backup --chat-url none; etcdkit job run backup; etcdkit job list backup", "chat-url=none")
	alerts("backup=none health=chat")
	m.run(1, breakRepository+fail)
	m.run(0, "mv away var/backups/etcd; etcdkit job set backup --chat-url '"+own.url+"'")
	own.want()
	m.run(1, breakRepository+fail)
	own.want("has FAILED") // the job has recovered while it had no chat
	shared.want()

	shown += m.run(0, "mv away var/backups/etcd; etcdkit job set backup --unset chat-url; etcdkit job list backup", "chat-url=(hidden) (all jobs in jobs.yaml)")
	m.run(2, "etcdkit job set backup --unset chat-url", "--chat-url none")
	shown += m.run(0, "etcdkit job list -o json; ls var/lib/etcdkit/jobs; cat var/lib/etcdkit/jobs/*")
	m.run(0, "etcdkit job set --unset chat-url")
	alerts("backup=none health=none")
	if strings.Contains(shown, "sesame") {
		t.Error("the chat URL is shown or recorded")
	}
}

func TestTheSharedChatHearsOfAMistakeInAJob(t *testing.T) {
	t.Parallel()
	m, c := newMachine(t, "cron", startEtcd(t)), newChat(t)
	url, wantPings := pingServer(t)
	m.writeJobs("chat-url: " + c.url + "\njobs:\n  local: {kind: bakup}\n")
	m.run(2, "etcdkit job run local")
	c.want("`local`", "invalid kind")

	m.writeJobs("chat-url:\njobs:\n  backup: {ping-url: " + url + "}\n  health: {chat-url: none}\n")
	m.run(2, "etcdkit job run health; etcdkit job run backup", "line 1: chat-url: the value is empty")
	wantPings("fail")
	m.run(0, "etcdkit job set --unset chat-url; etcdkit job run backup")
}

func TestInitSetsTheAlerts(t *testing.T) {
	t.Parallel()
	m, c := newMachine(t, "cron", startEtcd(t)), newChat(t)
	url, wantPings := pingServer(t)
	setUp := "CHAT='" + c.url + "' etcdkit snapshot init --context main --chat-url env:CHAT --ping-url " + url
	m.run(2, "etcdkit snapshot init --context main --chat-url env:CHAT", "chat-url", "CHAT is not set")
	shown := m.run(0, setUp+" --dry-run; test ! -e "+jobsFile, "Would set up", "alert: chat, ping")
	shown += m.run(0, setUp, "alert: chat, ping", "schedule: off")
	m.run(0, "etcdkit job list --strict", "backup backup off off")
	m.run(0, "etcdkit snapshot init --context main --schedule hourly", "alert: chat, ping")
	shown += m.run(0, setUp, "nothing differs")
	shown += m.run(0, setUp+" --dry-run -o json | tr -d ' '", `"changed":false`)
	shown += m.run(5, "etcdkit snapshot init --context main --chat-url "+url, "refusing to overwrite the chat", "job set --chat-url URL")
	shown += m.run(5, "etcdkit snapshot init --context main --ping-url '"+c.url+"'", "refusing to overwrite the ping URL")
	wantPings("")
	c.want()

	m.run(1, breakRepository+"etcdkit job run backup || exit 1")
	wantPings("fail")
	c.want("has FAILED")
	m.run(0, "etcdkit job set health; etcdkit job run health --test-chat")
	c.want("`health`")
	if strings.Contains(shown, "sesame") || strings.Contains(shown, "/token") {
		t.Error("a URL is shown")
	}
}

func TestAJobOutsideTheFileGetsNoAlert(t *testing.T) {
	t.Parallel()
	m, c := newMachine(t, "cron", startEtcd(t)), newChat(t)
	m.installOldJob()
	m.run(0, "etcdkit job set --chat-url '"+c.url+"'", "job backup has no chat")
	m.run(0, "etcdkit job set backup; etcdkit job run backup --test-chat")
	c.want("This is a test")

	m.run(0, "rm "+jobsFile)
	m.installOldJob()
	m.run(0, "etcdkit snapshot init --context main --chat-url '"+c.url+"'; etcdkit job run backup --test-chat", "takeover:")
	c.want("This is a test")
}

func TestASecondClusterHasItsOwnJobs(t *testing.T) {
	t.Parallel()
	first, second := startEtcd(t), startEtcd(t)
	for _, scheduler := range []string{"cron", "systemd"} {
		m, c := newMachine(t, scheduler, first), newChat(t)
		m.run(0, `sed -i 's,^contexts: {,&lab: {endpoints: ["`+second+`"]}\, ,' etc/etcdkit/config.yaml
			etcdkit config set-repository lab $R/lab/ --config etc/etcdkit/config.yaml`)
		m.writeJobs("chat-url: " + c.url + `
jobs:
  backup: {schedule: hourly}
  backup-lab: {kind: backup, schedule: daily, repository: "@lab", flags: {context: lab}}
  age: {}
  age-lab: {kind: age, repository: "@lab"}`)
		m.apply(0, "", "backup=installed backup-lab=installed age=installed age-lab=installed")
		m.run(0, "etcdkit job list age", "max=3h")
		m.run(0, "etcdkit job list age-lab", "max=26h (schedule of job backup-lab)")
		m.run(0, "etcdkit job run backup-lab", strings.TrimPrefix(second, "http://"))
		m.run(0, "cat var/lib/etcdkit/job-backup-lab.prom", `etcdkit_backup_success{job_name="backup-lab"} 1`)

		m.run(1, "mv lab away; etcdkit job run backup; etcdkit job run backup-lab || exit 1")
		c.want("`backup-lab`", "(`context lab`) has FAILED")
		m.run(1, "etcdkit job run age-lab || exit 1")
		c.want("`age-lab`", "(`repository ＠lab`) has FAILED")
	}
}
