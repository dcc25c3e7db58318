package node_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

const quickHealth = "health --sample 0 --max-latency 1m"

// withBackups returns a cluster of one that has a backup in @main.
func withBackups(t *testing.T) *machine {
	m := newCluster(t, 1, false)[0]
	m.write("/etc/etcdkit/config.yaml", "repositories:\n  main:\n    url: /var/lib/backups/\n")
	for i := range 20 {
		m.want(0, fmt.Sprint("put count ", i))
	}
	m.want(0, "snapshot save @main")
	return m
}

func (m *machine) startEmpty() {
	m.powerOff()
	must(m.t, os.RemoveAll(m.root+ownData))
	m.reboot()
	m.await("get state")
}

func (m *machine) stepsForLostData() hint.Steps {
	m.t.Helper()
	var report struct{ Problems []struct{ Steps hint.Steps } }
	must(m.t, json.Unmarshal([]byte(m.want(3, quickHealth+" --strict -o json", "DATA WAS LOST")), &report))
	return report.Problems[0].Steps
}

// takeStep runs the step that has this command of etcdkit.
func (m *machine) takeStep(steps hint.Steps, command string) {
	m.t.Helper()
	for _, step := range steps {
		if arguments, ok := strings.CutPrefix(step.Command, "etcdkit "+command); ok {
			m.want(0, command+arguments+" --yes")
			return
		}
	}
	m.t.Fatalf("no step has %q:\n%s", command, steps)
}

func TestHealthNoticesAClusterThatHasStartedEmpty(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := withBackups(t)
	m.want(0, quickHealth, "HEALTHY", "!LOST", "!not compared")
	must(t, os.Rename(m.root+"/var/lib/backups", m.root+"/var/lib/unmounted"))
	m.want(0, quickHealth, "HEALTHY", "not compared with the backups")
	must(t, os.Rename(m.root+"/var/lib/unmounted", m.root+"/var/lib/backups"))

	m.startEmpty()
	steps := m.stepsForLostData()
	m.want(3, "snapshot save @main", "was saved") // the job does not wait for the operator
	m.want(0, quickHealth, "DEGRADED", "has lost data")

	m.takeStep(steps, "node restore")
	m.want(0, "get state", "first")
	m.want(0, quickHealth, "HEALTHY")
	m.want(0, "snapshot save @main", "!ANOTHER CLUSTER")
}

func TestHealthNoticesDeletedKeysBeforeTheNextBackup(t *testing.T) {
	if !isolated(t) {
		return
	}
	const patient = quickHealth + " --command-timeout 5m --strict"
	m := withBackups(t)
	fill := func() {
		for i := range 12 {
			m.want(0, fmt.Sprintf("put new/%d v", i))
		}
		m.want(0, "snapshot save @main")
	}
	fill()
	m.want(0, "del new/0 new/7 --range") // more than half, but a save would not mind
	m.want(0, patient, "HEALTHY", "!not compared")
	m.want(0, "del a --from-key")
	out := m.want(3, patient, "most keys have vanished", "2 keys instead of 16")
	m.want(0, regexp.MustCompile(`node restore @main\S*`).FindString(out)+" --yes")
	m.want(0, patient, "HEALTHY", "!not compared")

	m.want(0, "snapshot save @main")
	must(t, os.Rename(m.root+"/var/lib/backups", m.root+"/var/lib/unmounted"))
	m.want(0, patient, "HEALTHY", "not compared with the backups") // also in a restored cluster
	must(t, os.Rename(m.root+"/var/lib/unmounted", m.root+"/var/lib/backups"))
	m.want(0, "del a --from-key")
	m.want(0, regexp.MustCompile(`snapshot save @main .*`).FindString(m.want(3, patient, "most keys have vanished")))
	m.want(0, patient, "HEALTHY", "!not compared")

	fill()
	m.want(0, "snapshot save @main --queue")
	m.want(0, "del a --from-key")
	m.want(0, patient, "HEALTHY", "!not compared")
}

func TestHealthNotesAFailedBackupJob(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := withBackups(t)
	const note, jobs = "the backup job backup of this node has failed", "/etc/etcdkit/jobs.yaml"
	m.write("/etc/etcdkit/backup.env", "AWS_EC2_METADATA_DISABLED=true\n")
	m.write(jobs, "jobs:\n  backup:\n    schedule: 1h\n    no-such-setting: 1\n")
	m.want(0, quickHealth, "!"+note)
	m.want(2, "job run backup")
	m.want(0, quickHealth+" --strict", "HEALTHY", note, "no-such-setting", "etcdkit job list")
	m.write("/etc/etcdkit/backup.env", "AWS_EC2_METADATA_DISABLED=true\nETCDKIT_ENDPOINTS=http://127.0.0.1:1\n")
	m.want(0, quickHealth, "!"+note) // the job saves another cluster
	m.write("/etc/etcdkit/backup.env", "AWS_EC2_METADATA_DISABLED=true\n")
	m.write(jobs, "jobs:\n  backup:\n    schedule: \"off\"\n")
	m.want(0, quickHealth, "!"+note)
}

func TestHealthReadsTheBackupsDuringItsSample(t *testing.T) {
	if !isolated(t) {
		return
	}
	asked, markAsked := context.WithCancel(t.Context())
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		markAsked()
		<-r.Context().Done()
	}))
	defer silent.Close()
	m := newCluster(t, 1, false)[0]
	m.write("/.aws/credentials", "[default]\naws_access_key_id = test\naws_secret_access_key = test\n")
	m.write("/etc/etcdkit/config.yaml", "repositories:\n  main:\n    url: s3://backups/\n    profile: default\n    endpoint: "+silent.URL+"\n")

	check := m.command(self(t), "health", "--sample", "1h")
	check.Env = append(check.Env, asProgram+"=1")
	must(t, check.Start())
	defer func() { _, _ = check.Process.Kill(), check.Wait() }()
	etcdtest.Until(t, "a request to the store", func(context.Context) bool { return asked.Err() != nil })
	must(t, check.Process.Kill())

	m.want(0, quickHealth, "HEALTHY", "not read in time")
	silent.Close()
	m.want(0, quickHealth, "HEALTHY", "not compared with the backups", "refused", "!retrying")
}

func TestSlowlogWritesItsReportOnANodeWithBackups(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := withBackups(t)
	m.write("/run/etcd.log", `{"level":"warn","ts":"2026-03-01T10:00:05Z","msg":"slow fdatasync","took":"2s"}`)
	m.want(0, "slowlog /run/etcd.log --report /run/slow.html", "Likely cause: disk", "!no verdict")
}

func TestARestoredClusterStartsEmptyWithItsFirstID(t *testing.T) {
	if isolated(t) {
		recoverFromFirstID(t, false)
	}
}

func TestARestoredClusterIsSavedEmptyWithItsFirstID(t *testing.T) {
	if isolated(t) {
		recoverFromFirstID(t, true)
	}
}

func recoverFromFirstID(t *testing.T, isSaved bool) {
	m := withBackups(t)
	firstSettings := m.read(m.settings())
	m.want(0, "node restore @main/latest --yes")
	m.want(0, "put state second")
	m.want(0, "snapshot save @main")
	m.write(m.settings(), firstSettings)
	m.startEmpty()
	if isSaved {
		m.want(3, "snapshot save @main", "was saved")
		out := m.want(0, quickHealth, "lost data")
		for _, command := range []string{"node restore", "snapshot save"} { // each prints the next one
			line := regexp.MustCompile(`(?m)^ *etcdkit (` + command + ` @main.*)`).FindStringSubmatch(out)
			if line == nil {
				t.Fatalf("no %s in:\n%s", command, out)
			}
			out = m.want(0, strings.Replace(line[1], " --dry-run", "", 1)+" --yes")
		}
	} else {
		m.takeStep(m.stepsForLostData(), "node restore")
	}
	m.want(0, "get state", "second")
	m.want(0, quickHealth, "HEALTHY")
	m.want(0, "snapshot save @main")
	m.want(0, "snapshot age @main")
}

func TestTheBackupsFollowARestoreOnAnEmptyNode(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := withBackups(t)
	m.want(0, "node stop --yes")
	must(t, os.RemoveAll(m.root+ownData))
	m.want(0, "node restore @main/latest --dry-run", "is bumped to 10000000")
	var restored struct{ Next hint.Steps }
	must(t, json.Unmarshal([]byte(m.want(0, "node restore @main/latest --yes -o json")), &restored))
	m.want(0, "put state second")
	m.takeStep(restored.Next, "snapshot save")
	m.want(0, "node restore @main/latest --yes", "!--continues")
	m.want(0, "get state", "second")
}
