package node_test

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestARestoreWithoutKubernetes(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, true)[0]
	m.refuses("node restore /var/lib/etcd --yes", "--api-servers-stopped")
	m.powerOff()
	must(t, os.RemoveAll(m.root+ownData))
	m.reboot()
	m.await("put state first")
	m.leaveLock(time.Hour)
	m.want(0, save)
	m.want(0, restore+" --dry-run", "!lease", "!quota", "!goes back", "is bumped to 10000000")
	m.want(0, "put state second")
	m.await(restore+" --dry-run --bump-revision none", "goes back from") // etcd commits a moment after the write
	m.want(0, "node restore /var/lib/etcd --dry-run", "!API server")

	lease := strings.Fields(m.want(0, "lease grant 3600"))[1]
	for _, key := range []string{"leader", "members/a", "members/b", "members/c"} {
		m.want(0, "put /service/"+key+" a --lease "+lease)
	}
	m.want(0, save)
	const locks = "4 keys with a lease (/service/leader, /service/members/a, /service/members/b, ...)"
	m.want(0, "snapshot restore /var/lib/backups/latest --dry-run", locks)
	settings := m.read(variables)
	m.write(variables, settings+"ETCD_QUOTA_BACKEND_BYTES=10240\n")
	m.want(0, restore+" --dry-run", locks, "the quota of this node is 10 KiB")
	m.write(variables, settings)

	m.want(2, restore+" --bump-revision=-1", "--bump-revision")
	m.interrupt(restore+" --bump-revision 5000000000", 2)
	m.interrupt(restore, 3)
	m.refuses(restore+" --bump-revision 6000000000", "--abandon")
	if got := m.result(restore).Revision; got/1e9 != 5 {
		t.Errorf("revision %d, want a bump of 5000000000", got)
	}
	m.want(1, "get state --rev 3", "compacted")
}

func TestAStartShowsWhyTheAPIServerCrashes(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	must(t, syscall.Mount("none", "/var/log", "tmpfs", 0, "")) // in the namespace of this test
	const logs = "/var/log/pods/kube-system_kube-apiserver-cp1_01/kube-apiserver/"
	must(t, os.MkdirAll(logs, 0o700))
	crash := func(run int, at time.Time, message string) {
		must(t, os.WriteFile(fmt.Sprint(logs, run, ".log"), []byte(at.Format(time.RFC3339Nano)+" stderr F "+message+"\n"), 0o600))
	}
	m.write(unready, "")
	crash(0, time.Now().Add(-time.Hour), `E0101 10:00:00.000000 1 run.go:72] "command failed" err="error while parsing file: secret: c2VjcmV0"`)
	m.want(1, start+" --deadline 1s", "not done within", "error while parsing file", "!c2VjcmV0")
	for run := range 2 {
		crash(run+1, time.Now().Add(time.Hour), "Error: unknown flag: --typo")
	}
	m.want(1, start, "unknown flag: --typo", "!not done within")
}
