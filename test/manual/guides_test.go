package manual_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/objects/sample"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/commandstest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/guide"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/tempdir"
)

// docs is the folder of the pages.
const docs = "../../docs/"

// rootPages are the pages beside that directory.
func rootPages() []string {
	return []string{"../../README.md", "../../CONTRIBUTING.md", "../../SECURITY.md", "../../CHANGELOG.md"}
}

// guides are the pages whose commands are run on one cluster, in this order. TestJourney runs those on backups and restores.
// The pages that begin with a playground, such as the README, have their own tests.
func guides() []string {
	return []string{
		"monitoring.md", "health.md", "inspect.md#read-database-files", "maintenance.md", "outage.md",
		"reference/outage.md", "connect.md", "scripting.md", "migrating.md", "reference/other-tools.md",
	}
}

func TestCommandsInGuidesAreCommandLines(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	for _, page := range append(guide.UserPages(t, docs), docs+"../README.md") {
		for _, c := range clitest.GuideCommands(t, page) {
			_, line, _ := strings.Cut(c.Line, "etcdkit ")
			line, _, _ = strings.Cut(line, " || ")
			t.Run(c.Where, func(t *testing.T) { commandstest.CheckLine(t, clitest.ShellWords(line)) })
		}
	}
}

// Runs the commands of each guide as they stand, in their order, except for places
// that are not on this machine: addresses, certificates, folders, a bucket.
func TestTheCommandsOfTheGuidesWork(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3})
	objects := fillWithSample(t, etcdtest.Client(t, cluster.Endpoints()...))
	sh := newGuideShell(t, cluster)
	sh.Write(t, "encryption.yaml", string(objects.EncryptionConfig()))
	if code, out := sh.Sh(t, sh.Here("etcdkit snapshot save /var/backups/etcd/")); code != 0 {
		t.Fatalf("exit code %d\n%s", code, out)
	}
	for _, page := range guides() {
		t.Run(filepath.Base(page), func(t *testing.T) { sh.Run(t, docs+page) })
	}
}

func TestTheCommandsOfTheSecretsGuideWork(t *testing.T) {
	t.Parallel()
	// The guide reads the data directory right after it was filled.
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: []string{"--backend-batch-interval=1ms"}})
	objects := fillWithSample(t, etcdtest.Client(t, cluster.Endpoints()...))
	sh := newGuideShell(t, cluster)
	sh.Write(t, "encryption.yaml", string(objects.EncryptionConfig()))
	sh.Run(t, "../../docs/secrets.md")
	session := &clitest.Session{T: t, Endpoint: cluster.Endpoints()[0]}
	out := session.Show(true, "secrets", "scan").Out
	guide.Read(t, docs+"secrets.md").Shows("RESOURCE", out)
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
	sh.Run(t, docs+"inspect.md#read-kubernetes-objects")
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
		"ETCDKIT_COMMAND_TIMEOUT=1m", "ETCDKIT_DIAL_TIMEOUT=1m", // for a loaded machine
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
