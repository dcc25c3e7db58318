package node_test

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// fillDisk takes all room on the disk of a directory of the machine, except for some MiB.
func (m *machine) fillDisk(dir string, leftMiB int64) {
	var disk syscall.Statfs_t
	must(m.t, syscall.Statfs(m.root+dir, &disk))
	file, err := os.CreateTemp(m.root+dir, "filler")
	must(m.t, err)
	defer file.Close()
	must(m.t, syscall.Fallocate(int(file.Fd()), 0, 0, int64(disk.Bavail)*disk.Bsize-leftMiB<<20))
}

func TestTheAdviceForAFullDiskSparesTheSourceOfAnUndo(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	m.want(0, save)
	const disk = "/var/lib/small"
	m.want(0, stop)
	must(t, os.Mkdir(m.root+disk, 0o700))
	must(t, syscall.Mount("none", m.root+disk, "tmpfs", 0, "size=700m"))
	t.Cleanup(func() { _ = syscall.Unmount(m.root+disk, syscall.MNT_DETACH) })
	const stopped = "/etc/kubernetes/stopped-manifests/etcd.yaml"
	m.write(stopped, strings.Replace(m.read(stopped), "=/var/lib/etcd", "="+m.root+disk+"/etcd\n    - --wal-dir="+m.root+disk+"/wal", 1))
	m.want(0, restore)
	m.want(0, restore+" --force") // sets aside data that nobody needs
	m.want(0, "put state second")
	undo := regexp.MustCompile(`To undo: etcdkit (node restore (\S+) --source-wal-dir (\S+))`).FindStringSubmatch(m.want(0, restore+" --force"))
	if undo == nil {
		t.Fatal("no command to undo the restore")
	}
	must(t, os.Symlink(undo[2], m.root+"/var/lib/link"))
	m.fillDisk(disk, 100)

	m.refuses("node restore /var/lib/link --source-wal-dir "+undo[3]+"/ --yes", "the new data needs", "rm -r", "!"+undo[2], "!"+undo[3])
	_, _, refusal := m.run(undo[1] + " --yes")
	remove := regexp.MustCompile(`rm -r( /\S+)+`).FindString(refusal)
	must(t, m.command("sh", "-c", remove).Run())
	m.want(0, undo[1]+" --yes")
	m.want(0, "get state", "second")
}

func TestTheAdviceAfterLostDataIsTheRestoreOfTheNode(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := withBackups(t)
	for i := range 20 {
		m.want(0, "put app/"+strconv.Itoa(i)+" v")
	}
	m.want(0, "snapshot save @main")
	m.want(0, "del app/ --prefix --yes")
	m.want(3, "snapshot save @main", "etcdkit node restore @main/", "!snapshot restore")
	m.want(0, "snapshot list @main", "etcdkit node restore @main/", "!snapshot restore")
	m.want(3, "snapshot age @main --discover none", "etcdkit snapshot restore @main/", "!node restore")
	_, _, alert := m.run("snapshot age @main")
	plan := regexp.MustCompile(`node restore \S+ --dry-run`).FindString(alert)
	m.want(0, plan)
	m.want(0, strings.Replace(plan, "--dry-run", "--yes", 1))
	m.want(0, "get app/9", "v")
}
