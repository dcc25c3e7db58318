package job_test

import (
	"context"
	"crypto/x509"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded/issuer"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

const runHealth = "etcdkit job run health --quiet"

func TestTheHealthJobFailsIfAVoterIsAwayTwice(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{Members: 3})
	m, c := newMachine(t, "cron", cluster.Endpoints()[0]), newChat(t)
	url, wantPings := pingServer(t)
	awaitQuorum := func() {
		etcdtest.Until(t, "a verdict that passes", func(context.Context) bool {
			code, _ := m.sh.Sh(t, "etcdkit health --context main --sample 0")
			return code == 0
		})
	}
	m.run(0, "etcdkit job set health --ping-url "+url+" --chat-url '"+c.url+"' -- --sample 0")

	// A rolling restart meets each run with another voter.
	cluster.Members[1].Stop()
	awaitQuorum()
	m.run(0, runHealth)
	must(t, cluster.Members[1].Start(t.Context()))
	cluster.Members[2].Stop()
	awaitQuorum()
	m.run(0, runHealth)
	c.want()

	m.run(3, runHealth, "two runs in a row", "m3: ")
	c.want("has FAILED", "m3: ", "; next: on m3, start etcd")
	m.run(3, runHealth)
	c.want()
	m.run(0, "etcdkit health --context main --sample 0", "DEGRADED")
	m.run(0, "etcdkit job set health --test", "has found a problem", "m3: ")

	must(t, cluster.Members[2].Start(t.Context()))
	awaitQuorum()
	m.run(0, runHealth)
	c.want("works again")
	wantPings("ok ok fail fail ok")
}

func TestTheHealthJobFailsIfALearnerIsLeftWithoutItsVote(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 2})
	m, learner := newMachine(t, "cron", servers.Endpoints()[0]), servers.Join(t)
	m.run(0, "etcdkit job set health -- --sample 0")
	await := func(line, text string) {
		etcdtest.Until(t, line, func(context.Context) bool {
			code, out := m.sh.Sh(t, line)
			return code == 0 && strings.Contains(out, text)
		})
	}
	await("etcdkit member add m3 --learner --context main --peer-urls "+learner.PeerURL, "")
	learner.Start()
	await("etcdkit health --context main --sample 0", "the member is a learner and has no vote")
	var report string
	etcdtest.Until(t, "the job fails", func(context.Context) bool {
		var code int
		code, report = m.sh.Sh(t, "etcdkit job run health")
		return code == 3 && strings.Contains(report, "two runs in a row: m3: the member is a learner")
	})
	m.run(0, regexp.MustCompile(`etcdkit member promote .*`).FindString(report)+" --context main", "promoted")
	await(runHealth, "")
}

func TestTheHealthJobFailsIfACertificateExpiresWithin14Days(t *testing.T) {
	t.Parallel()
	var ca issuer.CA
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	issue := func(name string, days int) {
		cert := &x509.Certificate{
			NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 0, days), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
			IsCA: name == "ca", BasicConstraintsValid: true,
		}
		cert.Subject.CommonName = name
		must(t, ca.Issue(cert, file(name+".crt"), file(name+".key")))
	}
	issue("ca", 365)
	issue("server", 15)
	cluster := etcdtest.Start(t, embedded.Options{Configure: func(_ int, cfg *embed.Config) {
		cfg.ClientTLSInfo.CertFile, cfg.ClientTLSInfo.KeyFile = file("server.crt"), file("server.key")
		cfg.ListenClientUrls[0].Scheme, cfg.AdvertiseClientUrls[0].Scheme = "https", "https"
	}})
	m := newMachine(t, "cron", startEtcd(t))
	m.run(0, "etcdkit job set health --endpoints "+cluster.Endpoints()[0]+" --cacert "+file("ca.crt")+" -- --sample 0")
	m.run(0, runHealth+"; etcdkit job run health", "expires in")

	issue("server", 13) // etcd reads the files at each handshake
	m.run(0, runHealth)
	m.run(3, runHealth, "two runs in a row", "expires in")

	// A run that has seen nothing does not end the series.
	cluster.Members[0].Stop()
	m.run(4, runHealth)
	must(t, cluster.Members[0].Start(t.Context()))
	m.run(3, runHealth, "expires in")
}

func TestTheChatHearsOfARefusedLoginAndOfItsPassword(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	etcdtest.EnableAuth(t, etcdtest.Client(t, cluster.Endpoints()[0]), "new-secret")
	m, c := newMachine(t, "cron", startEtcd(t)), newChat(t)
	m.run(0, "echo new-secret >password; etcdkit job set health --endpoints "+cluster.Endpoints()[0]+
		" --user root --password-file $PWD/password --chat-url '"+c.url+"' -- --sample 0")
	m.run(4, "echo old-secret >password; "+runHealth)
	c.want("has FAILED", "unknown: login refused", "; next: if the password has changed", "/password; write the new one there")
	m.run(0, "etcdkit job list", "login refused", "/password;")

	cluster.Members[0].Stop()
	m.run(4, runHealth)
	c.want("another reason", "no endpoint answered: ", "connection refused", "; next: ")
}

func TestTheChatHearsOfEachNewCause(t *testing.T) {
	t.Parallel()
	m, c := newMachine(t, "cron", startEtcd(t)), newChat(t)
	const fail = "etcdkit job run backup --quiet || exit 1"
	m.run(1, "etcdkit job set backup --chat-url '"+c.url+"'; mv var/backups/etcd away; "+fail)
	c.want("has FAILED", "var/backups/etcd")

	// The last release has left only an empty mark.
	m.run(1, "rm -f var/lib/etcdkit/jobs/backup.cause-*; "+fail)
	c.want()

	c.isGone.Store(true)
	m.run(1, "echo '    time-limit: 1x' >>"+jobsFile+"; "+fail, "message to the chat failed")
	c.isGone.Store(false)
	m.run(1, fail)
	c.want("FAILS for another reason", "time-limit")
	m.run(1, "sed -i s/1x/22x/ "+jobsFile+"; "+fail)
	c.want()
	m.run(1, "sed -i /22x/d "+jobsFile+"; "+fail)
	c.want("FAILS for another reason", "var/backups/etcd")

	m.run(0, "mv away var/backups/etcd; etcdkit job run backup; ! ls var/lib/etcdkit/jobs | grep -e chat -e cause")
	c.want("works again")
}

func TestLongATestRunWithoutQuorumPassesWithAWarning(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for _, scheduler := range []string{"cron", "systemd"} {
		t.Run(scheduler, func(t *testing.T) {
			t.Parallel()
			cluster := etcdtest.Start(t, embedded.Options{Members: 2})
			m := newMachine(t, scheduler, cluster.Endpoints()[0])
			url, wantPings := pingServer(t)
			cluster.Members[1].Stop()
			m.run(0, "etcdkit job set backup --ping-url "+url, "has stored its backup", "quorum")
			if out := m.run(4, "etcdkit job run backup", "Saved"); strings.Contains(out, "trying again") {
				t.Errorf("a stored backup was repeated:\n%s", out)
			}
			wantPings("fail")
		})
	}
}

func TestATestRunDoesNotAskTheCloudIfTheCallerForbidsIt(t *testing.T) {
	t.Parallel()
	for _, scheduler := range []string{"cron", "systemd"} {
		t.Run(scheduler, func(t *testing.T) {
			t.Parallel()
			m := newMachine(t, scheduler, startEtcd(t))
			// The wrapper notes what the scheduler has passed, before it sets the variable itself.
			m.run(0, `sed -i '1a echo "$* has [$AWS_EC2_METADATA_DISABLED]" >>`+m.root+`/calls' usr/local/bin/etcdkit; etcdkit job set backup`)
			m.run(0, "grep -e --draft calls", "has [true]")
			m.run(1, "grep -r AWS_EC2 etc/cron.d etc/systemd etc/etcdkit || exit 1")
		})
	}
}

func TestAFailingHealthJobDoesNotHideTheNextTrouble(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{Configure: func(_ int, cfg *embed.Config) { cfg.QuotaBackendBytes = 8 << 20 }})
	m, c := newMachine(t, "cron", cluster.Endpoints()[0]), newChat(t)
	client := etcdtest.Client(t, m.endpoint)
	etcdtest.Fill(t, client, "", 900, 8000) // about 88% of the quota
	m.run(0, "etcdkit job set health --chat-url '"+c.url+"' -- --sample 0; "+runHealth)
	m.run(3, runHealth, "two runs in a row", "quota")
	c.want("has FAILED", "quota")

	alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: cluster.Members[0].ID(), Alarm: pb.AlarmType_NOSPACE}
	_, err := pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(t.Context(), alarm)
	must(t, err)
	m.run(3, runHealth+" || "+runHealth)
	c.want("FAILS for another reason", "NOSPACE")
}

func TestAJobThatIsRemovedAndSetAgainCreatesItsRepository(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	m.run(1, "etcdkit job set backup; mv var/backups/etcd away; etcdkit job set backup")
	m.run(0, "test ! -e var/backups/etcd; etcdkit job remove backup; etcdkit job set backup; etcdkit job run backup")
	m.run(1, "rm -r var/backups/etcd; etcdkit job set backup")
}
