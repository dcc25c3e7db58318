package node_test

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

const apiServerManifest = manifests + "kube-apiserver.yaml"

// reinstall gives a machine a new cluster of its own, in which another installation has created the Namespace.
func (m *machine) reinstall() {
	m.powerOff()
	must(m.t, os.RemoveAll(m.root+"/var/lib/etcd"))
	alone := "--initial-cluster=" + m.name + "=https://" + m.address + ":2380\n    - --initial-cluster-token=again"
	m.write(m.settings(), regexp.MustCompile(`--initial-cluster=.*`).ReplaceAllString(m.read(m.settings()), alone))
	m.reboot()
	m.await("put --yes " + strings.Replace(namespace, "8f0a", "123"+m.name[len("cp"):], 1))

	// A restore reads the keys of the node from the database file, which etcd writes up to 100 ms after it has answered.
	m.await("db keys /var/lib/etcd/member/snap/db", "/registry/namespaces/default")
}

func (m *machine) clusterID() string {
	return regexp.MustCompile(`"clusterID": *"(\w+)"`).FindStringSubmatch(m.want(0, save+" -o json"))[1]
}

func TestARestoreOnANodeThatWasInstalledAnew(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	old := m.clusterID()
	m.want(0, restore+" --dry-run", "!--continues", "!foreign", "!version")
	m.reinstall()
	m.want(0, restore+" --dry-run", "after a new installation", "--continues "+old, "!foreign")
	printed := regexp.MustCompile(`rm -r .*`).FindString(m.want(0, restore+" --continues "+old, "Later, if nothing is missing"))
	must(t, m.command("sh", "-ec", printed).Run())
	m.want(0, save)
	m.want(0, "snapshot age /var/lib/backups/ --max 1h")
	if left := m.glob("/var/lib/etcd/member*"); len(left) != 1 {
		t.Errorf("after %q, the data directory has %v", printed, left)
	}
}

func TestLongTheBackupOfAnotherCluster(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 2, false)
	for _, m := range all {
		m.powerOff()
	}
	for _, m := range all {
		m.reinstall()
	}
	ours, theirs := all[0], all[1]
	theirs.want(0, "put state theirs")
	backups := t.TempDir()
	theirs.want(0, "snapshot save "+backups+"/")
	id, restore := theirs.clusterID(), "node restore "+backups+"/latest --yes"

	ours.refuses(restore, "the source is foreign", "--continues "+id, "!node stop", "!--lost")
	ours.refuses(restore+" --continues "+id, "its cluster still runs", "answers on cp2", "!node stop")
	ours.want(0, restore+" --force", "gets a copy", "!on cp2")
	wantVoters(t, "theirs", ours)
	ours.want(0, stop)
	ours.want(0, start)
}

func TestARestoreChecksTheMachineAndTheSourceFirst(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	m.want(0, save)
	manifest := m.read(m.settings())
	m.write(m.settings(), manifest+"    image: registry.test/etcd:3.6.4-0\n")
	m.refuses(restore, "needs etcd 3.7, but this node has 3.6")
	m.write(m.settings(), manifest)

	const kubelet, program = "/etc/systemd/system/kubelet.service", "/run/bin/systemctl"
	working := m.read(program)
	m.write(kubelet, "[Service]\n")
	m.write(program, "#!/bin/sh\nexit 3\n")
	for _, line := range []string{restore + " --dry-run", start, rejoin} {
		m.refuses(line, "systemctl start kubelet")
	}
	must(t, os.Remove(m.root+kubelet))
	m.write(program, working)

	// The API server of the backup had a plugin, and this one has no configuration.
	const encryption = "/etc/kubernetes/pki/enc.yaml"
	m.write(encryption, "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n"+
		"resources: [{resources: [secrets], providers: [{kms: {name: vault, endpoint: 'unix:///run/kms.sock'}}]}]")
	m.want(0, "put --yes /registry/secrets/shop/db k8s:enc:kms:v1:vault:"+strings.Repeat("\x01", 400))
	key, err := age.GenerateX25519Identity()
	must(t, err)
	m.write("/etc/backup.key", key.String())
	m.want(0, save)
	m.refuses(restore, "encrypted with kms:v1:vault", "does not have the key")
	m.want(0, save+" --node-files --encrypt-to "+key.Recipient().String())
	must(t, os.Remove(m.root+encryption))
	const restore = restore + " --identity /etc/backup.key"
	_, _, out := m.run(restore)
	m.want(0, strings.Replace(regexp.MustCompile(`snapshot restore .* --identity=\S+`).FindString(out), "DIRECTORY", "/var/lib/files", 1))
	if !strings.Contains(out, "has the key in its file "+encryption) || len(m.glob("/var/lib/files"+encryption)) != 1 {
		t.Fatal("the advice does not lead to the key")
	}
	m.write(encryption, m.read("/var/lib/files"+encryption))
	m.write(apiServerManifest, m.read(apiServerManifest)+"    - --encryption-provider-config="+encryption+"\n")
	m.want(0, restore+" --dry-run", "kms.sock was not found")
}

func TestTheBackupOfAnEtcdForEventsIsRefused(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	m.powerOff()
	data := m.root + "/var/lib/etcd"
	must(t, os.Rename(data, data+".main"))
	m.reboot()
	m.await(`put --yes /registry/events/shop/e {"apiVersion":"v1","kind":"Event"}`)
	m.want(0, save)
	m.want(0, restore+" --dry-run")
	m.powerOff()
	must(t, os.RemoveAll(data))
	m.refuses(restore, "from a second etcd")
	must(t, os.Rename(data+".main", data))
	m.refuses(restore+" --force", "from a second etcd")
}

func TestLongARejoinChecksTheMachineBeforeItRemovesAMember(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	all := newCluster(t, 3, false)
	m := all[2]
	manifest := m.read(m.settings())
	m.write(m.settings(), manifest+"    image: registry.test/etcd:3.6.4-0\n")
	m.refuses(rejoin, "the cluster needs etcd 3.7, but this node has 3.6")
	m.write(m.settings(), manifest)

	m.want(0, "put --yes /registry/secrets/shop/db k8s:enc:secretbox:v1:key1:"+strings.Repeat("x", 100))
	m.refuses(rejoin, "encrypted with secretbox key1", "from a node whose API server works")
	m.want(0, "del --yes /registry/secrets/shop/db")

	m.want(0, stop)
	m.dropAtPeerPort()
	m.refuses(rejoin, "no connection gets through to "+m.peerURL(), "firewall")
	must(t, exec.Command("nft", "flush ruleset").Run())

	disk := m.root + "/var/lib/small"
	must(t, os.Mkdir(disk, 0o700))
	must(t, syscall.Mount("none", disk, "tmpfs", 0, "size=100m"))
	t.Cleanup(func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) })
	const stopped = "/etc/kubernetes/stopped-manifests/etcd.yaml"
	m.write(stopped, strings.Replace(manifest, "=/var/lib/etcd", "="+disk+"/etcd", 1))
	m.refuses(rejoin, "100 MiB free, but the new data needs 128")
	all[0].want(0, "snapshot save "+m.root+"/var/lib/backups/")
	m.refuses(restore+" --dry-run", "100 MiB free, but the new data needs 128")
	m.write(stopped, manifest)
	m.want(0, start)
	wantVoters(t, "first", all...)
}

func TestTheCommandsWarnOfADiskThatIsNotMounted(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	m.want(0, save)
	m.write("/etc/fstab", "LABEL=etcd /var/lib/etcd ext4 nofail\n")
	const warning = "names a disk for /var/lib/etcd, but it is not mounted"
	for _, line := range []string{start, rejoin, restore, stop} {
		if _, _, out := m.run(line + " --dry-run"); hasAll(out, []string{warning}) == (line == stop) {
			t.Errorf("%s:\n%s", line, out)
		}
	}
	m.want(3, lenientHealth, warning, "mount /var/lib/etcd")

	m.want(0, stop)
	must(t, os.RemoveAll(m.root+ownData+"/member"))
	m.refuses("node start --yes", "error: /etc/fstab "+warning, "mount /var/lib/etcd", "!node rejoin", "!restore it")
}

func TestADatabaseThatEtcdDoesNotHaveOpenIsNotHealthy(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	const hidden = "etcd runs with another database than the one that is now in /var/lib/etcd"
	m.whileStopped(func() {
		m.habits.showsEtcd = true
		must(t, os.CopyFS(m.root+ownData+"-disk", os.DirFS(m.root+ownData)))
	})
	m.await("put state second")
	m.want(0, "defrag")
	m.await(lenientHealth, "!"+hidden)

	must(t, os.Rename(m.root+ownData, m.root+ownData+"-below")) // to etcd, a mount looks the same
	must(t, os.Rename(m.root+ownData+"-disk", m.root+ownData))
	m.want(3, lenientHealth, hidden, "do not defragment")
	for _, line := range []string{
		"defrag", "defrag --cluster", "defrag-all --all", "defrag-all --all --dry-run", "defrag-all --compact", "check perf --duration 1s --auto-defrag",
	} {
		m.want(5, line, hidden, "etcdkit snapshot save before-restart.db", "--force")
	}
	m.want(0, "defrag-all") // which has nothing to do
	m.want(0, "defrag-all --all --dry-run --force")
	m.want(0, stop)
	m.want(0, start)
	m.await(lenientHealth, "!"+hidden)
	m.want(0, "get state", "first")
}

func TestAStartMakesTheKubeletForgetAFailedPod(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	m.want(0, stop)
	m.write("/etc/systemd/system/kubelet.service", "[Service]\n")
	// This kubelet starts etcd only after its restart.
	m.write("/run/bin/systemctl", "#!/bin/sh\n[ $1 != try-restart ] || rm "+kubeletStopped+"\n")
	m.write(kubeletStopped, "")
	must(t, os.Rename(m.root+"/etc/kubernetes/stopped-manifests/etcd.yaml", m.root+m.settings()))
	m.want(0, start)
}

func TestLongAStartEndsWithTheMessageOfEtcd(t *testing.T) {
	need.SecondTier(t)
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, true)[0]
	m.want(0, stop)
	settings := m.read(variables)
	m.write(variables, settings+"ETCD_HEARTBEAT_INTERVAL=100000\n")
	// The journal has the lines that the etcd of this machine has printed, with the time of the last one.
	log := m.root + etcdLog
	m.write("/run/bin/journalctl", `#!/bin/sh
sed 's/[\\"]/\\&/g; s/.*/{"MESSAGE":"&","__REALTIME_TIMESTAMP":"'$(date -r `+log+` +%s%6N)'"}/' `+log)
	m.want(1, start, "a setting is invalid", "etcd ended at", "heartbeat-interval", "!not done within")
	m.want(0, stop)
	m.write(variables, settings)
	m.want(0, start)
}

func TestDoneAfterARestoreMeansThatKubernetesWorks(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	m.want(0, save)
	m.want(0, start, "not checked whether the API server reads Secrets", "has no /etc/kubernetes/admin.conf")

	m.completeKubeadm()
	own := m.superviseController("kube-controller-manager", "/etc/own.conf")
	other := m.superviseController("kube-controller-manager", "/etc/other.conf")
	m.write(manifests+"kube-controller-manager.yaml", pod("kube-controller-manager", "kubeconfig=/etc/own.conf"))
	m.write(manifests+"kube-scheduler.yaml", pod("kube-scheduler", "v=1"))
	m.want(0, restore, "the API server is ready, and reads Secrets", "!not checked whether", "!has not started")
	if len(own) != 1 || len(other) != 0 {
		t.Errorf("the controller of this node has ended %d times, and that of another cluster %d times", len(own), len(other))
	}
}

// superviseController runs a process with the name and the flag of a controller, and starts it again when it ends. The
// channel has an item for each end.
func (m *machine) superviseController(program, kubeconfig string) chan struct{} {
	script, ends := m.t.TempDir()+"/"+program, make(chan struct{}, 8)
	must(m.t, os.WriteFile(script, []byte("#!/bin/sh\n: >$0.runs\nread line\n"), 0o700))
	input, keepOpen, err := os.Pipe()
	must(m.t, err)
	m.t.Cleanup(func() { _ = keepOpen.Close() })
	go func() {
		for m.t.Context().Err() == nil {
			cmd := m.command(script, "--kubeconfig="+kubeconfig)
			cmd.Stdin = input
			_ = cmd.Run()
			ends <- struct{}{}
		}
	}()
	etcdtest.Until(m.t, program, func(context.Context) bool {
		_, err := os.Stat(script + ".runs")
		return err == nil
	})
	return ends
}
