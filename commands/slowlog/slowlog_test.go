package slowlog_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

const slowSync = `{"level":"warn","ts":"2026-03-01T10:00:05.000Z","caller":"wal/wal.go:805","msg":"slow fdatasync","took":"1.5s","expected-duration":"1s"}` + "\n"

// largeRead returns the message about a slow read of a prefix, which must need no escapes.
func largeRead(prefix string) string {
	return fmt.Sprintf(`{"level":"warn","ts":"2026-03-01T10:30:00.000Z","msg":"apply request took too long","took":"2s","prefix":"read-only range ",`+
		`"request":"key:\"%s\" range_end:\"z\" ","response":"range_response_count:7000 size:13000000"}`+"\n", prefix)
}

// isolatedWaits returns ten hours of a log, in each of which one request has waited for a commit.
func isolatedWaits() string {
	var log strings.Builder
	for hour := range 10 {
		fmt.Fprintf(&log, `{"level":"info","ts":"2026-03-01T%02d:00:00Z","msg":"trace","duration":"300ms","steps":["'compare'  (duration: 300ms)"]}`+"\n", hour)
	}
	return log.String()
}

func writeFile(t *testing.T, dir, name, content string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestInputs(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	m1 := writeFile(t, dir, "m1.log", slowSync+"a line of another program\n")
	m2 := writeFile(t, dir, "m2.log", largeRead("/registry/minions/"))
	waits := writeFile(t, dir, "waits.log", strings.Repeat(`{"level":"info","ts":"2026-03-01T10:00:00Z","msg":"trace","duration":"4s",`+
		`"steps":["'process raft request'  (duration: 1s)","'compare'  (duration: 3s)"]}`+"\n", 100))
	isolated := writeFile(t, dir, "isolated.log", isolatedWaits())
	other := writeFile(t, dir, "other.log", "one\ntwo\n")
	var newestFirst strings.Builder
	for _, minute := range "654321" {
		newestFirst.WriteString(strings.Replace(slowSync, "T10:00", "T10:0"+string(minute), 1))
	}
	reversed := writeFile(t, dir, "reversed.log", newestFirst.String())
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	_, _ = w.Write([]byte(slowSync))
	_ = w.Close()
	cut := writeFile(t, dir, "cut.gz", zipped.String()[:zipped.Len()-4])
	pod := fstest.MapFS{"var/log/pods/kube-system_etcd-cp1_0a1b/etcd/0.log": {
		Data: []byte("2026-03-01T10:00:05.1Z stderr F " + slowSync), ModTime: time.Date(2026, 3, 1, 10, 1, 0, 0, time.UTC),
	}}
	for name, tc := range map[string]struct {
		args []string
		root fstest.MapFS
		code int
		want string
	}{
		"the cause and its member":   {args: []string{m1, m2}, want: "1 slow sync, up to 1.5 s (m1.log)"},
		"the resource":               {args: []string{m2}, want: "/registry/minions/ (nodes)"},
		"lines of other programs":    {args: []string{m1}, want: "2 lines of m1.log (1 not understood)"},
		"standard input":             {args: []string{"-"}, want: "Likely cause: disk."},
		"JSON":                       {args: []string{m2, "-o", "jsonpath={.periods[0].range}"}, want: "/registry/minions/"},
		"since":                      {args: []string{m1, m2, "--since", "45m"}, want: "Likely cause: large reads."},
		"nothing since":              {args: []string{m1, "--since", "5m"}, code: 4, want: "an earlier --since"},
		"an empty since":             {args: []string{m1, "--since", ""}, code: 2, want: "--since"},
		"nothing understood":         {args: []string{other}, code: 4, want: "no message of etcd in 2 lines"},
		"one wrong file":             {args: []string{m1, other}, want: "other.log has no message of etcd"},
		"a file that is cut off":     {args: []string{cut}, want: "cut.gz is cut off"},
		"a missing file":             {args: []string{filepath.Join(dir, "missing")}, code: 1, want: "missing"},
		"the newest line first":      {args: []string{reversed}, code: 2, want: "journalctl without -r"},
		"a file twice":               {args: []string{m1, m1}, code: 2, want: "twice"},
		"a log in place of the page": {args: []string{"--report", m1, m2}, code: 2, want: "refusing to overwrite"},
		"the shares":                 {args: []string{waits, m2}, want: "time: 25% raft, 75% commit or lock"},
		"each member":                {args: []string{waits, m2}, want: "m2.log: no traces"},
		"a sampled log":              {args: []string{waits}, want: "at least 100 slow requests"},
		"isolated requests":          {args: []string{isolated}, want: "for 9 h: disk, now and then"},
		"those in a table":           {args: []string{isolated, "-o", "table"}, want: "disk, now and then"},
		"those beside a period":      {args: []string{isolated, m2}, want: "large reads. Likely cause of 10 isolated slow requests: disk."},
		"a node":                     {root: pod, want: "/var/log/pods/kube-system_etcd-cp1_0a1b/etcd"},
		"no node":                    {root: fstest.MapFS{}, code: 4, want: "etcdkit slowlog FILE"},
	} {
		t.Run(name, func(t *testing.T) {
			var out clitest.LockedBuffer
			env := clitest.NewEnv(t, tc.args, &out, &out)
			env.In, env.Machine = strings.NewReader(slowSync), machinetest.New(t, tc.root)
			env.Now = func() time.Time { return time.Date(2026, 3, 1, 11, 0, 0, 0, time.UTC) }
			code := commands.Main(t.Context(), append([]string{"etcdkit", "slowlog"}, tc.args...), env)
			if code != tc.code || !strings.Contains(out.String(), tc.want) {
				t.Errorf("exit code %d, want %d and %q:\n%s", code, tc.code, tc.want, out.String())
			}
		})
	}
}

func TestTheReportKeepsTextAsText(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	log := writeFile(t, dir, "m1.log", slowSync+largeRead(`/<img src=x>\\033[2J/`))
	page := filepath.Join(dir, "slow.html")
	for endpoint, verdict := range map[string]string{
		etcdtest.StartServers(t, etcdtest.ServerOptions{}).Members[0].Endpoint: "the cluster with the members m1",
		"http://" + porttest.Reserve(t):                                        "no cluster was reached",
	} {
		code, out, errs := clitest.Kit(t, "slowlog", log, "--report", page, "--endpoints", endpoint)
		raw, err := os.ReadFile(page)
		if code != 0 || err != nil {
			t.Fatalf("exit code %d, %v: %s", code, err, errs)
		}
		html := string(raw)
		for _, want := range []string{verdict, `large reads of /&lt;img src=x&gt;\x1b[2J/`, `<rect class="bar"`, `<rect class="period"`} {
			if !strings.Contains(html, want) {
				t.Errorf("the page lacks %q", want)
			}
		}
		if strings.Contains(html, "<img") || strings.Contains(html+out, "\x1b") {
			t.Error("a key has become markup or a control sequence")
		}
	}
}
