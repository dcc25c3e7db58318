package snapshot_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

func startPlain(t *testing.T) string {
	return etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0]
}

// startWithPassword returns the endpoint of a cluster whose user root has this password.
func startWithPassword(t *testing.T, password string) string {
	endpoint := startPlain(t)
	etcdtest.EnableAuth(t, etcdtest.Client(t, endpoint), password)
	return endpoint
}

// advisedInit returns the command snapshot init in the output of a refusal.
func advisedInit(t *testing.T, out string) string {
	t.Helper()
	command := regexp.MustCompile(`(?m)^ +etcdkit .*snapshot init .*$`).FindString(out)
	if command == "" {
		t.Fatalf("no snapshot init is advised:\n%s", out)
	}
	return command
}

// The steps are those of "Back up several clusters" in the guide.
func TestRootBacksUpTwoClustersFromAWorkstation(t *testing.T) {
	t.Parallel()
	run, ca, lab := cronNode(t), certs.NewCA(t), startPlain(t)
	prod := etcdtest.StartServers(t, etcdtest.ServerOptions{CA: ca}).Endpoints()[0]
	etcdtest.EnableAuth(t, etcdtest.ClientTLS(t, ca, nil, prod), "sesame-1")
	var messages clitest.LockedBuffer
	chat := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(&messages, r.Body) }))
	t.Cleanup(chat.Close)
	const first = "cat etc/etcdkit/backup.env; grep 'job run backup ' etc/cron.d/etcdkit; grep -A2 '^  backup:' etc/etcdkit/jobs.yaml | grep -v lab; ls -R prod"

	run(0, "umask 077; echo sesame-1 >password; echo "+chat.URL+" >chat-url\n"+
		"etcdkit config set-context prod --use --endpoints "+prod+" --cacert "+ca.File+" --user root --password-file password\n"+
		"etcdkit config set-context lab --endpoints "+lab+"\netcdkit put name of-prod; etcdkit put name of-lab --context lab")
	run(0, "etcdkit snapshot init prod/ --context prod --schedule hourly --chat-url file:chat-url", "Set up @main")
	before := run(0, first)
	run(0, "etcdkit snapshot init lab/ --context lab --schedule hourly", "Set up @lab", "drill OK", "alert: chat", "a test run has succeeded")
	if after := run(0, first); after != before {
		t.Errorf("the first cluster has changed from\n%s\nto\n%s", before, after)
	}
	run(0, "etcdkit snapshot init lab/ --context lab --schedule hourly; etcdkit snapshot init lab/", "@lab at", "nothing differs")
	run(0, "etcdkit snapshot init --context lab --schedule daily; etcdkit job list --strict", "backup backup hourly", "backup-lab backup daily")
	run(0, "etcdkit job list backup-lab; etcdkit job list backup", "context lab", "context prod")
	run(0, "etcdkit snapshot list", "using @main")
	run(0, "etcdkit snapshot list --context lab", "using @lab")
	for _, command := range []string{"snapshot list @prod", "db get @prod/latest name", "snapshot init @prod"} {
		run(2, "etcdkit "+command, "its repository is @main")
	}

	run(1, "mv prod prod-away; mv lab lab-away; for job in backup backup-lab backup backup-lab; do ! etcdkit job run $job; done; exit 1")
	if got := messages.String(); strings.Count(got, "has FAILED") != 2 || !strings.Contains(got, "context prod") || !strings.Contains(got, "context lab") {
		t.Errorf("want one message for each cluster, got\n%s", got)
	}
	run(0, "mv prod-away prod; mv lab-away lab; echo sesame-2 >new; etcdkit user passwd root --new-user-password-file new; cp new password\n"+
		"etcdkit job run backup; etcdkit job run backup-lab")

	// Neither the current context nor a new name sends a cluster to the other repository.
	run(0, "etcdkit config use-context lab; etcdkit snapshot save @main", prod, "not the current context lab")
	run(0, "ETCDKIT_CONTEXT=lab etcdkit snapshot save $R/prod/", prod)
	run(0, "etcdkit job set health-lab --kind health --context lab; etcdkit job set prune-lab --kind prune --repository @lab\n"+
		"etcdkit config rename-context lab staging; etcdkit config rename-context prod live; etcdkit config use-context live\n"+
		"for job in backup backup-lab health-lab prune-lab; do etcdkit job run $job; done; etcdkit config validate")
	run(0, "etcdkit snapshot save @lab; etcdkit snapshot init --context staging --dry-run", lab, "@lab at")
	run(5, "etcdkit config delete-context staging", "every save to @lab would fail", "job remove backup-lab")

	run(0, "etcdkit snapshot restore latest --data-dir of-prod; etcdkit snapshot restore latest --context staging --data-dir of-lab\n"+
		"grep -rq of-prod of-prod; grep -rq of-lab of-lab; ! grep -r sesame etc")
	run(2, "etcdkit config delete-context staging --force; etcdkit snapshot save @lab", `context "staging" is not in the configuration file`)
}

func TestTheRepositoryOfANodeKeepsItsCluster(t *testing.T) {
	t.Parallel()
	run, own, lab := cronNode(t), startPlain(t), startPlain(t)
	run(0, "mkdir etc/default; echo ETCD_LISTEN_CLIENT_URLS="+own+" >etc/default/etcd; etcdkit snapshot init main/ --schedule hourly; mv etc/etcdkit/backup.key .", "node-files=true")

	out := run(5, "etcdkit snapshot init main/ --context lab --endpoints "+lab+" --schedule hourly", "the repository @main of another cluster")
	out = run(0, advisedInit(t, out), "Set up @lab", "not on this machine", "a test run has succeeded")
	if strings.Contains(out, "node-files") {
		t.Errorf("the other cluster gets the files of this node:\n%s", out)
	}
	run(0, "etcdkit snapshot verify @lab --identity backup.key; etcdkit snapshot verify --identity backup.key", "using @main")

	// The units of the package read backup.env. The current context need not even work.
	run(0, "etcdkit config set-context broken --use --endpoints "+lab+" --user root --password env:MISSING")
	const asUnit = "set -a; . etc/etcdkit/backup.env; "
	run(0, asUnit+"etcdkit snapshot save @main --cluster --require-quorum", own)
	run(0, asUnit+"etcdkit snapshot archive @main --cluster --once")
	run(0, "etcdkit config use-context lab; etcdkit snapshot init --schedule 6h", "@main at")
	run(0, `test "$(ls main | grep -cE '^[0-9a-f]{8,}$')" = 1; etcdkit job list backup`, "the etcd of this machine")
	run(0, "etcdkit snapshot save", "using @lab", lab)
	run(0, "etcdkit snapshot save @main --context lab", lab)
}

func TestInitTakesTheConnectionFromEverySource(t *testing.T) {
	t.Parallel()
	run, ca := cronNode(t), certs.NewCA(t)
	pair := ca.Client(t, "root")
	first := etcdtest.StartServers(t, etcdtest.ServerOptions{CA: ca, ClientCerts: true}).Endpoints()[0]
	etcdtest.EnableAuth(t, etcdtest.ClientTLS(t, ca, []certs.Pair{pair}, first), "sesame-1")
	second := startWithPassword(t, "sesame-2")
	shown := run(0, fmt.Sprintf("export ETCDCTL_CACERT=%s ETCDCTL_CERT=%s ETCDCTL_KEY=%s ETCDCTL_USER=root ETCDCTL_PASSWORD=sesame-1\n", ca.File, pair.CertFile, pair.KeyFile)+
		"etcdkit snapshot init main/ --schedule hourly --endpoints "+first, "a test run has succeeded")

	// The variable of the first password is taken.
	variables := "export ETCDCTL_ENDPOINTS=" + second + " ETCDCTL_USER=root ETCDCTL_PASSWORD=sesame-2\n"
	shown += run(0, variables+advisedInit(t, run(5, variables+"etcdkit snapshot init two/ --schedule hourly")), "Set up @second", "a test run has succeeded")
	shown += run(0, variables+"etcdkit config set-context stored; etcdkit snapshot init stored/ --context stored --schedule hourly", "a test run has succeeded")
	for range 2 {
		shown += run(0, "etcdkit snapshot init typed/ --context typed --user root:sesame-2 --endpoints "+second)
	}
	shown += run(0, "echo sesame-2 | etcdkit snapshot init piped/ --context piped --user root --password-file - --endpoints "+second)
	shown += run(0, "etcdkit job run backup; etcdkit job run backup-second; for name in stored typed piped; do etcdkit snapshot save @$name; done; cat etc/etcdkit/config.yaml")
	if strings.Contains(shown, "sesame") {
		t.Error("the output or config.yaml has a password")
	}
}

func TestASecondClusterSharesTheStoreOrGetsADirectory(t *testing.T) {
	t.Parallel()
	run, endpoint := cronNode(t), startPlain(t)
	s3, other := s3test.Start(t, s3test.Options{}), s3test.Start(t, s3test.Options{Users: true})
	proxy, bucket, denied := faultproxy.NewHTTP(t, s3.URL), "s3://"+s3.Bucket(t), s3.Bucket(t)
	run(0, "env "+hint.ShellLine(s3.Environ()...)+" etcdkit snapshot init "+bucket+"/prod/ --s3-endpoint "+proxy.URL+" --endpoints "+endpoint+" --schedule hourly\n"+
		"for name in lab far; do etcdkit config set-context $name --endpoints "+startPlain(t)+"; done; cp etc/etcdkit/backup.env before")
	run(0, "etcdkit snapshot init "+bucket+"/lab/ --context lab --schedule hourly; etcdkit snapshot list @lab; etcdkit snapshot verify --context lab", "a test run has succeeded")

	proxy.Add(faultproxy.Rule{Path: denied, Status: http.StatusForbidden, Code: "AccessDenied"})
	advisedInit(t, run(5, "etcdkit snapshot init s3://"+denied+"/far/ --context far", "with the credentials in"))

	withKeys, far := "env "+hint.ShellLine(other.User(t, "far")...)+" ", other.Bucket(t)
	policy := fmt.Sprintf(`{"Statement": [{"Effect": "Allow", "Principal": ["far"], "Action": "s3:*", "Resource": ["arn:aws:s3:::%s", "arn:aws:s3:::%[1]s/*"]}]}`, far)
	if err := other.Client(t).SetBucketPolicy(t.Context(), far, policy); err != nil {
		t.Fatal(err)
	}
	out := run(5, withKeys+"etcdkit snapshot init s3://"+far+"/far/ --s3-endpoint "+other.URL+" --context far --schedule hourly", "needs other credentials")
	run(0, withKeys+advisedInit(t, out), "drill OK", "a test run has succeeded")
	run(0, "cmp before etc/etcdkit/backup.env; test ! -e etc/etcdkit-far/backup.key; etcdkit job run backup; etcdkit job run backup --config etc/etcdkit-far/config.yaml")
}

func TestTheShellOfTheFirstClusterSetsUpTheSecond(t *testing.T) {
	t.Parallel()
	run, prod, lab := cronNode(t), startWithPassword(t, "sesame-1"), startWithPassword(t, "sesame-2")
	shell := "export ETCDCTL_ENDPOINTS=" + prod + " ETCDCTL_USER=root ETCDCTL_PASSWORD=sesame-1\n"
	run(0, shell+"etcdkit snapshot init prod/ --schedule hourly; etcdkit put name of-prod; etcdkit health; etcdkit snapshot list; etcdkit snapshot save @main")
	if out := run(0, shell+"etcdkit config use-context main"); strings.Contains(out, "overrides") {
		t.Errorf("a variable that equals the context causes a warning:\n%s", out)
	}

	// lab would answer "authentication failed" to the password of prod.
	run(1, shell+"etcdkit snapshot init lab/ --context lab --endpoints "+lab, "user name is empty")
	run(2, shell+"etcdkit config set-context lab --endpoints "+lab+" --user root; etcdkit get name --context lab", "set --password-file")
	run(0, shell+"etcdkit config set-context lab --password env:ETCDCTL_PASSWORD")
	for _, command := range []string{"get name", "snapshot init lab/"} {
		run(2, shell+"etcdkit "+command+" --context lab", "refusing to send ETCDCTL_PASSWORD to context lab", "--password-file FILE")
	}
	run(0, shell+"umask 077; echo sesame-2 >password; etcdkit config set-context lab --user root --password-file password\n"+
		"etcdkit snapshot init lab/ --context lab --schedule hourly", "Set up @lab", "a test run has succeeded")
	run(0, shell+"etcdkit snapshot init @lab --dry-run", "@lab at", "context: lab")
	run(0, shell+"etcdkit health --all-contexts; etcdkit get name", "of-prod")

	// The context of prod refers to ETCDCTL_PASSWORD, which now has the password of lab.
	shell = "export ETCDCTL_ENDPOINTS=" + lab + " ETCDCTL_USER=root ETCDCTL_PASSWORD=sesame-2\n"
	run(0, shell+"etcdkit put name of-lab; etcdkit get name; etcdkit get name --context main", "of-lab", "of-prod")
}

func TestAFailedInitNamesWhatItHasStored(t *testing.T) {
	t.Parallel()
	run, endpoint := cronNode(t), startWithPassword(t, "sesame-1")
	const initialize = "etcdkit snapshot init repo/ --context prod --password sesame-1 --include missing"
	run(0, "etcdkit config set-context prod --user root --endpoints "+endpoint)
	out := run(1, initialize, "backup.env: ETCDKIT_CONFIG, ETCDKIT_CONTEXT, ETCD_PASSWORD_OF_PROD", "config.yaml: @main (new), context prod (password)", "backup.key: a new secret key", "to your password manager")
	again := run(1, initialize, "scheduled nothing", "to your password manager")
	if strings.Contains(out+again, "sesame") || strings.Contains(again, "has stored") {
		t.Errorf("got a password, or a repetition that has stored something:\n%s\n%s", out, again)
	}
}

func TestInitAdvisesACopyOfTheKeyWheneverItIsHere(t *testing.T) {
	t.Parallel()
	run, endpoint := cronNode(t), startPlain(t)
	run(1, "etcdkit snapshot init repo/ --include missing --endpoints "+endpoint)
	run(0, "etcdkit config set-repository main --unset include; etcdkit snapshot init", "etc/etcdkit to your password manager")
	if out := run(0, "mv etc/etcdkit/backup.key .; etcdkit snapshot init"); strings.Contains(out, "password manager") {
		t.Errorf("the key is not on this machine:\n%s", out)
	}
}

func TestInitBringsNoKeyOfItsOwnIntoTheRepositoryOfOthers(t *testing.T) {
	t.Parallel()
	node, prod, other := cronNode(t), startPlain(t), startPlain(t)
	dir := strings.TrimSpace(node(0, "pwd"))
	repo, key := dir+"/prod/", dir+"/etc/etcdkit/backup.key"
	node(0, "etcdkit snapshot init "+repo+" --endpoints "+prod)
	const refusal = "refusing to add a second key"

	admin := cronNode(t)
	admin(0, "etcdkit snapshot init other/ --endpoints "+other)
	initialize := "etcdkit snapshot init " + repo + " --context prod --endpoints " + prod
	admin(5, initialize, refusal, "add --encrypt-to")
	admin(5, initialize+" --dry-run", refusal)
	admin(0, initialize+" --encrypt-to $(grep -o 'age1.*' "+key+")")

	initialize = "etcdkit snapshot init " + repo + " --endpoints " + prod
	cronNode(t)(5, "mkdir etc/etcdkit; etcdkit snapshot keygen etc/etcdkit/backup.key; "+initialize, refusal)
	cronNode(t)(0, "mkdir etc/etcdkit; cp "+key+" etc/etcdkit; "+initialize)
	node(0, "etcdkit snapshot verify @main --all")
}
