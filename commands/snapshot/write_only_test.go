package snapshot_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// The job may only write. Another one, with other credentials, checks and prunes.
func TestAWriteOnlyJobIsQuietAndItsBackupsArePruned(t *testing.T) {
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	proxy := faultproxy.NewHTTP(t, server.URL)
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodDelete} {
		proxy.Add(faultproxy.Rule{Method: method, Status: http.StatusForbidden, Code: "AccessDenied"})
	}
	do := lineChecker(t, t.TempDir(), etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	repo := "s3://" + server.Bucket(t) + "/repo/ --s3-endpoint "
	for range 3 {
		do(0, "put a 1", "")
		do(0, "snapshot save "+repo+proxy.URL+" --require-quorum --no-create --quiet", "^$")
	}
	do(1, "snapshot save "+repo+proxy.URL+" --keep-last 2", "(?s)was saved, but pruning failed.*other credentials")
	for _, command := range []string{"verify ", "prune --keep-last 2 ", "age --verified-max 1h "} {
		do(0, "snapshot "+command+repo+server.URL+" --quiet", "^$")
	}
	if names := strings.Fields(do(0, "snapshot list "+repo+server.URL+" -o name", "")); len(names) != 2 {
		t.Errorf("got %q, want two backups", names)
	}
}

func TestOneCauseForManyBackupsIsReportedOnce(t *testing.T) {
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	proxy := faultproxy.NewHTTP(t, server.URL)
	proxy.Add(faultproxy.Rule{Method: http.MethodPut, Status: http.StatusForbidden, Code: "AccessDenied"})
	m, bucket := newWithMain(t, "DIR/repo/"), "s3://"+server.Bucket(t)
	for range 5 {
		m.must("snapshot save @main")
	}
	m.must("snapshot copy @main " + bucket + "/a/ --to-s3-endpoint " + server.URL)
	for _, line := range []string{"copy @main " + bucket + "/b/ --to-s3-endpoint ", "verify " + bucket + "/a/ --all --s3-endpoint "} {
		got := m.run("snapshot " + line + proxy.URL)
		_, message, _ := strings.Cut(got.Err, "error: ")
		if got.Code == 0 || strings.Count(message, "permission denied") != 1 || !strings.Contains(message, "the same for 4 more backups") {
			t.Errorf("%s: exit code %d\n%s", line, got.Code, got.Err)
		}
	}
}
