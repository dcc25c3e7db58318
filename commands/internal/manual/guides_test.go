package manual_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/commandstest"
	"github.com/etcdkit/etcdkit/internal/kube/sample"
	"github.com/etcdkit/etcdkit/internal/testing/clitest"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/internal/testing/tempdir"
)

// guides are the pages whose commands are run, those that belong together on
// one cluster.
func guides() []string {
	return []string{
		"../../../README.md", "../../../docs/getting-started.md", "../../../docs/restore.md", "../../../docs/restore-details.md", "../../../docs/backups.md", "../../../docs/backup-details.md",
		"../../../docs/health.md", "../../../docs/health-details.md", "../../../docs/configuration-details.md",
		"../../../docs/files.md", "../../../docs/maintenance.md", "../../../docs/members.md", "../../../docs/disaster-recovery.md", "../../../docs/tls-and-auth.md", "../../../docs/disk.md",
		"../../../docs/configuration.md", "../../../docs/from-etcdctl.md", "../../../docs/json.md", "../../../docs/monitoring.md",
		"../../../docs/from-cron.md", "../../../docs/from-etcd-defrag.md", "../../../docs/from-k3s.md", "../../../docs/from-etcd-backup-restore.md", "../../../docs/kubeadm-to-s3.md",
	}
}

func TestCommandsInGuidesAreCommandLines(t *testing.T) {
	t.Parallel()
	for _, page := range append(guides(), "../../../docs/archive.md", "../../../docs/kubeadm-restore.md", "../../../docs/secrets.md", "../../../docs/kube.md", "../../../docs/kube-details.md", "../../../docs/kube-extract.md", "../../../docs/from-auger.md", "../../../docs/top.md", "../../../docs/troubleshooting.md") {
		for _, c := range clitest.GuideCommands(t, page) {
			_, line, _ := strings.Cut(c.Line, "etcdkit ")
			t.Run(c.Where, func(t *testing.T) { commandstest.CheckLine(t, clitest.ShellWords(line)) })
		}
	}
}

// Runs the commands of each guide as they stand, in their order, but for places
// that are not on this machine: addresses, certificates, folders, a bucket.
func TestTheCommandsOfTheGuidesWork(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3})
	objects := fillWithSample(t, etcdtest.Client(t, cluster.Endpoints()...))
	sh := newGuideShell(t, cluster)
	sh.Write(t, "encryption.yaml", string(objects.EncryptionConfig()))
	for _, page := range guides() {
		t.Run(filepath.Base(page), func(t *testing.T) { sh.Run(t, page) })
	}
}

func TestTheCommandsOfTheSecretsGuideWork(t *testing.T) {
	t.Parallel()
	// The guide looks into the file right after a write.
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: []string{"--backend-batch-interval=1ms"}})
	sh := newGuideShell(t, cluster)
	backup, err := os.ReadFile("../../../internal/testing/snapshottest/testdata/kubernetes.db") // the cluster's own has no objects
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(sh.Dir, "backup.db"), backup, 0o600); err != nil {
		t.Fatal(err)
	}
	sh.Run(t, "../../../docs/secrets.md")
}

func TestTheCommandsOfTheKubernetesGuideWork(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	objects := fillWithSample(t, client)
	sh := newGuideShell(t, cluster)
	sh.Write(t, "encryption-config.yaml", string(objects.EncryptionConfig()))
	sh.Write(t, "config.yaml", "repositories: {main: {url: "+sh.Dir+"/main/}}\n")
	sh.Env = append(sh.Env, "ETCDKIT_CONFIG="+filepath.Join(sh.Dir, "config.yaml"))
	if code, out := sh.Sh(t, "etcdkit snapshot save @main"); code != 0 {
		t.Fatalf("exit code %d\n%s", code, out)
	}
	go objects.Run(t.Context(), client)
	sh.Run(t, "../../../docs/from-auger.md")
	sh.Run(t, "../../../docs/kube.md")
	sh.Run(t, "../../../docs/kube-details.md")
}

// fillWithSample writes the objects of the playground to a cluster.
func fillWithSample(t *testing.T, client *clientv3.Client) *sample.Cluster {
	t.Helper()
	objects, err := sample.NewCluster(time.Now())
	if err == nil {
		err = objects.Fill(t.Context(), client)
	}
	if err != nil {
		t.Fatal(err)
	}
	return objects
}

func newGuideShell(t *testing.T, cluster *etcdtest.Servers) *clitest.GuideShell {
	t.Helper()
	dir := tempdir.New(t) // a guide measures the disk
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	clitest.Installed(t, dir)
	if err := os.WriteFile(filepath.Join(dir, "key.txt"), []byte(identity.String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	clitest.KeyFiles(t, dir, "etcd")
	sh := &clitest.GuideShell{Dir: dir, Recipient: identity.Recipient().String(), Env: []string{
		"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir, "XDG_STATE_HOME=" + dir + "/state", "DIR=" + cluster.Members[0].DataDir,
		"ETCDKIT_ENDPOINTS=" + strings.Join(cluster.Endpoints(), ","),
		"ETCDKIT_COMMAND_TIMEOUT=1m", // for a loaded machine
	}}
	for _, line := range []string{ // what guides take for granted
		"etcdkit snapshot save backup.db",
		"mkdir -p bucket && etcdkit snapshot save bucket/backups/etcd/",
		"etcdkit snapshot restore backup.db --data-dir m1 --name m1",
	} {
		if code, out := sh.Sh(t, line); code != 0 {
			t.Fatalf("%s: exit code %d\n%s", line, code, out)
		}
	}
	return sh
}
