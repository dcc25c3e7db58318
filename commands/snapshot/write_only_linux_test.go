package snapshot_test

import (
	"net/http"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

func TestTheRecordsOfTheMachineDecideOnClearTextInAStoreThatCannotBeRead(t *testing.T) {
	t.Parallel()
	server, s, dir := s3test.Start(t, s3test.Options{}), clitest.NewSession(t), t.TempDir()
	proxy := faultproxy.NewHTTP(t, server.URL)
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodDelete} {
		proxy.Add(faultproxy.Rule{Method: method, Status: http.StatusForbidden, Code: "AccessDenied"})
	}
	clitest.Installed(t, dir)
	sh := &clitest.GuideShell{Dir: dir, Env: append(server.Environ(), "PATH="+dir+":/usr/bin:/bin", "HOME="+dir, "XDG_STATE_HOME="+dir+"/state",
		machinetest.Variable+"="+dir, "AWS_EC2_METADATA_DISABLED=true", "ETCDKIT_ENDPOINTS="+s.Endpoint, "ETCDKIT_S3_ENDPOINT="+proxy.URL, "B=s3://"+server.Bucket(t))}
	const forget = "rm -r state/etcdkit/destinations"
	for _, step := range []struct {
		code int
		line string
	}{
		{0, `mkdir -p usr/sbin etc/cron.d etc/etcdkit && touch usr/sbin/cron && umask 077 && env | grep -E '^(AWS|ETCDKIT_[ES])' >etc/etcdkit/backup.env`},
		{0, "etcdkit job set old --kind backup --repository $B/job/"},
		{0, `etcdkit snapshot keygen key | grep -o 'age1[a-z0-9]*' >recipient`},
		{0, "etcdkit snapshot save $B/sealed/ --encrypt-to recipient"},
		{0, "etcdkit snapshot save $B/clear/"},
		{5, "etcdkit snapshot save $B/sealed/"},
		{0, "etcdkit put /registry/secrets/shop/db password --yes"},
		{5, "etcdkit snapshot save $B/new/"},
		{0, "etcdkit snapshot save $B/clear/"},
		{0, forget + "/at-* && etcdkit snapshot save $B/clear/"}, // an earlier release has recorded only the last place
		{5, forget + " && etcdkit snapshot save $B/clear/"},
		{0, "etcdkit job run old"},
	} {
		if code, out := sh.Sh(t, step.line); code != step.code {
			t.Fatalf("%s: exit code %d, want %d\n%s", step.line, code, step.code, out)
		}
	}
}
