package job_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

const (
	// everyFile prints each file of the settings, the scheduler and the repositories, with the time of its last change.
	everyFile = "find etc var copy -type f -printf '%p %C@\n' 2>&1 | sort"
	twoJobs   = "jobs:\n  backup: {schedule: hourly}\n  local: {kind: backup, repository: ROOT/copy/, flags: {keep-last: 3}}\n"
)

func (m *machine) writeJobs(content string) {
	m.write(jobsFile, strings.ReplaceAll(content, "ROOT", m.root))
}

// apply checks the exit code of job apply and what it says of each job, such as "backup=installed".
func (m *machine) apply(code int, flags, want string) {
	m.t.Helper()
	var result struct {
		Changed bool
		Jobs    []struct {
			Name, Action string
			Changed      bool
		}
	}
	out := m.run(code, "etcdkit job apply -o json "+flags+" 2>stderr")
	must(m.t, json.NewDecoder(strings.NewReader(out)).Decode(&result))
	var got []string
	var isChanged bool
	for _, j := range result.Jobs {
		got, isChanged = append(got, j.Name+"="+j.Action), isChanged || j.Changed
	}
	if strings.Join(got, " ") != want || result.Changed != isChanged {
		m.t.Fatalf("job apply %s: want %s\n%s%s", flags, want, out, m.read("stderr"))
	}
}

func TestApplyChangesOnlyTheDifference(t *testing.T) {
	t.Parallel()
	endpoint := startEtcd(t)
	for _, scheduler := range []string{"cron", "systemd"} {
		m := newMachine(t, scheduler, endpoint)
		wantNoWrite := func(do func()) {
			t.Helper()
			before := m.run(0, everyFile)
			do()
			if after := m.run(0, everyFile); after != before {
				t.Errorf("%s: files were written; before:\n%s\nafter:\n%s", scheduler, before, after)
			}
		}
		m.writeJobs(twoJobs)
		wantNoWrite(func() { m.apply(0, "--dry-run", "backup=installed local=installed") })
		m.apply(0, "", "backup=installed local=installed")
		wantNoWrite(func() {
			m.apply(0, "", "backup=unchanged local=unchanged")
			m.run(0, "etcdkit job set local -o json | tr -d ' '", `"changed":false`)
		})

		m.writeJobs(strings.Replace(twoJobs, "copy/", "moved/", 1))
		m.apply(0, "", "backup=unchanged local=updated")
		m.run(0, "rm -r moved")
		m.apply(1, "", "backup=unchanged local=failed")
		m.writeJobs(strings.Replace(twoJobs, "hourly", "false", 1))
		m.apply(0, "", "backup=disabled local=updated")
		if _, runs := m.scheduled()["backup"]; runs {
			t.Errorf("%s still runs the job", scheduler)
		}
	}
}

func TestAChangedSecretIsNamedButNotShown(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "systemd", startEtcd(t))
	m.run(0, "etcdkit job set backup; echo export AWS_SECRET_ACCESS_KEY=sesame >>etc/etcdkit/backup.env")
	out := m.run(0, "etcdkit job apply --dry-run; etcdkit job apply; etcdkit job list backup", "AWS_SECRET_ACCESS_KEY in backup.env is new", "a test run has succeeded")
	if strings.Contains(out+m.run(0, "cat var/lib/etcdkit/jobs/*; systemctl cat etcdkit-backup.service"), "sesame") {
		t.Error("the secret is shown or recorded")
	}
	m.run(0, "etcdkit job remove backup")
	m.installOldJob()
	if strings.Contains(m.run(0, "etcdkit job list; etcdkit config validate", `begins with "export"`), "sesame") {
		t.Error("the warning quotes the secret")
	}
}

func TestATestNeverCostsABackup(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	m.writeJobs(twoJobs)
	m.run(0, "etcdkit job apply; etcdkit job run local; etcdkit job run local")
	stored := func() []string { return strings.Fields(m.run(0, "ls copy/*/*.age")) }
	before := stored()
	m.run(0, "for i in 1 2 3; do etcdkit job set local --test; done; etcdkit job run local")
	if after := stored(); len(before) != 2 || len(after) != 3 || !slices.Equal(after[:2], before) {
		t.Errorf("the repository had %q, and has %q", before, after)
	}
}

func TestOnlyAFlagRemovesAnUnlistedJob(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	m.installOldJob()
	m.writeJobs("jobs:\n  health: {}\n  second: {kind: health}\n  wrong: {kind: health, schedule: ''}\n")
	m.run(2, "etcdkit config validate", "job wrong")
	m.run(2, "cp "+jobsFile+" draft; etcdkit config validate draft", "job wrong")
	m.apply(2, "", "health=installed second=installed wrong=failed")

	m.run(5, ": >"+jobsFile+"; etcdkit job apply --remove-unlisted", "refusing to remove all jobs")
	m.writeJobs("jobs:\n  health: {}\n")
	m.apply(0, "", "health=unchanged second=unlisted")
	m.run(5, "ETCDKIT_READ_ONLY=true etcdkit job apply --remove-unlisted")
	m.apply(0, "--remove-unlisted", "health=unchanged second=removed")
	if jobs := m.scheduled(); len(jobs) != 2 || !jobs["backup"].isOld {
		t.Errorf("want health and the job of the earlier release: %+v", jobs)
	}
}

func TestAnEncryptedJobNeverFallsBackToClearText(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	m.writeJobs(twoJobs)
	m.run(0, "etcdkit job apply; sed -i 's/^  main:/  prod:/' etc/etcdkit/config.yaml")
	m.run(0, "etcdkit config validate", "job backup: the repository @main is not in")
	m.run(2, "etcdkit job run local", "installed as encrypted")
	m.run(5, "etcdkit job set local", "--allow-clear-text")
	m.run(3, "etcdkit job list --strict", "broken", "invalid")
	m.run(0, "! ls copy/*/*.db")
	m.run(0, "etcdkit job set local --allow-clear-text", "in clear text")
	m.run(0, "etcdkit job run local; etcdkit job list", "local: its backups are not encrypted")
}

func TestNodesThatStartAtOnceGetOneKey(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	start := fmt.Sprintf("etcdkit snapshot init shared/ --endpoints %s --config $R/n$n/config.yaml", m.endpoint)
	out := m.run(0, "for n in 1 2 3; do (set +e; "+start+" >out$n 2>&1; echo code=$?) & done; wait; cat out?; echo keys=$(ls n?/backup.key | wc -l)",
		"keys=1", "never take a public key from the store")
	if strings.Count(out, "code=0") != 1 || strings.Count(out, "code=5") != 2 {
		t.Errorf("want one winner and two refusals:\n%s", out)
	}
	m.run(0, "key=$(ls n?/backup.key); public=$(grep -om1 'age1[a-z0-9]*' $key); for n in 4 5; do "+start+" --encrypt-to $public & done; wait\n"+
		"ls n4/config.yaml n5/config.yaml; etcdkit snapshot verify shared/ --all --level decoded --identity $key")
}

func TestAPruneJobRespectsTheRulesOfABackupJob(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	const count, set = "; echo count=$(ls copy/*/*.age | wc -l)", "etcdkit job set prune --repository copy -- --keep-last 1"
	m.run(0, "etcdkit job set local --kind backup --repository copy -- --keep-last 3; etcdkit job run local; etcdkit job run local")
	m.run(2, set, "jobs prune and local")
	m.run(0, "etcdkit job set local --unset keep-last; "+set+count, "count=3")
	m.run(0, "cp "+jobsFile+" good")
	m.writeJobs(twoJobs + "  prune: {repository: ROOT/copy/, flags: {keep-last: 1}}")
	m.run(2, "etcdkit job run prune", "jobs prune and local")
	m.run(0, "cat good >"+jobsFile+count+"; etcdkit job run prune"+count, "count=3", "count=2") // the newest is that of a test run
	m.run(0, "etcdkit job remove prune; etcdkit job set prune --kind health; etcdkit job list prune", "health")
}

func TestAFailedApplyShowsUntilTheJobHasWorked(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	const good, bad = "jobs: {health: {}}", "jobs: {health: {ping-url: 'env:UNSET'}}"
	m.writeJobs(good)
	m.run(1, "etcdkit job apply; etcdkit job set health --ping-url env:UNSET")
	m.run(0, "etcdkit job list --strict") // job set has stored nothing
	for _, success := range []string{"job apply", "job run health", "job set health"} {
		m.writeJobs(bad)
		m.apply(1, "", "health=failed")
		m.writeJobs(good)
		m.run(3, "etcdkit job apply --dry-run; etcdkit job list --strict", "health: job apply FAILED", "UNSET")
		m.run(0, "etcdkit "+success+"; etcdkit job list --strict")
	}
}
