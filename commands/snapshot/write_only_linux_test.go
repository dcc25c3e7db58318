package snapshot_test

import (
	"net/http"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// shellStep is a command line with its exit code.
type shellStep struct {
	code int
	line string
}

// runWriteOnly runs steps on a machine with cron that may only write to the bucket $B. $D and $J have its records, and the
// file recipient has a public key.
func runWriteOnly(t *testing.T, steps []shellStep) {
	t.Helper()
	server, s, dir := s3test.Start(t, s3test.Options{}), clitest.NewSession(t), t.TempDir()
	proxy := faultproxy.NewHTTP(t, server.URL)
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodDelete} {
		proxy.Add(faultproxy.Rule{Method: method, Status: http.StatusForbidden, Code: "AccessDenied"})
	}
	clitest.Installed(t, dir)
	sh := &clitest.GuideShell{Dir: dir, Env: append(server.Environ(), "PATH="+dir+":/usr/bin:/bin", "HOME="+dir, "XDG_STATE_HOME="+dir+"/state",
		machinetest.Variable+"="+dir, "AWS_EC2_METADATA_DISABLED=true", "ETCDKIT_ENDPOINTS="+s.Endpoint, "ETCDKIT_S3_ENDPOINT="+proxy.URL, "B=s3://"+server.Bucket(t))}
	sh.Env = append(sh.Env, "D=state/etcdkit/destinations", "J=var/lib/etcdkit/jobs")
	for i, step := range append([]shellStep{
		{0, `mkdir -p usr/sbin etc/cron.d etc/etcdkit && touch usr/sbin/cron && umask 077 && env | grep -E '^(AWS|ETCDKIT_[ES])' >etc/etcdkit/backup.env`},
		{0, `etcdkit snapshot keygen key | grep -o 'age1[a-z0-9]*' >recipient`},
	}, steps...) {
		if code, out := sh.Sh(t, step.line); code != step.code {
			t.Fatalf("step %d: %s: exit code %d, want %d\n%s", i-1, step.line, code, step.code, out)
		}
	}
}

const putSecret = "etcdkit put /registry/secrets/shop/db password --yes"

func TestTheRecordsOfTheMachineDecideOnClearTextInAStoreThatCannotBeRead(t *testing.T) {
	t.Parallel()
	runWriteOnly(t, []shellStep{
		{0, "etcdkit job set old --kind backup --repository $B/job/"},
		{0, "etcdkit snapshot save $B/sealed/ --encrypt-to recipient"},
		{0, "etcdkit snapshot save $B/clear/"},
		{5, "etcdkit snapshot save $B/sealed/"},
		{0, putSecret},
		{5, "etcdkit snapshot save $B/new/"},
		{0, "etcdkit snapshot save $B/clear/"},
		{0, "rm -r $D/at-* && etcdkit snapshot save $B/clear/"}, // an earlier release has recorded only the last place
		{5, "rm -r $D && etcdkit snapshot save $B/clear/"},
		{0, "etcdkit job run old"},
	})
}

func TestTheMarkOfAClusterFromAnEarlierReleaseCounts(t *testing.T) {
	t.Parallel()
	const toEarlier = `rm -r $D/at-* && for f in $D/????????*.server; do touch ${f%.server}.encrypted; done`
	runWriteOnly(t, []shellStep{
		{0, "etcdkit snapshot save $B/sealed/ --encrypt-to recipient && " + toEarlier},
		{5, "etcdkit snapshot save $B/sealed/"},
		{5, "rm $D/*.server && etcdkit snapshot save $B/sealed/"}, // the first releases have recorded no server
		{0, "etcdkit snapshot save $B/other/"},
		{5, "etcdkit snapshot save $B/sealed/"},
		{0, "etcdkit snapshot save $B/sealed/ --allow-clear-text"},
		{0, "etcdkit snapshot save $B/sealed/"},
		{0, `etcdkit snapshot save $B/sealed/ --encrypt-to recipient && test -z "$(find . -name '*.encrypted')"`},
	})
}

func TestTheMarksOfAJobFromAnEarlierReleaseCount(t *testing.T) {
	t.Parallel()
	const forget = "find . -name destinations -prune -exec rm -r {} +"
	const loseKey = "cp etc/etcdkit/jobs.yaml jobs.yaml && sed -i '/encrypt/d' etc/etcdkit/jobs.yaml"
	runWriteOnly(t, []shellStep{
		{0, "etcdkit job set clear --kind backup --repository $B/clear/"},
		{0, "etcdkit job set sealed --kind backup --repository $B/sealed/ -- --encrypt-to $PWD/recipient"},
		{0, forget + " && touch $J/job-sealed.encrypted"},
		{5, "etcdkit snapshot save $B/sealed/"},
		{2, loseKey + " && etcdkit job run sealed"},
		{0, putSecret},
		{0, "etcdkit snapshot save $B/clear/"},
		{0, forget + " && etcdkit job run clear"},

		// After its next run, the job still needs its key, wherever it saves.
		{0, "cp jobs.yaml etc/etcdkit/ && etcdkit job run sealed"},
		{5, "rm -r $D; etcdkit snapshot save $B/sealed/"},
		{2, loseKey + " && etcdkit job run sealed"},
		{2, "sed -i s,/sealed/,/moved/, etc/etcdkit/jobs.yaml && etcdkit job run sealed"},
		{0, "etcdkit job set sealed --allow-clear-text && etcdkit job run sealed"},
		{0, `test -z "$(find . -name '*.encrypted')"`},
	})
}

func TestAnotherClusterDoesNotBeginClearTextInAStoreThatCannotBeRead(t *testing.T) {
	t.Parallel()
	saveOther := "etcdkit snapshot save --endpoints " + clitest.NewSession(t).Endpoint
	runWriteOnly(t, []shellStep{
		{0, "etcdkit snapshot save $B/sealed/ --encrypt-to recipient"},
		{5, saveOther + " $B/sealed/"},
		{0, saveOther + " $B/sealed/ --allow-clear-text"},
		{0, saveOther + " $B/sealed/"},
		{5, "etcdkit snapshot save $B/sealed/"},
	})
}
