package job_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/faultproxy"
)

// withLab returns a machine on which the current context is that of @main, and a second cluster has @lab and the job backup-lab.
func withLab(t *testing.T, scheduler, lab string) *machine {
	m := newMachine(t, scheduler, startEtcd(t))
	m.run(0, "cp old/etc/etcdkit/backup.key etc/etcdkit/; etcdkit config use-context main\n"+
		"etcdkit snapshot init lab/ --context lab --schedule hourly --endpoints "+lab)
	return m
}

func TestAJobUsesTheRepositoryOfItsContext(t *testing.T) {
	t.Parallel()
	m := withLab(t, "systemd", startEtcd(t))
	const ofMain = "ls -R var/backups"
	before := m.run(0, ofMain)
	m.run(0, "etcdkit job set backup-lab --schedule 6h\n"+
		"for kind in backup verify age prune; do etcdkit job set $kind --context lab; etcdkit job run $kind; done")
	m.run(0, "etcdkit job set more --kind backup --context LAB; etcdkit job run more")
	after := m.run(0, ofMain)
	if after != before {
		t.Errorf("@main has changed from\n%s\nto\n%s", before, after)
	}
	m.run(0, "etcdkit job list age", "repository=@lab (context lab in config.yaml)")
	m.run(0, "cat "+units+"etcdkit-verify.service.d/*", `ReadWritePaths="-`+m.root+"/lab")

	m.run(3, "for file in lab/*/*.age; do echo damage | dd of=$file bs=1 seek=400 conv=notrunc; done; etcdkit job run verify")
}

func TestAJobWhoseContextHasNoRepositoryUsesMain(t *testing.T) {
	t.Parallel()
	m := withLab(t, "cron", startEtcd(t))
	m.run(0, "etcdkit config set-context guest --endpoints "+startEtcd(t))
	m.run(2, "etcdkit job set guest --kind backup --context guest", "repository is missing")
	m.writeJobs("jobs:\n  verify: {flags: {context: guest}}")
	code, out := m.sh.Sh(t, "etcdkit job run verify")
	if code == 0 {
		t.Errorf("the backups of another cluster pass:\n%s", out)
	}
	m.run(0, "etcdkit snapshot save @main --context guest; etcdkit job run verify; etcdkit job list verify", "repository=@main")
}

func TestAJobUsesTheClusterOfItsRepository(t *testing.T) {
	t.Parallel()
	m := withLab(t, "cron", startEtcd(t))
	other := faultproxy.NewTCP(t, strings.TrimPrefix(m.endpoint, "http://"))
	m.run(0, "etcdkit snapshot save @lab --context main; etcdkit config set-context main --endpoints http://"+other.Addr())
	const runAll = "etcdkit job run backup-lab; for kind in verify age prune; do etcdkit job set $kind --repository @lab; etcdkit job run $kind; done"
	m.run(0, runAll)
	m.run(0, "sed -i /ETCDKIT_CONTEXT/d etc/etcdkit/backup.env; echo ETCDKIT_ENDPOINTS=http://"+other.Addr()+" >>etc/etcdkit/backup.env\n"+runAll)
	if other.Accepted() > 0 {
		t.Errorf("the cluster of @main has got %d connections", other.Accepted())
	}
}

func TestATakenOverJobKeepsItsRepository(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	m.installOldJob()
	m.run(0, "sed -i /ETCDKIT_CONTEXT/d etc/etcdkit/backup.env; etcdkit config set-repository other other/\n"+
		"etcdkit config set-context main --repository other --use")
	m.run(0, "etcdkit job set backup; etcdkit job list backup; test ! -e other", "context main", "repository=@main")
}

func TestTheListShowsClustersAndRepositories(t *testing.T) {
	t.Parallel()
	m := withLab(t, "cron", startEtcd(t))
	m.writeJobs(`jobs:
  backup: {}
  age: {repository: "@lab"}
  verify: {repository: ROOT/copy/}
  health: {flags: {endpoints: "root:sesame@127.0.0.1:1"}}`)
	out := m.run(0, "etcdkit job list", "ALERT CLUSTER REPOSITORY", "none main @main", "none lab @lab", "none - "+m.root+"/copy/", "127.0.0.1:1 -")
	asJSON := m.run(0, "etcdkit job list -o json")
	var listing struct {
		Jobs []struct{ Name, Cluster, Repository string }
	}
	must(t, json.Unmarshal([]byte(asJSON), &listing))
	age := listing.Jobs[0]
	if age.Name != "age" || age.Cluster != "context lab" || age.Repository != "@lab" {
		t.Errorf("got %+v", age)
	}
	if strings.Contains(out, "sesame") {
		t.Error("the table shows a password")
	}
}

func TestHealthReportsOnlyTheJobsOfItsCluster(t *testing.T) {
	t.Parallel()
	lab := startEtcd(t)
	m := withLab(t, "cron", lab)
	m.run(0, "etcdkit job set backup; mv lab lab-away; mv var/backups var/away; ! etcdkit job run backup; ! etcdkit job run backup-lab")
	for flags, job := range map[string]string{"": "backup", "--context lab": "backup-lab", "--endpoints " + lab: "backup-lab"} {
		out := m.run(0, "etcdkit health --sample 0 --max-latency 1m "+flags, "the backup job "+job+" of")
		if strings.Count(out, "the backup job") != 1 {
			t.Errorf("health %s reports the job of another cluster:\n%s", flags, out)
		}
	}
}
