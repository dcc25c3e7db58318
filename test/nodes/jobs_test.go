//go:build nodes

package nodes_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestBackupJobs(t *testing.T) {
	s := useSite(t)
	s.cp1.run("kubectl -n shop annotate --overwrite configmap settings job=systemd")
	s.cp1.job("backup")
	s.vault.job("verify")
	s.vault.job("age")
	s.vault.run("etcdkit kube get configmap settings -n shop --from @main -o yaml", "job: systemd")
	// The sandbox of the service must not hide these files.
	s.vault.run("dir=$(mktemp -d); etcdkit snapshot restore @main/latest --files-to $dir/files; cd $dir/files/etc/kubernetes; ls enc/enc.yaml pki/sa.key manifests/etcd.yaml")

	s.cp2.run(block(t, "backups.md", "root@cp1")+"etcdkit job list backup", "scheduler: etcdkit-backup.timer")
	s.cp2.run("etcdkit snapshot init --schedule hourly", "hourly, by etcdkit-backup.timer")
	s.cp2.job("backup")

	// A second cluster gets a job of its own, which may write behind a link.
	const second = "etcdkit snapshot init --config /etc/etcdkit-two/config.yaml "
	s.cp2.run("mkdir /srv/disk; ln -s /srv/disk /var/backups/etcd")
	s.cp2.run(second+"/var/backups/etcd/ --schedule daily", "daily, by etcdkit-backup-two.timer")
	const newest = "etcdkit snapshot list /srv/disk/ -o name | tail -1"
	first := s.cp2.run(newest)
	s.cp2.job("backup-two")
	if s.cp2.run(newest) == first {
		t.Error("the job has not saved to the directory")
	}
	s.cp2.run(second + "--schedule off")
	s.cp2.run("etcdkit snapshot init --dry-run", "hourly, by etcdkit-backup.timer", ", succeeded", "not on this machine")
	s.cp2.defragJob()
	s.cp2.cronJob()
	s.cp2.run("etcdkit snapshot init --schedule off; rm -r /etc/etcdkit /etc/etcdkit-two /srv/disk /var/backups/etcd")
	s.cp2.wantNoBackupUnits()
}

// cronJob installs a job as on a machine without systemd, and waits until Debian's cron has run it.
func (m *machine) cronJob() {
	m.run(`mkdir -p /etc/{cron.d,pam.d} /var/spool/cron/crontabs
		printf '%s required pam_permit.so\n' auth account session >/etc/pam.d/cron
		systemd-run --unit cron-of-the-test cron -f
		unshare --mount sh -ec 'mount -t tmpfs none /run/systemd; etcdkit job set copy --kind backup --repository /var/backups/copy/'`, "/etc/cron.d/etcdkit")
	const newest = "etcdkit snapshot list /var/backups/copy/ -o name | tail -1"
	before := m.run(newest)
	// The job is to run every minute. Cron misses an edit from the second in which it has started, so it starts again.
	m.run(`sed -i -E 's/^[0-9]+ /* /' /etc/cron.d/etcdkit; systemctl restart cron-of-the-test`)
	m.await("etcdkit job list copy | grep 'last run:.*, succeeded'")
	if m.run(newest) == before {
		m.t.Error("the cron line has stored no backup")
	}
	m.run("systemctl stop cron-of-the-test; etcdkit job remove copy; rm -r /var/backups/copy; ! grep -s 'job run' /etc/cron.d/etcdkit")
}

func TestATimerWithACronExpressionFires(t *testing.T) {
	beforeARelease(t)
	m := useSite(t).cp2
	// The job is due in the third minute from now, which leaves time for its test run, and again on the next day.
	due := strings.TrimSpace(m.run("echo $(( $(date +%s) / 60 * 60 + 180 ))"))
	expression := strings.TrimSpace(m.run("echo \"$(date -d @" + due + " '+%-M %-H * * %a'),$(date -d @$((" + due + " + 86400)) +%w)\""))
	set := "etcdkit job set copy --kind backup --repository /var/backups/copy/ --schedule '" + expression + "'"
	m.run(set, "a test run has succeeded", "etcdkit-job-copy.timer", "must allow 146h")
	m.run(set, "copy: unchanged")
	const newest = "etcdkit snapshot list /var/backups/copy/ -o name | tail -1"
	before := m.run(newest)

	m.run("until [ $(date +%s) -ge " + due + " ]; do sleep 1; done")
	m.await("etcdkit job list copy | grep 'last run:.*, succeeded'")
	m.run(`late=$(( $(date +%s -d "$(systemctl show -P LastTriggerUSec etcdkit-job-copy.timer)") - ` + due + ` )); echo "$late s late"; ((late >= 0)); ((late < 60))`)
	if m.run(newest) == before {
		m.t.Error("the timer has stored no backup")
	}
	m.run("etcdkit job list copy --strict; etcdkit job remove copy; rm -r /var/backups/copy")
}

// defragJob installs that job, and runs it in the sandbox of its service: once with success, and once with a mistake in the file.
func (m *machine) defragJob() {
	m.run(block(m.t, "maintenance.md", "set defrag"), "etcdkit-defrag.timer", "sun 04:30", "cannot check the free disk space")
	m.run("etcdkit job set defrag -- --members " + m.name)
	m.job("defrag")
	m.run("etcdkit job list defrag; journalctl --sync; journalctl -o cat -u etcdkit-defrag", ", succeeded", "ok     defrag "+m.name)
	m.wantExit(1, "sed -i s/members:/membres:/ /etc/etcdkit/jobs.yaml; systemctl start etcdkit-defrag")
	m.run("etcdkit job list; cat /var/lib/etcdkit/defrag.prom", "FAILED", `etcdkit_job_success{job_name="defrag",kind="defrag"} 0`)
	m.run("systemctl reset-failed etcdkit-defrag; etcdkit job remove defrag; ! systemctl cat etcdkit-defrag.timer")
}

func TestBackupJobWithAPassword(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	node := s.cp3
	// The API servers log in with the name in their certificate.
	node.run(`etcdkit role add root; etcdkit user add root:sesame; etcdkit user add kube-apiserver-etcd-client --no-password
		for user in root kube-apiserver-etcd-client; do etcdkit user grant-role $user root --yes; done; etcdkit auth enable --yes`)
	command := strings.NewReplacer("backups/etcd/", "backups/password/", "--schedule", "--user root --schedule").Replace(initCommand(t))

	// The service has a /tmp of its own.
	node.wantExit(1, "echo sesame >/tmp/password\n"+strings.Replace(command, "--user", "--password-file /tmp/password --user", 1),
		"the job fails as etcdkit-backup.timer runs it", "/tmp/password: no such file")
	node.wantNoBackupUnits()
	node.run("rm -r /etc/etcdkit /tmp/password")
	s.vault.run("rm -r /srv/buckets/backups/password")

	out := node.run("ETCDCTL_PASSWORD=sesame "+command, "a test run has succeeded", "next run:")
	if strings.Contains(out, "sesame") {
		t.Error("the output has the password")
	}

	// The timer starts the job at once if it has missed a run.
	const newShell = "env -i AWS_EC2_METADATA_DISABLED=true /usr/local/bin/"
	list := newShell + strings.TrimSpace(block(t, "backups.md", "snapshot list")) + " -o name"
	before := node.run(list)
	node.run(`systemctl stop etcdkit-backup.timer; touch -d yesterday /var/lib/systemd/timers/stamp-etcdkit-backup.timer
		mkdir /run/systemd/system/etcdkit-backup.timer.d; printf '[Timer]\nRandomizedDelaySec=0\nAccuracySec=1s\n' >/run/systemd/system/etcdkit-backup.timer.d/now.conf
		systemctl daemon-reload; systemctl start etcdkit-backup.timer`)
	node.await(strings.TrimSpace(block(t, "backups.md", "job list")) + " | grep 'last run:.*, succeeded'")
	if node.run(list) == before {
		t.Error("the scheduled run has stored no backup")
	}
	node.run(newShell + "etcdkit snapshot save @main")

	node.run(block(t, "backups.md", "--schedule 6h"), "schedule is now 6h (was hourly)", "BACKUP_MAX_AGE=8h")
	node.run("etcdkit job list backup", "schedule:  6h", "scheduler: etcdkit-backup.timer")
	node.run("systemctl show -P NextElapseUSecRealtime etcdkit-backup.timer | grep -E ' (00|06|12|18):00:00'")

	node.run("etcdkit snapshot init --schedule off; etcdkit auth disable --context main --yes; rm -r /etc/etcdkit /run/systemd/system/etcdkit-backup.timer.d")
	node.wantNoBackupUnits()
}

// wantNoBackupUnits checks that no timer for backups runs, and that no unit of a test run is left.
func (m *machine) wantNoBackupUnits() {
	m.t.Helper()
	if units := m.run("systemctl list-units --no-legend '*etcdkit-backup*'; find /etc/systemd /run/systemd/system -type f -path '*etcdkit-backup*'"); units != "" {
		m.t.Errorf("%s still has:\n%s", m.name, units)
	}
}

// setKeyOfPods creates backup.key, and puts its public key into the manifests.
const setKeyOfPods = `rm -f backup.key; sed -i "s/encryptTo: .*/encryptTo: $(etcdkit snapshot keygen backup.key | grep -om1 'age1[a-z0-9]*')/" packaging/kubernetes/*/config.yaml`

func TestCronJobs(t *testing.T) {
	s := useSite(t)
	s.loadImage()
	s.vault.run("rm -rf /srv/buckets/backups/pods")
	s.cp1.run("rm -rf packaging; kubectl delete namespace etcdkit --ignore-not-found")
	must(t, os.CopyFS(s.cp1.path("/root/packaging/kubernetes"), os.DirFS(project+"packaging/kubernetes")))
	s.cp1.run("sed -i 's|newTag: latest|newTag: test|; s|backups/etcd/|backups/pods/|; s|endpoint: .*|endpoint: " + examples.Replace("https://s3.example.com") + "|' packaging/kubernetes/base/*")
	s.cp1.run(setKeyOfPods)
	s.cp1.run(block(t, "kubernetes.md", "kubectl apply"))

	for _, job := range []struct{ name, want string }{
		{"etcd-backup", "Saved "},
		{"etcd-backup-verify", "OK (drill)"},
		{"etcd-backup-age", "verified backup:"},
		{"etcd-secrets-scan", "aescbc"},
	} {
		s.cp1.run(strings.NewReplacer("etcd-backup", job.name, "first-backup", job.name).Replace(block(t, "kubernetes.md", "create job")), job.want)
		s.cp1.run("kubectl -n etcdkit wait --for=condition=Complete --timeout=2m job/" + job.name)
	}
	s.cp1.run("kubectl delete namespace etcdkit --wait=false")
}

// loadImage gives each node the image of the program, with the tag "test".
func (s *site) loadImage() {
	buildImage(s.t, inRig("local", "image"))
	for _, n := range s.nodes {
		n.run("tar -C /usr/local/image -c . | ctr -n k8s.io images import --base-name ghcr.io/etcdkit/etcdkit -")
	}
}

// buildImage packs the program as make image does, but with empty notices, which take minutes to collect.
func buildImage(t *testing.T, out string) {
	t.Helper()
	docs := t.TempDir()
	for _, name := range []string{"LICENSE", "NOTICE", "THIRD_PARTY_NOTICES.md", "sbom.cdx.json"} {
		must(t, os.WriteFile(filepath.Join(docs, name), nil, 0o600))
	}
	must(t, os.RemoveAll(out))
	cmd := exec.Command("sh", "-c", `GOROOT=$(go env GOROOT) go run . -version test -docs "$0" -o "$1" "linux/amd64=$2"`, docs, out, inRig("local/bin/etcdkit"))
	cmd.Dir = project + "tools/image"
	if text, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
}
