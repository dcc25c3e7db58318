package tour_test

import (
	"context"
	"errors"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// words are the commands that a script can use beside those of testscript.
var words = map[string]func(ts *testscript.TestScript, neg bool, args []string){
	"bucket":     bucket,
	"capture":    capture,
	"cluster":    cluster,
	"eventually": eventually,
	"exits":      exits,
	"spare":      spare,
}

// cluster starts a throwaway cluster: "cluster [MEMBERS]". Its endpoints are in
// $ENDPOINTS, each alone in $ENDPOINT1 and so on, and etcdkit uses them;
// $DATADIR1 and so on are where they keep their data. The members are processes:
// those of one process would share their metrics with every other test's, and
// what they show would be about somebody else.
func cluster(ts *testscript.TestScript, _ bool, args []string) {
	opts := etcdtest.ServerOptions{Members: 1}
	if len(args) == 1 {
		n, err := strconv.Atoi(args[0])
		ts.Check(err)
		opts.Members = n
	}
	c := etcdtest.StartServers(ts.Value(tbKey{}).(testing.TB), opts)
	ts.Setenv("ENDPOINTS", strings.Join(c.Endpoints(), ","))
	ts.Setenv("ETCDCTL_ENDPOINTS", strings.Join(c.Endpoints(), ","))
	for i, m := range c.Members {
		ts.Setenv("ENDPOINT"+strconv.Itoa(i+1), m.Endpoint)
		ts.Setenv("DATADIR"+strconv.Itoa(i+1), m.DataDir)
	}
}

// bucket starts an S3 server at $S3, with the empty bucket $BUCKET, and puts its account into the environment.
func bucket(ts *testscript.TestScript, _ bool, _ []string) {
	t := ts.Value(tbKey{}).(testing.TB)
	server := s3test.Start(t, s3test.Options{})
	ts.Setenv("S3", server.URL)
	ts.Setenv("BUCKET", server.Bucket(t))
	for _, variable := range server.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		ts.Setenv(name, value)
	}
}

// spare describes a member m2 at $SPARE_PEER and $SPARE_ENDPOINT, beside a running m1 that etcdkit uses.
// "spare start" starts it, after the script has added it.
func spare(ts *testscript.TestScript, _ bool, args []string) {
	t, member := ts.Value(tbKey{}).(testing.TB), ts.Value(spareKey{}).(*spareMember)
	if len(args) > 0 {
		member.Start()
		return
	}
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Grows: true})
	ts.Setenv("ETCDCTL_ENDPOINTS", servers.Members[0].Endpoint)
	member.Server = servers.Join(t)
	ts.Setenv("SPARE_PEER", member.PeerURL)
	ts.Setenv("SPARE_ENDPOINT", member.Endpoint)
}

type spareMember struct{ *etcdtest.Server }

// spareKey finds a script's spareMember among its values.
type spareKey struct{}

// eventually repeats a command until it succeeds: "eventually CMD ARG...".
func eventually(ts *testscript.TestScript, _ bool, args []string) {
	etcdtest.Until(ts.Value(tbKey{}).(testing.TB), strings.Join(args, " "), func(context.Context) bool {
		return ts.Exec(args[0], args[1:]...) == nil
	})
}

// capture puts a part of the last output into a variable: "capture NAME PATTERN", with one group in the pattern.
func capture(ts *testscript.TestScript, _ bool, args []string) {
	match := regexp.MustCompile(args[1]).FindStringSubmatch(ts.ReadFile("stdout"))
	if match == nil {
		ts.Fatalf("the output does not match %s", args[1])
	}
	ts.Setenv(args[0], match[1])
}

// tbKey finds a script's test among its values.
type tbKey struct{}

// exits runs a command and compares its exit code: "exits CODE CMD ARG...". CODE can have alternatives, as in 0|3.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE CMD [ARG...]")
	}
	got := 0
	err := ts.Exec(args[1], args[2:]...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		got = exit.ExitCode()
	} else if err != nil {
		ts.Fatalf("%v", err)
	}
	if !slices.Contains(strings.Split(args[0], "|"), strconv.Itoa(got)) {
		ts.Fatalf("exit code %d, want %s", got, args[0])
	}
}
