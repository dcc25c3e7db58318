package node_test

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// A selection is one way to name a cluster.
type selection struct {
	name, flags string
	environ     []string
}

// selections returns the four ways in which a shell on m can select its cluster. They differ in their endpoints, too:
// the member of m, all members, and only another one.
func (m *machine) selections(all []*machine) []selection {
	var urls []string
	for _, member := range all {
		urls = append(urls, "https://"+member.address+":2379")
	}
	const files = " --cacert " + pki + "ca.crt --cert " + pki + "server.crt --key " + pki + "server.key"
	const config = "/etc/contexts.yaml"
	m.want(0, "config set-context own --use --config "+config+" --endpoints "+urls[len(urls)-1]+files)
	return []selection{
		{name: "discovered"},
		{name: "variables", environ: usualVariables(m)},
		{name: "typed endpoints", flags: "--endpoints " + strings.Join(urls, ",") + files},
		{name: "a context", environ: []string{"ETCDKIT_CONFIG=" + config}},
	}
}

func usualVariables(m *machine) []string {
	return []string{
		"ETCDCTL_API=3", "ETCDCTL_ENDPOINTS=https://" + m.address + ":2379",
		"ETCDCTL_CACERT=" + pki + "ca.crt", "ETCDCTL_CERT=" + pki + "server.crt", "ETCDCTL_KEY=" + pki + "server.key",
	}
}

// A use is a command line whose result shows that the command has looked at the node.
type use struct {
	line  string
	code  int
	texts []string // as in hasAll
	undo  string   // a command line
}

// A faultyState is a fault of one node, with the commands that must notice it. The states follow each other.
type faultyState struct {
	cause func(m *machine)
	uses  []use
}

func faultyStates() []faultyState {
	const apiServer, newMember = manifests + "kube-apiserver.yaml", "https://10.0.0.9:238{N}" // etcd gives a URL the same ID within a second
	addAPIFlag := func(m *machine, flag string) { m.write(apiServer, m.read(apiServer)+"    - --"+flag+"\n") }
	return []faultyState{
		{func(m *machine) {
			m.want(0, "put --yes /registry/secrets/default/s k8s:enc:aescbc:v1:key1:"+strings.Repeat("x", 32))
			m.setFlag("force-new-cluster", "true")
		}, []use{
			{line: "secrets scan", code: 3, texts: []string{"has no --encryption-provider-config"}},
			{line: quickHealth + " --strict", code: 3, texts: []string{"force-new-cluster", "!not known to belong"}},
			{line: "top -o json --count 1", texts: []string{"force-new-cluster"}},
			{line: "node restart --dry-run", code: 5, texts: []string{"force-new-cluster"}},
			{line: "node start --dry-run", code: 5, texts: []string{"force-new-cluster"}},
			{line: "node stop --dry-run", texts: []string{"stop etcd"}},
			{line: "defrag-all --dry-run --all --members cp2 -o json", texts: []string{`"disk":"enough"`}},
			{line: "member replace cp1", code: 2, texts: []string{"etcdkit node rejoin", "kubeadm token create"}},
			{line: "member add new --learner --peer-urls " + newMember, texts: []string{"etcdkit node rejoin"}, undo: "member remove --yes " + newMember},
			{line: "snapshot init /var/lib/new/ --dry-run", texts: []string{"node-files"}},
		}},
		{func(m *machine) {
			m.setFlag("force-new-cluster", "false")
			addAPIFlag(m, "etcd-prefix=/custom")
			m.want(0, "put --yes /custom/lost text")
			m.write("/var/lib/dump.json", m.want(0, "get /custom/lost -o json"))
			m.want(0, "del --force --yes /custom/lost")
		}, []use{
			{line: "db put-back /var/lib/dump.json --prefix /custom/ --yes", code: 5, texts: []string{"Kubernetes"}},
		}},
		{func(m *machine) {
			m.want(0, stop)
			must(m.t, os.RemoveAll(m.root+"/var/lib/etcd/member"))
		}, []use{
			{line: quickHealth, code: 3, texts: []string{"has stored nothing in /var/lib/etcd", "etcdkit node rejoin"}},
			{line: "snapshot save --cluster /var/lib/backups/"},
			{line: "node rejoin --dry-run"},
		}},
	}
}

// withoutUse returns patterns for the commands that have no use, with the reason.
func withoutUse() map[string]string {
	return map[string]string{
		`get|put|del|txn|watch|compaction|elect|lock|make-mirror|(lease|user|role|downgrade|endpoint) .*|auth (disable|status)|alarm list|member list`: "they need nothing of a node",
		`(config|job) .*|completion|help|options|version|playground|hashkv|migrate|db (?:[^p].*)|kube decode`:                                          "they use no running cluster, or only read its keys",
		`snapshot (age|check-store|copy|delete|keygen|list|prune|rescue|restore|show|status|verify)|node (restore|rebuild)|disk check|slowlog`:         "they look at this machine whichever cluster is selected",
		`auth enable|secrets encrypt`: "they ask which cluster the API server uses",
		`kube .*`:                     "the prefix of the node only saves them a search",
		`alarm (recover|disarm)|defrag|move-leader|member (promote|remove|update)|check .*|snapshot archive`: "they get the node from App.Access, like defrag-all and snapshot save",
	}
}

func TestEachCommandHasAUseOfTheNodeOrAReason(t *testing.T) {
	t.Parallel()
	root := commands.Tree("etcdkit", &cli.Env{})
	var paths []string
	var collect func(*cobra.Command)
	collect = func(cmd *cobra.Command) {
		if !cmd.HasSubCommands() && cmd.Runnable() {
			paths = append(paths, app.PathOf(cmd))
		}
		for _, sub := range cmd.Commands() {
			collect(sub)
		}
	}
	collect(root)
	for _, state := range faultyStates() {
		for _, u := range state.uses {
			cmd, _, _ := root.Find(strings.Fields(u.line)) // an unknown command fails in the other test
			paths = slices.DeleteFunc(paths, func(path string) bool { return path == app.PathOf(cmd) })
		}
	}
	for pattern := range withoutUse() {
		paths = slices.DeleteFunc(paths, regexp.MustCompile(`^(`+pattern+`)$`).MatchString)
	}
	if len(paths) > 0 {
		t.Errorf("add these commands to faultyStates, or to withoutUse: %q", paths)
	}
}

func TestCommandsLookAtTheirNodeInEachSelection(t *testing.T) {
	if !isolatedWith(t, reference.Etcd36) {
		return
	}
	all := newCluster(t, 3, false)
	m := all[1] // the settings of the first node name no peers
	selections := m.selections(all)
	for _, state := range faultyStates() {
		state.cause(m)
		for _, u := range state.uses {
			for i, s := range selections {
				if s.flags != "" && regexp.MustCompile(`^node (start|stop|restart)`).MatchString(u.line) { // they refuse endpoints
					continue
				}
				numbered := strings.NewReplacer("{N}", strconv.Itoa(i)).Replace
				if code, _, out := m.run(s.flags+" "+numbered(u.line), s.environ...); code != u.code || !hasAll(out, u.texts) {
					t.Errorf("%s, with %s: exit %d, want %d and %q", u.line, s.name, code, u.code, u.texts)
				}
				if u.undo != "" {
					m.want(0, numbered(u.undo))
				}
			}
		}
	}
	if code, _, _ := m.run("node rejoin --yes", usualVariables(m)...); code != 0 {
		t.Fatalf("the printed repair has exit code %d", code)
	}
	m.await("get state", "first")
}

func TestTheNodeOfAnotherClusterChangesNoVerdict(t *testing.T) {
	if !isolatedWith(t, reference.Etcd36) {
		return
	}
	m := newCluster(t, 1, false)[0]
	const other, otherPeer = "http://127.0.0.1:3379", "http://127.0.0.1:3380"
	server := m.command(os.Getenv(inRig), "--data-dir", t.TempDir(), "--unsafe-no-fsync", "--listen-client-urls", other, "--advertise-client-urls", other,
		"--listen-peer-urls", otherPeer, "--initial-advertise-peer-urls", otherPeer, "--initial-cluster", "default="+otherPeer)
	must(t, server.Start())
	t.Cleanup(func() { _ = server.Process.Kill(); _ = server.Wait() })
	m.await("--endpoints " + other + " put state other")
	m.want(0, "config set-context lab --use --endpoints "+other)
	m.want(0, "config set-context lab2 --endpoints "+other)
	const wayBack = "etcdkit --discover kubeadm health"

	m.setFlag("force-new-cluster", "true")
	m.await(quickHealth, "the etcd of this node was not checked", wayBack, "!force-new-cluster")
	m.await(quickHealth+" --all-contexts", "!this node")
	key := regexp.MustCompile(`age1\w+`).FindString(m.want(0, "snapshot keygen /var/lib/key"))
	m.want(0, "snapshot save /var/lib/lab/ --node-files --encrypt-to "+key, "--node-files stores the files of this node, although")
	m.want(0, "snapshot restore /var/lib/lab/latest --identity /var/lib/key --data-dir /var/lib/rehearsal", "!node restore")
	m.want(5, "node stop", "requires --yes", "!context lab")
	m.want(0, "--discover kubeadm get state", "first")
	m.want(2, "--discover kubeadm --context lab get state", "omit one of the two")
	m.want(0, "--discover auto get state", "other")
	if code, _, out := m.run("--discover kubeadm get state", "ETCDCTL_ENDPOINTS="+other, "ETCDCTL_USER=lab"); code != 0 || !strings.Contains(out, "first") {
		t.Errorf("--discover has not replaced the variables and their login: exit %d", code)
	}

	m.want(0, stop)
	m.await(quickHealth, "the etcd of this node is down", wayBack)
	m.want(4, "--discover kubeadm "+quickHealth, `on purpose, by "node stop"`)
	if _, _, out := m.run(quickHealth, "ETCDKIT_DISCOVER=none"); strings.Contains(out, "this node") {
		t.Error("ETCDKIT_DISCOVER=none has looked at the node")
	}

	m.write("/etc/etcdkit/jobs.yaml", "jobs:\n  health: {kind: health}\n")
	m.write("/etc/etcdkit/backup.env", "AWS_EC2_METADATA_DISABLED=true\n")
	m.want(4, "job run health", `this node was stopped on purpose, by "node stop" at 2`, "!node start")
}
