package job_test

import (
	"strings"
	"testing"
)

func TestAJobDoesNotPruneTheBackupsOfAnother(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	const set = "etcdkit job set often --kind backup --repository "
	m.run(2, set+`"$(sed -n 's/^ *url: //p' etc/etcdkit/config.yaml)" -- --keep-last 1`, "jobs often and backup")
	m.run(0, "etcdkit job set nightly --kind backup --repository copy -- --keep-last 30")
	m.run(2, set+"copy/ -- --keep-last 1", "jobs often and nightly")
	m.run(0, set+"copy/ -- --keep-last 30")
	m.run(0, "sed -i '$s/30/1/' "+jobsFile+"; etcdkit job run often --quiet; echo count=$(ls copy/*/*.age | wc -l)", "does not prune", "count=3")
	m.run(0, set+"other; etcdkit job run often", "Pruned 1 of 2")
}

func TestATestRunShowsHowToRestoreLostKeys(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	m.run(0, "for i in 1 2 3 4 5 6; do etcdkit put a$i v --context main; done; etcdkit snapshot save @main")
	m.run(0, "etcdkit del a --prefix --yes --context main; etcdkit job set backup", "restore it: etcdkit snapshot restore @main/")
}

func TestARefusedEditOfTheMainJobDeletesNoBackup(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	m.writeJobs(twoJobs)
	m.run(0, "etcdkit job apply; etcdkit job run local; etcdkit job run local")
	m.writeJobs(strings.Replace(twoJobs, "schedule: hourly", "repository: ROOT/copy/, flags: {keep-last: 1}", 1))
	m.apply(2, "", "backup=failed local=failed")
	m.run(0, m.scheduled()["backup"].start+"\necho count=$(ls copy/*/*.age | wc -l)", "does not prune", "count=3")
	m.run(3, "etcdkit job list backup --strict", "succeeded", "it does not prune, because the jobs backup and local")
}
