package manual_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/objects/sample"
	"github.com/etcdkit/etcdkit/test/support/certs"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/guide"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// journeyStore is a remote store without backups, as the reader of the guides knows it.
type journeyStore struct {
	url     string   // of the repository, with a slash at its end
	flags   string   // of snapshot init, such as the endpoint
	environ []string // the credentials, as NAME=VALUE
}

func TestJourney(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t, s3test.Options{})
	followTheGuides(t, journeyStore{url: "s3://" + server.Bucket(t) + "/etcd/", flags: "--s3-endpoint " + server.URL, environ: server.Environ()})
}

// encryptionConfig is where Kubernetes' documentation puts the encryption configuration.
const encryptionConfig = "/etc/kubernetes/enc/enc.yaml"

// journey is a reader of the guides, with a cluster of three nodes and a machine outside it.
type journey struct {
	*site
	backups, restore *guide.Page
	otherSchedulers  *guide.Page // the reference, with the cron lines and the timers for a monitoring host
	nodes            []*machine
	monitor          *machine
	files            map[string]string // that exist only on the nodes, by path
}

// followTheGuides runs every command of two guides, in the order of a reader: set up backups, return to one, lose all
// nodes, and restore on a new machine. The jobs must be silent after each of these, and every backup encrypted.
func followTheGuides(t *testing.T, store journeyStore) {
	s := &site{t: t, dir: t.TempDir(), program: clitest.Installed(t, t.TempDir()), ca: certs.NewCA(t)}
	s.words = []string{"s3://backups/etcd/", store.url, "--s3-endpoint https://s3.example.com", store.flags}
	j := &journey{site: s, monitor: s.newMachine("monitor")}
	// The other sections run in the tests of the job commands, of cron lines, of saving by hand, and on real nodes.
	j.backups = guide.Follow(t, docs+"backups.md",
		"4-check-the-backups-regularly", "keep-a-second-copy", "save-and-verify-by-hand")
	j.restore = guide.Follow(t, docs+"restore.md", "restore-on-the-nodes", "if-all-nodes-are-lost")
	j.otherSchedulers = guide.Read(t, docs+"reference/jobs.md")
	j.startCluster()
	first := j.nodes[0]

	j.setUpBackups(store)
	j.wantAWarningWithoutTheKeys()
	j.changeTheKey()
	first.run("etcdkit put /mark nightly")
	j.runJobs(first)
	j.wantAlertsToWork()
	j.practiseARestore()

	first.run("etcdkit put /mark mistake")
	j.returnToTheBackup()
	j.wantMark(first, "nightly", 1e9)
	j.afterTheRestore(j.nodes)
	first.run("etcdkit put /mark second")
	j.runJobs(first)

	for _, n := range j.nodes {
		n.lose()
	}
	replacement := j.restoreOnANewMachine()
	j.wantMark(replacement, "second", 2e9)
	j.afterTheRestore([]*machine{replacement})
	replacement.run("etcdkit snapshot init --schedule hourly")
	j.runJobs(replacement)
	j.wantOnlyEncryptedBackups()
}

// startCluster starts three nodes with the files of kubeadm, and with objects of which some are encrypted.
func (j *journey) startCluster() {
	objects, err := sample.NewCluster(time.Now())
	if err != nil {
		j.t.Fatal(err)
	}
	j.files = map[string]string{encryptionConfig: string(objects.EncryptionConfig()), "/etc/kubernetes/pki/etcd/ca.crt": readFile(j.t, j.ca.File)}
	for _, name := range []string{"ca.crt", "ca.key", "sa.key", "sa.pub", "front-proxy-ca.crt", "front-proxy-ca.key", "etcd/ca.key"} {
		j.files["/etc/kubernetes/pki/"+name] = "the content of " + name
	}
	var members []string
	for _, name := range []string{"cp1", "cp2", "cp3"} {
		n := j.newMachine(name)
		for path, content := range j.files {
			n.write(path, content, 0o600)
		}
		j.nodes, members = append(j.nodes, n), append(members, name+"="+n.peer)
	}
	for _, n := range j.nodes { // kubeadm adds one member after the other, which takes longer
		n.kubeadm(strings.Join(members, ","))
		n.write("/etc/kubernetes/manifests/etcd.yaml", strings.Replace(n.read("/etc/kubernetes/manifests/etcd.yaml"), "=existing", "=new", 1), 0o600)
		n.kubelet()
	}
	for i, n := range j.nodes { // the manifests that kubeadm leaves
		n.await("etcdkit endpoint health")
		n.kubeadm(strings.Join(members[:i+1], ","))
	}
	client := etcdtest.ClientTLS(j.t, j.ca, []certs.Pair{j.ca.Client(j.t, "root")}, j.nodes[0].client)
	if err := objects.Fill(j.t.Context(), client); err != nil {
		j.t.Fatal(err)
	}
	const config = `{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"kubeadm-config","namespace":"kube-system"},"data":{"ClusterConfiguration":"kind: ClusterConfiguration\n"}}`
	if _, err := client.Put(j.t.Context(), "/registry/configmaps/kube-system/kubeadm-config", config); err != nil {
		j.t.Fatal(err)
	}
}

func (j *journey) setUpBackups(store journeyStore) {
	first, second := j.nodes[0], j.nodes[1]
	j.words = append(j.words, "AWS_ACCESS_KEY_ID=... AWS_SECRET_ACCESS_KEY=...", "env "+hint.ShellLine(store.environ...))
	var pings clitest.LockedBuffer
	service := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = pings.Write([]byte(r.URL.Path)) }))
	j.t.Cleanup(service.Close)
	j.words = append(j.words, "https://hc-ping.com", service.URL)
	first.run(j.backups.Block("umask"))
	out := first.sample(j.backups.Block("snapshot init s3:"))
	if !strings.Contains(out, "configuration in the backup has their keys") || strings.Contains(out, "warning") {
		j.t.Errorf("want a drill that decrypts the Secrets, and no warning:\n%s", out)
	}
	wantPrinted := func(block, out string) {
		printed := strings.Join(strings.Fields(strings.ReplaceAll(out, first.root, "")), " ")
		if want := strings.Join(strings.Fields(block), " "); !strings.Contains(printed, want) {
			j.t.Errorf("the guide has %q, but the command prints:\n%s", want, out)
		}
	}
	wantPrinted(j.backups.Block("job set verify"), out)
	wantPrinted(j.otherSchedulers.Block("snapshot age"), first.run("etcdkit snapshot init --dry-run -o jsonpath='{.checkLines[*]}'"))
	if mode := first.run("stat -c %a /etc/etcdkit/backup.env /etc/etcdkit/backup.key"); mode != "600\n600\n" {
		j.t.Errorf("the secrets have the modes %q", mode)
	}
	first.run(j.backups.Block("job run"))
	if pings.String() != "/UUID" {
		j.t.Errorf("the job has called %q, want its ping URL once", pings.String())
	}
	first.run(j.backups.Block("ssh "))
	j.monitor.run(j.backups.Block("--all --level"))
	wantPrinted("backup: installed; a test run has succeeded", second.run(j.backups.Block("root@cp1")+"test ! -e /etc/etcdkit/backup.key"))
	wantPrinted(j.backups.Block("job set verify"), second.run("etcdkit snapshot init --schedule hourly")) // make test-nodes runs it
	if out := second.run(j.backups.Block("--schedule 6h") + j.backups.Block("job list")); !strings.Contains(out, "backup: updated; a test run has succeeded") || !strings.Contains(out, "schedule:  6h") {
		j.t.Errorf("want a changed schedule:\n%s", out)
	}
	for _, n := range []*machine{first, second} {
		if mails := n.cron(n.read("/etc/cron.d/etcdkit")); mails != "" {
			j.t.Errorf("the job on %s sends mails:\n%s", n.name, mails)
		}
	}
	first.run(j.backups.Block("snapshot list"))
}

// changeTheKey leaves the old backups readable. The rest of the journey uses the new key.
func (j *journey) changeTheKey() {
	j.words = append(j.words, "age1...", regexp.MustCompile(`age1\w+`).FindString(j.monitor.run(j.backups.Block("keygen"))))
	for _, m := range []*machine{j.monitor, j.nodes[0], j.nodes[1]} {
		m.run(j.backups.Block("set-repository"))
	}
	j.monitor.run(j.backups.Block("snapshot list") + "etcdkit snapshot verify @main --level decoded")
	j.nodes[0].run("etcdkit snapshot save @main")
	j.monitor.run("etcdkit snapshot verify @main --level decoded --identity /root/new.key")
}

// wantAWarningWithoutTheKeys saves on a node whose encryption configuration is gone.
func (j *journey) wantAWarningWithoutTheKeys() {
	out := j.nodes[0].run("mv " + encryptionConfig + " /root/enc\netcdkit snapshot save @main --quiet\nmv /root/enc " + encryptionConfig)
	if !strings.Contains(out, "warning: the backup has no key for the Secrets") {
		j.t.Errorf("want a warning:\n%s", out)
	}
}

// runJobs runs the backup job on a node, and then the checks. None may fail or print anything.
func (j *journey) runJobs(node *machine) {
	j.t.Helper()
	if mails := node.cron(node.read("/etc/cron.d/etcdkit")) + j.monitor.cron(j.otherSchedulers.Block("snapshot age")); mails != "" {
		j.t.Fatalf("cron sends mails:\n%s", mails)
	}
}

// wantAlertsToWork proves that the silence of the checks means something: without the key and with a short limit, both fail.
func (j *journey) wantAlertsToWork() {
	jobs := strings.NewReplacer("--drill", "--drill --identity /root/other.key", "--max 3h", "--max 1ms").Replace(j.otherSchedulers.Block("snapshot age"))
	j.monitor.run("etcdkit snapshot keygen /root/other.key")
	if mails := j.monitor.cron(jobs); !strings.Contains(mails, "exit code 4") || !strings.Contains(mails, "exit code 3") {
		j.t.Errorf("want two alerts:\n%s", mails)
	}
}

// practiseARestore follows the general guide up to the start of etcd. A second machine has only what the plan says that it needs.
func (j *journey) practiseARestore() {
	m1, m2 := j.newMachine("m1"), j.newMachine("m2")
	m1.run(j.restore.Block("scp "))
	m1.run(j.restore.Block("snapshot list"))
	plan := m1.sample(j.restore.Block("--dry-run --data-dir"))
	m1.run(j.restore.Block("--files-to"))
	m1.run(guide.Read(j.t, docs+"reference/restore.md").Block("snapshot copy") + "etcdkit snapshot status etcd.db")
	m2.write("/etc/etcdkit/backup.key", m1.read("/etc/etcdkit/backup.key"), 0o600)
	m2.write("/root/credentials", regexp.MustCompile(`ETCDKIT_.*`).ReplaceAllString(m1.read("/etc/etcdkit/backup.env"), ""), 0o600)
	if out := m2.run("set -a; . /root/credentials\n" + commandOf(j.t, plan, m1, "m2")); !strings.Contains(out, "--encrypt-to age1") {
		j.t.Errorf("the steps after the restore would save in clear text:\n%s", out)
	}
}

// commandOf returns the restore command of a member, from a plan that a machine has printed.
func commandOf(t *testing.T, plan string, from *machine, member string) string {
	t.Helper()
	_, rest, _ := strings.Cut(plan, "# on "+member+"\n")
	command, _, _ := strings.Cut(rest, "\n# ")
	if !strings.HasPrefix(command, "etcdkit snapshot restore ") {
		t.Fatalf("no command for %s in\n%s", member, plan)
	}
	// The nodes of this test share a host, so the plan gives each its own directory.
	return strings.NewReplacer(from.root+"/var/lib/etcd-"+member, "/var/lib/etcd", from.root, "").Replace(command)
}

// returnToTheBackup restores each member by the plan. make test-nodes follows the guides that use the node commands.
func (j *journey) returnToTheBackup() {
	onAll := func(block string) {
		for _, n := range j.nodes {
			n.run(block)
		}
	}
	onAll(j.restore.Block("scp ") + j.restore.Block("--drill"))
	onAll("mv /etc/kubernetes/manifests/*.yaml /root/")
	plan := j.nodes[0].run("etcdkit snapshot restore @main/latest --dry-run --data-dir /var/lib/etcd")
	for _, n := range j.nodes {
		n.run(commandOf(j.t, plan, j.nodes[0], n.name))
	}
	onAll("mv /root/*.yaml /etc/kubernetes/manifests/")
	for _, n := range j.nodes {
		n.await("etcdkit health")
	}
}

func (j *journey) restoreOnANewMachine() *machine {
	m := j.newMachine("cp4")
	m.run(j.restore.Block("scp ") + j.restore.Block("--drill"))
	m.run("etcdkit snapshot restore @main/latest --files-to /root/files --data-dir /var/lib/etcd --name cp4 --initial-cluster cp4=" + m.peer)
	m.run("mkdir /etc/kubernetes; cd /root/files/etc/kubernetes; cp -pR pki enc /etc/kubernetes/")
	m.run("etcdkit kube get configmap kubeadm-config -n kube-system --from @main/latest -o jsonpath='{.data.ClusterConfiguration}' >/root/kubeadm.yaml")
	for path, content := range j.files {
		if m.read(path) != content {
			j.t.Errorf("%s differs", path)
		}
	}
	if got := m.read("/root/kubeadm.yaml"); strings.TrimSpace(got) != "kind: ClusterConfiguration" {
		j.t.Errorf("kubeadm gets the configuration %q", got)
	}
	m.kubeadm(m.name + "=" + m.peer)
	m.kubelet()
	m.await("etcdkit health")
	m.run("etcdkit kube get secrets -A --encryption-config " + encryptionConfig)
	return m
}

func (j *journey) afterTheRestore(nodes []*machine) {
	out := nodes[0].run(j.restore.Block("snapshot save"))
	id := regexp.MustCompile(`warning: (?s:.*)--continues ([0-9a-f]{16})`).FindStringSubmatch(out)
	if id == nil {
		j.t.Fatalf("the save does not name the old cluster ID:\n%s", out)
	}
	nodes[0].run(strings.Replace(j.restore.Block("--continues"), "d42a3e1724e2b8c8", id[1], 1))
	for _, n := range nodes {
		n.run(j.restore.Block("rm /etc/etcdkit/backup.key"))
	}
}

// wantMark checks which state the cluster has, and that its revision was bumped.
func (j *journey) wantMark(node *machine, want string, leastRevision int64) {
	j.t.Helper()
	var got struct {
		Header struct{ Revision int64 }
		Kvs    []struct{ Value []byte }
	}
	out := node.run("etcdkit get /mark -w json")
	if err := json.Unmarshal([]byte(out), &got); err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != want || got.Header.Revision < leastRevision {
		j.t.Errorf("want %s and a revision above %d: %s", want, leastRevision, out)
	}
}

func (j *journey) wantOnlyEncryptedBackups() {
	out := j.monitor.run("etcdkit snapshot list @main -o json")
	data := regexp.MustCompile(`"data": ?"([^"]*\.db[^"]*)"`).FindAllStringSubmatch(out, -1)
	if len(data) < 3 || slices.ContainsFunc(data, func(name []string) bool { return !strings.HasSuffix(name[1], ".age") }) {
		j.t.Errorf("want encrypted backups of three clusters: %q", data)
	}
}
