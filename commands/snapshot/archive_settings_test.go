package snapshot_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// runningArchiver archives a cluster in dir/repo/, which is @main of dir/config.yaml.
type runningArchiver struct {
	*clitest.Session
	t        *testing.T
	dir      string
	do       func(code int, line, pattern string) string
	old, new string // public keys, whose secret keys are the files old and new
	printed  clitest.LockedBuffer
	stop     func()
	ended    chan struct{}
	code     int
}

func newRunningArchiver(t *testing.T) *runningArchiver {
	t.Helper()
	r := &runningArchiver{Session: clitest.NewSession(t), t: t, dir: t.TempDir(), ended: make(chan struct{})}
	r.do = lineChecker(t, r.dir, r.Endpoint)
	key := regexp.MustCompile(`age1\w+`)
	r.old, r.new = key.FindString(r.do(0, "snapshot keygen DIR/old", "")), key.FindString(r.do(0, "snapshot keygen DIR/new", ""))
	return r
}

func (r *runningArchiver) write(name, content string) {
	r.t.Helper()
	if err := os.WriteFile(filepath.Join(r.dir, name), []byte(strings.ReplaceAll(content, "DIR", r.dir)), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

func (r *runningArchiver) configure(settings string) {
	r.t.Helper()
	r.write("config.yaml", "repositories: {main: {"+settings+"}}\n")
}

func (r *runningArchiver) start(line string) {
	r.t.Helper()
	r.startConfigured("--endpoints " + r.Endpoint + " " + line)
}

// startConfigured leaves the endpoints to the configuration file.
func (r *runningArchiver) startConfigured(line string) {
	r.t.Helper()
	args := strings.Fields(strings.ReplaceAll("etcdkit snapshot archive --config DIR/config.yaml "+line, "DIR", r.dir))
	env := clitest.NewEnv(r.t, args, io.Discard, &r.printed)
	ctx, stop := context.WithCancel(r.t.Context())
	go func() {
		defer close(r.ended)
		r.code = commands.Main(ctx, args, env)
	}()
	r.stop = func() { stop(); <-r.ended }
	r.t.Cleanup(func() {
		r.stop()
		r.t.Log(r.printed.String())
	})
	r.awaitMessage("saved base")
}

func (r *runningArchiver) awaitMessage(text string) {
	r.t.Helper()
	etcdtest.Until(r.t, text, func(context.Context) bool { return strings.Contains(r.printed.String(), text) })
}

// put writes a key, and returns its revision.
func (r *runningArchiver) put(key string) int64 {
	r.t.Helper()
	return must(r.Client.Put(r.t.Context(), key, "v"))(r.t).Header.Revision
}

// awaitKey waits until db get finds a key in a source.
func (r *runningArchiver) awaitKey(source, key string) {
	r.t.Helper()
	etcdtest.Until(r.t, key+" in "+source, func(context.Context) bool {
		code, _, _ := clitest.Kit(r.t, strings.Fields(strings.ReplaceAll("db get "+source+" "+key, "DIR", r.dir))...)
		return code == 0
	})
}

// segmentsFrom returns the segments in dir/repo/ that have a revision or a later one.
func (r *runningArchiver) segmentsFrom(revision int64) (found []*changelog.Manifest) {
	r.t.Helper()
	for _, file := range must(filepath.Glob(r.dir + "/repo/*/log/[0-9]*.json"))(r.t) {
		var m changelog.Manifest
		if err := json.Unmarshal(must(os.ReadFile(file))(r.t), &m); err != nil {
			r.t.Fatal(err)
		}
		if m.Last >= revision {
			found = append(found, &m)
		}
	}
	return found
}

func TestARunningArchiverTakesANewKey(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ before, line string }{
		"another key":        {", encryptTo: [OLD]", "@main"},
		"after clear text":   {"", "@main --spool DIR/spool"},
		"named by its path":  {", encryptTo: [OLD]", "DIR/repo/"},
		"in a file of keys":  {", encryptTo: [DIR/keys]", "@main"},
		"in an open segment": {", encryptTo: [OLD]", "@main --interval 1h"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRunningArchiver(t)
			r.write("keys", r.old)
			r.configure("url: DIR/repo/" + strings.ReplaceAll(tc.before, "OLD", r.old))
			r.start("--interval 50ms " + tc.line)
			before := r.put("before")
			if strings.Contains(tc.before, "keys") {
				r.write("keys", r.new)
			} else {
				r.do(0, "config set-repository main --config DIR/config.yaml --encrypt-to "+r.new, "")
			}
			after := r.put("after")
			r.awaitKey("DIR/repo/latest --identity DIR/new", "after")
			r.stop()
			segments := r.segmentsFrom(after)
			if r.code != 0 || len(segments) == 0 || slices.ContainsFunc(segments, func(m *changelog.Manifest) bool { return !slices.Equal(m.Recipients, []string{r.new}) }) {
				t.Errorf("exit code %d; of %d segments after the change, not all have only the new key", r.code, len(segments))
			}
			r.do(0, "snapshot restore DIR/repo/@end --identity DIR/new --data-dir DIR/restored", "")
			r.do(0, fmt.Sprintf("db get DIR/repo/@%d before --identity DIR/old --identity DIR/new", before), "v")
		})
	}
}

func TestARunningArchiverFollowsItsLocationAndItsSigningKey(t *testing.T) {
	t.Parallel()
	r := newRunningArchiver(t)
	first, second := clitest.KeyFiles(t, r.dir, "first"), clitest.KeyFiles(t, r.dir, "second")
	r.configure("url: DIR/repo/, signWith: DIR/first.key, trust: [" + first + "]")
	r.start("@main --interval 50ms")
	r.configure("url: DIR/repo/, signWith: DIR/second.key, trust: [" + second + "]")
	r.put("signed")
	r.awaitKey("DIR/repo/@end --trust "+second, "signed")

	r.configure("url: DIR/old/below-a-file/")
	moved := r.put("moved")
	r.awaitMessage("new changes are not archived")
	r.configure("url: DIR/moved/")
	r.awaitKey("DIR/moved/@end", "moved")
	if len(r.segmentsFrom(moved)) > 0 {
		t.Error("the previous location has a change from after the move")
	}
}

func TestARunningArchiverOutlastsAnInvalidFileButNotALostKey(t *testing.T) {
	t.Parallel()
	for _, target := range []string{"@main", "DIR/repo/"} {
		t.Run(target, func(t *testing.T) {
			t.Parallel()
			r := newRunningArchiver(t)
			r.configure("url: DIR/repo/, encryptTo: [" + r.old + "]")
			r.start(target + " --interval 50ms")
			for i, damage := range []func(){
				func() { r.write("config.yaml", "") },
				func() { r.write("config.yaml", "repositories: {") },
				func() { _ = os.Remove(r.dir + "/config.yaml") },
				func() { r.configure("url: DIR/repo/, encryptTo: [DIR/missing]") },
			} {
				damage()
				r.put(fmt.Sprint("key", i))
				r.awaitKey("DIR/repo/@end --identity DIR/old", fmt.Sprint("key", i))
			}
			if printed := r.printed.String(); !strings.Contains(printed, "keeping the previous settings") || strings.Contains(printed, "have changed") {
				t.Error("want a warning, and no new start")
			}
			r.configure("url: DIR/repo/")
			last := r.put("last")
			r.awaitMessage("refusing to store clear text")
			<-r.ended
			if r.code != 5 || len(r.segmentsFrom(last)) > 0 {
				t.Errorf("exit code %d, want 5 and no new segment", r.code)
			}
		})
	}
}

func TestNewSettingsLoseNoChangeThatOnlyTheArchiverHas(t *testing.T) {
	t.Parallel()
	r := newRunningArchiver(t)
	r.configure("url: DIR/repo/, encryptTo: [" + r.old + "]")
	r.start("@main --interval 1h")
	etcdtest.Until(t, "the watch", func(context.Context) bool { return len(must(filepath.Glob(r.dir+"/repo/*/log/*"))(t)) > 0 })
	compacted := r.put("compacted")
	must(r.Client.Compact(t.Context(), r.put("later")))(t)
	r.configure("url: DIR/repo/, encryptTo: [" + r.new + "]")
	r.awaitKey("DIR/repo/latest --identity DIR/new", "later")
	r.stop()
	r.do(0, fmt.Sprintf("db get DIR/repo/@%d compacted --identity DIR/old --identity DIR/new", compacted), "v")
}

func TestNewSettingsLeaveNoGapInTheLogOfABusyCluster(t *testing.T) {
	t.Parallel()
	r := newRunningArchiver(t)
	writing, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for sleep.For(writing, time.Millisecond) == nil {
			_, _ = r.Client.Put(writing, "busy", "v")
		}
	})
	r.configure("url: DIR/repo/")
	r.start("@main --interval 1h")
	before := r.put("before")
	r.configure("url: DIR/repo/, encryptTo: [" + r.new + "]")
	r.awaitKey("DIR/repo/latest --identity DIR/new", "before")
	r.stop()
	r.do(0, fmt.Sprintf("db get DIR/repo/@%d before --identity DIR/new", before), "v")
	if strings.Contains(r.printed.String(), "gap") {
		t.Error("the log has a gap")
	}
}

func TestTheSpoolIsUploadedAfterAChangeOfTheKey(t *testing.T) {
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	r, proxy := newRunningArchiver(t), faultproxy.NewHTTP(t, server.URL)
	repo := "s3://" + server.Bucket(t) + "/repo/"
	place, end := "url: '"+repo+"', endpoint: '"+proxy.URL+"', ", repo+"@end --s3-endpoint "+server.URL
	r.configure(place + "encryptTo: [" + r.old + "]")
	r.start("@main --interval 50ms --spool DIR/spool")
	proxy.Add(faultproxy.Rule{Method: http.MethodPut, Status: http.StatusForbidden, Code: "AccessDenied"})
	spooled := r.put("spooled")
	r.awaitMessage("new segments wait in")
	must(r.Client.Compact(t.Context(), spooled))(t)
	r.configure(place + "encryptTo: [" + r.new + "]")
	r.awaitMessage("continuing with the new ones")
	r.put("after")
	proxy.Clear()
	r.awaitKey(end+" --identity DIR/new", "after")
	r.awaitKey(fmt.Sprintf("%s@%d --s3-endpoint %s --identity DIR/old", repo, spooled, server.URL), "spooled")
}

func TestARunningArchiverFollowsItsContext(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ link, line, move string }{
		"of the repository": {", context: prod", "@main", "set-context prod --endpoints NEW"},
		"the current one":   {"", "DIR/repo/", "set-context prod --endpoints NEW"},
		"a typed one":       {"", "DIR/repo/ --context prod", "set-context prod --endpoints NEW"},
		"a renamed one":     {", context: prod", "@main", "rename-context prod next; set-context next --endpoints NEW"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, next := newRunningArchiver(t), etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0]
			kit := func(line string) {
				t.Helper()
				line = strings.NewReplacer("DIR", r.dir, "NEW", next).Replace(line + " --config DIR/config.yaml")
				code, out, errs := clitest.Kit(t, strings.Fields(line)...)
				if code != 0 {
					t.Fatalf("%s: exit code %d\n%s%s", line, code, out, errs)
				}
			}
			r.write("config.yaml", fmt.Sprintf("context: prod\ncontexts: {prod: {endpoints: [%q]}}\n"+
				"repositories: {main: {url: DIR/repo/%s}}\n", r.Endpoint, tc.link))
			r.startConfigured(tc.line + " --interval 1h")
			old := filepath.Base(must(filepath.Glob(r.dir + "/repo/[0-9a-f]*"))(t)[0])
			r.put("last")
			for command := range strings.SplitSeq(tc.move, ";") {
				kit("config " + command)
			}
			etcdtest.Until(t, "a base of the new cluster", func(context.Context) bool { return strings.Count(r.printed.String(), "saved base") == 2 })
			if !strings.Contains(r.printed.String(), "from "+next) {
				t.Errorf("the second base is not from %s", next)
			}
			kit("db get DIR/repo/" + old + "/@end last") // the new cluster cannot send it again
		})
	}
}

func TestARunningArchiverIgnoresANewCurrentContext(t *testing.T) {
	t.Parallel()
	r, other := newRunningArchiver(t), etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0]
	contexts := fmt.Sprintf("contexts: {prod: {endpoints: [%q]}, lab: {endpoints: [%q]}}\n", r.Endpoint, other)
	r.write("config.yaml", "context: prod\n"+contexts+"repositories: {main: {url: DIR/repo/}}")
	r.startConfigured("@main --interval 50ms")
	r.write("config.yaml", "context: lab\n"+contexts+"repositories: {main: {url: DIR/moved/}}")
	r.put("of-prod")
	r.awaitKey("DIR/moved/@end", "of-prod")

	r.write("config.yaml", "repositories: {main: {url: DIR/again/}}")
	r.awaitMessage("keeping the previous settings")
	r.awaitKey("DIR/again/@end", "of-prod")
}

func TestTheChainIsThatOfTheSelectedCluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	old := lineChecker(t, dir, etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0])
	moved := lineChecker(t, dir, etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0])
	archive := func(do func(int, string, string) string) {
		for _, line := range []string{"snapshot archive DIR/ --once", "put a 1", "snapshot archive DIR/ --once"} {
			do(0, line, "")
		}
	}
	archive(old)
	moved(4, "snapshot verify DIR/ --chain", "no change log")
	moved(0, "snapshot save DIR/", "")
	moved(4, "snapshot verify DIR/ --chain", "no change log")
	old(0, "snapshot verify DIR/ --chain", "OK: ")
	if code, _, errs := clitest.Kit(t, "snapshot", "verify", dir+"/", "--chain"); code != 4 || !strings.Contains(errs, "add --context") {
		t.Errorf("without a selected cluster: exit code %d\n%s", code, errs)
	}
	archive(moved)
	moved(0, "snapshot verify DIR/ --chain", "OK: ")
}
