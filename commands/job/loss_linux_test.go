package job_test

import (
	"strings"
	"testing"
)

const (
	putKeys    = "for i in 1 2 3 4 5 6; do etcdkit put a$i v --context main; done"
	deleteKeys = "etcdkit del a --prefix --yes --context main"
)

func TestTheBackupJobStoresAndFailsWhileTheDataIsLost(t *testing.T) {
	t.Parallel()
	m, c := newMachine(t, "cron", startEtcd(t)), newChat(t)
	url, wantPings := pingServer(t)
	const run, metrics = "etcdkit job run backup", "var/lib/etcdkit/backup.prom"
	m.run(0, putKeys+"; etcdkit job set backup --ping-url "+url+" --chat-url '"+c.url+"'; "+run+"; "+deleteKeys)

	for range 2 {
		before := strings.Count(m.run(0, allBackups+"; rm "+metrics), "\n")
		if out := m.run(3, run, "Saved", "the backup was saved, but"); strings.Contains(out, "trying again") {
			t.Errorf("a stored backup was repeated:\n%s", out)
		}
		if after := strings.Count(m.run(0, allBackups), "\n"); after != before+1 {
			t.Errorf("the run has left %d backups, want %d", after, before+1)
		}
		m.run(0, "cat "+metrics, "etcdkit_backup_last_success_timestamp_seconds 1", `etcdkit_job_success{job_name="backup",kind="backup"} 0`)
	}
	c.want("has FAILED", "the backup was saved, but")
	m.run(0, "etcdkit job set backup --schedule 6h", "has stored its backup")

	m.run(0, putKeys+"; "+run)
	c.want("works again")
	wantPings("ok fail fail ok")
}

func TestInitTakesOverADirectJobOfAClusterThatHasLostItsData(t *testing.T) {
	t.Parallel()
	for _, scheduler := range []string{"cron", "systemd"} {
		t.Run(scheduler, func(t *testing.T) {
			t.Parallel()
			m := newMachine(t, scheduler, startEtcd(t))
			m.installOldJob()
			m.run(0, "cp old/etc/etcdkit/backup.key etc/etcdkit/; "+putKeys+"; etcdkit snapshot save @main; "+deleteKeys)
			m.run(0, "etcdkit snapshot init --schedule 6h --context main", "has stored its backup")
			if job := m.list()["backup"]; !job.Managed || job.Schedule != "6h" {
				t.Errorf("got %+v, want a managed job with the new schedule", job)
			}
		})
	}
}

func TestAJobRefusesToAcceptEveryFutureLoss(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	m.run(2, "etcdkit job set backup -- --supersede 0123abcd,all", "every future loss")
}
