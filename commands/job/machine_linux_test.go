package job_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestMain(m *testing.M) { clitest.Main(m) }

const (
	jobsFile = "etc/etcdkit/jobs.yaml"
	cronFile = "etc/cron.d/etcdkit"
	units    = "etc/systemd/system/"
)

// mayKill counts down the file fuse, and then kills the process in the file victim. The stand-ins call it first.
const mayKill = `if [ -e "$R/fuse" ]; then
  read -r left <"$R/fuse"; echo $((left - 1)) >"$R/fuse"
  if [ "$left" = 0 ]; then kill -9 "$(cat "$R/victim")"; exit 1; fi
fi
`

// machine is a root directory with the settings that dc4653d8 has written, one backup, and no job.
type machine struct {
	t         *testing.T
	root      string
	endpoint  string
	scheduler string // cron or systemd
	sh        *clitest.GuideShell
}

func startEtcd(t *testing.T) string {
	return etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0]
}

func newMachine(t *testing.T, scheduler, endpoint string) *machine {
	root, binaries := t.TempDir(), t.TempDir()
	clitest.Installed(t, binaries)
	source, err := os.Getwd()
	must(t, err)
	m := &machine{t: t, root: root, endpoint: endpoint, scheduler: scheduler}
	m.sh = &clitest.GuideShell{Dir: root, Env: []string{"PATH=" + root + "/usr/local/bin:/usr/bin:/bin", "HOME=" + root, "R=" + root, "SOURCE=" + source}}
	m.write("may-kill", mayKill)
	m.write("usr/local/bin/etcdkit", fmt.Sprintf(`#!/bin/sh
export R=%s %s=%[1]s XDG_STATE_HOME=%[1]s/var/lib AWS_EC2_METADATA_DISABLED=true ETCDKIT_COMMAND_TIMEOUT=%[3]s ETCDKIT_DIAL_TIMEOUT=%[3]s
. $R/may-kill
exec %s/etcdkit "$@"
`, root, machinetest.Variable, clitest.Patience, binaries))
	m.write("usr/local/bin/journalctl", "#!/bin/sh\n")
	m.write("usr/local/bin/crontab", "#!/bin/sh\n")
	m.write(map[string]string{"cron": "usr/sbin/cron", "systemd": "run/systemd/system/.keep"}[scheduler], "")
	m.run(0, `umask 022; install "$SOURCE/testdata/systemctl" usr/local/bin; mkdir -p old etc/etcdkit etc/cron.d
		tar -C old -xzf "$SOURCE/../../test/compat/testdata/releases/dc4653d8/machine.tar.gz" etc
		for file in config.yaml backup.env; do sed -E "/nodeFiles/d; s,([ =])/,\1$R/," old/etc/etcdkit/$file >etc/etcdkit/$file; done
		echo ETCDKIT_CONTEXT=main >>etc/etcdkit/backup.env
		echo 'contexts: {main: {endpoints: ["`+endpoint+`"]}}' >>etc/etcdkit/config.yaml
		etcdkit snapshot save @main`)
	return m
}

// installOldJob adds the daily job of dc4653d8.
func (m *machine) installOldJob() {
	if m.scheduler == "cron" {
		m.run(0, `sed "s, /, $R/,g" old/etc/cron.d.unused/etcdkit >`+cronFile)
		return
	}
	m.run(0, "mkdir -p "+units+"; cp -R old/"+units+"etcdkit* "+units+"; systemctl enable etcdkit-backup.timer")
}

// run runs commands that must end with an exit code, and print the texts.
func (m *machine) run(want int, commands string, texts ...string) string {
	m.t.Helper()
	code, out := m.sh.Sh(m.t, "set -e\n"+commands)
	if code != want {
		m.t.Fatalf("%s\nexit code %d, want %d\n%s", commands, code, want, out)
	}
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			m.t.Errorf("%s\nwant %q in\n%s", commands, text, out)
		}
	}
	return out
}

func (m *machine) write(name, content string) {
	path := filepath.Join(m.root, name)
	must(m.t, os.MkdirAll(filepath.Dir(path), 0o700))
	m.run(0, "cat >"+name+" <<'END'\n"+strings.TrimSuffix(content, "\n")+"\nEND\nchmod 700 "+name) // this process must not hold a script open
}

// read returns "" for a missing file.
func (m *machine) read(name string) string {
	raw, _ := os.ReadFile(filepath.Join(m.root, name))
	return string(raw)
}

type listedJob struct {
	Name, Status, Schedule, Scheduler string
	Managed                           bool
}

func (m *machine) list() map[string]listedJob {
	m.t.Helper()
	var listing struct{ Jobs []listedJob }
	must(m.t, json.Unmarshal([]byte(m.run(0, "etcdkit job list -o json")), &listing))
	jobs := map[string]listedJob{}
	for _, j := range listing.Jobs {
		jobs[j.Name] = j
	}
	return jobs
}

// pingServer returns a ping URL, and a function that checks all calls so far.
func pingServer(t *testing.T) (url string, want func(calls string)) {
	var got clitest.LockedBuffer
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		fmt.Fprint(&got, map[string]string{"/token": "ok ", "/token/fail": "fail "}[r.URL.Path])
	}))
	t.Cleanup(server.Close)
	return server.URL + "/token", func(calls string) {
		t.Helper()
		if strings.TrimSpace(got.String()) != calls {
			t.Errorf("got the pings %q, want %q", got.String(), calls)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
