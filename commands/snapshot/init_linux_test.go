package snapshot_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// cronNode returns a function that runs commands in a new shell of root, on a machine with cron and without variables.
// Its folder is $R. The commands must end with this exit code, and print the texts.
func cronNode(t *testing.T) func(code int, commands string, texts ...string) string {
	root := t.TempDir()
	clitest.Installed(t, root)
	sh := &clitest.GuideShell{Dir: root, Env: []string{
		"PATH=" + root + ":/usr/bin:/bin", "HOME=" + root, "R=" + root, machine.Variable + "=" + root,
		"AWS_EC2_METADATA_DISABLED=true", "ETCDKIT_COMMAND_TIMEOUT=" + clitest.Patience, "ETCDKIT_DIAL_TIMEOUT=" + clitest.Patience,
	}}
	run := func(want int, commands string, texts ...string) string {
		t.Helper()
		code, out := sh.Sh(t, "set -e\n"+commands)
		if code != want {
			t.Fatalf("%s\nexit code %d, want %d\n%s", commands, code, want, out)
		}
		for _, text := range texts {
			if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
				t.Errorf("%s\nwant %q in\n%s", commands, text, out)
			}
		}
		return out
	}
	run(0, "mkdir -p etc/cron.d usr/sbin; touch usr/sbin/cron")
	return run
}

func TestANewShellUsesTheSecretsOfTheJob(t *testing.T) {
	t.Parallel()
	run, s3 := cronNode(t), s3test.Start(t, s3test.Options{})
	endpoint := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0]
	etcdtest.EnableAuth(t, etcdtest.Client(t, endpoint), "open sesame")
	bucket := "s3://" + s3.Bucket(t)
	out := run(0, "env ETCDCTL_PASSWORD='open sesame' "+hint.ShellLine(s3.Environ()...)+" etcdkit snapshot init "+bucket+"/etcd/ --s3-endpoint "+s3.URL+
		" --endpoints "+endpoint+" --user root --schedule hourly", "a test run has succeeded")
	if strings.Contains(out, "sesame") || strings.Contains(out, s3.SecretKey) || strings.Contains(out, "local directory") {
		t.Error("the output has a secret, or takes the bucket for a directory")
	}
	run(0, "etcdkit snapshot save @main; etcdkit snapshot list "+bucket+"/etcd/; etcdkit config validate")
	run(0, "etcdkit snapshot age @main -o jsonpath='limit {.maxSeconds}.'", "limit 10800.")
	run(0, "etcdkit snapshot age @main --max 26h -o jsonpath='limit {.maxSeconds}.'", "limit 93600.")
	run(0, "etcdkit snapshot init --schedule 6h", "every 6h")
	run(0, "cp etc/etcdkit/backup.env saved; sed -i 's/^BACKUP_MAX_AGE=.*/BACKUP_MAX_AGE=1ms/' etc/etcdkit/backup.env")
	run(3, "etcdkit snapshot age @main --quiet", "BACKUP_MAX_AGE in backup.env; --max overrides it")
	run(0, "etcdkit snapshot age @main --max 1h; cp saved etc/etcdkit/backup.env")

	// The keys go to no other repository or server, and not to a command that deletes in a place without a name.
	var requests atomic.Int32
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
	t.Cleanup(other.Close)
	const noKeys = "no S3 credentials"
	run(2, "etcdkit snapshot list @main --s3-endpoint "+other.URL, noKeys)
	run(2, "etcdkit snapshot copy @main "+bucket+"/etcd/ --to-s3-endpoint "+other.URL, noKeys)
	run(2, "etcdkit snapshot list "+bucket+"/etcd2/ --s3-endpoint "+s3.URL, noKeys)
	run(2, "etcdkit snapshot prune "+bucket+"/etcd/ --keep-last 1 --s3-endpoint "+s3.URL, noKeys)
	if requests.Load() != 0 {
		t.Error("another server got a request")
	}

	// Nor does the password go to another context.
	run(2, "etcdkit config set-context other --endpoints "+other.URL+" --user root --password env:ETCDCTL_PASSWORD\netcdkit get a --context other", "ETCDCTL_PASSWORD is not set")
	// Without a current context, as on a node, a save still reaches the cluster of the job.
	run(0, "sed -i '/^context:/d' etc/etcdkit/config.yaml; etcdkit snapshot save @main", endpoint)
	// A file of root's own does not hide the repository.
	run(0, "mkdir -p .config/etcdkit; touch .config/etcdkit/config.yaml; etcdkit snapshot list @main")
	run(2, "rm -r .config; chmod 666 etc/etcdkit/backup.env; etcdkit snapshot list @main", noKeys, "backup.env: it can be written by other users")
}

// startNewerEtcd returns the endpoint of a server whose database has the storage version of the next minor release.
func startNewerEtcd(t *testing.T) string {
	need.FirstTier(t)
	cfg := embed.NewConfig()
	client, peer := []url.URL{{Scheme: "http", Host: porttest.Reserve(t)}}, []url.URL{{Scheme: "http", Host: porttest.Reserve(t)}}
	cfg.Dir = t.TempDir()
	cfg.LogOutputs = []string{filepath.Join(cfg.Dir, "log")}
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = client, client
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = peer, peer
	cfg.InitialCluster = cfg.InitialClusterFromName(cfg.Name)
	etcd, err := embed.StartEtcd(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(etcd.Close)
	<-etcd.Server.ReadyNotify()
	etcdtest.AwaitStorageVersion(t, etcdtest.Client(t, client[0].String()), "3.7.0")
	later := semver.New(version.Version)
	later.BumpMinor()
	tx := etcd.Server.Backend().BatchTx()
	tx.LockOutsideApply()
	schema.UnsafeSetStorageVersion(tx, later)
	tx.Unlock()
	etcd.Server.Backend().ForceCommit()
	return client[0].String()
}

func TestANewerEtcdDoesNotStopTheBackups(t *testing.T) {
	t.Parallel()
	run := cronNode(t)
	const tooOld = "etcdkit is too old to start etcd from this backup"
	run(0, "etcdkit snapshot init repo --schedule hourly --endpoints "+startNewerEtcd(t), "warning: "+tooOld, "drill PARTLY VERIFIED (level: decoded)", "a test run has succeeded")
	run(4, "etcdkit snapshot verify @main --drill", tooOld, "ok restore", "skipped boot")
	run(0, "etcdkit snapshot age @main --verified-max 8d")
	run(0, "etcdkit snapshot init -o jsonpath='drilled: {.drilled}'", "drilled: false")
}

func TestOtherUsersGetNoWarningAboutTheFileOfRoot(t *testing.T) {
	t.Parallel()
	home, run := asUser(t)
	out := run("mkdir -p etc/etcdkit; chmod 0 etc/etcdkit; export " + machine.Variable + "=$HOME; etcdkit get a")
	advice := run("export " + machine.Variable + "=$HOME; ! etcdkit snapshot list @main")
	if err := os.Chmod(home+"/etc/etcdkit", 0o700); err != nil {
		t.Fatal(err)
	}
	if out != "" || !strings.Contains(advice, "run the command with sudo") {
		t.Errorf("want no warning, and advice where the file matters:\n%s%s", out, advice)
	}
}
