//go:build nodes

package nodes_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// loadSettings gives a shell the variables of the jobs.
const loadSettings = "set -a; . /etc/etcdkit/backup.env; set +a\n"

func TestBackupJobs(t *testing.T) {
	s := useSite(t)
	s.cp1.run("kubectl -n shop annotate --overwrite configmap settings job=systemd")
	s.cp1.job("backup")
	s.vault.job("verify")
	s.vault.job("age")
	s.vault.run(loadSettings+"etcdkit kube get configmap settings -n shop --from @main -o yaml", "job: systemd")
	// The sandbox of the service must not hide these files.
	s.vault.run("dir=$(mktemp -d); etcdkit snapshot restore @main/latest --files-to $dir/files; cd $dir/files/etc/kubernetes; ls enc/enc.yaml pki/sa.key manifests/etcd.yaml")

	s.cp2.run(block(t, "backups.md", "root@cp1"), "hourly, by etcdkit-backup.timer")
	s.cp2.endTimer("backup")
	s.cp2.job("backup")

	// Drop-ins fit the shipped units to another schedule, and to other folders.
	s.cp2.run("etcdkit snapshot init /srv/etcd/ --config /etc/other/config.yaml --schedule daily; systemctl show -P TimersCalendar etcdkit-backup.timer", "*-*-* 00:00:00")
	s.cp2.endTimer("backup")
	const newest = "etcdkit snapshot list /srv/etcd/ -o name | tail -1"
	first := s.cp2.run(newest)
	s.cp2.job("backup")
	if s.cp2.run(newest) == first {
		t.Error("the job has not saved to the folder")
	}
	s.cp2.run("rm -r /etc/etcdkit /etc/other /srv/etcd /etc/systemd/system/etcdkit-backup.*.d; systemctl daemon-reload")
}

func TestCronJobs(t *testing.T) {
	s := useSite(t)
	s.loadImage()
	s.vault.run("rm -rf /srv/buckets/backups/pods")
	s.cp1.run("rm -rf packaging; kubectl delete namespace etcdkit --ignore-not-found")
	must(t, os.CopyFS(s.cp1.path("/root/packaging/kubernetes"), os.DirFS(project+"packaging/kubernetes")))
	s.cp1.run("sed -i 's|newTag: latest|newTag: test|; s|backups/etcd/|backups/pods/|; s|endpoint: .*|endpoint: " + examples.Replace("https://s3.example.com") + "|' packaging/kubernetes/base/*")
	s.cp1.run(block(t, "kubernetes.md", "kubectl apply"))

	for _, job := range []struct{ name, want string }{
		{"etcd-backup", "Saved "},
		{"etcd-backup-verify", "OK (level: restored)"},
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
	for _, name := range []string{"LICENSE", "THIRD_PARTY_NOTICES.md", "sbom.cdx.json"} {
		must(t, os.WriteFile(filepath.Join(docs, name), nil, 0o600))
	}
	must(t, os.RemoveAll(out))
	cmd := exec.Command("sh", "-c", `GOROOT=$(go env GOROOT) go run . -version test -docs "$0" -o "$1" "linux/amd64=$2"`, docs, out, inRig("local/bin/etcdkit"))
	cmd.Dir = project + "internal/tools/image"
	if text, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
}
