package job_test

import "testing"

func TestInitTakesOverADirectJob(t *testing.T) {
	t.Parallel()
	for _, scheduler := range []string{"cron", "systemd"} {
		t.Run(scheduler, func(t *testing.T) {
			t.Parallel()
			m := newMachine(t, scheduler, startEtcd(t))
			m.run(0, `etcdkit snapshot init; echo "BACKUP_FLAGS='--label a=b'" >>etc/etcdkit/backup.env`)
			m.installOldJob()
			m.run(0, "cp -R etc before; etcdkit snapshot init --dry-run; diff -r before etc", "Would set up", "takeover:", "schedule: daily")

			// An entry from the time when the job was disabled does not disable it again.
			m.writeJobs("jobs: {backup: {schedule: off}}")
			m.run(0, "etcdkit snapshot init", "takeover:", "daily, by", "a test run has succeeded")
			if job := m.scheduled()["backup"]; job.isOld || job.schedule != "daily" {
				t.Errorf("got %+v, want a managed job with the same schedule", job)
			}
			m.run(0, "etcdkit job list backup", "label=a=b")
			m.apply(0, "", "backup=unchanged")
			m.run(0, "etcdkit snapshot init", "nothing differs")
		})
	}
}

func TestATakeoverOpensTheSandboxForTheFlagsInTheVariables(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "systemd", startEtcd(t))
	m.installOldJob()
	m.run(0, `mkdir stage; echo "BACKUP_FLAGS='--stage $R/stage'" >>etc/etcdkit/backup.env; etcdkit snapshot init`)
	m.run(0, "systemctl cat etcdkit-backup.service", `ReadWritePaths="-`+m.root+`/stage"`)
}

func TestATakeoverNeedsAScheduleForOtherTimes(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	m.installOldJob()
	m.run(0, "sed -i 's/^.* root /@reboot root /' "+cronFile+"; cp -R etc before")
	for _, command := range []string{"job set backup", "snapshot init"} {
		m.run(2, "etcdkit "+command, "@reboot", "add --schedule")
	}
	m.run(0, "diff -r before etc; etcdkit snapshot init --schedule 6h", "takeover:", "every 6h")
}

func TestADisabledDirectJobKeepsItsEdits(t *testing.T) {
	t.Parallel()
	for scheduler, edit := range map[string]string{
		"cron":    "sed -i 's/$/ --label mine=1/' " + cronFile,
		"systemd": "mkdir " + units + "etcdkit-backup.service.d; echo Environment=ETCDKIT_LABEL=mine=1 >" + units + "etcdkit-backup.service.d/snapshot-init.conf",
	} {
		t.Run(scheduler, func(t *testing.T) {
			t.Parallel()
			m := newMachine(t, scheduler, startEtcd(t))
			m.installOldJob()
			m.run(0, edit+"; etcdkit snapshot init --schedule off; grep -r mine=1 etc", "schedule: off")
			if job := m.list()["backup"]; job.Scheduler != "" {
				t.Errorf("the job still runs: %+v", job)
			}
			m.run(5, "etcdkit snapshot init --schedule daily", "was edited in")
		})
	}
}
