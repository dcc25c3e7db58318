package job_test

import "testing"

func TestACronExpressionIsASchedule(t *testing.T) {
	t.Parallel()
	endpoint := startEtcd(t)
	for scheduler, c := range map[string]struct{ file, weekdays string }{
		"cron":    {cronFile, "17 2 * * 1-5 root "},
		"systemd": {units + "etcdkit-backup.timer.d/*", "OnCalendar=Mon..Fri *-*-* 02:17:00 RandomizedDelaySec=0 AccuracySec=1s"},
	} {
		t.Run(scheduler, func(t *testing.T) {
			t.Parallel()
			m := newMachine(t, scheduler, endpoint)
			const limit = "up to 72h pass between two backups, so the age check must allow 74h"
			m.run(0, "etcdkit job set backup --schedule '17 2 * * Mon-Fri'; cat "+c.file, limit, c.weekdays)
			m.run(0, "etcdkit job apply; etcdkit snapshot init --dry-run", "backup: unchanged", "schedule: 17 2 * * mon-fri, by", limit)
			m.run(0, "etcdkit job set age; etcdkit job list age; cat var/lib/etcdkit/backup.prom", "max=74h", `kind="backup"} 259200`)
			m.run(0, "touch -d '3 days ago' var/lib/etcdkit/jobs/backup.tested; etcdkit job list backup --strict", "schedule: 17 2 * * mon-fri")

			m.run(0, "etcdkit snapshot init --schedule '*/30 * * * *'; cat etc/etcdkit/backup.env "+jobsFile, "BACKUP_MAX_AGE=2h30m", `schedule: "*/30 * * * *"`)
			m.run(0, "etcdkit job set backup --schedule hourly", "schedule is now hourly (was */30 * * * *)")
			m.run(0, "etcdkit job set backup --schedule '0 * * * *'", "schedule is now 0 * * * * (was hourly)")

			m.run(2, "etcdkit job set backup --schedule '0 5,25 * * *'", "hour: want 0 to 23, got 25")
			m.write(jobsFile, "jobs:\n  backup:\n    schedule: */30 * * * *")
			m.run(2, "etcdkit job apply", "line 3: a value that begins with * or & needs quotes")
		})
	}
}
