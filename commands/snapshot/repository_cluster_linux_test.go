package snapshot_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
)

// twoClusters is a host that backs up the current context prod to @main, and lab to @lab. Lab has TLS, a password and a host name.
type twoClusters struct {
	t                 *testing.T
	run               func(code int, commands string, texts ...string) string
	prod, lab         *faultproxy.TCP
	prodURL, labURL   string
	prodSeen, labSeen int
}

func newTwoClusters(t *testing.T) *twoClusters {
	ca := certs.NewCA(t)
	lab := etcdtest.StartServers(t, etcdtest.ServerOptions{CA: ca}).Endpoints()[0]
	client := etcdtest.ClientTLS(t, ca, nil, lab)
	etcdtest.AwaitStorageVersion(t, client, "3.7.0") // health takes an older one for an unfinished upgrade
	etcdtest.EnableAuth(t, client, "sesame")
	h := &twoClusters{t: t, run: cronNode(t), prod: faultproxy.NewTCP(t, startPlain(t)), lab: faultproxy.NewTCP(t, lab)}
	h.prodURL, h.labURL = "http://"+h.prod.Addr(), "https://"+strings.Replace(h.lab.Addr(), "127.0.0.1", "localhost", 1)
	h.run(0, "umask 077; echo sesame >password; cp "+ca.File+" ca.crt\n"+
		"etcdkit config set-context prod --use --endpoints "+h.prodURL+"\n"+
		"etcdkit config set-context lab --endpoints "+h.labURL+" --cacert ca.crt --user root --password file:$R/password\n"+
		"etcdkit put /app/name of-prod; etcdkit put /app/name of-lab --context lab\n"+
		"etcdkit put --context lab --force /registry/configmaps/shop/app '"+clitest.ConfigMap+"'\n"+
		`etcdkit put --context lab --force /registry/namespaces/shop '{"kind":"Namespace","apiVersion":"v1","metadata":{"name":"shop"}}'`+"\n"+
		"etcdkit snapshot init prod/ --context prod --schedule hourly; etcdkit snapshot init lab/ --context lab --schedule hourly")
	h.connections()
	return h
}

// connections returns how many each cluster has got since the last call.
func (h *twoClusters) connections() (prod, lab int) {
	prod, lab = h.prod.Accepted()-h.prodSeen, h.lab.Accepted()-h.labSeen
	h.prodSeen, h.labSeen = h.prodSeen+prod, h.labSeen+lab
	return prod, lab
}

// sparingProd is run, and fails the test if prod gets a connection. It returns the number of those to lab.
func (h *twoClusters) sparingProd(code int, commands string, texts ...string) int {
	h.t.Helper()
	h.connections()
	h.run(code, commands, texts...)
	prod, lab := h.connections()
	if prod > 0 {
		h.t.Errorf("%s: connected to the current context", commands)
	}
	return lab
}

// A repositoryUse is a command line in which REPO stands for the repository of lab, and CLUSTERID for its ID.
type repositoryUse struct {
	line     string
	code     int
	connects bool // to lab, even if the repository has only its backups
	text     string
}

// repositoryUses has each command that takes a repository or a backup.
func repositoryUses() map[string]repositoryUse {
	const noNode = "run the command on a machine where etcd"
	return map[string]repositoryUse{
		"config set-repository": {line: "lab --keep-last 100"},
		"db diff":               {line: "REPO/latest live", connects: true, text: "using the cluster of @lab, and not the current context prod"},
		"db du":                 {line: "REPO/latest"},
		"db get":                {line: "REPO/latest /app/name", text: "of-lab"},
		"db history":            {line: "REPO/latest /app/name"},
		"db info":               {line: "--from REPO/latest"},
		"db keys":               {line: "REPO/latest", text: "/registry/namespaces/shop"},
		"db put-back":           {line: "REPO/latest --prefix /app/ --yes", code: 5, text: "@lab belongs to context lab, but you are using context prod"},
		"hashkv":                {line: "REPO/latest"},
		"health":                {line: "--upgrade-to 3.7 --repository REPO", connects: true, text: "context lab"},
		"kube api-resources":    {line: "--from REPO/latest"},
		"kube describe":         {line: "configmap app -n shop --from REPO/latest"},
		"kube diff":             {line: "live REPO/latest", connects: true, text: "no differences"},
		"kube du":               {line: "--from REPO/latest"},
		"kube events":           {line: "-A --from REPO/latest"},
		"kube extract":          {line: "$(mktemp -u -p .) -n shop --from REPO/latest"},
		"kube get":              {line: "configmaps -A --from REPO/latest", text: "shop app"},
		"kube history":          {line: "configmap app -n shop --from REPO/latest"},
		"node rebuild":          {line: "REPO/latest --dry-run", code: 1},
		"node restore":          {line: "REPO/latest --dry-run", code: 2, text: noNode},
		"playground":            {line: "--from REPO/latest -- etcdkit get /app/name", text: "of-lab"},
		"secrets scan":          {line: "REPO/latest"},
		"snapshot age":          {line: "REPO"},
		"snapshot archive":      {line: "REPO --once", connects: true},
		"snapshot check-store":  {line: "REPO"},
		"snapshot copy":         {line: "REPO $(mktemp -d -p .)/"},
		"snapshot delete":       {line: "REPO/CLUSTERID/latest --dry-run --force"},
		"snapshot init":         {line: "$R/lab/ --dry-run", text: "@lab at"},
		"snapshot list":         {line: "REPO"},
		"snapshot prune":        {line: "REPO --keep-last 100"},
		"snapshot rescue":       {line: "REPO --to $(mktemp -u -p .).db --accept earlier"},
		"snapshot restore":      {line: "REPO/latest --data-dir $(mktemp -u -p .) && grep -rq of-lab tmp.*/member && ! grep -rq of-prod tmp.*/member"},
		"snapshot save":         {line: "REPO", connects: true},
		"snapshot show":         {line: "REPO/latest"},
		"snapshot status":       {line: "REPO/latest"},
		"snapshot verify":       {line: "REPO"},
	}
}

// Each command that can open a repository has the flags for a bucket, whatever it declares about its arguments.
func TestEachCommandWithARepositoryIsTestedBesideAnotherCluster(t *testing.T) {
	t.Parallel()
	var found []string
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		if cmd.Flags().Lookup("s3-endpoint") != nil {
			found = append(found, app.PathOf(cmd))
		}
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(commands.Tree("etcdkit", &cli.Env{}))
	slices.Sort(found)
	if tested := slices.Sorted(maps.Keys(repositoryUses())); !slices.Equal(found, tested) {
		t.Errorf("repositoryUses has\n%q, want\n%q", tested, found)
	}
}

func TestEachCommandUsesTheClusterOfItsRepository(t *testing.T) {
	t.Parallel()
	h, uses := newTwoClusters(t), repositoryUses()
	lab := strings.TrimSpace(h.run(0, "ls lab | grep -E '^[0-9a-f]{8,}$'"))
	each := func(repo string, check func(line string, use repositoryUse, toLab int)) {
		for _, name := range slices.Sorted(maps.Keys(uses)) {
			use := uses[name]
			line := "etcdkit " + name + " " + strings.NewReplacer("REPO/", repo, "REPO", repo, "CLUSTERID", lab).Replace(use.line)
			check(line, use, h.sparingProd(use.code, line, use.text))
		}
	}
	each("@lab/", func(line string, use repositoryUse, toLab int) {
		if use.connects != (toLab > 0) {
			t.Errorf("%s: %d connections to lab", line, toLab)
		}
	})

	// Now each command must choose between two clusters, and the other one has the newest backup.
	h.run(0, "etcdkit snapshot save @lab --context prod")
	each("$R/lab/", func(line string, use repositoryUse, toLab int) {
		if use.connects && toLab == 0 {
			t.Errorf("%s: no connection to lab", line)
		}
	})
}

func TestEachJobUsesTheRepositoryOfItsCluster(t *testing.T) {
	t.Parallel()
	h := newTwoClusters(t)
	h.run(0, "mv prod prod-away")
	for _, kind := range scheduler.Kinds() {
		if !scheduler.Kind(kind).Traits().UsesRepository {
			continue
		}
		for name, flag := range map[string]string{"by-context": "--context lab", "by-repository": "--repository @lab"} {
			h.sparingProd(0, fmt.Sprintf("etcdkit job set %s-%s --kind %[1]s %[3]s; etcdkit job run %[1]s-%[2]s", kind, name, flag))
		}
	}
	h.run(0, "for data in lab/*/*.age; do echo damage | dd of=$data bs=1 seek=400 conv=notrunc status=none; done")
	h.sparingProd(3, "etcdkit job run verify-by-context")
	h.sparingProd(0, "etcdkit job set backup --context lab", "no job of this machine saves to @main any more")
}

func TestAMonitoringHostNeedsNoFilesOfTheContext(t *testing.T) {
	t.Parallel()
	h := newTwoClusters(t)
	h.run(0, "rm password ca.crt")
	const offline = "etcdkit snapshot age @lab; etcdkit snapshot verify @lab; etcdkit snapshot list lab/; etcdkit snapshot prune @lab; etcdkit db get @lab/latest /app/name"
	for _, shell := range []string{"", "export ETCDKIT_CONTEXT=prod; ", "export ETCDKIT_CONTEXT=lab; etcdkit snapshot age @lab; exit; "} {
		if h.sparingProd(0, shell+offline) > 0 {
			t.Errorf("%s: connected to lab", shell+offline)
		}
	}
	h.sparingProd(2, "etcdkit snapshot save @lab", "context lab: password")
	h.sparingProd(2, "etcdkit db diff @lab/latest live", "context lab: password")
}

func TestTheBackupsOfAnotherContextPassNoCheck(t *testing.T) {
	t.Parallel()
	h := newTwoClusters(t)
	h.run(0, "etcdkit config set-context down --endpoints 127.0.0.1:1; etcdkit config set-context twin --endpoints "+h.prodURL)
	for _, check := range []string{"etcdkit snapshot age ", "etcdkit snapshot verify "} {
		h.run(3, check+"@main --context lab", "@main belongs to context prod, and has no backup of context lab", "its repository is @lab")
		h.run(3, check+"prod/ --context down --command-timeout 1s", "has no backup of context down", "snapshot init")
		h.run(0, check+"@main --context twin")
	}
	h.run(0, "etcdkit snapshot save @main --context lab; etcdkit snapshot age @main --context lab; etcdkit snapshot verify @main --context lab")
}

func TestPutBackNeverChoosesBetweenTwoClusters(t *testing.T) {
	t.Parallel()
	h := newTwoClusters(t)
	const putBack, lose = " --prefix /app/ --yes", "etcdkit del /app/name --context lab; etcdkit del /app/name --context prod"
	h.run(0, "etcdkit snapshot save file.db --context lab; etcdkit snapshot copy @lab copy/; etcdkit db put-back @main/latest"+putBack, "Cluster: context prod")
	for _, c := range []struct{ shell, source, reason string }{
		{"", "@lab/latest", "@lab belongs to context lab, but you are using context prod"},
		{"etcdkit config use-context lab; export ETCDKIT_CONTEXT=prod; ", "lab/latest", "you are using context prod"},
		{"sed -i '/^context:/d' etc/etcdkit/config.yaml; export ETCDKIT_ENDPOINTS=" + h.prodURL + "; ", "@lab/latest", "you are using the cluster in ETCDKIT_ENDPOINTS"},
		{"export ETCDCTL_ENDPOINTS=" + h.prodURL + "; ", "@lab/latest", "you are using context prod"},
		{"mkdir -p etc/default; echo ETCD_LISTEN_CLIENT_URLS=" + h.prodURL + " >etc/default/etcd; ", "@lab/latest", "you are using the etcd of this machine"},
		{"rm -f etc/default/etcd; etcdkit config use-context prod; ", "copy/latest --identity etc/etcdkit/backup.key", "the backup is from context lab"},
		{"", "file.db", "the backup is from context lab"},
	} {
		h.run(0, lose)
		h.connections()
		refusal := h.run(5, c.shell+"etcdkit db put-back "+c.source+putBack, c.reason)
		if prod, lab := h.connections(); prod+lab > 0 {
			t.Errorf("%s: the refused command has connected", c.source)
		}
		advised := regexp.MustCompile(`(?m)^ +etcdkit .*put-back.*$`).FindAllString(refusal, -1)
		if len(advised) != 2 {
			t.Fatalf("want a command for each cluster:\n%s", refusal)
		}
		h.sparingProd(0, c.shell+advised[0], "Created 1 key", "Cluster: context lab ("+h.labURL+")")
		h.run(0, c.shell+advised[1], "Created 1 key", h.prodURL)
	}

	// Without another cluster, nothing has to be chosen. The printed command undoes the change in the same cluster.
	h.run(0, "sed -i '/^context:/d' etc/etcdkit/config.yaml; etcdkit put /app/name newer --context lab")
	h.sparingProd(0, "etcdkit db put-back @lab/latest --prefix /app/ --dry-run -o jsonpath='{.context} at {.endpoints[0]}'", "lab at "+h.labURL)
	out := h.run(0, "etcdkit db put-back @lab/latest --overwrite"+putBack, "replaced 1")
	undo := regexp.MustCompile(`(?m)^ +etcdkit .*put-back.*$`).FindString(out)
	h.sparingProd(0, "etcdkit config use-context prod\n"+undo+" --yes; etcdkit get /app/name --context lab", "newer")
}

func TestVariablesBesideTheClusterOfARepository(t *testing.T) {
	t.Parallel()
	h := newTwoClusters(t)
	const diff = "etcdkit db diff @lab/latest live"
	shell := "export ETCDCTL_ENDPOINTS=" + h.prodURL + " ETCDCTL_USER=root ETCDCTL_PASSWORD=of-prod; "
	h.sparingProd(0, shell+"etcdkit snapshot save @lab; etcdkit snapshot verify lab/; "+diff, h.labURL, "not the current context prod")

	// Other endpoints are a choice.
	h.run(3, "ETCDKIT_ENDPOINTS="+h.prodURL+" "+diff, "using the cluster in ETCDKIT_ENDPOINTS, although @lab belongs to context lab", "add --context=lab")
	h.sparingProd(0, "ETCDKIT_ENDPOINTS="+h.prodURL+" "+diff+" --context=lab")
	h.run(3, "ETCDCTL_ENDPOINTS="+strings.Replace(h.prodURL, "127.0.0.1", "localhost", 1)+" "+diff, "using the cluster in ETCDCTL_ENDPOINTS")
	h.run(3, diff+" --endpoints "+h.prodURL)
	h.run(3, "etcdkit db diff @lab/latest latest", "using @main")
}
