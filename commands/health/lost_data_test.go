package health_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// A workstation has no etcd, and one context with a repository.
type workstation struct {
	t       *testing.T
	config  string
	environ []string
}

func newWorkstation(t *testing.T, repository string, endpoints ...string) *workstation {
	w := &workstation{t: t, config: filepath.Join(t.TempDir(), "config.yaml"), environ: []string{"AWS_EC2_METADATA_DISABLED=true"}}
	text := fmt.Sprintf("context: prod\ncontexts:\n  prod:\n    endpoints: [%s]\n    repository: main\nrepositories:\n  main: %s\n", strings.Join(endpoints, ", "), repository)
	if err := os.WriteFile(w.config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return w
}

// run returns all output of a command line.
func (w *workstation) run(want int, line string) string {
	w.t.Helper()
	var out clitest.LockedBuffer
	args := append([]string{"etcdkit"}, clitest.ShellWords(line)...)
	env := clitest.NewEnv(w.t, args, &out, &out)
	env.Environ = append(append(env.Environ, w.environ...), "ETCDKIT_CONFIG="+w.config)
	if code := commands.Main(w.t.Context(), args, env); code != want {
		w.t.Fatalf("%s: exit code %d, want %d\n%s", line, code, want, &out)
	}
	return out.String()
}

const (
	hastyHealth  = "health --strict --sample 0 --max-latency 1m"
	strictHealth = hastyHealth + " --command-timeout 5m"
)

func (w *workstation) wantNoComparison() {
	w.t.Helper()
	if out := w.run(0, hastyHealth); !strings.Contains(out, "not compared with the backups") || strings.Contains(out, "warning") {
		w.t.Errorf("the report of a well cluster whose store fails:\n%s", out)
	}
}

func (w *workstation) wantNoWordOfBackups() {
	w.t.Helper()
	if out := w.run(0, strictHealth); regexp.MustCompile(`backup|warning|S3|lost`).MatchString(out) {
		w.t.Errorf("the report of a well cluster:\n%s", out)
	}
}

// wantLoss returns the backup that the report says to restore, which must be the one that the save has named.
func (w *workstation) wantLoss() string {
	w.t.Helper()
	restore := regexp.MustCompile(`snapshot restore (\S+)`)
	ofSave, report := restore.FindStringSubmatch(w.run(3, "snapshot save @main")), w.run(3, strictHealth)
	if ofSave == nil || !strings.Contains(report, "DEGRADED") || !strings.Contains(report, ofSave[0]) {
		w.t.Fatalf("want the advice %q in:\n%s", ofSave, report)
	}
	return ofSave[1]
}

func TestHealthOnAWorkstationReportsDeletedKeysUntilARestore(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	m := cluster.Members[0]
	w := newWorkstation(t, "{url: "+t.TempDir()+"/}", m.Endpoint)
	etcdtest.Fill(t, etcdtest.Client(t, m.Endpoint), "/app/", 200, 10)
	w.wantNoWordOfBackups()
	w.run(0, "snapshot save @main")
	w.wantNoWordOfBackups()
	for range 2 { // the second loss is that of a restored cluster
		w.run(0, "del --prefix /app/ --yes")
		early := w.run(3, strictHealth)
		backup := w.wantLoss()
		if !strings.Contains(early, "snapshot restore "+backup) {
			t.Errorf("want the restore of %s before the next save:\n%s", backup, early)
		}
		m.Stop()
		w.run(0, fmt.Sprintf("snapshot restore %s --move-aside --data-dir %s --name %s --initial-cluster %s --initial-cluster-token same", backup, m.DataDir, m.Name, cluster.InitialCluster()))
		m.Start()
		w.wantNoWordOfBackups()
		w.run(0, "snapshot save @main")
		w.wantNoWordOfBackups()
	}
}

func TestHealthOnAWorkstationGivesNoWarningForAStoreThatItCannotRead(t *testing.T) {
	t.Parallel()
	var asked atomic.Int32
	metadata := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		w.WriteHeader(http.StatusNotFound)
	}))
	defer metadata.Close()
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer silent.Close()
	endpoint := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0]
	newWorkstation(t, "{url: "+t.TempDir()+"/unmounted/}", endpoint).wantNoComparison()

	w := newWorkstation(t, "{url: 's3://backups/', insecureSkipVerify: true, endpoint: '"+silent.URL+"'}", endpoint)
	w.wantNoWordOfBackups() // it has no credentials
	w = newWorkstation(t, "{url: 'azblob://backups/', azureEndpoint: '"+strings.Replace(silent.URL, "http:", "https:", 1)+"'}", endpoint)
	w.environ = append(w.environ, "AZURE_STORAGE_ACCOUNT=account", "AZURE_POD_IDENTITY_AUTHORITY_HOST="+metadata.URL)
	w.wantNoWordOfBackups()
	if asked.Load() > 0 {
		t.Error("health has asked the metadata service")
	}
}

func TestHealthNoticesAMemberThatHasStartedEmptyAndAlone(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	m := cluster.Members[0]
	w := newWorkstation(t, "{url: "+t.TempDir()+"/}", m.Endpoint)
	etcdtest.Fill(t, etcdtest.Client(t, m.Endpoint), "/app/", 200, 10)
	w.run(0, "move-leader "+m.Name) // a save prefers a follower
	w.run(0, "snapshot save @main --cluster")
	for _, each := range cluster.Members {
		each.Kill()
	}
	if err := os.RemoveAll(m.DataDir); err != nil {
		t.Fatal(err)
	}
	m.AddFlags("--initial-cluster", strings.Split(cluster.InitialCluster(), ",")[0])
	m.Start()
	w.wantLoss()
}
